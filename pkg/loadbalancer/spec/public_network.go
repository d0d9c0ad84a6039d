package spec

import (
	"slices"

	"underlay/pkg/loadbalancer/tree"
)

// Some providers offer public addresses on a shared network without router:external. A load balancer there is public
// without a floating IP. Such a network can also be behind a router that the project cannot see, so a floating IP is
// still requested first.

// sharedPublic reports whether a subnet is shared with the project and has public addresses, but is not external.
func (f Facts) sharedPublic(subnetID string) bool {
	s := f.subnet(subnetID)
	return s != nil && s.SharedPublic && !f.externalNetwork(s.NetworkID)
}

// publicSubnet reports whether clients outside the cloud reach a subnet without a floating IP.
func (f Facts) publicSubnet(subnetID string) bool {
	return f.external(subnetID) || f.sharedPublic(subnetID)
}

// publicNetworks returns the external networks, and an entry for each shared subnet with public addresses.
func (f Facts) publicNetworks() []tree.Network {
	all := slices.DeleteFunc(slices.Clone(f.ExternalNetworks), func(n tree.Network) bool { return !n.External })
	for _, s := range f.Subnets {
		if s.SharedPublic && !f.externalNetwork(s.NetworkID) {
			all = append(all, tree.Network{ID: s.NetworkID, SubnetIDs: []string{s.ID}})
		}
	}
	return all
}

// selectsSharedPublic reports whether the requested address or network is that of a shared public subnet's network.
func (w floatingIntent) selectsSharedPublic(f Facts, subnetID string) bool {
	if !f.sharedPublic(subnetID) {
		return false
	}
	network := f.subnet(subnetID).NetworkID
	return w.network.value == network || slices.ContainsFunc(f.Subnets, func(s tree.Subnet) bool { return s.NetworkID == network && s.Contains(w.address.value) })
}
