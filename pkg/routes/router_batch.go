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
	"underlay/internal/neutron"
	"underlay/internal/poll"
	"underlay/internal/step"
)

const (
	// maxBatchCalls bounds the writes of one batch, so that a batch with many invalid routes cannot flood the cloud. The
	// remaining routes wait for the next reconcile.
	maxBatchCalls = 24
	// sendAttempts bounds the attempts of one write to a busy router.
	sendAttempts = 6
)

// routerBatch holds the state of one batch of route changes while it is being written.
type routerBatch struct {
	writer   *routerWriter
	routerID string
	// atomic is true if routes are added and removed individually, and false if each write replaces all routes of the
	// router.
	atomic bool
	// add and remove are the routes to write, sorted. No route is in both.
	add, remove []routeKey
	added       []routeKey // the routes of add that have been written to the router
	intents     map[routeKey]routeIntent
	failed      map[routeKey]error
	ledgerErr   error // the error of the ledger write
	// overLimit are the routes that did not fit within the router's limit, and limitErr is the cloud's error for them.
	overLimit []routeKey
	limitErr  error
	callsLeft int // starts at maxBatchCalls
	// nextHopsChecked is true once the next hops have been compared with the router's subnets.
	nextHopsChecked bool
}

// includeOtherMissingRoutes extends a batch that adds routes with all other routes that are known to be missing, up to
// maxBatchRoutes. The callers that request those routes later then need no further write.
func (r *routerBatch) includeOtherMissingRoutes(present map[routeKey]bool) {
	if len(r.add) == 0 {
		return
	}
	for _, key := range r.writer.hooks.missingRoutes() {
		if _, requested := r.intents[key]; !requested && !present[key] && len(r.add) < maxBatchRoutes {
			r.intents[key] = desiredPresent
			r.add = append(r.add, key)
		}
	}
}

// skipRoutesInBackoff takes out of the batch each route that Neutron has rejected recently, and fails it with the
// earlier error.
func (r *routerBatch) skipRoutesInBackoff() {
	r.add = slices.DeleteFunc(r.add, func(key routeKey) bool {
		err := r.writer.backoff.Active(key)
		if err != nil {
			r.failed[key] = err
		}
		return err != nil
	})
	slices.SortFunc(r.remove, routeKey.compare)
}

// limitToCapacity takes the routes that exceed the router's known limit out of the batch. Before that, it makes room by
// removing the routes of low-priority nodes, if a node with a higher priority then gets all its routes. It records no
// event, because one was recorded when the limit was reached.
func (r *routerBatch) limitToCapacity(router neutron.Router, competitors competingNodes) {
	free, cause := r.writer.limit.freeCapacity(len(router.Routes) - len(r.remove))
	if free >= len(r.add) {
		return
	}
	evicted := competitors.routesToEvict(free)
	r.remove = append(r.remove, evicted...)
	free = min(free+len(evicted), len(r.add))
	r.fail(r.add[free:], r.writer.limitError(len(r.add)-free, cause))
	r.add = r.add[:free]
}

// writeLedger updates the ledger with one save. It must be called before the router is written.
func (r *routerBatch) writeLedger(ctx context.Context, add, remove []routeKey) {
	r.ledgerErr = r.writer.ledger.update(ctx, append(add, r.add...), remove)
	if r.ledgerErr == nil {
		return
	}
	// The ledger could not be saved. Add no routes, because the owner of a route without a ledger entry might later be
	// unknown.
	r.fail(r.add, r.ledgerErr)
	r.add = nil
}

// write applies the batch, removals before additions. If the cloud can only replace all routes of the router at once,
// it first tries to remove and add in one call.
func (r *routerBatch) write(ctx context.Context) {
	if !r.atomic && len(r.add) > 0 && len(r.remove) > 0 && !r.writer.limit.dueForProbe() {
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
	if r.writer.limit.dueForProbe() && len(r.add) > 1 {
		// Send a single route first, to test whether the router is still at its limit.
		r.writeInParts(ctx, r.add[:1], desiredPresent)
		if len(r.overLimit) > 0 {
			r.noteOverLimit(r.add[1:], r.limitErr)
			return
		}
		r.add = r.add[1:]
	}
	r.writeInParts(ctx, r.add, desiredPresent)
}

// send adds and removes the given routes. If the router is busy or a response is lost, it reads the router again and
// sends only the changes that are still needed.
func (r *routerBatch) send(ctx context.Context, add, remove []routeKey) error {
	for attempt := 1; ; attempt++ {
		router, err := r.writer.cachedRouter(ctx)
		if err != nil {
			return err
		}
		s := r.nextStep(router, add, remove)
		if s == nil {
			r.added = append(r.added, add...) // an earlier write added the routes, but its response was lost
			return nil
		}
		err = r.writer.apply(ctx, s)
		if r.atomic && errors.Is(err, cloud.ErrUnsupported) {
			r.atomic = false
			attempt--
			continue
		}
		if err == nil {
			klog.FromContext(ctx).Info("Applied", "step", s.String())
			r.writer.noteRoutesAccepted(add)
			r.added = append(r.added, add...)
			return nil
		}
		if !errors.Is(err, cloud.ErrBusy) && !errors.Is(err, cloud.ErrAmbiguous) || attempt == sendAttempts {
			return err
		}
		if err := waitBeforeRetry(ctx, attempt); err != nil {
			return err
		}
		if _, readErr := r.writer.read(ctx); readErr != nil {
			return cloud.Join(err, readErr)
		}
	}
}

// nextStep returns the next write that is needed so that the router has all routes in add and none of the routes in
// remove. It returns nil if no write is needed.
func (r *routerBatch) nextStep(router neutron.Router, add, remove []routeKey) step.Step {
	present := routeKeysOf(router)
	var missing []neutron.Route
	for _, key := range add {
		if !present[key] {
			missing = append(missing, key.route())
		}
	}
	toRemove := make(map[routeKey]bool, len(remove))
	for _, key := range remove {
		toRemove[key] = true
	}
	var stale, kept []neutron.Route
	for _, route := range router.Routes {
		if key, ok := parseKey(route); ok && toRemove[key] {
			stale = append(stale, route)
		} else {
			kept = append(kept, route)
		}
	}
	switch {
	case len(missing) == 0 && len(stale) == 0:
		return nil
	case !r.atomic:
		return ReplaceRoutes{RouterID: router.ID, Revision: router.Revision,
			Routes: append(kept, missing...), Added: len(missing), Removed: len(stale)}
	case len(stale) > 0:
		return RemoveRoutes{RouterID: router.ID, Routes: stale}
	default:
		return AddRoutes{RouterID: router.ID, Routes: missing}
	}
}

func (r *routerBatch) fail(routes []routeKey, err error) {
	for _, key := range routes {
		r.failed[key] = err
	}
}

// call makes the step's one API call.
func (w *routerWriter) call(ctx context.Context, s step.Step) (neutron.Router, error) {
	switch s := s.(type) {
	case AddRoutes:
		return w.api.AddRoutes(ctx, s.RouterID, s.Routes)
	case RemoveRoutes:
		return w.api.RemoveRoutes(ctx, s.RouterID, s.Routes)
	case ReplaceRoutes:
		return w.api.SetRoutes(ctx, s.RouterID, s.Revision, s.Routes)
	default:
		return neutron.Router{}, fmt.Errorf("apply step %v: not a route change", s)
	}
}

// noteRoutesAccepted resets the backoff of the added routes, and forgets the router's known limit if the router now has
// more routes than that limit.
func (w *routerWriter) noteRoutesAccepted(added []routeKey) {
	for _, key := range added {
		w.backoff.Reset(key)
	}
	w.mu.Lock()
	present := len(w.router.Routes)
	w.mu.Unlock()
	w.limit.clearIfExceeded(present)
}

// waitBeforeRetry sleeps for an exponential backoff with jitter. It returns an error if ctx ends first.
func waitBeforeRetry(ctx context.Context, attempt int) error {
	base := backoff.Delay(100*time.Millisecond, 3200*time.Millisecond, attempt)
	if poll.Sleep(ctx, base/2+new(backoff.Jitter).Below(base/2)) != nil {
		return context.Cause(ctx)
	}
	return nil
}
