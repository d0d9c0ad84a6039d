package instances

import (
	"net/netip"
	"slices"

	v1 "k8s.io/api/core/v1"
)

// nodeAddress is an InternalIP or ExternalIP in canonical form.
type nodeAddress struct {
	kind v1.NodeAddressType
	addr netip.Addr
}

// sameTypeAndFamily reports whether both addresses have the same type (InternalIP or ExternalIP) and the same IP
// family.
func (a nodeAddress) sameTypeAndFamily(other nodeAddress) bool {
	return a.kind == other.kind && a.addr.Is4() == other.addr.Is4()
}

// statusAddresses are the IP addresses in a Node's status, in the order of the status and without duplicates. An
// address that is both an InternalIP and an ExternalIP appears once with each type.
type statusAddresses []nodeAddress

func parseStatusAddresses(status []v1.NodeAddress) statusAddresses {
	var inStatus statusAddresses
	for _, a := range status {
		addr, err := netip.ParseAddr(a.Address)
		parsed := nodeAddress{a.Type, addr.Unmap()}
		if err == nil && isIP(a) && !slices.Contains(inStatus, parsed) {
			inStatus = append(inStatus, parsed)
		}
	}
	return inStatus
}

func (s statusAddresses) contains(addr netip.Addr) bool {
	return slices.ContainsFunc(s, func(a nodeAddress) bool { return a.addr == addr })
}

func (s statusAddresses) containsWithType(kind v1.NodeAddressType, addr netip.Addr) bool {
	return slices.Contains(s, nodeAddress{kind, addr})
}

// mergeInOrder returns the desired addresses without duplicates. It orders them so that the Node's primary address
// stays on the same interface:
//
//  1. The addresses that are already in the status keep their order.
//  2. A new address takes the position of an address that was removed.
//  3. If there is no such position, the new address follows the addresses of its interface that are already in the
//     status. It therefore moves up to their position if they are removed later.
//  4. Any other new address goes after the last address of its type.
func (s statusAddresses) mergeInOrder(desired []nodeAddress, interfaces map[netip.Addr]int) []nodeAddress {
	result := slices.Clone([]nodeAddress(s))
	for at, replacement := nextReplacement(result, desired); at >= 0; at, replacement = nextReplacement(result, desired) {
		result[at] = replacement
	}
	result = slices.DeleteFunc(result, func(a nodeAddress) bool { return !slices.Contains(desired, a) })
	for _, a := range desired {
		if !slices.Contains(result, a) {
			result = slices.Insert(result, s.insertionIndex(a, result, interfaces), a)
		}
	}
	return result
}

// nextReplacement pairs an address that is no longer desired with the new address that most likely replaces it. at is
// the index of the old address in current, or -1 if there is no such pair. replacement is the new address.
//
// The pair with the longest common prefix is chosen, because a Node does not record the interface of an address, but a
// port usually gets its new address from the same subnet.
func nextReplacement(current, desired []nodeAddress) (at int, replacement nodeAddress) {
	at, longestPrefix := -1, -1
	for i, removed := range current {
		if slices.Contains(desired, removed) {
			continue
		}
		for _, added := range desired {
			if !added.sameTypeAndFamily(removed) || slices.Contains(current, added) {
				continue
			}
			if bits := commonPrefixLength(removed.addr, added.addr); bits > longestPrefix {
				at, replacement, longestPrefix = i, added, bits
			}
		}
	}
	return at, replacement
}

// commonPrefixLength returns the number of leading bits that the two addresses have in common.
func commonPrefixLength(a, b netip.Addr) int {
	bits := a.BitLen()
	for bits > 0 && !netip.PrefixFrom(a, bits).Contains(b) {
		bits--
	}
	return bits
}

// insertionIndex returns the index in list at which to insert a new address that does not replace an old one.
func (s statusAddresses) insertionIndex(added nodeAddress, list []nodeAddress, interfaces map[netip.Addr]int) int {
	for i, a := range slices.Backward(list) {
		sameInterface := interfaces[a.addr] != 0 && interfaces[a.addr] == interfaces[added.addr]
		if sameInterface && a.sameTypeAndFamily(added) && s.contains(a.addr) {
			return i + 1
		}
	}
	for i, a := range slices.Backward(list) {
		if a.kind == added.kind || added.kind == v1.NodeExternalIP {
			return i + 1
		}
	}
	return 0
}

// interfaceNumbers maps each fixed address of the server to the number of its interface, starting at 1.
//
// For a while after a port's address changes, Nova still lists the old address and Neutron already lists the new one.
// An address that only Nova lists is therefore attributed to the first port that has an address which Nova does not
// list.
func interfaceNumbers(server *Server, nics []nic) map[netip.Addr]int {
	numbers, changedPort := map[netip.Addr]int{}, 0
	for i, n := range nics {
		for _, ip := range n.fixedIPs {
			if addr, err := netip.ParseAddr(ip); err == nil {
				numbers[addr] = i + 1
			}
			if changedPort == 0 && !novaListsAddress(server, ip) {
				changedPort = i + 1
			}
		}
	}
	for _, a := range server.Addresses {
		if addr, err := netip.ParseAddr(a.Address); err == nil && !a.Floating && numbers[addr] == 0 {
			numbers[addr] = changedPort
		}
	}
	return numbers
}

// novaListsAddress reports whether Nova lists the address for the server.
func novaListsAddress(server *Server, ip string) bool {
	return slices.ContainsFunc(server.Addresses, func(a Address) bool { return sameIP(a.Address, ip) })
}
