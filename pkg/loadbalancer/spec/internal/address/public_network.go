package address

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
func (r FloatingRequest) requestsSharedPublicNetwork(f facts.Facts, subnetID string) bool {
	if !f.IsSharedPublicSubnet(subnetID) {
		return false
	}
	network := f.Subnet(subnetID).NetworkID
	return r.Network.Value == network || slices.ContainsFunc(f.Subnets, func(s neutron.Subnet) bool { return s.NetworkID == network && s.Contains(r.Address.Value) })
}

// mayBePublic reports whether the IPv4 VIP is on a shared subnet with public addresses. If the subnets cannot be
// read, it reports whether the VIP itself is a public address.
func (p *Placement) mayBePublic(f facts.Facts) bool {
	if b := f.Balancer; b != nil && len(f.Subnets) == 0 {
		return neutron.PublicIPv4(neutron.ParseRange(b.Public().Address))
	}
	return f.IsSharedPublicSubnet(p.IPv4SubnetID)
}

// keepsPublishedVIP reports whether an external Service keeps its VIP as its public address, instead of getting a
// floating IP. This applies if the Service's status already has the VIP and the VIP might be a public address. Clients
// know that address, so no floating IP is added until the user explicitly requests one.
func (c *floatingChooser) keepsPublishedVIP() bool {
	published := c.Published[v1.IPv4Protocol]
	publishesVIP := c.Placement.InIPv4Network(c.Facts, published) || c.Facts.Balancer != nil && c.Facts.Balancer.HasVIP(published)
	return published != "" && publishesVIP && c.Placement.mayBePublic(c.Facts) && !c.explicitlyRequestsFloatingIP()
}

// explicitlyRequestsFloatingIP reports whether the user has done one of the following:
//   - requested a specific address
//   - made the Service external, or chosen another floating network, since the last reconcile
//
// The second case cannot be detected if Underlay 0.5.0 or older ran that reconcile.
func (c *floatingChooser) explicitlyRequestsFloatingIP() bool {
	last, now := c.LastRequest, c.floatingIPRequest()
	requestsOtherNetwork := last.HasValue() && !last.Is(now) && now != stored.AnyNetwork
	return c.Floating.Address.Value != "" || last.Is(stored.NoFloatingIP) || requestsOtherNetwork
}

// floatingIPRequest returns whether the Service requests no floating IP, a floating IP from a specific network, or any
// floating IP. It ignores the network in cloud.conf, which is only a default for new floating IPs.
func (r Request) floatingIPRequest() stored.FloatingIPRequest {
	switch network := r.Floating.Network; {
	case r.Internal:
		return stored.NoFloatingIP
	case network.Key != "" && network.Value != "":
		return stored.FloatingIPRequest(network.Value)
	default:
		return stored.AnyNetwork
	}
}

// RecordFloatingRequest returns the entry of the load-balancer-settings annotation that says which floating IP the Service
// requests, if the VIP itself might be a public address. A later reconcile compares it with the new request.
func RecordFloatingRequest(r Request, p *Placement, f facts.Facts) (entries stored.Settings) {
	if p.mayBePublic(f) {
		entries.FloatingIPRequest.Set(r.floatingIPRequest())
	}
	return entries
}
