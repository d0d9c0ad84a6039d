package routes

import (
	"net/netip"

	"underlay/internal/neutron"
)

// routeKey is a route in canonical form, so that different spellings of one route are equal. It is used as a map key.
type routeKey struct {
	prefix  netip.Prefix
	nextHop netip.Addr
}

func (k routeKey) String() string { return k.prefix.String() + " via " + k.nextHop.String() }

// route returns the route as this package writes it to a router.
func (k routeKey) route() neutron.Route {
	return neutron.Route{Destination: k.prefix.String(), NextHop: k.nextHop.String()}
}

// compare orders routes by destination, and then by next hop.
func (k routeKey) compare(other routeKey) int {
	if c := k.prefix.Compare(other.prefix); c != 0 {
		return c
	}
	return k.nextHop.Compare(other.nextHop)
}

// parseKey parses a route in any spelling. It returns false unless the destination is a CIDR and the next hop an
// address.
func parseKey(r neutron.Route) (routeKey, bool) {
	prefix, err := neutron.ParsePrefix(r.Destination)
	if err != nil {
		return routeKey{}, false
	}
	hop, err := neutron.ParseAddr(r.NextHop)
	if err != nil {
		return routeKey{}, false
	}
	return routeKey{prefix, hop}, true
}

// familyName names the address family of an address for messages.
func familyName(addr netip.Addr) string {
	if addr.Is4() {
		return "IPv4"
	}
	return "IPv6"
}

// withinAny reports whether a prefix lies in one of the ranges.
func withinAny(prefix netip.Prefix, ranges []netip.Prefix) bool {
	for _, r := range ranges {
		if covers(r, prefix) {
			return true
		}
	}
	return false
}

// covers reports whether every address of inner is in outer.
func covers(outer, inner netip.Prefix) bool {
	return outer.Bits() <= inner.Bits() && outer.Contains(inner.Addr())
}
