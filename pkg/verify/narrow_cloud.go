package verify

import (
	"context"
	"time"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/snapshot"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/routes"
)

// narrowCloud lets a snapshot read from a Cloud that has only the methods of that released interface. It serves the
// parts that readCloud asks for, and no others.
type narrowCloud struct {
	snapshot.Cloud
	narrow Cloud
}

// Ports implements snapshot.Cloud.
func (c narrowCloud) Ports(ctx context.Context, maxAge time.Duration) ([]neutron.Port, error) {
	return c.narrow.Ports(ctx, maxAge)
}

// SecurityGroups implements snapshot.Cloud.
func (c narrowCloud) SecurityGroups(ctx context.Context, name string) ([]tree.SecurityGroup, error) {
	return c.narrow.SecurityGroups(ctx, name)
}

// Subnets implements snapshot.Cloud.
func (c narrowCloud) Subnets(ctx context.Context) ([]tree.Subnet, error) {
	return c.narrow.Subnets(ctx)
}

// RoutersOn implements snapshot.Cloud.
func (c narrowCloud) RoutersOn(ctx context.Context, subnetIDs []string) ([]string, error) {
	return c.narrow.RoutersOn(ctx, subnetIDs)
}

// RouterState implements snapshot.Cloud.
func (c narrowCloud) RouterState(ctx context.Context, id string) (neutron.RouterState, error) {
	found, err := c.narrow.Router(ctx, id)
	if err != nil {
		return neutron.RouterState{}, err
	}
	gateway, snat, err := c.narrow.RouterSNAT(ctx, id)
	return neutron.RouterState{
		ID: found.ID, Name: found.Name, GatewayNetworkID: gateway, NoSNAT: gateway != "" && !snat,
		Routes: lists.Map(found.Routes, func(r routes.Route) neutron.Route {
			return neutron.Route{Destination: r.Destination, NextHop: r.NextHop}
		}),
	}, err
}
