package routes

import (
	"context"
	"errors"
	"fmt"
	"time"

	"k8s.io/klog/v2"

	"underlay/internal/cloud"
	"underlay/internal/poll"
	"underlay/internal/step"
)

// formerRoutesRetryDelay is the time between two attempts to remove the routes that were created before address-pairs-only
// was enabled.
const formerRoutesRetryDelay = 5 * time.Minute

// removeFormerRoutes removes the routes that this cluster wrote before address-pairs-only was turned on. It runs once
// after every start, because only the ledger shows whether there may be such routes, and it retries until it succeeds.
func (c *Controller) removeFormerRoutes(ctx context.Context) {
	select {
	case <-c.listRoutesCalled: // the framework calls ListRoutes only after the informer has all nodes
	case <-ctx.Done():
		return
	}
	for {
		err := c.tryRemoveFormerRoutes(ctx)
		if err == nil || ctx.Err() != nil {
			return
		}
		klog.FromContext(ctx).Error(err, "Cannot remove the routes that were created before address-pairs-only was enabled; will retry", "retryIn", formerRoutesRetryDelay)
		if poll.Sleep(ctx, formerRoutesRetryDelay) != nil {
			return
		}
	}
}

func (c *Controller) tryRemoveFormerRoutes(ctx context.Context) error {
	written, err := c.ledger.read(ctx)
	if err != nil || len(written.routes) == 0 {
		return err
	}
	ids, err := c.routersToCleanUp(ctx)
	if err != nil {
		return err
	}
	ctx = klog.NewContext(ctx, klog.FromContext(ctx).WithValues("reason", "address-pairs-only"))
	var errs []error
	for _, id := range ids {
		err := (&routerWriter{api: c.api, id: id}).removeDirectly(ctx, written.routes)
		if err != nil && !errors.Is(err, cloud.ErrNotFound) {
			errs = append(errs, fmt.Errorf("remove routes from router %s: %w", id, err))
		}
	}
	return cloud.Join(errs...)
}

// routersToCleanUp returns the routers that may have routes of this cluster. That is the configured router or, if none
// is configured, each router on the nodes' subnets.
func (c *Controller) routersToCleanUp(ctx context.Context) ([]string, error) {
	features, err := c.api.Features(ctx)
	if err != nil || !features.Routes {
		return nil, err
	}
	if c.configuredRouterID != "" {
		return []string{c.configuredRouterID}, nil
	}
	ports, err := c.listPorts(ctx, portCacheTTL)
	if err != nil {
		return nil, err
	}
	subnets := NodeSubnets(c.nodes(), ports)
	if len(subnets) == 0 {
		return nil, fmt.Errorf("find the router of %s: none of their ports is visible", step.Count(len(c.nodes()), "node"))
	}
	return c.api.RoutersOn(ctx, subnets)
}
