package members

import (
	"cmp"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/internal/subset"
	"underlay/pkg/loadbalancer/spec/internal/address"
	"underlay/pkg/loadbalancer/spec/internal/ips"
	"underlay/pkg/loadbalancer/spec/internal/nodes"
	"underlay/pkg/loadbalancer/spec/internal/problem"
)

// Backend is a node address that can become a pool member.
type Backend struct {
	*nodes.Node
	Address string
	Family  v1.IPFamily
	// SubnetID is the member's subnet, or "" if it is unknown.
	SubnetID string
	// Port is the node's Neutron port that has the address, or nil if it is not visible.
	Port *neutron.Port
	// Role is the backend's part in the pools. In the result of Find, all backends are members.
	Role subset.Role
	// onTrial is true if the search for nodes that pass the health checks has added the member.
	onTrial bool
}

// Find returns a backend for each node in each of the Service's IP families, sorted by address. It warns if there is none.
func Find(in Input) (backends []Backend, report problem.Report) {
	for _, family := range in.Families {
		backends = append(backends, drainLeavingBackends(in.buildBackendsForFamily(family))...)
	}
	slices.SortFunc(backends, func(x, y Backend) int { return cmp.Compare(x.Address, y.Address) })
	awaitsFirstNode := in.Facts.Balancer == nil && in.Nodes.AwaitsFirst()
	if len(backends) == 0 && !awaitsFirstNode && slices.ContainsFunc(in.Ports, func(p Port) bool { return !p.UsesPods }) {
		report.Warn(problem.NoMembers, "no node can serve the Service: %s", cmp.Or(in.Nodes.NoneReason, "no node has an address of its IP families"))
	}
	if in.Facts.CreatesBalancer() || in.memberSubnetChanged() {
		report.Add(address.CheckSubnet(in.Facts, in.SubnetSetting))
	}
	return backends, report
}

// drainLeavingBackends lets the nodes in the best available state serve, and drains the others. While no serving node is
// ready, the draining nodes that are ready get new connections too. That is the whole rule for externalTrafficPolicy=Local.
func drainLeavingBackends(backends []Backend) []Backend {
	best, bestReady := nodes.Stopped, nodes.Stopped
	for _, m := range backends {
		best = min(best, m.State)
		if !m.NotReady {
			bestReady = min(bestReady, m.State)
		}
	}
	for _, m := range lists.Pointers(backends) {
		isFallback := bestReady == nodes.Leaving && m.State == nodes.Leaving && !m.NotReady
		m.Role = subset.Drained
		if m.State == best || isFallback {
			m.Role = subset.Serving
		}
	}
	return backends
}

// buildBackendsForFamily returns a backend for each node that has an address of the IP family. Nodes with the same
// address yield one backend, for the first node that isBetterOwnerOfAddress prefers.
func (in *Input) buildBackendsForFamily(family v1.IPFamily) []Backend {
	chosen := in.Facts.Subnet(in.configuredMemberSubnet())
	all, index := make([]Backend, 0, len(in.Nodes.Selected)), make(map[string]int, len(in.Nodes.Selected))
	configured, vipSubnetID := in.memberSubnetForFamily(family, chosen), in.Placement.SubnetID(family)
	mayOverride := in.canOverrideMemberSubnet(configured)
	adopted := in.adoptedMemberAddresses(family)
	for i, n := range in.Nodes.Selected {
		m := Backend{Node: &in.Nodes.Selected[i], Address: n.PreferredAddress(family, chosen), Family: family}
		if kept := slices.IndexFunc(n.Addresses, adopted.Has); kept >= 0 && !adopted.Has(m.Address) {
			m.Address = n.Addresses[kept]
		}
		if m.Address == "" {
			continue
		}
		found := n.NeutronPort(in.Facts.PortIndex, m.Address)
		m.Port = found.Port
		m.SubnetID = cmp.Or(configured, found.SubnetID, vipSubnetID)
		if mayOverride && (in.isWrongMemberSubnet(m.SubnetID, m.Port) || in.mayLackRouteToNode(m.SubnetID, m.Port)) {
			m.SubnetID = found.SubnetID
		}
		switch at, taken := index[m.Address]; {
		case !taken:
			all, index[m.Address] = append(all, m), len(all)
		case isBetterOwnerOfAddress(m.Node, all[at].Node):
			all[at] = m
		}
	}
	return all
}

// isBetterOwnerOfAddress reports whether a is more likely than b to be the node at an address that both have. A new server
// can get the address of a deleted one whose Node still exists.
func isBetterOwnerOfAddress(a, b *nodes.Node) bool {
	return cmp.Or(
		cmp.Compare(a.State, b.State), subset.TrueFirst(!a.DrainingOrDown, !b.DrainingOrDown),
		cmp.Compare(a.Status.Departure, b.Status.Departure), cmp.Compare(a.Status.Condition, b.Status.Condition),
	) < 0
}

// adoptedMemberAddresses returns the addresses of the existing members if another controller created the load balancer.
// A node with several addresses then keeps the one that the other controller chose. The result is nil for other load
// balancers, and if member-subnet-id has changed.
func (in *Input) adoptedMemberAddresses(family v1.IPFamily) sets.Set[string] {
	if in.memberSubnetChanged() || !in.Existing.Adopted {
		return nil
	}
	all := sets.New[string]()
	for _, m := range in.existingMembers() {
		if ips.FamilyOf(m.Address) == family {
			all.Insert(m.Address)
		}
	}
	return all
}
