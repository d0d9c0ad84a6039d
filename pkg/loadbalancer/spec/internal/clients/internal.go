package clients

import (
	"net/netip"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/access"
	"underlay/pkg/loadbalancer/spec/internal/ips"
	"underlay/pkg/loadbalancer/spec/internal/nodes"
	"underlay/pkg/loadbalancer/tree"
)

// Confine returns a copy of the request that allows only internal clients. It is for an internal Service whose load
// balancer has a floating IP. Public IPv4 source ranges, including the default 0.0.0.0/0, are narrowed to the project's
// internal subnets and the cluster's pods. ok is false if the cloud cannot enforce this.
//
// The facts must contain Subnets, ExternalNetworks and UsableNetworks.
func Confine(in Input) (confined Request, ok bool) {
	s, confined := newService(&in), in.Request
	byListeners := s.Caps.Has(tree.AllowedCIDRs) && !s.means.VIPGroups
	if !byListeners && !s.means.ManagedGroup {
		return confined, false
	}
	internal := s.internalClientRanges(v1.IPv4Protocol)
	external := in.Facts.ExternalSubnetCIDRs()
	private := func(p netip.Prefix) bool { return neutron.Private(p) && !slices.ContainsFunc(external, p.Overlaps) }
	var allowed []netip.Prefix
	for _, requested := range s.Ranges.ForFamilies(v1.IPv4Protocol) {
		if private(requested) {
			allowed = append(allowed, requested)
		} else {
			allowed = append(allowed, access.Union(internal...).Intersect(access.Union(requested))...)
		}
	}
	if len(allowed) == 0 {
		allowed = append(allowed, netip.MustParsePrefix("127.0.0.1/32")) // matches no client, whereas an empty list would allow all
	}
	allowed = append(allowed, s.Ranges.ForFamilies(v1.IPv6Protocol)...) // a floating IP does not expose the IPv6 VIP
	confined.Ranges.Value = ips.SortPrefixes(allowed)
	confined.BehindFloatingIP = true
	if byListeners {
		return confined, s.findAmphoraAccessLeak().cause == ""
	}
	clusterAddrs := s.clusterAddresses()
	found := s.findLeakInNodeSecurityGroups(v1.IPv4Protocol, s.Ports, func(remote netip.Prefix) bool { return private(remote) || clusterAddrs.MayCover(remote, internal) })
	return confined, !found.certain
}

// internalClientRanges returns the CIDRs of the clients within the project: its non-external subnets and the pods.
// Subnets of other projects, which admin credentials also list, count only if the load balancer or its members use
// them.
func (s *service) internalClientRanges(family v1.IPFamily) []netip.Prefix {
	networks := sets.New(s.Facts.UsableNetworks...)
	if b := s.Facts.Balancer; b != nil {
		networks.Insert(b.VIP.NetworkID)
	}
	internal := ips.CIDRsOf(lists.Filter(s.Facts.Subnets, func(subnet neutron.Subnet) bool {
		used := networks.Has(subnet.NetworkID) || subnet.ID == s.MemberSubnetID
		return used && !s.Facts.IsExternalNetwork(subnet.NetworkID)
	}))
	internal = append(internal, s.internalClusterCIDRs()...)
	// If pod addresses are routed, pods connect from their own addresses, so the nodes' pod CIDRs count as internal.
	// With ovn they are omitted, because each would need a security group rule from the project's quota.
	routed := s.PodRoutes || family == v1.IPv6Protocol
	if routed && s.Caps.Provider != tree.OVN {
		internal = append(internal, s.podRangesOutsideClusterCIDR()...)
	}
	return ips.PrefixesOfFamily(internal, family)
}

// internalClientsWithVIPAndNodes returns internalClientRanges with the subnets of the VIP and of the nodes, which count
// even on an external network. wasRestricted is true if the Service's rules already allow only these clients.
func (s *service) internalClientsWithVIPAndNodes(family v1.IPFamily, wasRestricted bool) []netip.Prefix {
	hasVIPOrNode := func(subnet neutron.Subnet) bool {
		// A node's further IPv4 addresses can be floating IPs, whose subnet has other projects but none of the cluster's ports.
		hasNode := slices.ContainsFunc(s.Nodes.All, func(n nodes.Node) bool { return subnet.Contains(n.PreferredAddress(family, nil)) })
		return subnet.ID == s.Placement.SubnetID(family) || hasNode || subnet.IPv6 && s.Nodes.HasAddressIn(subnet)
	}
	internal := append(s.internalClientRanges(family), ips.CIDRsOf(lists.Filter(s.Facts.Subnets, hasVIPOrNode))...)
	if s.Facts.UsableNetworks == nil && wasRestricted {
		internal = append(internal, s.currentlyAllowedSubnets()...) // a failure to list the networks must not lock out clients
	}
	return ips.PrefixesOfFamily(internal, family)
}

// internalClusterCIDRs returns the CIDRs of --cluster-cidr that can be treated as internal clients. Private CIDRs always
// qualify. Other CIDRs are omitted if they cover the internet or overlap an external subnet.
func (s *service) internalClusterCIDRs() []netip.Prefix {
	return lists.Filter(lists.Map(s.ClusterCIDRs, netip.Prefix.Masked), func(p netip.Prefix) bool {
		outside := p.Bits() == 0 || ips.IPv6Internet(p) || slices.ContainsFunc(s.Facts.ExternalSubnetCIDRs(), p.Overlaps)
		return neutron.Private(p) || !outside
	})
}

// podRangesOutsideClusterCIDR returns the nodes' pod CIDRs that --cluster-cidr does not cover, with adjacent CIDRs
// merged.
func (s *service) podRangesOutsideClusterCIDR() []netip.Prefix {
	known := s.internalClusterCIDRs()
	var stray, merged []netip.Prefix
	for _, n := range s.Nodes.All {
		for _, p := range lists.Map(n.PodCIDRs, neutron.ParseRange) {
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

// clusterAddresses returns the address ranges of the cluster's nodes and pods.
func (s *service) clusterAddresses() *neutron.Inside {
	in := &neutron.Inside{ClusterCIDRs: s.internalClusterCIDRs(), Pods: s.podRangesOutsideClusterCIDR(), CloudSubnets: ips.CIDRsOf(s.Facts.Subnets)}
	subnets := sets.New[string]()
	for _, m := range s.Backends {
		subnets.Insert(m.SubnetID)
		if m.Port != nil {
			in.AddPairs(m.Port)
		}
	}
	in.Subnets = ips.CIDRsOf(lists.Filter(s.Facts.Subnets, func(subnet neutron.Subnet) bool { return subnets.Has(subnet.ID) || s.Nodes.HasAddressIn(subnet) }))
	return in
}
