package routes

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"sync"
	"time"

	"underlay/internal/cloud"
	"underlay/internal/poll"
)

// createRoute writes the route of one pod CIDR and the address pairs of the node's port, if they are missing.
// Concurrent callers share the writes.
func (c *Controller) createRoute(ctx context.Context, obs *observation, desired DesiredRoute) error {
	// Both at once: after the router, the ports would trickle in one by one,
	// and after the ports, the router's batch would be cut into pieces.
	var wg sync.WaitGroup
	var portErr error
	if port := obs.actual.ports.byID[desired.PortID]; obs.actual.filters(port) {
		wg.Go(func() { portErr = c.allow(ctx, obs, desired) })
	}
	var routeErr error
	if !c.pairsOnly {
		routeErr = c.table.group.Do(ctx, change{key: desired.key()})
	}
	wg.Wait()
	if errors.Is(portErr, cloud.ErrNotFound) {
		c.portsStale.Store(true)
	}
	if err := cloud.Join(routeErr, portErr); err != nil {
		return fmt.Errorf("create route %s of node %s: %w", desired.key(), desired.Node, err)
	}
	return nil
}

// allow writes the address pairs of a node's port. A pair needs a route or a ledger entry first: nothing else identifies
// it when the node is gone. The first caller records those of all nodes, with one save.
func (c *Controller) allow(ctx context.Context, obs *observation, desired DesiredRoute) error {
	if unwritten := obs.assessment.unwritten; unwritten[desired.key()] {
		if err := c.ledger.ensure(ctx, desired.key(), unwritten); err != nil {
			return err
		}
	}
	return c.pairs.group.Do(ctx, desired.PortID, pairChange{node: desired.Node, ensure: obs.prefixesByPort[desired.PortID]})
}

// createRoutes calls createRoute for all wants at the same time.
func (c *Controller) createRoutes(ctx context.Context, obs *observation, desired []DesiredRoute) []error {
	errs := make([]error, len(desired))
	var wg sync.WaitGroup
	for i, route := range desired {
		wg.Go(func() { errs[i] = c.createRoute(ctx, obs, route) })
	}
	wg.Wait()
	return errs
}

// removeLeftovers removes leftovers: routes from the router, pairs from ports.
func (c *Controller) removeLeftovers(ctx context.Context, leftovers []leftover) error {
	var wg sync.WaitGroup
	var mu sync.Mutex
	var errs []error
	do := func(write func() error) {
		wg.Go(func() {
			if err := write(); err != nil {
				mu.Lock()
				defer mu.Unlock()
				errs = append(errs, err)
			}
		})
	}
	for _, l := range leftovers {
		if !c.pairsOnly {
			do(func() error { return c.table.group.Do(ctx, change{key: l.routeKey, remove: true}) })
		}
		for _, port := range l.ports {
			do(func() error {
				return c.pairs.group.Do(ctx, port, pairChange{remove: []netip.Prefix{l.prefix}})
			})
		}
	}
	wg.Wait()
	return cloud.Join(errs...)
}

const (
	// initializeWait bounds how long CreateRoute waits for nodes that are being initialized. The framework's reconcile
	// waits for it in the meantime, so it is short.
	initializeWait = 6 * time.Second
	initializePoll = 200 * time.Millisecond
)

// awaitInitialized waits until no node is being initialized, for a bounded time. Without it each new node would begin
// with a warning; and since all callers are released at the same moment, their routes go into one write.
func (c *Controller) awaitInitialized(ctx context.Context) {
	for range int(initializeWait / initializePoll) {
		if !c.initializing.any(c.nodes) || poll.Sleep(ctx, initializePoll) != nil {
			return
		}
	}
}
