package neutron

import (
	"cmp"
	"net/netip"
	"slices"
)

// RouteTable evaluates the static routes of a router. A look-up costs no scan. It is safe for concurrent use.
type RouteTable struct {
	// sorted is by address, then by length, so the routes inside a prefix follow each other.
	sorted []TableRoute
}

// TableRoute is a route with its parsed destination.
type TableRoute struct {
	Route
	To netip.Prefix
}

// NewRouteTable returns the table of routes. It leaves out a route whose destination is no CIDR.
func NewRouteTable(routes []Route) *RouteTable {
	t := &RouteTable{}
	for _, route := range routes {
		if to, err := ParsePrefix(route.Destination); err == nil {
			t.sorted = append(t.sorted, TableRoute{route, to})
		}
	}
	slices.SortStableFunc(t.sorted, func(a, b TableRoute) int { return comparePrefixes(a.To, b.To) })
	return t
}

func comparePrefixes(a, b netip.Prefix) int {
	return cmp.Or(a.Addr().Compare(b.Addr()), a.Bits()-b.Bits())
}

// from returns the routes from a prefix on, as long as their destinations fit.
func (t *RouteTable) from(prefix netip.Prefix, fits func(to netip.Prefix) bool) []TableRoute {
	start, _ := slices.BinarySearchFunc(t.sorted, prefix, func(r TableRoute, p netip.Prefix) int { return comparePrefixes(r.To, p) })
	end := start
	for end < len(t.sorted) && fits(t.sorted[end].To) {
		end++
	}
	return t.sorted[start:end:end]
}

// To returns the routes for exactly a prefix.
func (t *RouteTable) To(prefix netip.Prefix) []TableRoute {
	prefix = prefix.Masked()
	return t.from(prefix, func(to netip.Prefix) bool { return to == prefix })
}

// Around returns the routes for all of a prefix whose destinations have at least minBits, the widest first.
func (t *RouteTable) Around(prefix netip.Prefix, minBits int) (found []TableRoute) {
	for bits := max(minBits, 0); bits <= prefix.Bits(); bits++ {
		found = append(found, t.To(netip.PrefixFrom(prefix.Addr(), bits))...)
	}
	return found
}

// Defaults returns the routes for all addresses in the family of like, or for a half of them, as a VPN sets them.
func (t *RouteTable) Defaults(like netip.Prefix) []TableRoute {
	lower, upper := "::/1", "8000::/1"
	if like.Addr().Is4() {
		lower, upper = "0.0.0.0/1", "128.0.0.0/1"
	}
	return slices.Concat(t.Around(netip.MustParsePrefix(lower), 0), t.To(netip.MustParsePrefix(upper)))
}

// Delivery is what a router does with the packets for the pod CIDR of a node.
type Delivery struct {
	// Routed: a route for the CIDR leads to the node.
	Routed bool
	// NextHop is that of this route, else that of another route for the CIDR, else "".
	NextHop string
	// Astray are the routes for the CIDR, or for a part of it, that lead elsewhere.
	Astray []TableRoute
}

// Deliver answers whether a node is routed. owns reports whether the node has an address.
func (t *RouteTable) Deliver(cidr netip.Prefix, owns func(netip.Addr) bool) Delivery {
	cidr = cidr.Masked()
	var d Delivery
	for _, route := range t.from(cidr, func(to netip.Prefix) bool { return Within(to, cidr) }) {
		hop, err := ParseAddr(route.NextHop)
		leads := err == nil && owns(hop)
		if !leads {
			d.Astray = append(d.Astray, route)
		}
		if route.To == cidr && !d.Routed {
			d.Routed = leads
			d.NextHop = route.NextHop
		}
	}
	return d
}

// Carries reports whether the port lets the packets of a prefix through: it has no port security, or an address pair
// for all of the prefix.
func (p *Port) Carries(prefix netip.Prefix) bool {
	return !p.PortSecurity || PairsCover(p.AddressPairs, prefix)
}

// PairsCover reports whether one pair with the port's own MAC address allows all of a prefix.
func PairsCover(pairs []AddressPair, prefix netip.Prefix) bool {
	return slices.ContainsFunc(pairs, func(pair AddressPair) bool {
		allowed, valid := pair.Prefix()
		return valid && pair.MACAddress == "" && Within(prefix, allowed)
	})
}

// Prefix returns the addresses that the pair allows. It returns false unless the pair has a CIDR or an address.
func (p AddressPair) Prefix() (netip.Prefix, bool) {
	if prefix, err := ParsePrefix(p.IPAddress); err == nil {
		return prefix, true
	}
	address, err := ParseAddr(p.IPAddress)
	if err != nil {
		return netip.Prefix{}, false
	}
	return netip.PrefixFrom(address, address.BitLen()), true
}

// RoutesInto returns the host routes of a subnet that take packets for a part of target, since no route with a longer
// prefix has all of it.
func RoutesInto(hostRoutes []Route, target netip.Prefix) (found []TableRoute) {
	all := NewRouteTable(hostRoutes).sorted
	for _, route := range all {
		overrides := func(other TableRoute) bool { return other.To.Bits() > route.To.Bits() && Within(target, other.To) }
		if route.To.Overlaps(target) && !slices.ContainsFunc(all, overrides) {
			found = append(found, route)
		}
	}
	return found
}
