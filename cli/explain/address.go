package explain

import (
	"errors"
	"net"
	"net/netip"
	"strings"

	"underlay/internal/neutron"
)

// canonicalAddress returns the canonical form of an address. Other text is returned unchanged.
func canonicalAddress(text string) string {
	address, err := netip.ParseAddr(text)
	if err != nil {
		return text
	}
	return address.Unmap().String()
}

func sameAddress(a, b string) bool { return canonicalAddress(a) == canonicalAddress(b) }

func joinAddresses(addresses []netip.Addr) string {
	var all []string
	for _, a := range addresses {
		all = append(all, a.Unmap().String())
	}
	return strings.Join(all, ", ")
}

// parsePrefix parses a CIDR, or an IP address as a prefix of that single address. For other text it returns an invalid
// prefix.
func parsePrefix(text string) netip.Prefix {
	return neutron.ParseRange(text)
}

// parsePrefixes parses CIDRs and IP addresses, and skips the invalid ones.
func parsePrefixes(texts []string) []netip.Prefix {
	var all []netip.Prefix
	for _, text := range texts {
		if prefix := parsePrefix(strings.TrimSpace(text)); prefix.IsValid() {
			all = append(all, prefix)
		}
	}
	return all
}

func sameFamily(a, b netip.Prefix) bool {
	return a.IsValid() && b.IsValid() && a.Addr().Is4() == b.Addr().Is4()
}

// allAddresses returns 0.0.0.0/0 or ::/0, depending on the address family of like.
func allAddresses(like netip.Prefix) netip.Prefix { return netip.PrefixFrom(like.Addr(), 0).Masked() }

// within reports whether all of inner is in outer.
func within(inner, outer netip.Prefix) bool { return neutron.Within(inner, outer) }

// isNameNotFound reports whether DNS answered that the name does not exist.
func isNameNotFound(err error) bool {
	var answer *net.DNSError
	return errors.As(err, &answer) && answer.IsNotFound
}
