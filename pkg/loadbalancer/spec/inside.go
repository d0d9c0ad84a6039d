package spec

import (
	"net/netip"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/tree"
)

func ofFamily(all []netip.Prefix, family v1.IPFamily) []netip.Prefix {
	return lists.Filter(all, func(p netip.Prefix) bool { return p.IsValid() && familyOf(p.Addr()) == family })
}

func cidrsOf(subnets []tree.Subnet) []netip.Prefix {
	return lists.Map(subnets, func(s tree.Subnet) netip.Prefix { return tree.ParseRange(s.CIDR) })
}

func (f Facts) externalNetwork(id string) bool {
	return slices.ContainsFunc(f.ExternalNetworks, func(n tree.Network) bool { return n.External && n.ID == id })
}

// outerRanges are those of the external networks.
func (f Facts) outerRanges() []netip.Prefix {
	return cidrsOf(lists.Filter(f.Subnets, func(s tree.Subnet) bool { return f.externalNetwork(s.NetworkID) }))
}

// innerRanges are those of the clients within the project. The subnets of other projects, which an administrator sees
// too, count only where the load balancer or its members are.
func (r *resolver) innerRanges(family v1.IPFamily) []netip.Prefix {
	networks := sets.New(r.facts.UsableNetworks...)
	if b := r.facts.Balancer; b != nil {
		networks.Insert(b.VIP.NetworkID)
	}
	inner := cidrsOf(lists.Filter(r.facts.Subnets, func(s tree.Subnet) bool {
		used := networks.Has(s.NetworkID) || s.ID == r.vip.memberSubnet
		return used && !r.facts.externalNetwork(s.NetworkID)
	}))
	inner = append(inner, r.clusterRanges()...)
	// Pods keep their addresses where those are routed. With ovn each range would use up the project's quota of rules.
	routed := r.podRoutes || family == v1.IPv6Protocol
	if routed && r.caps.Provider != tree.OVN {
		inner = append(inner, r.strayPodRanges()...)
	}
	return ofFamily(inner, family)
}

// clusterRanges are the cluster CIDRs, except those that would let the internet in.
func (r *resolver) clusterRanges() []netip.Prefix {
	return lists.Filter(lists.Map(r.clusterCIDRs, netip.Prefix.Masked), func(p netip.Prefix) bool {
		outside := p.Bits() == 0 || IPv6Internet(p) || slices.ContainsFunc(r.facts.outerRanges(), p.Overlaps)
		return neutron.Private(p) || !outside
	})
}

// strayPodRanges are the nodes' pod CIDRs that --cluster-cidr lacks, with neighbors merged.
func (r *resolver) strayPodRanges() []netip.Prefix {
	known := r.clusterRanges()
	var stray, merged []netip.Prefix
	for _, n := range r.allNodes {
		for _, p := range lists.Map(n.podCIDRs, tree.ParseRange) {
			if p.Bits() > 0 && !neutron.Covered(p, known) {
				stray = append(stray, p)
			}
		}
	}
	for _, p := range sortPrefixes(stray) {
		for len(merged) > 0 && p.Bits() > 1 {
			parent := netip.PrefixFrom(p.Addr(), p.Bits()-1).Masked()
			if last := merged[len(merged)-1]; last == p || last != netip.PrefixFrom(parent.Addr(), p.Bits()) {
				break
			}
			merged = merged[:len(merged)-1]
			p = parent
		}
		merged = append(merged, p)
	}
	return merged
}

// inside returns the addresses of the cluster itself. It needs the backends.
func (r *resolver) inside() *neutron.Inside {
	in := &neutron.Inside{ClusterCIDRs: r.clusterRanges(), Pods: r.strayPodRanges(), CloudSubnets: cidrsOf(r.facts.Subnets)}
	subnets := sets.New[string]()
	for _, m := range r.backends {
		subnets.Insert(m.subnet)
		if m.port != nil {
			in.AddPairs(m.port)
		}
	}
	in.Subnets = cidrsOf(lists.Filter(r.facts.Subnets, func(s tree.Subnet) bool { return subnets.Has(s.ID) || r.hasNodeAddress(s) }))
	return in
}

// intersect returns the parts of a range that are in the others.
func intersect(asked netip.Prefix, others []netip.Prefix) (parts []netip.Prefix) {
	for _, p := range lists.Filter(others, asked.Overlaps) {
		if p.Bits() < asked.Bits() {
			p = asked
		}
		parts = append(parts, p)
	}
	return parts
}
