package neutron

import (
	"fmt"
	"net"
	"net/netip"

	netutils "k8s.io/utils/net"
)

// ParsePrefix reads a CIDR as Kubernetes does (leading zeros are decimal) and
// makes it canonical: host bits cleared, IPv4-mapped IPv6 as IPv4.
func ParsePrefix(s string) (netip.Prefix, error) {
	prefix, err := netip.ParsePrefix(s)
	if err != nil {
		if prefix, err = parseSloppyPrefix(s); err != nil {
			return netip.Prefix{}, err
		}
	}
	return CanonicalPrefix(prefix), nil
}

// CanonicalPrefix clears the host bits, and writes IPv4-mapped IPv6 as IPv4.
func CanonicalPrefix(prefix netip.Prefix) netip.Prefix {
	if prefix.Addr().Is4In6() && prefix.Bits() >= 96 {
		prefix = netip.PrefixFrom(prefix.Addr().Unmap(), prefix.Bits()-96)
	}
	return prefix.Masked()
}

func parseSloppyPrefix(s string) (netip.Prefix, error) {
	_, ipnet, err := netutils.ParseCIDRSloppy(s)
	if err != nil {
		return netip.Prefix{}, fmt.Errorf("read CIDR %q: %w", s, err)
	}
	addr, ok := netip.AddrFromSlice(ipnet.IP)
	if !ok {
		return netip.Prefix{}, fmt.Errorf("read CIDR %q: no address", s)
	}
	bits, _ := ipnet.Mask.Size()
	return netip.PrefixFrom(addr, bits), nil
}

// ParseAddr reads an address as Kubernetes does and makes it canonical.
func ParseAddr(s string) (netip.Addr, error) {
	if addr, err := netip.ParseAddr(s); err == nil {
		return addr.Unmap(), nil
	}
	ip := netutils.ParseIPSloppy(s)
	if ip == nil {
		return netip.Addr{}, &net.ParseError{Type: "IP address", Text: s}
	}
	addr, _ := netip.AddrFromSlice(ip)
	return addr.Unmap(), nil
}
