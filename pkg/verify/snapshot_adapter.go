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

// cloudAsSnapshotCloud adapts this package's Cloud interface to snapshot.Cloud, which has more methods. They cannot be
// added to Cloud, because that is a released API. The adapter implements only the methods that readCloud needs. Any
// other method panics, because the embedded snapshot.Cloud is nil.
type cloudAsSnapshotCloud struct {
	snapshot.Cloud
	cloud Cloud
}

// Ports implements snapshot.Cloud.
func (c cloudAsSnapshotCloud) Ports(ctx context.Context, maxAge time.Duration) ([]neutron.Port, error) {
	return c.cloud.Ports(ctx, maxAge)
}

// SecurityGroups implements snapshot.Cloud.
func (c cloudAsSnapshotCloud) SecurityGroups(ctx context.Context, name string) ([]tree.SecurityGroup, error) {
	return c.cloud.SecurityGroups(ctx, name)
}

// Subnets implements snapshot.Cloud.
func (c cloudAsSnapshotCloud) Subnets(ctx context.Context) ([]tree.Subnet, error) {
	return c.cloud.Subnets(ctx)
}

// RoutersOn implements snapshot.Cloud.
func (c cloudAsSnapshotCloud) RoutersOn(ctx context.Context, subnetIDs []string) ([]string, error) {
	return c.cloud.RoutersOn(ctx, subnetIDs)
}

// RouterState implements snapshot.Cloud.
func (c cloudAsSnapshotCloud) RouterState(ctx context.Context, id string) (neutron.RouterState, error) {
	found, err := c.cloud.Router(ctx, id)
	if err != nil {
		return neutron.RouterState{}, err
	}
	gateway, snat, err := c.cloud.RouterSNAT(ctx, id)
	return neutron.RouterState{
		ID: found.ID, Name: found.Name, GatewayNetworkID: gateway, NoSNAT: gateway != "" && !snat,
		Routes: lists.Map(found.Routes, func(r routes.Route) neutron.Route {
			return neutron.Route{Destination: r.Destination, NextHop: r.NextHop}
		}),
	}, err
}
