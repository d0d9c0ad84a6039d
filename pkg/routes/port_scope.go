package routes

import (
	"context"
	"net/netip"

	"underlay/internal/neutron"
)

// PortScope describes which ports the shared port list must include in addition to the nodes' own ports. The result is
// based on the Controller's last observation.
func (c *Controller) PortScope() neutron.Scope {
	if scope := c.portScope.Load(); scope != nil {
		return *scope
	}
	return neutron.Scope{}
}

// updatePortScope computes which ports the shared port list must include for this snapshot, and gets the list again if
// more ports are needed than before. That causes an API call only if the shared port list is restricted to the
// cluster's ports.
func (c *Controller) updatePortScope(ctx context.Context, s *snapshot) (err error) {
	before, scope := c.PortScope(), s.portScope(c.clusterCIDRs)
	c.portScope.Store(&scope)
	if !before.Covers(scope) {
		s.ports, err = c.listPorts(ctx, portCacheTTL)
	}
	return err
}

// portScope returns the ports that ownerOf and findSubnetOrPortIn need to see: the ports of next hops, and all ports on
// each subnet of the router that contains a pod CIDR. It also includes the ports that the ledger names.
func (s *snapshot) portScope(clusterCIDRs []netip.Prefix) neutron.Scope {
	var scope neutron.Scope
	podCIDRs := map[netip.Prefix]bool{}
	for key := range s.ledger.routes {
		scope.Addresses = append(scope.Addresses, key.nextHop.String())
	}
	for pair := range s.ledger.clusterPairs { // the port's Node may have been deleted
		scope.Ports = append(scope.Ports, pair.portID)
	}
	for _, node := range s.nodes {
		for _, cidr := range node.Spec.PodCIDRs {
			prefix, err := neutron.ParsePrefix(cidr)
			podCIDRs[prefix] = true
			for id, subnet := range s.attached.subnets {
				if err == nil && subnet.Overlaps(prefix) && subnet.Bits() < prefix.Bits() {
					scope.Subnets = append(scope.Subnets, id)
				}
			}
		}
	}
	for key := range routeKeysOf(s.router) {
		if podCIDRs[key.prefix] || withinAny(key.prefix, clusterCIDRs) {
			scope.Addresses = append(scope.Addresses, key.nextHop.String())
		}
	}
	return scope.With(neutron.Scope{})
}
