package routes

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"underlay/internal/keylock"
	"underlay/internal/neutron"
	"underlay/internal/owner"
)

// ErrLedgerChanged means that another writer changed the ledger. The caller should load it, merge the entries and save
// again.
var ErrLedgerChanged = errors.New("the ledger was modified concurrently")

// ledgerEntries are the contents of the ledger.
type ledgerEntries struct {
	routes map[routeKey]bool
	// clusterPairs are the address pairs for a whole cluster CIDR that this cluster added. Pairs that users added are not
	// listed.
	clusterPairs map[portPrefix]bool
}

func parseEntries(routes []neutron.Route) ledgerEntries {
	entries := ledgerEntries{routes: make(map[routeKey]bool, len(routes)), clusterPairs: map[portPrefix]bool{}}
	for _, r := range routes {
		portID, namesPort := strings.CutPrefix(r.NextHop, owner.LedgerPortPrefix)
		if key, ok := parseKey(r); ok {
			entries.routes[key] = true
		} else if prefix, err := neutron.ParsePrefix(r.Destination); err == nil && namesPort {
			entries.clusterPairs[portPrefix{portID, prefix}] = true
		}
	}
	return entries
}

func (e ledgerEntries) list() []neutron.Route {
	routes := make([]neutron.Route, 0, len(e.routes)+len(e.clusterPairs))
	for _, key := range slices.SortedFunc(maps.Keys(e.routes), routeKey.compare) {
		routes = append(routes, key.route())
	}
	for _, pair := range slices.SortedFunc(maps.Keys(e.clusterPairs), portPrefix.compare) {
		routes = append(routes, neutron.Route{Destination: pair.prefix.String(), NextHop: owner.LedgerPortPrefix + pair.portID})
	}
	return routes
}

// withChanges returns a copy of a set with some keys removed, and then others added.
func withChanges[K comparable](set map[K]bool, add, remove []K) map[K]bool {
	next := maps.Clone(set)
	for _, key := range remove {
		delete(next, key)
	}
	for _, key := range add {
		next[key] = true
	}
	return next
}

// ledgerCache is this process's copy of the ledger.
type ledgerCache struct {
	ledger *ConfigMapLedger
	mu     keylock.Mutex // guards entries
	// entries are loaded on first use, and their maps are nil until then. The maps are replaced rather than modified, so
	// that readers need no copy.
	entries ledgerEntries
}

func newLedgerCache(ledger *ConfigMapLedger) *ledgerCache {
	return &ledgerCache{ledger: ledger}
}

// read returns all entries, and loads them on the first call. The caller must not modify them.
func (c *ledgerCache) read(ctx context.Context) (ledgerEntries, error) {
	unlock, err := c.mu.Lock(ctx)
	if err != nil {
		return ledgerEntries{}, err
	}
	defer unlock()
	err = c.loadOnce(ctx)
	return c.entries, err
}

func (c *ledgerCache) loadOnce(ctx context.Context) (err error) {
	if c.entries.routes == nil {
		c.entries, err = c.load(ctx)
	}
	return err
}

// update adds and removes the ledger entries of routes with one save. It does not save if nothing changes.
func (c *ledgerCache) update(ctx context.Context, add, remove []routeKey) error {
	return c.save(ctx, func(e *ledgerEntries) bool {
		before := e.routes
		e.routes = withChanges(before, add, remove)
		return !maps.Equal(before, e.routes)
	})
}

// ensure makes sure that the ledger has an entry for the route in needed. If the entry is missing, it adds every route
// in all with one save, so that the callers that need the other routes do not have to save again.
func (c *ledgerCache) ensure(ctx context.Context, needed routeKey, all map[routeKey]bool) error {
	return c.save(ctx, func(e *ledgerEntries) bool {
		if e.routes[needed] {
			return false
		}
		e.routes = withChanges(e.routes, slices.Collect(maps.Keys(all)), nil)
		return true
	})
}

// ensureClusterPairs makes sure that the ledger has the needed address pairs. If one is missing, the same save also adds
// the pairs that expected returns, which other callers are about to need.
func (c *ledgerCache) ensureClusterPairs(ctx context.Context, needed []portPrefix, expected func() []portPrefix) error {
	return c.save(ctx, func(e *ledgerEntries) bool {
		if !slices.ContainsFunc(needed, func(pair portPrefix) bool { return !e.clusterPairs[pair] }) {
			return false
		}
		e.clusterPairs = withChanges(e.clusterPairs, slices.Concat(needed, expected()), nil)
		return true
	})
}

// dropClusterPairs removes the entries of the given address pairs from the ledger with one save.
func (c *ledgerCache) dropClusterPairs(ctx context.Context, remove []portPrefix) error {
	return c.save(ctx, func(e *ledgerEntries) bool {
		before := len(e.clusterPairs)
		e.clusterPairs = withChanges(e.clusterPairs, nil, remove)
		return len(e.clusterPairs) != before
	})
}

// save applies change to a copy of the entries, and stores the result if change returns true. After a conflict with
// another writer, it merges that writer's entries and calls change again.
func (c *ledgerCache) save(ctx context.Context, change func(*ledgerEntries) bool) error {
	unlock, err := c.mu.Lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	if err := c.loadOnce(ctx); err != nil {
		return err
	}
	const attempts = 4
	for attempt := 1; ; attempt++ {
		next := c.entries
		if !change(&next) {
			return nil
		}
		err := c.ledger.Save(ctx, next.list())
		if err == nil {
			c.entries = next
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

// merge loads the ledger after a conflict, and keeps the entries of both writers, because the other writer's routes may
// be on the router. An unnecessary entry only costs a comparison, whereas a missing entry could leak a route.
func (c *ledgerCache) merge(ctx context.Context) error {
	merged, err := c.load(ctx)
	if err != nil {
		return err
	}
	maps.Copy(merged.routes, c.entries.routes)
	maps.Copy(merged.clusterPairs, c.entries.clusterPairs)
	c.entries = merged
	return nil
}

// router returns the router ID that is stored in the ledger, or "" if there is none. The ledger must have been loaded
// first.
func (c *ledgerCache) router() string {
	return c.ledger.Router()
}

// isPersistent reports whether the ledger is known to survive a restart.
func (c *ledgerCache) isPersistent() bool {
	return c.ledger.isPersistent()
}

// setRouter stores the ID of the router that has the cluster's routes, and returns the previous ID, or "" if none is
// known.
func (c *ledgerCache) setRouter(ctx context.Context, id string) (before string, err error) {
	unlock, err := c.mu.Lock(ctx)
	if err != nil {
		return "", err
	}
	defer unlock()
	if err := c.loadOnce(ctx); err != nil {
		return "", err
	}
	before, err = c.ledger.SetRouter(ctx, id)
	if !errors.Is(err, ErrLedgerChanged) {
		return before, err
	}
	if err := c.merge(ctx); err != nil {
		return "", err
	}
	if err := c.ledger.Save(ctx, c.entries.list()); err != nil {
		return "", fmt.Errorf("save the route ledger: %w", err)
	}
	return c.ledger.SetRouter(ctx, id)
}

func (c *ledgerCache) load(ctx context.Context) (ledgerEntries, error) {
	routes, err := c.ledger.Load(ctx)
	if err != nil {
		return ledgerEntries{}, fmt.Errorf("load the route ledger: %w", err)
	}
	return parseEntries(routes), nil
}
