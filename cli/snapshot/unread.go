package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"underlay/internal/cloud"
)

// API names a service as the subject of a sentence.
type API string

// The APIs. OpenStack stands for a read that calls several services, such as a dry run.
const (
	Kubernetes API = "the Kubernetes API server"
	OpenStack  API = "OpenStack"
	Keystone   API = "Keystone"
	Nova       API = "Nova"
	Neutron    API = "Neutron"
	Octavia    API = "Octavia"
	CinderAPI  API = "Cinder"
	Barbican   API = "Barbican"
)

// unavailableError is a cloud.ErrUnavailable with the API that was called.
type unavailableError struct {
	error
	api API
}

func (e unavailableError) Unwrap() error { return e.error }

// APIOf returns the API that an error identifies as its source, or else fallback.
func APIOf(err error, fallback API) API {
	if response, is := errors.AsType[*cloud.Error](err); is && (response.Login || strings.HasSuffix(response.Request, "/auth/tokens")) {
		return Keystone
	}
	if unavailable, is := errors.AsType[unavailableError](err); is {
		return unavailable.api
	}
	if _, is := errors.AsType[*apierrors.StatusError](err); is {
		return Kubernetes
	}
	return fallback
}

// Reason returns a short explanation of a read error.
func Reason(err error) string {
	var status apierrors.APIStatus
	switch {
	case TimedOut(err):
		return "the request timed out"
	case apierrors.IsForbidden(err) && errors.As(err, &status) && status.Status().Details != nil:
		return "you do not have permission to list " + status.Status().Details.Kind
	}
	var cloudErr *cloud.Error
	if cloud.Unauthenticated(err) && errors.As(err, &cloudErr) { // the same for every call
		err = cloudErr
	}
	return cloud.Text(err)
}

// Unread is an API that could not be read.
type Unread struct {
	API API
	Err error
}

// String returns the API and the cause as a clause, such as "Octavia is unavailable (HTTP 503)".
func (u Unread) String() string {
	verdict, detail := "could not be read", Reason(u.Err)
	if response, is := errors.AsType[*cloud.Error](u.Err); is {
		detail = cmp.Or(response.Message, detail)
		if response.Status != 0 {
			detail = fmt.Sprint("HTTP ", response.Status)
		}
	}
	switch {
	case TimedOut(u.Err), errors.Is(u.Err, cloud.ErrAttemptTimeout):
		return string(u.API) + " did not respond in time"
	case u.forbidden():
		verdict = "denies access"
	case errors.Is(u.Err, cloud.ErrDenied):
		verdict = "rejects the credentials"
	case errors.Is(u.Err, cloud.ErrUnavailable):
		verdict = "is unavailable"
	}
	return fmt.Sprintf("%s %s (%s)", u.API, verdict, detail)
}

func (u Unread) forbidden() bool { return cloud.Forbidden(u.Err) || apierrors.IsForbidden(u.Err) }

// expected reports whether a healthy API can return the error: a permission, a feature or an object is missing.
func (u Unread) expected() bool {
	missing := errors.Is(u.Err, cloud.ErrUnsupported) || errors.Is(u.Err, cloud.ErrNotFound) || apierrors.IsNotFound(u.Err)
	return u.API != Keystone && (missing || u.forbidden())
}

// Recorder collects the failed reads of one command, from all its snapshots. It is safe for concurrent use.
type Recorder struct {
	mu     sync.Mutex
	failed map[outcome]API
}

type recorderKey struct{}

// WithRecorder returns a context whose failed reads go to the recorder.
func WithRecorder(ctx context.Context) (context.Context, *Recorder) {
	r := &Recorder{failed: map[outcome]API{}}
	return context.WithValue(ctx, recorderKey{}, r), r
}

// Record adds the error of a read that no snapshot made. It ignores nil.
func Record(ctx context.Context, api API, err error) {
	if err != nil {
		ended := &Future[struct{}]{done: make(chan struct{}), result: Result[struct{}]{Err: err}}
		close(ended.done)
		record(ctx, api, ended)
	}
}

// record ignores a read that was canceled because its result is no longer needed.
func record(ctx context.Context, api API, read outcome) {
	r, found := ctx.Value(recorderKey{}).(*Recorder)
	if !found || api == "" || errors.Is(context.Cause(ctx), context.Canceled) {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failed[read] = api
}

// lateErrorTimeout is how long a read may take to return after its deadline. Only its own error shows whether it was
// still waiting for a token.
const lateErrorTimeout = 100 * time.Millisecond

// Unread returns one error for each API that has failed, sorted by name. Many reads are optional, so an error that a
// healthy API can return counts only if needed returns true for it.
func (r *Recorder) Unread(ctx context.Context, needed func(Unread) bool) []Unread {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lateErrorTimeout)
	defer cancel()
	r.mu.Lock()
	failed := maps.Clone(r.failed)
	r.mu.Unlock()
	var all []Unread
	for read, api := range failed {
		err := cmp.Or(read.awaitFailure(ctx), ErrNoAnswer)
		if u := (Unread{APIOf(err, api), err}); !u.expected() || needed(u) {
			all = append(all, u)
		}
	}
	slices.SortFunc(all, func(a, b Unread) int { // "is unavailable" sorts before a timeout, which says less
		return cmp.Or(cmp.Compare(a.API, b.API), cmp.Compare(b.String(), a.String()))
	})
	all = slices.CompactFunc(all, func(a, b Unread) bool { return a.API == b.API })
	if slices.ContainsFunc(all, func(u Unread) bool { return u.API == Keystone }) { // the others were waiting for a token
		all = slices.DeleteFunc(all, func(u Unread) bool { return u.API != Keystone && u.API != Kubernetes && TimedOut(u.Err) })
	}
	if len(all) > 1 {
		return slices.DeleteFunc(all, func(u Unread) bool { return u.API == OpenStack })
	}
	return all
}
