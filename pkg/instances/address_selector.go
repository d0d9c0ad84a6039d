package instances

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/config"
)

// addressSelector is the parsed [Networking] section of cloud.conf. It decides which addresses of a server a Node gets,
// with which types and in which order.
type addressSelector struct {
	allowIPv6                        bool
	publicNetworks, internalNetworks map[string]bool // sets of network names
	sortOrder                        []netip.Prefix
}

// newAddressSelector parses the [Networking] section. An entry of address-sort-order is a CIDR, a single address, or a
// comma-separated list of those. Invalid entries are ignored here, because they are reported when cloud.conf is read.
func newAddressSelector(n config.Networking) addressSelector {
	s := addressSelector{
		allowIPv6:        !n.IPv6SupportDisabled,
		publicNetworks:   nameSet(n.PublicNetworkNames),
		internalNetworks: nameSet(n.InternalNetworkNames),
	}
	for _, entry := range splitList(n.AddressSortOrder) {
		if prefix, err := netip.ParsePrefix(entry); err == nil {
			s.sortOrder = append(s.sortOrder, prefix.Masked())
		} else if addr, err := netip.ParseAddr(entry); err == nil {
			s.sortOrder = append(s.sortOrder, netip.PrefixFrom(addr, addr.BitLen()))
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

// nameSet returns the non-empty names as a set. It does not split them at commas, because Neutron allows commas in a
// network's name. To give several names, an operator repeats the key in cloud.conf.
func nameSet(names []string) map[string]bool {
	set := map[string]bool{}
	for _, name := range names {
		if name != "" {
			set[name] = true
		}
	}
	return set
}

// parseUsable parses an address and reports whether a Node may have it. Link-local, loopback, unspecified and multicast
// addresses are not usable, nor are IPv6 addresses if ipv6-support-disabled is set.
func (s addressSelector) parseUsable(text string) (netip.Addr, bool) {
	addr, err := netip.ParseAddr(text)
	if err != nil {
		return netip.Addr{}, false
	}
	addr = addr.Unmap().WithZone("")
	if addr.Is6() && !s.allowIPv6 {
		return netip.Addr{}, false
	}
	return addr, addr.IsGlobalUnicast()
}

// selectsByNetworkName reports whether internal-network-name or public-network-name is set.
func (s addressSelector) selectsByNetworkName() bool {
	return len(s.publicNetworks)+len(s.internalNetworks) > 0
}

// typeOnNetwork returns the address type of the fixed IPs on the named network, or "" if Nodes do not get those
// addresses.
func (s addressSelector) typeOnNetwork(network string) v1.NodeAddressType {
	switch {
	case s.publicNetworks[network]:
		return v1.NodeExternalIP
	case len(s.internalNetworks) == 0 || s.internalNetworks[network]:
		return v1.NodeInternalIP
	}
	return ""
}

// retainedType keeps a Node from losing an address because of a wrong network name. If internal-network-name or
// public-network-name is unreliable for the address, it returns the type that the address already has in the Node's
// status. Otherwise it returns "".
//
// The configured names are unreliable if the name of the address's network is unknown, or if they match none of the
// server's networks, as happens after a network is renamed. The parameter all has every fixed address of the server.
func (s addressSelector) retainedType(candidate candidateAddress, all []candidateAddress, inStatus statusAddresses) v1.NodeAddressType {
	unreliable := func(names map[string]bool) bool {
		matchesSome := slices.ContainsFunc(all, func(other candidateAddress) bool { return names[other.network] })
		return len(names) > 0 && (candidate.network == "" || !matchesSome)
	}
	switch {
	case s.publicNetworks[candidate.network] || s.internalNetworks[candidate.network]:
	case inStatus.containsWithType(v1.NodeInternalIP, candidate.addr):
		if unreliable(s.internalNetworks) {
			return v1.NodeInternalIP
		}
	case inStatus.containsWithType(v1.NodeExternalIP, candidate.addr) && unreliable(s.publicNetworks):
		return v1.NodeExternalIP
	}
	return ""
}

// sort orders addresses by the first CIDR of address-sort-order that contains them. Addresses that match no CIDR come
// last. Addresses within one CIDR keep their order, except for a new Node, where they are sorted in ascending order.
func (s addressSelector) sort(addrs []v1.NodeAddress, newNode bool) {
	sortKey := func(text string) (netip.Addr, int) {
		addr, err := netip.ParseAddr(text)
		at := slices.IndexFunc(s.sortOrder, func(prefix netip.Prefix) bool { return prefix.Contains(addr) })
		if err != nil || at < 0 {
			return netip.Addr{}, len(s.sortOrder)
		}
		return addr, at
	}
	slices.SortStableFunc(addrs, func(a, b v1.NodeAddress) int {
		x, first := sortKey(a.Address)
		y, second := sortKey(b.Address)
		if !newNode {
			return cmp.Compare(first, second)
		}
		return cmp.Or(cmp.Compare(first, second), x.Compare(y))
	})
}

// sameIP reports whether both strings are valid spellings of the same IP address.
func sameIP(a, b string) bool {
	x, errX := netip.ParseAddr(a)
	y, errY := netip.ParseAddr(b)
	return errX == nil && errY == nil && x.Unmap() == y.Unmap()
}

// joinIPs returns the addresses other than host names as a comma-separated list, for a message.
func joinIPs(addrs []v1.NodeAddress) string {
	var ips []string
	for _, a := range addrs {
		if a.Type != v1.NodeHostName {
			ips = append(ips, a.Address)
		}
	}
	return strings.Join(ips, ", ")
}
