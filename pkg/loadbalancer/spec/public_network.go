package spec

import (
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/tree"
)

// Some providers offer public addresses on a shared network without router:external. A load balancer there is public
// without a floating IP. Such a network can also be behind a router that the project cannot see, so a floating IP is
// still requested first.
//
// That such a network is public is only a guess. It may cause a warning or choose the safer of two actions. It must not
// fail the condition of a Service, hide an error, or change an address that is published.

// sharedPublic reports whether a subnet is shared with the project and has public addresses, but is not external.
func (f Facts) sharedPublic(subnetID string) bool {
	s := f.subnet(subnetID)
	return s != nil && s.SharedPublic && !f.externalNetwork(s.NetworkID)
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

// vipMayBePublic reports whether the IPv4 VIP is on a shared subnet with public addresses. While the subnets cannot be
// read, its address decides.
func (r *resolver) vipMayBePublic() bool {
	if b := r.facts.Balancer; b != nil && len(r.facts.Subnets) == 0 {
		return neutron.PublicIPv4(tree.ParseRange(b.Public().Address))
	}
	return r.facts.sharedPublic(r.floatingSubnet())
}

// keepsPublishedVIP reports whether an external Service shows a VIP that may be public, and has not asked for a floating
// IP since. Clients use that address, so the Service gets no floating IP even if Neutron would now give it one.
func (r *resolver) keepsPublishedVIP() bool {
	shown := r.knownAddresses[v1.IPv4Protocol]
	showsVIP := r.inVIPNetwork(shown) || r.facts.Balancer != nil && r.facts.Balancer.HasVIP(shown)
	return shown != "" && showsVIP && r.vipMayBePublic() && !r.asksForFloatingIP()
}

// asksForFloatingIP reports whether the Service names an address, or since it was last served has stopped being internal
// or has named another network. Releases up to 0.5.0 do not store the last request.
func (r *resolver) asksForFloatingIP() bool {
	last, now := r.lastApplied.FloatingIPRequest, r.floatingIPRequest()
	namesOtherNetwork := last.HasValue() && !last.Is(now) && now != stored.AnyNetwork
	return r.floating.address.value != "" || last.Is(stored.NoFloatingIP) || namesOtherNetwork
}

// floatingIPRequest ignores the network in cloud.conf, which is a default for new floating IPs.
func (intent *Intent) floatingIPRequest() stored.FloatingIPRequest {
	switch network := intent.floating.network; {
	case intent.internal:
		return stored.NoFloatingIP
	case network.key != "" && network.value != "":
		return stored.FloatingIPRequest(network.value)
	default:
		return stored.AnyNetwork
	}
}

// recordFloatingIPRequest stores the request where asksForFloatingIP will need it.
func (r *resolver) recordFloatingIPRequest(applied *stored.Settings) {
	if r.vipMayBePublic() {
		applied.FloatingIPRequest.Set(r.floatingIPRequest())
	}
}

// adviseOnSharedNetwork warns an internal Service that does not limit its clients.
func (r *resolver) adviseOnSharedNetwork(network string) {
	if !r.hasRanges && !r.hasVIPGroups() {
		r.advise(OnExternalNetwork, "the Service is internal, but its load balancer is on shared network %s, whose addresses are public, so external clients may reach it without a floating IP; "+
			"set spec.loadBalancerSourceRanges, or recreate the Service with the %s of a private network", network, subnetID)
	}
}
