package neutron

import (
	"net/netip"
	"slices"
)

// Competing returns the routes that share addresses with a route for a pod CIDR: those for the CIDR, those for a part of
// it, and wider ones for a part of a cluster CIDR. A route for a whole cluster CIDR or more, such as a default route or
// that of a VPN, does not compete: pod routes are meant to override it.
func (t *RouteTable) Competing(podCIDR netip.Prefix, clusterCIDRs []netip.Prefix) []TableRoute {
	podCIDR = podCIDR.Masked()
	found := t.from(podCIDR, func(to netip.Prefix) bool { return Within(to, podCIDR) })
	at := slices.IndexFunc(clusterCIDRs, func(cluster netip.Prefix) bool { return Within(podCIDR, cluster) })
	if at < 0 {
		return found
	}
	for _, route := range t.Around(podCIDR, clusterCIDRs[at].Bits()+1) {
		if route.To != podCIDR {
			found = append(found, route)
		}
	}
	return found
}

// CarriesPartOf reports whether the port lets the packets of any address in a prefix through.
func (p *Port) CarriesPartOf(prefix netip.Prefix) bool {
	return !p.PortSecurity || slices.ContainsFunc(p.AddressPairs, func(pair AddressPair) bool {
		allowed, valid := pair.Prefix()
		return valid && allowed.Overlaps(prefix)
	})
}
