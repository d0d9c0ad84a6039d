package snapshot

import (
	"context"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/pkg/config"
	"underlay/pkg/routes"
)

// NodePorts returns the ports of a node, as the route controller finds them with the given settings. It reads routers
// only if the node can be identified by nothing but its addresses. If the ports cannot be read, it returns none.
func (s *Snapshot) NodePorts(ctx context.Context, node *v1.Node, route config.Route) []*neutron.Port {
	return routes.NodePorts(node, s.PortIndex(ctx).Value, func(subnetID string) bool {
		if !route.Present || route.AddressPairsOnly {
			return true
		}
		routers := s.clusterRouters(ctx, route.RouterID)
		attached := s.RouterIDs(ctx, subnetID)
		return len(routers) == 0 || attached.Err != nil || slices.ContainsFunc(routers, func(r *neutron.RouterState) bool {
			return slices.Contains(attached.Value, r.ID) || slices.ContainsFunc(r.GatewayIPs, func(ip neutron.FixedIP) bool { return ip.SubnetID == subnetID })
		})
	})
}

// clusterRouters returns the router with the configured ID or, if that is empty, the routers on the nodes' subnets. It
// omits routers that cannot be read.
func (s *Snapshot) clusterRouters(ctx context.Context, configuredID string) []*neutron.RouterState {
	if configuredID != "" {
		if found := s.Router(ctx, configuredID).Value; found != nil {
			return []*neutron.RouterState{found}
		}
		return nil
	}
	return Once(ctx, s, "routers of the nodes", func(ctx context.Context) (all []*neutron.RouterState, _ error) {
		for _, subnetID := range routes.NodeSubnets(lists.Pointers(s.Nodes(ctx).Value), s.PortIndex(ctx).Value) {
			all = append(all, s.RoutersOn(ctx, subnetID).Value...)
		}
		return all, nil
	}).Value
}
