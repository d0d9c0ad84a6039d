package routes

import (
	"context"
	"fmt"
	"maps"
	"slices"
)

// ForeignRouterAdvice says what to do about a router of another project.
const ForeignRouterAdvice = "only a router's own project can write its routes: put the nodes on a network and router of " +
	"this project, or let the network plugin route (address-pairs-only in [Route])"

// DescribeForeignSubnets names a subnet of the nodes that belongs to another project, whose router Neutron does not
// show. It returns "" if there is none, or if that cannot be read.
func DescribeForeignSubnets(ctx context.Context, api RouterAPI, subnets []string) string {
	owners, err := api.ForeignSubnets(ctx, subnets)
	if err != nil || len(owners) == 0 {
		return ""
	}
	subnet := slices.Min(slices.Collect(maps.Keys(owners)))
	return fmt.Sprintf("the nodes' subnet %s belongs to another project, %s, whose routers these credentials cannot see", subnet, owners[subnet])
}

// explainMissingRouter adds the cause to Neutron's 404, which is also its answer for a router of another project. The
// owner of a network still sees the interfaces of such a router on it.
func (c *Controller) explainMissingRouter(ctx context.Context, id string, s *snapshot, notFound error) error {
	origin := "which was found on the nodes' subnets"
	if c.configured != "" {
		origin = "which [Route] router-id names"
	}
	if interfaces, err := c.routers.Interfaces(ctx, id); err == nil && len(interfaces) > 0 {
		return fmt.Errorf("read router %s, %s: it belongs to another project; %s: %w", id, origin, ForeignRouterAdvice, notFound)
	}
	if owner := DescribeForeignSubnets(ctx, c.routers, subnetsOf(s.nodes, s.ports)); owner != "" {
		return fmt.Errorf("read router %s, %s: %s; %s: %w", id, origin, owner, ForeignRouterAdvice, notFound)
	}
	return fmt.Errorf("read router %s, %s: this project has no such router: %w", id, origin, notFound)
}
