package routes

import (
	"context"
	"fmt"
	"maps"
	"slices"
)

// OwnerAPI is the part of RouterAPI that is needed to recognize a router of another project.
type OwnerAPI interface {
	// Interfaces lists the router's addresses with the subnets they are on. It makes at most two API calls for up to 50
	// subnets, and one more for every further 50.
	Interfaces(ctx context.Context, routerID string) ([]Interface, error)
	// ForeignSubnets finds the given subnets that another project owns, and maps the ID of each to that project. It makes
	// one API call for every 50 subnets.
	ForeignSubnets(ctx context.Context, subnetIDs []string) (map[string]string, error)
}

// DescribeForeignRouter explains why a router cannot be found, if the reason is that it belongs to another project. It
// returns the evidence with advice, or "" if there is no evidence or it cannot be read. routerID may be "". subnets are
// the IDs of the nodes' subnets.
func DescribeForeignRouter(ctx context.Context, api OwnerAPI, routerID string, subnets []string) string {
	const advice = "; only a router's own project can write its routes: put the nodes on a network and router of " +
		"this project, or use the network plugin's native routing (address-pairs-only in [Route])"
	// The router's interfaces may be visible although the router is not, because the owner of a network sees all ports on
	// it.
	if routerID != "" {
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
