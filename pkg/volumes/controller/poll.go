package controller

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync/atomic"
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
	// list is nil if the objects cannot be listed.
	list func(ctx context.Context, marker string, limit int) (page []T, next string, err error)
}

// slowListBackoff is how long objects are read one by one after a list request has timed out. failedListBackoff is the
// same after any other failure. A single broken object can make the whole list fail.
const (
	slowListBackoff   = 2 * time.Minute
	failedListBackoff = 20 * time.Second
)

// ageDivisor limits the delay that polling adds to an operation to a sixth of its duration.
const ageDivisor = 6

// maxFailures is how many reads of single objects may fail before the poll fails.
const maxFailures = 3

// Cinder's list has no filter for several IDs, so it costs as much as the project has objects.
const (
	// readCost is what the read of one object costs, in entries of a list.
	readCost = 10
	// minListed is the minimum number of awaited objects for which a list is tried.
	minListed = 4
	// listCostAge is how long the cost of the list is remembered: a project may shrink.
	listCostAge = 10 * time.Minute
	// parallelReads is how many single objects are read at a time.
	parallelReads = 8
)

// poller polls one kind of object for all waiting RPCs. It reads them one by one or with the list,
// whichever costs less.
type poller[T any] struct {
	*poll.Poller[T]

	resource resource[T]
	// listCost is the cost of the last list in entries, and listed its time.
	listCost int
	listed   time.Time
	// noListBefore is when the list may be used again after it failed.
	noListBefore time.Time
	firstIndex   int
	// readsOneByOne is true if the latest poll reads objects one by one.
	readsOneByOne atomic.Bool
}

func newPoller[T any](r resource[T]) *poller[T] {
	p := &poller[T]{resource: r}
	p.Poller = poll.New(poll.Source[T]{
		Name:       r.name,
		Read:       p.read,
		OneByOne:   func(objects int) bool { return !p.isListCheaper(objects) },
		AgeDivisor: ageDivisor,
		Retried: func(ctx context.Context, err error) {
			klog.FromContext(ctx).V(2).Info("Polling the storage failed; will retry", "kind", r.name, "err", err)
		},
	})
	return p
}

// await waits until settled is true for an object. It names no kind of operation, so the poller does not learn from its
// duration.
func (p *poller[T]) await(ctx context.Context, id string, settled func(T) bool) (T, error) {
	return p.Await(ctx, id, "", settled)
}

// read reads the objects with these IDs, one by one or by pages.
func (p *poller[T]) read(ctx context.Context, ids []string, deliver func(string, T, error)) error {
	p.readsOneByOne.Store(false)
	if p.isListCheaper(len(ids)) {
		var err error
		if ids, err = p.list(ctx, ids, deliver); err != nil {
			p.noListBefore = time.Now().Add(failedListBackoff)
			if ctx.Err() != nil { // a timeout: the newest objects, which come last, would never be read
				p.noListBefore = time.Now().Add(slowListBackoff)
			}
			return err
		}
	}
	p.readsOneByOne.Store(len(ids) > 0)
	return p.readEach(ctx, ids, deliver)
}

// isListCheaper reports whether the list may cost less than the reads for these waiters.
func (p *poller[T]) isListCheaper(waiters int) bool {
	if p.resource.list == nil {
		return false
	}
	knownToCostMore := p.listCost > waiters*readCost && time.Since(p.listed) < listCostAge
	return waiters >= minListed && !knownToCostMore && time.Now().After(p.noListBefore)
}

// readEach reads the objects one by one, a few at a time.
func (p *poller[T]) readEach(ctx context.Context, ids []string, deliver func(string, T, error)) error {
	if len(ids) == 0 {
		return nil
	}
	type answer struct {
		id     string
		object T
		err    error
	}
	p.firstIndex++
	first := p.firstIndex % len(ids) // rotate, so that broken objects do not block the others
	answers := make(chan answer)
	var failures []error
	for batch := range slices.Chunk(slices.Concat(ids[first:], ids[:first]), parallelReads) {
		for _, id := range batch {
			go func() {
				object, err := p.resource.get(ctx, id)
				answers <- answer{id, object, err}
			}()
		}
		for range batch {
			if a := <-answers; a.err == nil || errors.Is(a.err, cloud.ErrNotFound) {
				deliver(a.id, a.object, a.err)
			} else {
				failures = append(failures, a.err)
			}
		}
		if len(failures) >= maxFailures {
			return cloud.Join(failures[:maxFailures]...)
		}
	}
	return cloud.Join(failures...)
}

// list reads pages until all IDs were seen, or until it has cost as much as their single reads. It
// returns the IDs that were not seen: an object can also move between pages while they are read.
func (p *poller[T]) list(ctx context.Context, ids []string, deliver func(string, T, error)) ([]string, error) {
	left := map[string]bool{}
	for _, id := range ids {
		left[id] = true
	}
	budget, cost := len(ids)*readCost, 0
	for marker := ""; ; {
		page, next, err := p.resource.list(ctx, marker, budget-cost)
		if err != nil {
			return nil, err
		}
		for _, object := range page {
			id := p.resource.id(object)
			deliver(id, object, nil)
			delete(left, id)
		}
		cost += max(len(page), readCost)
		switch {
		case next == "" || len(left) == 0:
			p.listCost = cost
		case cost >= budget:
			p.listCost = 2 * budget // an estimate, high enough that one more waiter does not cause another try
		default:
			marker = next
			continue
		}
		p.listed = time.Now()
		return slices.Sorted(maps.Keys(left)), nil
	}
}

// pollUntil calls check with backoff until it reports that the change has ended, or fails. If the deadline passes
// first, the error has the last status and its remedy.
func pollUntil(ctx context.Context, what string, check func() (progress, error)) error {
	last := progress{state: "not read"}
	for gap := poll.MinInterval; ctx.Err() == nil; gap = min(gap*2, poll.MaxInterval) {
		now, err := check()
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

// progress is the result of one read of an object that is changing.
type progress struct {
	ended bool
	// state is the status of the object, and remedy is the advice in case it stays in that status. Both are needed only
	// while ended is false.
	state  string
	remedy verdict.Remedy
}
