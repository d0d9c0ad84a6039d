package spec

import (
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/spec/internal/facts"
)

// Some clouds offer public addresses on a shared network without router:external. A load balancer on such a network is
// public without a floating IP. However, a network that looks the same might be behind a router that the project cannot
// see, so the controller still tries to get a floating IP first.
//
// The controller can therefore only guess that such a network is public. Code is allowed to use the guess to warn, or
// to select the safer of two actions. It must not use the guess to set a Service's status condition to False, hide an
// error, or change a published address.

// requestsSharedPublicNetwork reports whether the subnet is a shared public subnet (see IsSharedPublicSubnet) and the
// Service requests its public address from that subnet's network. The Service can do so by specifying the network as
// its floating network, or by requesting an address in it.
func (i floatingIntent) requestsSharedPublicNetwork(f facts.Facts, subnetID string) bool {
	if !f.IsSharedPublicSubnet(subnetID) {
		return false
	}
	network := f.Subnet(subnetID).NetworkID
	return i.network.Value == network || slices.ContainsFunc(f.Subnets, func(s neutron.Subnet) bool { return s.NetworkID == network && s.Contains(i.address.Value) })
}

// vipMayBePublic reports whether the IPv4 VIP is on a shared subnet with public addresses. If the subnets cannot be
// read, it reports whether the VIP itself is a public address.
func (r *resolver) vipMayBePublic() bool {
	if b := r.facts.Balancer; b != nil && len(r.facts.Subnets) == 0 {
		return neutron.PublicIPv4(neutron.ParseRange(b.Public().Address))
	}
	return r.facts.IsSharedPublicSubnet(r.ipv4VIPSubnet())
}

// keepsPublishedVIP reports whether an external Service keeps its VIP as its public address, instead of getting a
// floating IP. This applies if the Service's status already has the VIP and the VIP might be a public address. Clients
// know that address, so no floating IP is added until the user explicitly requests one.
func (r *resolver) keepsPublishedVIP() bool {
	published := r.publishedAddresses[v1.IPv4Protocol]
	publishesVIP := r.isAddressInVIPNetwork(published) || r.facts.Balancer != nil && r.facts.Balancer.HasVIP(published)
	return published != "" && publishesVIP && r.vipMayBePublic() && !r.explicitlyRequestsFloatingIP()
}

// explicitlyRequestsFloatingIP reports whether the user has done one of the following:
//   - requested a specific address
//   - made the Service external, or chosen another floating network, since the last reconcile
//
// The second case cannot be detected if Underlay 0.5.0 or older ran that reconcile.
func (r *resolver) explicitlyRequestsFloatingIP() bool {
	last, now := r.lastApplied.FloatingIPRequest, r.floatingIPRequest()
	requestsOtherNetwork := last.HasValue() && !last.Is(now) && now != stored.AnyNetwork
	return r.floating.address.Value != "" || last.Is(stored.NoFloatingIP) || requestsOtherNetwork
}

// floatingIPRequest returns whether the Service requests no floating IP, a floating IP from a specific network, or any
// floating IP. It ignores the network in cloud.conf, which is only a default for new floating IPs.
func (intent *Intent) floatingIPRequest() stored.FloatingIPRequest {
	switch network := intent.floating.network; {
	case intent.internal:
		return stored.NoFloatingIP
	case network.Key != "" && network.Value != "":
		return stored.FloatingIPRequest(network.Value)
	default:
		return stored.AnyNetwork
	}
}

// recordFloatingIPRequest saves in applied which floating IP the Service requests, if the VIP itself might be a public
// address. A later reconcile compares it with the new request; see explicitlyRequestsFloatingIP.
func (r *resolver) recordFloatingIPRequest(applied *stored.Settings) {
	if r.vipMayBePublic() {
		applied.FloatingIPRequest.Set(r.floatingIPRequest())
	}
}
