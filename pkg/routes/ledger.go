package routes

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"underlay/internal/keylock"
)

// Ledger remembers which routes this cluster wrote, across restarts. It is written ahead: a route is recorded before it
// is added to the router, and dropped after the route and its address pair are gone. So a route whose node and instance
// have both disappeared is still known as ours.
type Ledger interface {
	// Load reads all entries. An empty ledger is not an error.
	Load(ctx context.Context) ([]Route, error)
	// Save replaces all entries. It returns ErrLedgerChanged if another writer changed the ledger since the last Load
	// or Save of this Ledger.
	Save(ctx context.Context, routes []Route) error
}

// ErrLedgerChanged means that another writer changed the ledger: load, merge, save again.
var ErrLedgerChanged = errors.New("the ledger was modified concurrently")

// MemoryLedger is a Ledger that does not survive a restart. It is for tests, and for clusters that do not allow the
// ConfigMap.
type MemoryLedger struct {
	mu     sync.Mutex
	routes []Route
}

// Load reads all entries.
func (l *MemoryLedger) Load(context.Context) ([]Route, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.routes), nil
}

// Save replaces all entries.
func (l *MemoryLedger) Save(_ context.Context, routes []Route) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.routes = slices.Clone(routes)
	return nil
}

// ledgerCache is this process's copy of the ledger.
type ledgerCache struct {
	ledger Ledger
	mu     keylock.Mutex // guards pairs
	// pairs is replaced, never changed, so that readers need no copy; nil until loaded.
	pairs map[pair]bool
}

func newLedgerCache(ledger Ledger) *ledgerCache {
	return &ledgerCache{ledger: ledger}
}

// read returns all entries, from the ledger the first time. The caller must not change them.
func (c *ledgerCache) read(ctx context.Context) (map[pair]bool, error) {
	unlock, err := c.mu.Lock(ctx)
	if err != nil {
		return nil, err
	}
	defer unlock()
	if err := c.open(ctx); err != nil {
		return nil, err
	}
	return c.pairs, nil
}

func (c *ledgerCache) open(ctx context.Context) error {
	if c.pairs != nil {
		return nil
	}
	pairs, err := c.load(ctx)
	if err == nil {
		c.pairs = pairs
	}
	return err
}

// update adds and removes pairs with one save, or with none if nothing changes.
func (c *ledgerCache) update(ctx context.Context, add, remove []pair) error {
	unlock, err := c.mu.Lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	return c.save(ctx, add, remove)
}

// ensure adds all pairs with one save, unless the ledger has the needed one of them.
func (c *ledgerCache) ensure(ctx context.Context, needed pair, all map[pair]bool) error {
	unlock, err := c.mu.Lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	if c.pairs[needed] {
		return nil
	}
	return c.save(ctx, slices.Collect(maps.Keys(all)), nil)
}

// save is update for a caller that holds the lock.
func (c *ledgerCache) save(ctx context.Context, add, remove []pair) error {
	if err := c.open(ctx); err != nil {
		return err
	}
	const attempts = 4
	for attempt := 1; ; attempt++ {
		next := maps.Clone(c.pairs)
		for _, p := range remove {
			delete(next, p)
		}
		for _, p := range add {
			next[p] = true
		}
		if maps.Equal(next, c.pairs) {
			return nil
		}
		err := c.ledger.Save(ctx, listed(next))
		if err == nil {
			c.pairs = next
			return nil
		}
		if !errors.Is(err, ErrLedgerChanged) || attempt == attempts {
			return fmt.Errorf("save the route ledger: %w", err)
		}
		if err := c.merge(ctx); err != nil {
			return err
		}
	}
}

// merge adds the entries of another writer, whose routes may be on the router: an extra entry costs one comparison, a
// missing one leaks a route.
func (c *ledgerCache) merge(ctx context.Context) error {
	theirs, err := c.load(ctx)
	if err != nil {
		return err
	}
	merged := maps.Clone(c.pairs)
	maps.Copy(merged, theirs)
	c.pairs = merged
	return nil
}

// router returns the router that the ledger names, or "". The ledger must have been read.
func (c *ledgerCache) router() string {
	if book, keeps := c.ledger.(interface{ Router() string }); keeps {
		return book.Router()
	}
	return ""
}

// stored reports whether the ledger is known to survive a restart.
func (c *ledgerCache) stored() bool {
	book, is := c.ledger.(*ConfigMapLedger)
	return is && book.stored()
}

// setRouter records which router carries the routes, if the ledger can store that, and returns the previous one, or ""
// if none is known.
func (c *ledgerCache) setRouter(ctx context.Context, id string) (before string, err error) {
	book, keeps := c.ledger.(interface {
		SetRouter(ctx context.Context, id string) (string, error)
	})
	if !keeps {
		return "", nil
	}
	unlock, err := c.mu.Lock(ctx)
	if err != nil {
		return "", err
	}
	defer unlock()
	if err := c.open(ctx); err != nil {
		return "", err
	}
	before, err = book.SetRouter(ctx, id)
	if !errors.Is(err, ErrLedgerChanged) {
		return before, err
	}
	if err := c.merge(ctx); err != nil {
		return "", err
	}
	if err := c.ledger.Save(ctx, listed(c.pairs)); err != nil {
		return "", fmt.Errorf("save the route ledger: %w", err)
	}
	return book.SetRouter(ctx, id)
}

func (c *ledgerCache) load(ctx context.Context) (map[pair]bool, error) {
	routes, err := c.ledger.Load(ctx)
	if err != nil {
		return nil, fmt.Errorf("load the route ledger: %w", err)
	}
	pairs := make(map[pair]bool, len(routes))
	for _, r := range routes {
		if p, ok := r.canonical(); ok {
			pairs[p] = true
		}
	}
	return pairs, nil
}

func listed(pairs map[pair]bool) []Route {
	routes := make([]Route, 0, len(pairs))
	for _, p := range slices.SortedFunc(maps.Keys(pairs), pair.compare) {
		routes = append(routes, p.route())
	}
	return routes
}
