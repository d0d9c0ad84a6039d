package routes

import (
	"net/netip"

	"underlay/internal/neutron"
)

// pair is a route in canonical form, so that different spellings of one route are equal.
type pair struct {
	prefix netip.Prefix
	hop    netip.Addr
}

func (p pair) String() string { return p.prefix.String() + " via " + p.hop.String() }

// route returns the pair as this package writes it to a router.
func (p pair) route() Route {
	return Route{Destination: p.prefix.String(), NextHop: p.hop.String()}
}

// compare orders pairs by destination, then next hop.
func (p pair) compare(q pair) int {
	if c := p.prefix.Compare(q.prefix); c != 0 {
		return c
	}
	return p.hop.Compare(q.hop)
}

// canonical parses a route in any spelling. It returns false unless the destination is a CIDR and the next hop an
// address.
func (r Route) canonical() (pair, bool) {
	prefix, err := neutron.ParsePrefix(r.Destination)
	if err != nil {
		return pair{}, false
	}
	hop, err := neutron.ParseAddr(r.NextHop)
	if err != nil {
		return pair{}, false
	}
	return pair{prefix, hop}, true
}

// family names the address family of an address for messages.
func family(addr netip.Addr) string {
	if addr.Is4() {
		return "IPv4"
	}
	return "IPv6"
}

// inside reports whether a prefix lies in one of the ranges.
func inside(prefix netip.Prefix, ranges []netip.Prefix) bool {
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
