package routes

import "underlay/internal/neutron"

// ownership is the owner of a route.
type ownership int

const (
	// ownedByOthers means that the route belongs to someone else, or that its owner cannot be determined. Such a route is
	// never listed or removed.
	ownedByOthers ownership = iota
	// ownedByCluster means that the route belongs to this cluster, typically because the cluster wrote it or because it
	// leads to one of its nodes.
	ownedByCluster
	// contested means that the route sends a pod CIDR of this cluster to an existing port that belongs to no node. Such a
	// route is reported in an event, and is not removed.
	contested
)

// ownerOf returns the owner of a route. On a shared router, only this decision protects the routes of others, because the
// framework deletes every listed route that no node needs. So a route belongs to this cluster only with evidence. Its
// destination must be a possible pod CIDR of this cluster, and then the first rule that matches decides:
//
//	the destination is in Desired.Unroutable                       → ownedByOthers
//	the exact route is in the ledger                               → ownedByCluster
//	the destination is outside --cluster-cidr and no node's CIDR   → ownedByOthers
//	the next hop is an address of a current node of this cluster   → ownedByCluster
//	the destination is exactly a pod CIDR of a node,
//	  that node's server is identified,
//	  the next hop is on a subnet of the router,
//	  and a port has the next hop                                  → contested
//	  and no port has it, although such a port would be visible    → ownedByCluster
//	anything else                                                  → ownedByOthers
func (a *Actual) ownerOf(key routeKey, desired *Desired) ownership {
	if !desired.mayBePodCIDR(key.prefix) || desired.Unroutable[key.prefix] {
		return ownedByOthers
	}
	if a.Written[key] {
		return ownedByCluster
	}
	if !withinAny(key.prefix, desired.ClusterCIDRs) && desired.PodCIDRs[key.prefix] == "" {
		return ownedByOthers
	}
	if _, node := desired.Addresses[key.nextHop]; node {
		return ownedByCluster
	}
	if node, podCIDR := desired.PodCIDRs[key.prefix]; !podCIDR || desired.unidentified[node] || !a.attached.reachesNextHop(key.nextHop) {
		return ownedByOthers
	}
	switch {
	case len(a.nextHopPorts(key)) > 0:
		return contested
	case a.canSeePortAt(key.nextHop):
		return ownedByCluster
	}
	return ownedByOthers
}

// listedNextHopPorts returns the ports in the shared port list that have the route's next hop on a subnet of the router.
func (a *Actual) listedNextHopPorts(key routeKey) []*neutron.Port {
	var held []*neutron.Port
	for _, port := range a.ports.ByAddress()[key.nextHop] {
		if a.attached.portHasAddress(port, key.nextHop) {
			held = append(held, port)
		}
	}
	return held
}
