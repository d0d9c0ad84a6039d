package controller

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"k8s.io/klog/v2"

	"underlay/internal/cloud"
	"underlay/internal/poll"
	"underlay/pkg/volumes/verdict"
)

// resource defines how objects of one kind are read.
type resource[T any] struct {
	name string
	id   func(T) string
	get  func(ctx context.Context, id string) (T, error)
	list func(ctx context.Context, marker string) (page []T, next string, err error)
}

// slowListBackoff is how long objects are read one by one after a list that timed out,
// failedListBackoff after one that failed. A single broken object can make the whole list fail.
const (
	slowListBackoff   = 2 * time.Minute
	failedListBackoff = 20 * time.Second
)

// maxFailures is how many reads of single objects may fail before the poll fails.
const maxFailures = 3

// poller polls one kind of object for all waiting RPCs. It reads few objects one by one and more of
// them with the list, whichever needs fewer calls.
type poller[T any] struct {
	*poll.Poller[T]

	resource resource[T]
	pages    int // number of pages of the last complete list
	// noListBefore is when the list may be used again after it failed.
	noListBefore time.Time
	firstIndex   int
}

func newPoller[T any](r resource[T]) *poller[T] {
	p := &poller[T]{resource: r, pages: 1}
	p.Poller = poll.New(poll.Source[T]{
		Name: r.name,
		Read: p.read,
		Retried: func(ctx context.Context, err error) {
			klog.FromContext(ctx).V(2).Info("Polling the storage failed; will retry", "kind", r.name, "err", err)
		},
	})
	return p
}

// await is poll.Poller.Await without learning how long operations take.
func (p *poller[T]) await(ctx context.Context, id string, settled func(T) bool) (T, error) {
	return p.Await(ctx, id, "", settled)
}

// read reads the objects with these IDs, one by one or by pages.
func (p *poller[T]) read(ctx context.Context, ids []string, tell func(string, T, error)) error {
	if len(ids) > p.pages && time.Now().After(p.noListBefore) {
		var err error
		if ids, err = p.list(ctx, ids, tell); err != nil {
			p.noListBefore = time.Now().Add(failedListBackoff)
			if ctx.Err() != nil { // a timeout: the newest objects, which come last, would never be read
				p.noListBefore = time.Now().Add(slowListBackoff)
			}
			return err
		}
	}
	var failures []error
	p.firstIndex++
	for i := range ids {
		id := ids[(i+p.firstIndex)%len(ids)] // rotate, so that a broken object does not block the others
		object, err := p.resource.get(ctx, id)
		if err == nil || errors.Is(err, cloud.ErrNotFound) {
			tell(id, object, err)
			continue
		}
		if failures = append(failures, err); len(failures) == maxFailures {
			break
		}
	}
	return cloud.Join(failures...)
}

// list reads pages until all IDs were seen. It returns those that were not, since an object can
// move between pages while they are read.
func (p *poller[T]) list(ctx context.Context, ids []string, tell func(string, T, error)) ([]string, error) {
	left := map[string]bool{}
	for _, id := range ids {
		left[id] = true
	}
	for marker, pages := "", 1; ; pages++ {
		page, next, err := p.resource.list(ctx, marker)
		if err != nil {
			return nil, err
		}
		for _, object := range page {
			id := p.resource.id(object)
			tell(id, object, nil)
			delete(left, id)
		}
		if next == "" || len(left) == 0 {
			p.pages = pages
			return slices.Sorted(maps.Keys(left)), nil
		}
		marker = next
	}
}

// pollUntil calls look with backoff until the change has ended or look fails. If the deadline ends
// it, the error has the last state and its way out.
func pollUntil(ctx context.Context, what string, look func() (progress, error)) error {
	last := progress{state: "not read"}
	for gap := poll.MinInterval; ctx.Err() == nil; gap = min(gap*2, poll.MaxInterval) {
		now, err := look()
		if err != nil && ctx.Err() != nil {
			break
		}
		if last = now; err != nil || now.ended {
			return err
		}
		_ = poll.Sleep(ctx, gap) // the loop checks the context
	}
	return withRemedy(readError(ctx, what+" is still "+last.state, context.Cause(ctx)), last.remedy)
}

// progress is one look at an object that is changing.
type progress struct {
	ended bool
	// state is the status of the object, and remedy its way out. They are needed until it has ended.
	state  string
	remedy verdict.Remedy
}
