package routes

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"underlay/internal/backoff"
	"underlay/internal/batch"
	"underlay/internal/cloud"
	"underlay/internal/neutron"
	"underlay/internal/step"
)

// Limits of one batch of router writes.
const (
	// maxBatchRoutes bounds the routes of one call. Neutron validates every route of the router on every write, which
	// takes a quarter of a second for 200 routes.
	maxBatchRoutes = 500
	// batchTimeout bounds one batch with all its retries.
	batchTimeout = 2 * time.Minute
)

// routerChange is one caller's request. It adds a route to the router, removes one, or only updates the ledger.
type routerChange struct {
	key    routeKey
	remove bool
	ledger *ledgerChange
}

type ledgerChange struct {
	add    []routeKey // routes of this cluster that another controller wrote
	remove []routeKey // entries whose route and address pair are both gone
}

// routerWriter writes the routes of one router, and caches the router. All writes go through its queue: the additions and
// removals that are requested while one batch is being written form the next batch.
type routerWriter struct {
	api    RouterAPI
	ledger *ledgerCache
	queue  *batch.Group[routerChange]
	hooks  routerHooks

	mu                 sync.Mutex
	id                 string
	router             neutron.Router // as last seen
	updatedAt          time.Time
	cacheValid         bool // true if the field router holds a copy of the router with this id
	writeStartsAndEnds int  // counts the starts and ends of writes, to detect a read that overlaps one

	limit   routeLimit
	backoff backoff.Keyed[routeKey]
}

// routerHooks are the callbacks of routerWriter into the controller.
type routerHooks struct {
	// missingRoutes returns the routes that the last observation found missing. The first batch adds them all, because
	// other callers are about to request them.
	missingRoutes func() []routeKey
	// competingNodes returns the nodes that compete for the router's remaining capacity, with the highest priority first.
	competingNodes func(present map[routeKey]bool, add []routeKey) competingNodes
	// refreshSubnets reads the router's subnets again.
	refreshSubnets func(ctx context.Context) (routerSubnets, error)
	// onLimitReached is called with the routes that did not fit within the router's limit.
	onLimitReached func(ctx context.Context, err *LimitError, refused []routeKey)
	// countRoutes counts this cluster's routes on the router, and the routes that the cluster needs.
	countRoutes func(router neutron.Router) (own, desired int)
	// beforeRemove is called before a route is removed. afterWrite is called with the routes that a batch has added.
	beforeRemove func(from writeTarget)
	afterWrite   func(ctx context.Context, routerID string, added []routeKey)
}

func newRouterWriter(api RouterAPI, ledger *ledgerCache, hooks routerHooks) *routerWriter {
	w := &routerWriter{api: api, ledger: ledger, hooks: hooks}
	w.queue = batch.New(w.commit, batch.MaxItems(maxBatchRoutes), batch.Timeout(batchTimeout))
	return w
}

// setRouter selects the router to write to. If the ID changes, the cached router and its known limit are dropped.
func (w *routerWriter) setRouter(id string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.id != id {
		w.id, w.router, w.cacheValid = id, neutron.Router{}, false
		w.limit.clear()
	}
}

// read reads the router with one API call, and updates the cache.
func (w *routerWriter) read(ctx context.Context) (neutron.Router, error) {
	w.mu.Lock()
	id, writes := w.id, w.writeStartsAndEnds
	w.mu.Unlock()
	router, err := w.api.Router(ctx, id)
	w.mu.Lock()
	defer w.mu.Unlock()
	if errors.Is(err, cloud.ErrNotFound) && w.id == id {
		w.cacheValid = false
	}
	if err != nil {
		return neutron.Router{}, err
	}
	if w.cacheValid && w.writeStartsAndEnds != writes && router.Revision < w.router.Revision {
		return w.router, nil // a concurrent write has returned a newer revision
	}
	w.router, w.cacheValid, w.updatedAt = router, true, time.Now()
	return router, nil
}

// cacheIsYoungerThan reports whether the cached router is younger than age.
func (w *routerWriter) cacheIsYoungerThan(age time.Duration) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.cacheValid && time.Since(w.updatedAt) < age
}

// cachedRouter returns the cached router, and reads the router if none is cached.
func (w *routerWriter) cachedRouter(ctx context.Context) (neutron.Router, error) {
	w.mu.Lock()
	router, known := w.router, w.cacheValid
	w.mu.Unlock()
	if known {
		return router, nil
	}
	return w.read(ctx)
}

// commit writes one batch, and returns an error or nil for each change.
func (w *routerWriter) commit(ctx context.Context, changes []routerChange) []error {
	r, err := w.newBatch(ctx, changes)
	if err != nil {
		return slices.Repeat([]error{err}, len(changes))
	}
	for _, key := range r.remove {
		w.hooks.beforeRemove(writeTarget{r.routerID, key.nextHop})
	}
	r.write(ctx)
	w.hooks.afterWrite(ctx, r.routerID, r.added)
	if len(r.overLimit) > 0 {
		limit := w.limitError(len(r.overLimit), r.limitErr)
		r.fail(r.overLimit, limit)
		w.hooks.onLimitReached(ctx, limit, r.overLimit)
	}
	errs := make([]error, len(changes))
	for i, c := range changes {
		switch {
		case c.ledger != nil:
			errs[i] = r.ledgerErr
		case c.remove == r.intents[c.key].isRemoval():
			errs[i] = r.failed[c.key]
		}
	}
	return errs
}

// removeDirectly removes routes from the router without using the queue or the ledger. It is for a routerWriter that does
// not belong to a Controller.
func (w *routerWriter) removeDirectly(ctx context.Context, routes map[routeKey]bool) error {
	features, err := w.api.Features(ctx)
	if err != nil {
		return err
	}
	return (&routerBatch{writer: w, atomic: features.AtomicRoutes}).send(ctx, nil, slices.Collect(maps.Keys(routes)))
}

// routeIntent says whether a batch adds or removes a route. If both are requested, desiredPresent wins, because the
// removal was decided before the route's new node existed.
type routeIntent int

const (
	desiredAbsent routeIntent = iota + 1
	desiredPresent
)

func (i routeIntent) isRemoval() bool { return i == desiredAbsent }

// newBatch builds the batch for the changes. It determines which routes must be added and removed, leaves out those that
// are in backoff or beyond the router's limit, and updates the ledger.
func (w *routerWriter) newBatch(ctx context.Context, changes []routerChange) (*routerBatch, error) {
	features, err := w.api.Features(ctx)
	if err != nil {
		return nil, err
	}
	router, err := w.cachedRouter(ctx)
	if err != nil {
		return nil, err
	}
	r := &routerBatch{writer: w, routerID: router.ID, atomic: features.AtomicRoutes, callsLeft: maxBatchCalls, intents: map[routeKey]routeIntent{}, failed: map[routeKey]error{}}
	var ledgerAdd, ledgerRemove []routeKey
	for _, c := range changes {
		if c.ledger != nil {
			ledgerAdd, ledgerRemove = append(ledgerAdd, c.ledger.add...), append(ledgerRemove, c.ledger.remove...)
			continue
		}
		intent := desiredPresent
		if c.remove {
			intent = desiredAbsent
		}
		r.intents[c.key] = max(r.intents[c.key], intent)
	}
	present := routeKeysOf(router)
	for key, intent := range r.intents {
		switch {
		case intent == desiredAbsent && present[key]:
			r.remove = append(r.remove, key)
		case intent == desiredPresent && !present[key]:
			r.add = append(r.add, key)
		}
	}
	r.includeOtherMissingRoutes(present)
	// Record all requested routes in the ledger, even those that are skipped below, because their address pairs may be
	// written anyway.
	requested := slices.Clone(r.add)
	r.skipRoutesInBackoff()
	competitors := w.hooks.competingNodes(present, r.add)
	competitors.sortRoutesByNodePriority(r.add)
	r.limitToCapacity(router, competitors)
	ledgerRemove = slices.DeleteFunc(ledgerRemove, func(key routeKey) bool { return present[key] || r.intents[key] == desiredPresent })
	r.writeLedger(ctx, append(ledgerAdd, requested...), ledgerRemove)
	return r, nil
}

// apply makes the API call of a step, and caches the router that it returns. Every write of routes goes through it.
func (w *routerWriter) apply(ctx context.Context, s step.Step) error {
	w.mu.Lock()
	w.writeStartsAndEnds++
	w.mu.Unlock()
	router, err := w.call(ctx, s)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.writeStartsAndEnds++
	if err == nil && router.ID == w.id {
		w.router, w.cacheValid, w.updatedAt = router, true, time.Now()
	}
	if errors.Is(err, cloud.ErrNotFound) {
		w.cacheValid = false
	}
	return err
}

func routeKeysOf(router neutron.Router) map[routeKey]bool {
	keys := make(map[routeKey]bool, len(router.Routes))
	for _, r := range router.Routes {
		if key, ok := parseKey(r); ok {
			keys[key] = true
		}
	}
	return keys
}
