// Package ips parses IP addresses and prefixes, and tells their IP family.
package ips

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/neutron"
)

// ParsePrefixes parses CIDRs, and returns them masked and sorted.
func ParsePrefixes(items []string) ([]netip.Prefix, error) {
	var all []netip.Prefix
	for _, item := range items {
		prefix, err := netip.ParsePrefix(strings.TrimSpace(item))
		if err != nil {
			return nil, fmt.Errorf("read CIDR %q: %w", item, err)
		}
		all = append(all, prefix.Masked())
	}
	return SortPrefixes(all), nil
}

// SortPrefixes sorts the prefixes in place, and removes duplicates.
func SortPrefixes(all []netip.Prefix) []netip.Prefix {
	slices.SortFunc(all, netip.Prefix.Compare)
	return slices.Compact(all)
}

// GlobalIPv6 reports whether the prefix has IPv6 addresses that are routable on the internet, that is, neither private
// nor link-local.
func GlobalIPv6(p netip.Prefix) bool {
	return p.Addr().Is6() && !neutron.Private(p) && !p.Addr().IsLinkLocalUnicast()
}

// IPv6Internet reports whether a range stands for the whole IPv6 internet, as ::/0 and 2000::/3 do. That is assumed for
// any global range wider than /16, which is too wide to belong to one organization.
func IPv6Internet(p netip.Prefix) bool { return GlobalIPv6(p) && p.Bits() < 16 }

// PrefixesOfFamily returns the valid prefixes of the IP family.
func PrefixesOfFamily(all []netip.Prefix, family v1.IPFamily) []netip.Prefix {
	return lists.Filter(all, func(p netip.Prefix) bool { return p.IsValid() && Family(p.Addr()) == family })
}

// CIDRsOf returns the CIDR of each subnet.
func CIDRsOf(subnets []neutron.Subnet) []netip.Prefix {
	return lists.Map(subnets, func(s neutron.Subnet) netip.Prefix { return neutron.ParseRange(s.CIDR) })
}

// Family returns the IP family of an address.
func Family(address netip.Addr) v1.IPFamily {
	if address.Is4() {
		return v1.IPv4Protocol
	}
	return v1.IPv6Protocol
}

// FamilyOf returns the family of an IP address, or "" if text is not an IP address.
func FamilyOf(text string) v1.IPFamily {
	address, err := netip.ParseAddr(text)
	if err != nil {
		return ""
	}
	return Family(address.Unmap())
}

// Canonical returns an IP address in the form that OpenStack uses, or "" if text is not an IP address.
func Canonical(text string) string {
	address, err := netip.ParseAddr(text)
	if err != nil {
		return ""
	}
	return address.Unmap().String()
}

// FamilyOfSubnet returns the IP family of a subnet.
func FamilyOfSubnet(s *neutron.Subnet) v1.IPFamily {
	if s.IPv6 {
		return v1.IPv6Protocol
	}
	return v1.IPv4Protocol
}

// OtherFamily returns IPv6 for IPv4, and IPv4 otherwise.
func OtherFamily(family v1.IPFamily) v1.IPFamily {
	if family == v1.IPv4Protocol {
		return v1.IPv6Protocol
	}
	return v1.IPv4Protocol
}
