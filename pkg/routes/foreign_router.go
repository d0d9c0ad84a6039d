package routes

import (
	"context"
	"fmt"
	"maps"
	"slices"
)

// OwnerAPI is the part of RouterAPI that is needed to recognize a router of another project.
type OwnerAPI interface {
	// Interfaces lists the router's addresses with the subnets they are on. At most
	// two calls, and one more for each 50 subnets beyond the first.
	Interfaces(ctx context.Context, routerID string) ([]Interface, error)
	// ForeignSubnets returns those of the subnets that another project owns, with that project.
	// One call for each 50 subnets.
	ForeignSubnets(ctx context.Context, subnetIDs []string) (map[string]string, error)
}

// DescribeForeignRouter explains why a router cannot be found, if the reason is that it belongs to another project. It
// returns the evidence with advice, or "" if there is no evidence or it cannot be read. routerID may be "". subnets are
// the IDs of the nodes' subnets.
func DescribeForeignRouter(ctx context.Context, api OwnerAPI, routerID string, subnets []string) string {
	const advice = "; only a router's own project can write its routes: put the nodes on a network and router of " +
		"this project, or use the network plugin's native routing (address-pairs-only in [Route])"
	if routerID != "" { // the owner of a network sees all ports on it
		if interfaces, err := api.Interfaces(ctx, routerID); err == nil && len(interfaces) > 0 {
			return "the router belongs to another project" + advice
		}
	}
	owners, err := api.ForeignSubnets(ctx, subnets)
	if err != nil || len(owners) == 0 {
		return ""
	}
	subnet := slices.Min(slices.Collect(maps.Keys(owners)))
	return fmt.Sprintf("the nodes' subnet %s belongs to another project, %s, whose routers these credentials cannot see", subnet, owners[subnet]) + advice
}
