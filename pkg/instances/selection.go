package instances

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/config"
)

// selection is cloud.conf's [Networking], ready for use.
type selection struct {
	ipv6             bool
	public, internal map[string]bool // network names
	order            []netip.Prefix
}

// newSelection compiles the section. An entry of address-sort-order may itself
// be a comma-separated list, and a bare address as well as a CIDR. Reading the
// configuration reports entries that are neither; here they match nothing.
func newSelection(n config.Networking) selection {
	s := selection{
		ipv6:     !n.IPv6SupportDisabled,
		public:   nameSet(n.PublicNetworkNames),
		internal: nameSet(n.InternalNetworkNames),
	}
	for _, entry := range splitList(n.AddressSortOrder) {
		if prefix, err := netip.ParsePrefix(entry); err == nil {
			s.order = append(s.order, prefix.Masked())
		} else if addr, err := netip.ParseAddr(entry); err == nil {
			s.order = append(s.order, netip.PrefixFrom(addr, addr.BitLen()))
		}
	}
	return s
}

// splitList splits entries at commas and drops empty ones.
func splitList(entries []string) []string {
	var result []string
	for _, entry := range entries {
		for _, part := range strings.Split(entry, ",") {
			if part = strings.TrimSpace(part); part != "" {
				result = append(result, part)
			}
		}
	}
	return result
}

// nameSet is the set of non-empty names. Neutron allows commas in a network's
// name, so names are not split: the key is repeated instead.
func nameSet(names []string) map[string]bool {
	set := map[string]bool{}
	for _, name := range names {
		if name != "" {
			set[name] = true
		}
	}
	return set
}

// usable parses an address that a Node may show: not link-local, loopback,
// unspecified or multicast, and IPv6 only where it is supported.
func (s selection) usable(text string) (netip.Addr, bool) {
	addr, err := netip.ParseAddr(text)
	if err != nil {
		return netip.Addr{}, false
	}
	addr = addr.Unmap().WithZone("")
	if addr.Is6() && !s.ipv6 {
		return netip.Addr{}, false
	}
	return addr, addr.IsGlobalUnicast()
}

// byName reports whether the names of networks matter.
func (s selection) byName() bool { return len(s.public)+len(s.internal) > 0 }

// typeOn returns the type of the fixed addresses on a network, or "" if Nodes do not show them.
func (s selection) typeOn(network string) v1.NodeAddressType {
	switch {
	case s.public[network]:
		return v1.NodeExternalIP
	case len(s.internal) == 0 || s.internal[network]:
		return v1.NodeInternalIP
	}
	return ""
}

// keptType returns the type with which the Node shows a fixed address, if the names cannot overrule that; else "". They
// cannot if the name of its network is unknown, or if they fit none of the server's networks, as after a renaming.
func (s selection) keptType(at foundAddress, all []foundAddress, shown shownAddresses) v1.NodeAddressType {
	inDoubt := func(names map[string]bool) bool {
		fit := slices.ContainsFunc(all, func(other foundAddress) bool { return names[other.network] })
		return len(names) > 0 && (at.network == "" || !fit)
	}
	switch {
	case s.public[at.network] || s.internal[at.network]:
	case shown.hasAs(v1.NodeInternalIP, at.addr):
		if inDoubt(s.internal) {
			return v1.NodeInternalIP
		}
	case shown.hasAs(v1.NodeExternalIP, at.addr) && inDoubt(s.public):
		return v1.NodeExternalIP
	}
	return ""
}

// sort puts addresses in the order of the first CIDR that holds them; those that match none come last. Within one CIDR
// they keep their order, except that those of a new Node ascend.
func (s selection) sort(addrs []v1.NodeAddress, newNode bool) {
	place := func(text string) (netip.Addr, int) {
		addr, err := netip.ParseAddr(text)
		at := slices.IndexFunc(s.order, func(prefix netip.Prefix) bool { return prefix.Contains(addr) })
		if err != nil || at < 0 {
			return netip.Addr{}, len(s.order)
		}
		return addr, at
	}
	slices.SortStableFunc(addrs, func(a, b v1.NodeAddress) int {
		x, first := place(a.Address)
		y, second := place(b.Address)
		if !newNode {
			return cmp.Compare(first, second)
		}
		return cmp.Or(cmp.Compare(first, second), x.Compare(y))
	})
}

// sameIP reports whether both texts mean the same address.
func sameIP(a, b string) bool {
	x, errX := netip.ParseAddr(a)
	y, errY := netip.ParseAddr(b)
	return errX == nil && errY == nil && x.Unmap() == y.Unmap()
}

// ipList lists the IP addresses in texts.
func ipList(addrs []v1.NodeAddress) string {
	var ips []string
	for _, a := range addrs {
		if a.Type != v1.NodeHostName {
			ips = append(ips, a.Address)
		}
	}
	return strings.Join(ips, ", ")
}
