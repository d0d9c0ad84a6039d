package controller

import (
	"context"
	"maps"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/status"

	"underlay/internal/backoff"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/verdict"
)

// immediateRetries is how often a request is attempted again before the pauses begin.
const immediateRetries = 2

// retryPause is the pause after a failed attempt. It starts at first, and doubles after each attempt up to longest.
type retryPause struct{ first, longest time.Duration }

var (
	// pauseAfterFailure is for causes that may end at any time, such as an outage.
	pauseAfterFailure = retryPause{time.Minute, 10 * time.Minute}
	// pauseAfterAttach is shorter, because a Pod waits. Its limit is the default backoff limit of external-attacher.
	pauseAfterAttach = retryPause{30 * time.Second, 5 * time.Minute}
	// pauseAfterQuota is for a quota that the project's limits do not show, such as that of a volume type.
	pauseAfterQuota = retryPause{time.Minute, time.Hour}
	// pauseAfterRefusal is for causes that only an administrator ends, such as a policy.
	pauseAfterRefusal = retryPause{15 * time.Minute, 4 * time.Hour}
)

// refusedRequests delays the retries of requests whose last attempt wrote to the cloud and then failed. The sidecars
// repeat such a request every 30 seconds, often for days. The zero value is ready to use.
type refusedRequests struct {
	mu    sync.Mutex
	byKey map[string]*refusedRequest
}

type refusedRequest struct {
	err      error
	attempts int
	// until is the end of the pause, and seen the time of the last call.
	until, seen time.Time
	// persists reports whether the cause of the failure still exists. If it is set, it decides in place of the pause.
	// It is nil if only another attempt can tell.
	persists func(context.Context) bool
}

// add records a failed attempt. persists may be nil.
func (r *refusedRequests) add(key string, err error, pause retryPause, persists func(context.Context) bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.byKey, func(_ string, old *refusedRequest) bool { return time.Since(old.seen) > pauseAfterRefusal.longest })
	if r.byKey == nil {
		r.byKey = map[string]*refusedRequest{}
	}
	now := time.Now()
	refused := &refusedRequest{err: err, attempts: 1, until: now, seen: now, persists: persists}
	if earlier := r.byKey[key]; earlier != nil {
		refused.attempts += earlier.attempts
	}
	if pauses := refused.attempts - immediateRetries; pauses > 0 {
		refused.until = now.Add(backoff.Delay(pause.first, pause.longest, pauses-1))
	}
	r.byKey[key] = refused
}

// check returns the last error of a request, or nil if the request should be attempted.
func (r *refusedRequests) check(ctx context.Context, key string) error {
	last, found := r.get(key)
	switch {
	case !found:
		return nil
	case last.persists != nil && last.persists(ctx):
		return last.err
	case last.persists == nil && time.Now().Before(last.until):
		refusal := status.Convert(last.err)
		return withRemedy(status.Errorf(refusal.Code(), "%s; the next attempt is at %s", refusal.Message(), last.until.UTC().Format("15:04 MST")), remedyOf(last.err))
	default:
		return nil
	}
}

// forget ends the pauses of a request.
func (r *refusedRequests) forget(key string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.byKey, key)
}

func (r *refusedRequests) get(key string) (refusedRequest, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	last := r.byKey[key]
	if last == nil {
		return refusedRequest{}, false
	}
	last.seen = time.Now()
	return *last, true
}

// attemptKey returns the key of the request in refusedRequests. It includes the preferred zone, because after a failure
// the scheduler may choose a node in another zone.
func (c *creation) attemptKey() string {
	return "create volume " + c.request.key() + " in " + strings.Join(c.request.zones[:min(len(c.request.zones), 1)], "")
}

// rememberFailure records a volume that Cinder has accepted and failed to create.
func (c *creation) rememberFailure(v block.Volume, err error) {
	if v.ID != "" && !isRetriable(status.Code(err)) && remedyOf(err).Kind == verdict.KindCinderFails {
		c.p.refusedRequests.add(c.attemptKey(), err, pauseAfterFailure, nil)
	}
}
