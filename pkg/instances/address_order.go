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

// sameSort reports whether both have the same type and address family.
func (a nodeAddress) sameSort(other nodeAddress) bool {
	return a.kind == other.kind && a.addr.Is4() == other.addr.Is4()
}

// shownAddresses are the IP addresses in a Node's status, in its order, each once in a type.
type shownAddresses []nodeAddress

func shownBy(status []v1.NodeAddress) shownAddresses {
	var shown shownAddresses
	for _, a := range status {
		addr, err := netip.ParseAddr(a.Address)
		one := nodeAddress{a.Type, addr.Unmap()}
		if err == nil && isIP(a) && !slices.Contains(shown, one) {
			shown = append(shown, one)
		}
	}
	return shown
}

func (s shownAddresses) has(addr netip.Addr) bool {
	return slices.ContainsFunc(s, func(a nodeAddress) bool { return a.addr == addr })
}

func (s shownAddresses) hasAs(kind v1.NodeAddressType, addr netip.Addr) bool {
	return slices.Contains(s, nodeAddress{kind, addr})
}

// arrange returns the desired addresses, each once, so that the Node's primary address stays on its interface:
//
//  1. Addresses that are shown keep their order.
//  2. A new address takes the place of one that is gone.
//  3. Else it follows the shown ones of its interface, whose place it has when they go later.
//  4. Else it is the last of its type.
func (s shownAddresses) arrange(desired []nodeAddress, interfaces map[netip.Addr]int) []nodeAddress {
	result := slices.Clone([]nodeAddress(s))
	for at, heir := nextHeir(result, desired); at >= 0; at, heir = nextHeir(result, desired) {
		result[at] = heir
	}
	result = slices.DeleteFunc(result, func(a nodeAddress) bool { return !slices.Contains(desired, a) })
	for _, a := range desired {
		if !slices.Contains(result, a) {
			result = slices.Insert(result, s.placeOfNew(a, result, interfaces), a)
		}
	}
	return result
}

// nextHeir returns the position of an address that is gone and the new one that is nearest to it, or -1. The Node does
// not record interfaces, but a port mostly gets another address of its subnet.
func nextHeir(current, desired []nodeAddress) (at int, heir nodeAddress) {
	at, nearest := -1, -1
	for i, gone := range current {
		if slices.Contains(desired, gone) {
			continue
		}
		for _, added := range desired {
			if !added.sameSort(gone) || slices.Contains(current, added) {
				continue
			}
			if bits := commonBits(gone.addr, added.addr); bits > nearest {
				at, heir, nearest = i, added, bits
			}
		}
	}
	return at, heir
}

// commonBits returns the length of the longest prefix that has both addresses.
func commonBits(a, b netip.Addr) int {
	bits := a.BitLen()
	for bits > 0 && !netip.PrefixFrom(a, bits).Contains(b) {
		bits--
	}
	return bits
}

// placeOfNew returns where in the list an address goes that replaces none.
func (s shownAddresses) placeOfNew(added nodeAddress, list []nodeAddress, interfaces map[netip.Addr]int) int {
	for i, a := range slices.Backward(list) {
		sameInterface := interfaces[a.addr] != 0 && interfaces[a.addr] == interfaces[added.addr]
		if sameInterface && a.sameSort(added) && s.has(a.addr) {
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

// interfacesOf gives the fixed addresses of one interface the same number, from 1. For a while after a change, Nova
// lists a port's old address and Neutron its new one: an address that only Nova has counts for the first port with
// an address that Nova lacks.
func interfacesOf(server *Server, nics []nic) map[netip.Addr]int {
	numbers, changed := map[netip.Addr]int{}, 0
	for i, n := range nics {
		for _, ip := range n.fixedIPs {
			if addr, err := netip.ParseAddr(ip); err == nil {
				numbers[addr] = i + 1
			}
			if changed == 0 && !listsAddress(server, ip) {
				changed = i + 1
			}
		}
	}
	for _, a := range server.Addresses {
		if addr, err := netip.ParseAddr(a.Address); err == nil && !a.Floating && numbers[addr] == 0 {
			numbers[addr] = changed
		}
	}
	return numbers
}

// listsAddress reports whether Nova lists the address for the server.
func listsAddress(server *Server, ip string) bool {
	return slices.ContainsFunc(server.Addresses, func(a Address) bool { return sameIP(a.Address, ip) })
}
