package facts

import (
	"cmp"
	"net/netip"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/spec/internal/ips"
	"underlay/pkg/loadbalancer/tree"
)

// Subnet returns the subnet with the ID, or nil if it is not visible to the project.
func (f Facts) Subnet(id string) *neutron.Subnet {
	return lists.First(f.Subnets, func(s neutron.Subnet) bool { return s.ID == id })
}

// Port returns the Neutron port with the ID, or nil if it is not visible to the project.
func (f Facts) Port(id string) *neutron.Port {
	return f.PortIndex.Port(id)
}

// SubnetsIn returns the visible subnets of a network and IP family, sorted by ID.
func (f Facts) SubnetsIn(networkID string, family v1.IPFamily) []neutron.Subnet {
	all := lists.Filter(f.Subnets, func(s neutron.Subnet) bool { return s.NetworkID == networkID && s.IPv6 == (family == v1.IPv6Protocol) })
	slices.SortFunc(all, func(a, b neutron.Subnet) int { return cmp.Compare(a.ID, b.ID) })
	return all
}

// NetworkOf returns the network ID of a VIP, or "" if it is unknown.
func (f Facts) NetworkOf(vip tree.VIP) string {
	if s := f.Subnet(vip.SubnetID); s != nil {
		return s.NetworkID
	}
	return vip.NetworkID
}

// PossibleFloatingNetworkIDs returns the IDs of the external networks that might provide floating IPs. Networks with a
// visible IPv4 subnet come first, followed by networks whose subnets are hidden from the project.
func (f Facts) PossibleFloatingNetworkIDs() []string {
	var visible, hidden []string
	for _, n := range f.ExternalNetworks {
		switch {
		case !n.External:
		case len(f.SubnetsIn(n.ID, v1.IPv4Protocol)) > 0:
			visible = append(visible, n.ID)
		case len(f.SubnetsIn(n.ID, v1.IPv6Protocol)) == 0 && len(n.SubnetIDs) > 0:
			hidden = append(hidden, n.ID)
		}
	}
	return append(lists.Unique(visible), lists.Unique(hidden)...)
}

// ReachableNetworks filters the given external networks to those whose floating IPs can reach the load balancer, best
// first. If the routers on the VIP's subnet are known, these are the routers' gateway networks. Otherwise they are all
// networks that Neutron has not reported as unreachable.
func (g Gateways) ReachableNetworks(networks []string) []string {
	if g.Complete || len(g.NetworkIDs) > 0 {
		return lists.Filter(g.NetworkIDs, func(id string) bool { return slices.Contains(networks, id) })
	}
	return lists.Filter(networks, func(id string) bool { return !slices.Contains(g.Refused, id) })
}

// IsExternalSubnet reports whether the subnet belongs to an external network.
func (f Facts) IsExternalSubnet(subnetID string) bool {
	return slices.ContainsFunc(f.ExternalNetworks, func(n neutron.Network) bool { return n.External && slices.Contains(n.SubnetIDs, subnetID) })
}

// IsSharedPublicSubnet reports whether a subnet is shared with the project and has public addresses, but is not
// external.
func (f Facts) IsSharedPublicSubnet(subnetID string) bool {
	s := f.Subnet(subnetID)
	return s != nil && s.SharedPublic && !f.IsExternalNetwork(s.NetworkID)
}

// IsSharedPublicNetwork reports whether the network has a subnet for which IsSharedPublicSubnet is true.
func (f Facts) IsSharedPublicNetwork(networkID string) bool {
	return slices.ContainsFunc(f.Subnets, func(s neutron.Subnet) bool { return s.NetworkID == networkID && f.IsSharedPublicSubnet(s.ID) })
}

// PublicNetworks returns the external networks, and an entry for each shared subnet with public addresses.
func (f Facts) PublicNetworks() []neutron.Network {
	all := slices.DeleteFunc(slices.Clone(f.ExternalNetworks), func(n neutron.Network) bool { return !n.External })
	for _, s := range f.Subnets {
		if s.SharedPublic && !f.IsExternalNetwork(s.NetworkID) {
			all = append(all, neutron.Network{ID: s.NetworkID, SubnetIDs: []string{s.ID}})
		}
	}
	return all
}

// IsExternalNetwork reports whether the network is external.
func (f Facts) IsExternalNetwork(id string) bool {
	return slices.ContainsFunc(f.ExternalNetworks, func(n neutron.Network) bool { return n.External && n.ID == id })
}

// ExternalSubnetCIDRs returns the CIDRs of the visible subnets of external networks.
func (f Facts) ExternalSubnetCIDRs() []netip.Prefix {
	return ips.CIDRsOf(lists.Filter(f.Subnets, func(s neutron.Subnet) bool { return f.IsExternalNetwork(s.NetworkID) }))
}
