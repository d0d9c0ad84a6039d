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
	"underlay/internal/step"
)

// Limits of one batch of router writes.
const (
	// batchRoutes bounds the routes of one call. Neutron validates every route
	// of the router on every write; 200 take a quarter of a second.
	batchRoutes = 500
	// batchTime bounds one batch with all its retries.
	batchTime = 2 * time.Minute
)

// change is one caller's request: add a pair to the router, remove it, or only update the ledger.
type change struct {
	key    routeKey
	remove bool
	ledger *ledgerChange
}

type ledgerChange struct {
	add    []routeKey // ours, but written by another controller
	remove []routeKey // no route or address pair is left
}

// table writes the routes of one router. All writes pass through its group: requests that arrive during one call form
// the next, adds and removals together.
type table struct {
	api    RouterAPI
	ledger *ledgerCache
	group  *batch.Group[change]
	hooks  tableHooks

	mu     sync.Mutex
	id     string
	router Router // as last seen
	at     time.Time
	known  bool // router was read since the id was set
	writes int  // begun and ended; a read that overlaps a write may be older than it

	limit   routeLimit
	backoff backoff.Keyed[routeKey]
}

// tableHooks are the table's callbacks into the controller.
type tableHooks struct {
	// plannedRoutes are the pairs that the current plan adds. The first caller
	// writes them all, since the others will request them in a moment.
	plannedRoutes func() []routeKey
	// applicants are the nodes that compete for the room on the router.
	applicants func(present map[routeKey]bool, add []routeKey) applicants
	// attached reads the router's subnets again.
	attached func(ctx context.Context) (attachment, error)
	// limited is called with the routes beyond the router's limit.
	limited func(ctx context.Context, err *LimitError, refused []routeKey)
	// countRoutes counts the routes of ours on the router and those wanted.
	countRoutes func(router Router) (own, desired int)
	// removing is called before a route is removed, and written with the routes that a batch has added.
	removing func(from writeTarget)
	written  func(ctx context.Context, routerID string, added []routeKey)
}

func newTable(api RouterAPI, ledger *ledgerCache, hooks tableHooks) *table {
	t := &table{api: api, ledger: ledger, hooks: hooks}
	t.group = batch.New(t.commit, batch.MaxItems(batchRoutes), batch.Timeout(batchTime))
	return t
}

// setRouter sets the router. After a change it is read again.
func (t *table) setRouter(id string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.id != id {
		t.id, t.router, t.known = id, Router{}, false
		t.limit.clear()
	}
}

// read reads the router: one call.
func (t *table) read(ctx context.Context) (Router, error) {
	t.mu.Lock()
	id, writes := t.id, t.writes
	t.mu.Unlock()
	router, err := t.api.Router(ctx, id)
	t.mu.Lock()
	defer t.mu.Unlock()
	if errors.Is(err, cloud.ErrNotFound) && t.id == id {
		t.known = false
	}
	if err != nil {
		return Router{}, err
	}
	if t.known && t.writes != writes && router.Revision < t.router.Revision {
		return t.router, nil // a write overtook this read
	}
	t.router, t.known, t.at = router, true, time.Now()
	return router, nil
}

// recent reports whether the router was read within the given age.
func (t *table) recent(age time.Duration) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.known && time.Since(t.at) < age
}

// seen returns the router as last seen, reading it the first time.
func (t *table) seen(ctx context.Context) (Router, error) {
	t.mu.Lock()
	router, known := t.router, t.known
	t.mu.Unlock()
	if known {
		return router, nil
	}
	return t.read(ctx)
}

// commit executes one batch.
func (t *table) commit(ctx context.Context, changes []change) []error {
	r, err := t.open(ctx, changes)
	if err != nil {
		return slices.Repeat([]error{err}, len(changes))
	}
	for _, key := range r.remove {
		t.hooks.removing(writeTarget{r.routerID, key.nextHop})
	}
	r.write(ctx)
	t.hooks.written(ctx, r.routerID, r.added)
	if len(r.overLimit) > 0 {
		limit := t.limitError(len(r.overLimit), r.limit)
		r.fail(r.overLimit, limit)
		t.hooks.limited(ctx, limit, r.overLimit)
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

// remove removes routes from the router without the queue and the ledger. It is for a table of a router that no
// Controller writes.
func (t *table) remove(ctx context.Context, routes map[routeKey]bool) error {
	features, err := t.api.Features(ctx)
	if err != nil {
		return err
	}
	return (&routerBatch{table: t, atomic: features.AtomicRoutes}).send(ctx, nil, slices.Collect(maps.Keys(routes)))
}

// routeIntent says whether a batch adds or removes a route. If both are requested, desiredPresent wins, because the
// removal was decided before the route's new node existed.
type routeIntent int

const (
	desiredAbsent routeIntent = iota + 1
	desiredPresent
)

func (i routeIntent) isRemoval() bool { return i == desiredAbsent }

// open determines which of the changes need to be written.
func (t *table) open(ctx context.Context, changes []change) (*routerBatch, error) {
	features, err := t.api.Features(ctx)
	if err != nil {
		return nil, err
	}
	router, err := t.seen(ctx)
	if err != nil {
		return nil, err
	}
	r := &routerBatch{table: t, routerID: router.ID, atomic: features.AtomicRoutes, calls: callBudget, intents: map[routeKey]routeIntent{}, failed: map[routeKey]error{}}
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
	r.addPlanned(present)
	requested := slices.Clone(r.add) // their address pairs may be written, whatever happens to the routes
	r.skipBackedOff()
	waiting := t.hooks.applicants(present, r.add)
	waiting.sort(r.add)
	r.limitToCapacity(router, waiting)
	ledgerRemove = slices.DeleteFunc(ledgerRemove, func(key routeKey) bool { return present[key] || r.intents[key] == desiredPresent })
	r.record(ctx, append(ledgerAdd, requested...), ledgerRemove)
	return r, nil
}

// apply is the one place where routes are written: one call per step.
func (t *table) apply(ctx context.Context, s step.Step) error {
	t.mu.Lock()
	t.writes++
	t.mu.Unlock()
	router, err := t.call(ctx, s)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.writes++
	if err == nil && router.ID == t.id {
		t.router, t.known, t.at = router, true, time.Now()
	}
	if errors.Is(err, cloud.ErrNotFound) {
		t.known = false
	}
	return err
}

func routeKeysOf(router Router) map[routeKey]bool {
	keys := make(map[routeKey]bool, len(router.Routes))
	for _, r := range router.Routes {
		if key, ok := r.parseKey(); ok {
			keys[key] = true
		}
	}
	return keys
}
