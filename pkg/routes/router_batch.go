package routes

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"k8s.io/klog/v2"

	"underlay/internal/backoff"
	"underlay/internal/cloud"
	"underlay/internal/poll"
	"underlay/internal/step"
)

const (
	// callBudget bounds the writes of one batch, so that a batch with many bad
	// routes cannot flood the cloud. What is left waits for the next reconcile.
	callBudget = 24
	// sendAttempts bounds the attempts of one write to a busy router.
	sendAttempts = 6
)

// routerBatch is one batch in progress.
type routerBatch struct {
	table    *table
	routerID string
	// atomic: routes are added and removed individually, and not by writing the whole list.
	atomic bool
	// add and remove are what must be written, sorted; a pair is in one at most.
	add, remove []routeKey
	added       []routeKey // those of add that are on the router now
	intents     map[routeKey]routeIntent
	failed      map[routeKey]error
	ledgerErr   error // the error of the ledger write
	// overLimit are the pairs beyond the router's limit, limit is the cloud's error.
	overLimit []routeKey
	limit     error
	calls     int // calls left
	// nextHopsChecked: next hops were already compared with the router's subnets.
	nextHopsChecked bool
}

// addPlanned adds the routes that the latest plan creates anyway.
func (r *routerBatch) addPlanned(present map[routeKey]bool) {
	if len(r.add) == 0 {
		return
	}
	for _, key := range r.table.hooks.plannedRoutes() {
		if _, requested := r.intents[key]; !requested && !present[key] && len(r.add) < batchRoutes {
			r.intents[key] = desiredPresent
			r.add = append(r.add, key)
		}
	}
}

// skipBackedOff drops routes that are still in backoff.
func (r *routerBatch) skipBackedOff() {
	r.add = slices.DeleteFunc(r.add, func(key routeKey) bool {
		err := r.table.backoff.Active(key)
		if err != nil {
			r.failed[key] = err
		}
		return err != nil
	})
	slices.SortFunc(r.remove, routeKey.compare)
}

// limitToCapacity drops routes beyond the known limit of the router, after making room for whole nodes. It records no
// event: that was done when the limit was reached.
func (r *routerBatch) limitToCapacity(router Router, waiting applicants) {
	room, cause := r.table.limit.room(len(router.Routes) - len(r.remove))
	if room >= len(r.add) {
		return
	}
	displaced := waiting.displaced(room)
	r.remove = append(r.remove, displaced...)
	room = min(room+len(displaced), len(r.add))
	r.fail(r.add[room:], r.table.limitError(len(r.add)-room, cause))
	r.add = r.add[:room]
}

// record writes the ledger ahead of the router, with one save.
func (r *routerBatch) record(ctx context.Context, add, remove []routeKey) {
	r.ledgerErr = r.table.ledger.update(ctx, append(add, r.add...), remove)
	if r.ledgerErr == nil {
		return
	}
	// Without a ledger entry a route could lose its owner, so none is written.
	r.fail(r.add, r.ledgerErr)
	r.add = nil
}

// write applies the batch: removals first, then additions, in one call where
// the cloud replaces the whole list anyway.
func (r *routerBatch) write(ctx context.Context) {
	if !r.atomic && len(r.add) > 0 && len(r.remove) > 0 && !r.table.limit.probing() {
		err := r.send(ctx, r.add, r.remove)
		if err == nil {
			return
		}
		if !errors.Is(err, cloud.ErrInvalid) && !errors.Is(err, cloud.ErrQuota) {
			r.fail(r.add, err)
			r.fail(r.remove, err)
			return
		}
	}
	r.writeInParts(ctx, r.remove, desiredAbsent)
	if r.table.limit.probing() && len(r.add) > 1 {
		// One route shows whether the limit still holds.
		r.writeInParts(ctx, r.add[:1], desiredPresent)
		if len(r.overLimit) > 0 {
			r.noteOverLimit(r.add[1:], r.limit)
			return
		}
		r.add = r.add[1:]
	}
	r.writeInParts(ctx, r.add, desiredPresent)
}

// send writes one set of changes, and handles a busy router and lost responses by reading again and sending only what
// is still missing.
func (r *routerBatch) send(ctx context.Context, add, remove []routeKey) error {
	for attempt := 1; ; attempt++ {
		router, err := r.table.seen(ctx)
		if err != nil {
			return err
		}
		s := r.step(router, add, remove)
		if s == nil {
			r.added = append(r.added, add...) // by a write whose answer was lost
			return nil
		}
		err = r.table.apply(ctx, s)
		if r.atomic && errors.Is(err, cloud.ErrUnsupported) {
			r.atomic = false
			attempt--
			continue
		}
		if err == nil {
			klog.FromContext(ctx).Info("Applied", "step", s.String())
			r.table.recordAccepted(add)
			r.added = append(r.added, add...)
			return nil
		}
		if !errors.Is(err, cloud.ErrBusy) && !errors.Is(err, cloud.ErrAmbiguous) || attempt == sendAttempts {
			return err
		}
		if err := pause(ctx, attempt); err != nil {
			return err
		}
		if _, readErr := r.table.read(ctx); readErr != nil {
			return cloud.Join(err, readErr)
		}
	}
}

// step returns the write that is needed, or nil.
func (r *routerBatch) step(router Router, add, remove []routeKey) step.Step {
	present := routeKeysOf(router)
	var fresh []Route
	for _, key := range add {
		if !present[key] {
			fresh = append(fresh, key.route())
		}
	}
	off := make(map[routeKey]bool, len(remove))
	for _, key := range remove {
		off[key] = true
	}
	var stale, kept []Route
	for _, route := range router.Routes {
		if key, ok := route.parseKey(); ok && off[key] {
			stale = append(stale, route)
		} else {
			kept = append(kept, route)
		}
	}
	switch {
	case len(fresh) == 0 && len(stale) == 0:
		return nil
	case !r.atomic:
		return ReplaceRoutes{RouterID: router.ID, Revision: router.Revision,
			Routes: append(kept, fresh...), Added: len(fresh), Removed: len(stale)}
	case len(stale) > 0:
		return RemoveRoutes{RouterID: router.ID, Routes: stale}
	default:
		return AddRoutes{RouterID: router.ID, Routes: fresh}
	}
}

func (r *routerBatch) fail(routes []routeKey, err error) {
	for _, key := range routes {
		r.failed[key] = err
	}
}

// call makes the step's one API call.
func (t *table) call(ctx context.Context, s step.Step) (Router, error) {
	switch s := s.(type) {
	case AddRoutes:
		return t.api.AddRoutes(ctx, s.RouterID, s.Routes)
	case RemoveRoutes:
		return t.api.RemoveRoutes(ctx, s.RouterID, s.Routes)
	case ReplaceRoutes:
		return t.api.SetRoutes(ctx, s.RouterID, s.Revision, s.Routes)
	default:
		return Router{}, fmt.Errorf("apply step %v: not a route change", s)
	}
}

// recordAccepted forgets refusals and a limit that the router has passed.
func (t *table) recordAccepted(added []routeKey) {
	for _, key := range added {
		t.backoff.Reset(key)
	}
	t.mu.Lock()
	present := len(t.router.Routes)
	t.mu.Unlock()
	t.limit.clearIfExceeded(present)
}

// pause waits a little longer each attempt, with jitter, or until ctx ends.
func pause(ctx context.Context, attempt int) error {
	base := backoff.Delay(100*time.Millisecond, 3200*time.Millisecond, attempt)
	if poll.Sleep(ctx, base/2+new(backoff.Jitter).Below(base/2)) != nil {
		return context.Cause(ctx)
	}
	return nil
}
