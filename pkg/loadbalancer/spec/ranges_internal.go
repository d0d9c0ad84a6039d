package spec

import (
	"net/netip"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/spec/internal/ips"
	"underlay/pkg/loadbalancer/tree"
)

// internalClientRanges returns the CIDRs of the clients within the project: its non-external subnets and the pods.
// Subnets of other projects, which admin credentials also list, count only if the load balancer or its members use
// them.
func (r *resolver) internalClientRanges(family v1.IPFamily) []netip.Prefix {
	networks := sets.New(r.facts.UsableNetworks...)
	if b := r.facts.Balancer; b != nil {
		networks.Insert(b.VIP.NetworkID)
	}
	internal := ips.CIDRsOf(lists.Filter(r.facts.Subnets, func(s neutron.Subnet) bool {
		used := networks.Has(s.NetworkID) || s.ID == r.vip.memberSubnet
		return used && !r.facts.IsExternalNetwork(s.NetworkID)
	}))
	internal = append(internal, r.internalClusterCIDRs()...)
	// If pod addresses are routed, pods connect from their own addresses, so the nodes' pod CIDRs count as internal.
	// With ovn they are omitted, because each would need a security group rule from the project's quota.
	routed := r.podRoutes || family == v1.IPv6Protocol
	if routed && r.caps.Provider != tree.OVN {
		internal = append(internal, r.podRangesOutsideClusterCIDR()...)
	}
	return ips.PrefixesOfFamily(internal, family)
}

// internalClientsWithVIPAndNodes returns internalClientRanges with the subnets of the VIP and of the nodes, which count
// even on an external network. wasRestricted is true if the Service's rules already allow only these clients.
func (r *resolver) internalClientsWithVIPAndNodes(family v1.IPFamily, wasRestricted bool) []netip.Prefix {
	hasVIPOrNode := func(s neutron.Subnet) bool {
		// A node's further IPv4 addresses can be floating IPs, whose subnet has other projects but none of the cluster's ports.
		hasNode := slices.ContainsFunc(r.allNodes, func(n node) bool { return s.Contains(n.preferredAddress(family, nil)) })
		return s.ID == r.desiredVIPSubnetID(family) || hasNode || s.IPv6 && r.subnetHasNodeAddress(s)
	}
	internal := append(r.internalClientRanges(family), ips.CIDRsOf(lists.Filter(r.facts.Subnets, hasVIPOrNode))...)
	if r.facts.UsableNetworks == nil && wasRestricted {
		internal = append(internal, r.currentlyAllowedSubnets()...) // a failure to list the networks must not lock out clients
	}
	return ips.PrefixesOfFamily(internal, family)
}

// internalClusterCIDRs returns the CIDRs of --cluster-cidr that can be treated as internal clients. Private CIDRs always
// qualify. Other CIDRs are omitted if they cover the internet or overlap an external subnet.
func (r *resolver) internalClusterCIDRs() []netip.Prefix {
	return lists.Filter(lists.Map(r.clusterCIDRs, netip.Prefix.Masked), func(p netip.Prefix) bool {
		outside := p.Bits() == 0 || ips.IPv6Internet(p) || slices.ContainsFunc(r.facts.ExternalSubnetCIDRs(), p.Overlaps)
		return neutron.Private(p) || !outside
	})
}

// podRangesOutsideClusterCIDR returns the nodes' pod CIDRs that --cluster-cidr does not cover, with adjacent CIDRs
// merged.
func (r *resolver) podRangesOutsideClusterCIDR() []netip.Prefix {
	known := r.internalClusterCIDRs()
	var stray, merged []netip.Prefix
	for _, n := range r.allNodes {
		for _, p := range lists.Map(n.podCIDRs, neutron.ParseRange) {
			if p.Bits() > 0 && !neutron.Covered(p, known) {
				stray = append(stray, p)
			}
		}
	}
	for _, p := range ips.SortPrefixes(stray) {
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

// clusterAddresses returns the address ranges of the cluster's nodes and pods. resolveBackends must have run.
func (r *resolver) clusterAddresses() *neutron.Inside {
	in := &neutron.Inside{ClusterCIDRs: r.internalClusterCIDRs(), Pods: r.podRangesOutsideClusterCIDR(), CloudSubnets: ips.CIDRsOf(r.facts.Subnets)}
	subnets := sets.New[string]()
	for _, m := range r.backends {
		subnets.Insert(m.subnet)
		if m.port != nil {
			in.AddPairs(m.port)
		}
	}
	in.Subnets = ips.CIDRsOf(lists.Filter(r.facts.Subnets, func(s neutron.Subnet) bool { return subnets.Has(s.ID) || r.subnetHasNodeAddress(s) }))
	return in
}
