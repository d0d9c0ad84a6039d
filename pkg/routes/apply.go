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
	// Write the port and the router in parallel. If each caller wrote the router first, the port writes would start one
	// by one. If each caller wrote its port first, the routes would reach the router's queue at different times and need
	// several batches.
	var wg sync.WaitGroup
	var portErr error
	if port := obs.actual.ports.Port(desired.PortID); obs.actual.enforcesPairs(port) {
		wg.Go(func() { portErr = c.ensureAddressPairs(ctx, obs, desired) })
	}
	var routeErr error
	if !c.pairsOnly {
		routeErr = c.routerWriter.queue.Do(ctx, routerChange{key: desired.key()})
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

// ensureAddressPairs writes the address pairs of a node's port. If neither the router nor the ledger has the route yet,
// it first records the route in the ledger, because after the node is deleted only that entry shows that the pair
// belongs to this cluster. The first caller records the routes of all nodes with one save.
func (c *Controller) ensureAddressPairs(ctx context.Context, obs *observation, desired DesiredRoute) error {
	if unwritten := obs.assessment.unwritten; unwritten[desired.key()] {
		if err := c.ledger.ensure(ctx, desired.key(), unwritten); err != nil {
			return err
		}
	}
	return c.pairWriter.queue.Do(ctx, desired.PortID, pairChange{node: desired.Node, ensure: obs.prefixesByPort[desired.PortID]})
}

// createRoutes calls createRoute for all the desired routes concurrently, and returns their errors in the same order.
func (c *Controller) createRoutes(ctx context.Context, obs *observation, desired []DesiredRoute) []error {
	errs := make([]error, len(desired))
	var wg sync.WaitGroup
	for i, route := range desired {
		wg.Go(func() { errs[i] = c.createRoute(ctx, obs, route) })
	}
	wg.Wait()
	return errs
}

// removeLeftovers removes the leftovers' routes from the router and their address pairs from the ports, concurrently.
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
			do(func() error { return c.routerWriter.queue.Do(ctx, routerChange{key: l.routeKey, remove: true}) })
		}
		for _, port := range l.ports {
			do(func() error {
				return c.pairWriter.queue.Do(ctx, port, pairChange{remove: []netip.Prefix{l.prefix}})
			})
		}
	}
	wg.Wait()
	return cloud.Join(errs...)
}

const (
	// maxInitializationWait bounds how long CreateRoute waits for nodes that are being initialized. It is short, because
	// the framework's reconcile is blocked in the meantime.
	maxInitializationWait      = 6 * time.Second
	initializationPollInterval = 200 * time.Millisecond
)

// awaitInitialized waits until no node is being initialized, for at most maxInitializationWait. Without this wait, each
// new node would get a Warning event because its route cannot be created yet. All callers also stop waiting at the same
// moment, so their routes share one write.
func (c *Controller) awaitInitialized(ctx context.Context) {
	for range int(maxInitializationWait / initializationPollInterval) {
		if !c.initializingNodes.anyPending(c.nodes) || poll.Sleep(ctx, initializationPollInterval) != nil {
			return
		}
	}
}
