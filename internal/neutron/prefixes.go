package neutron

import (
	"net/netip"
	"slices"
)

// Within reports whether all of inner is in outer.
func Within(inner, outer netip.Prefix) bool {
	return inner.IsValid() && outer.Bits() <= inner.Bits() && outer.Contains(inner.Addr())
}

// Covered reports whether the prefixes together have every address of the wanted one.
func Covered(wanted netip.Prefix, by []netip.Prefix) bool {
	var inner []netip.Prefix
	for _, p := range by {
		if Within(wanted, p) {
			return true
		}
		if Within(p, wanted) {
			inner = append(inner, p)
		}
	}
	if len(inner) == 0 {
		return false
	}
	bits := wanted.Bits()
	lower := wanted.Masked().Addr()
	bytes := lower.AsSlice()
	bytes[bits/8] |= 0x80 >> (bits % 8)
	upper, _ := netip.AddrFromSlice(bytes)
	return Covered(netip.PrefixFrom(lower, bits+1), inner) && Covered(netip.PrefixFrom(upper, bits+1), inner)
}

// PrivateRanges are not routed on the internet (RFC 1918, RFC 4193).
var PrivateRanges = []netip.Prefix{
	netip.MustParsePrefix("10.0.0.0/8"), netip.MustParsePrefix("172.16.0.0/12"), netip.MustParsePrefix("192.168.0.0/16"),
	netip.MustParsePrefix("fc00::/7"),
}

// Private reports whether all addresses of the prefix are private.
func Private(p netip.Prefix) bool { return Covered(p, PrivateRanges) }

// reservedIPv4 are further ranges that clouds use internally (RFC 6598, RFC 2544, RFC 1112).
var reservedIPv4 = []netip.Prefix{netip.MustParsePrefix("100.64.0.0/10"), netip.MustParsePrefix("198.18.0.0/15"), netip.MustParsePrefix("240.0.0.0/4")}

// PublicIPv4 reports whether the prefix has IPv4 addresses that can be routed on the internet.
func PublicIPv4(p netip.Prefix) bool {
	return p.Addr().Is4() && p.Addr().IsGlobalUnicast() && !Private(p) && !Covered(p, reservedIPv4)
}

// FirstOverlap returns the first of the prefixes that overlaps other, and whether there is one.
func FirstOverlap(prefixes []netip.Prefix, other netip.Prefix) (netip.Prefix, bool) {
	if at := slices.IndexFunc(prefixes, other.Overlaps); at >= 0 {
		return prefixes[at], true
	}
	return netip.Prefix{}, false
}
