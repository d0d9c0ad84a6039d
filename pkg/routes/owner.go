package routes

// ownership is the owner of a route.
type ownership int

const (
	// others: not ours, or undecidable. Never listed, never removed.
	others ownership = iota
	// ours: a route that this cluster wrote or that leads to one of its nodes.
	ours
	// contested: a route for a pod CIDR of ours whose next hop is an existing port that belongs to no node. It gets an
	// event, and is not removed.
	contested
)

// ownerOf returns the owner of a route. On a shared router only this protects
// the routes of others, since the framework deletes every listed route that no
// node wants. So it needs evidence: a destination that may be a pod CIDR of
// this cluster, and the first of these that holds
//
//	the destination is a pod CIDR of a node without a next hop    → others
//	the exact pair is listed in the ledger                        → ours
//	the destination is outside --cluster-cidr, and of no node     → others
//	the next hop is an address of a current node of this cluster  → ours
//	the destination is exactly a pod CIDR of one of our nodes,
//	  that node identifies its server,
//	  the next hop lies on a subnet of the router,
//	  and a port holds it                                         → contested
//	  and no port holds it, where we would see one                → ours
//	anything else                                                 → others
func (a *Actual) ownerOf(key routeKey, desired *Desired) ownership {
	if !desired.mayBePodCIDR(key.prefix) || desired.Unroutable[key.prefix] {
		return others
	}
	if a.Written[key] {
		return ours
	}
	if !withinAny(key.prefix, desired.ClusterCIDRs) && desired.PodCIDRs[key.prefix] == "" {
		return others
	}
	if _, node := desired.Addresses[key.nextHop]; node {
		return ours
	}
	if node, podCIDR := desired.PodCIDRs[key.prefix]; !podCIDR || desired.unidentified[node] || !a.attached.reaches(key.nextHop) {
		return others
	}
	switch {
	case len(a.receivers(key)) > 0:
		return contested
	case a.seesPortsAt(key.nextHop):
		return ours
	}
	return others
}

// holders are the visible ports that hold the next hop on a subnet of the router.
func (a *Actual) holders(key routeKey) []*Port {
	var held []*Port
	for _, port := range a.ports.byAddress[key.nextHop] {
		if a.attached.holds(port, key.nextHop) {
			held = append(held, port)
		}
	}
	return held
}
