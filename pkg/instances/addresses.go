package instances

import (
	"cmp"
	"net/netip"
	"slices"

	v1 "k8s.io/api/core/v1"
)

// hostnameKey is the server's metadata key that sets the Node's Hostname
// address; openstack-cloud-controller-manager reads the same key.
const hostnameKey = "hostname"

// nic is one network interface of a server: a port of its own or a subport of
// its trunk.
type nic struct {
	// network is the network's name, "" if it is unknown.
	network  string
	active   bool
	fixedIPs []string
}

// foundAddress is one usable address and where it was found.
type foundAddress struct {
	addr    netip.Addr
	network string
	// rank is the sort position of its interface: first those that Nova lists, in its order, then all others.
	rank int
}

// addresses returns the Node addresses of a server:
//
//   - InternalIP: fixed IPs of active interfaces (trunk subports too) and of
//     Nova's address map. The map also covers ports that this project may not
//     see. With internal-network-name, only those on networks so named.
//   - ExternalIP: Nova's access IPs, fixed IPs on networks named
//     public-network-name (which are then not internal), floating IPs.
//   - Hostname: the server's metadata "hostname", if set.
//
// Link-local, loopback and unreadable addresses are dropped, and IPv6 as a whole with ipv6-support-disabled. Spelling
// is canonical. An address appears once in a type. The order does not depend on the order of nics: addresses that the
// Node shows already stay first in their type, as they are; then interface by interface as Nova lists them, IPv4 before
// IPv6, ascending; over all that, address-sort-order.
//
// Kubernetes uses the first InternalIP as the Node's primary address, and so do its clients: it must not change
// because a network has another name.
func addresses(server *Server, nics []nic, choice selection, present []v1.NodeAddress) []v1.NodeAddress {
	fixed, floating := collect(server, nics, choice)
	var internal, external []netip.Addr
	for _, access := range []string{server.AccessIPv4, server.AccessIPv6} {
		if addr, ok := choice.usable(access); ok {
			external = append(external, addr)
		}
	}
	for _, at := range fixed {
		switch {
		case choice.public[at.network]:
			external = append(external, at.addr)
		case len(choice.internal) == 0 || choice.internal[at.network]:
			internal = append(internal, at.addr)
		}
	}
	for _, at := range floating {
		external = append(external, at.addr)
	}
	result := slices.Concat(ordered(v1.NodeInternalIP, internal, present), ordered(v1.NodeExternalIP, external, present))
	choice.sort(result)
	if name := server.Metadata[hostnameKey]; name != "" {
		result = append(result, v1.NodeAddress{Type: v1.NodeHostName, Address: name})
	}
	return result
}

// collect gathers the usable fixed and floating addresses, each once, sorted.
func collect(server *Server, nics []nic, choice selection) (fixed, floating []foundAddress) {
	type interfaceKey struct{ network, mac string }
	ranks := map[interfaceKey]int{}
	for _, a := range server.Addresses {
		key := interfaceKey{a.Network, a.MAC}
		if _, known := ranks[key]; !known {
			ranks[key] = len(ranks)
		}
		if addr, ok := choice.usable(a.Address); ok {
			at := foundAddress{addr: addr, network: a.Network, rank: ranks[key]}
			if a.Floating {
				floating = append(floating, at)
			} else {
				fixed = append(fixed, at)
			}
		}
	}
	for _, n := range nics {
		for _, ip := range n.fixedIPs {
			if addr, ok := choice.usable(ip); ok && n.active {
				fixed = append(fixed, foundAddress{addr: addr, network: n.network, rank: len(ranks)})
			}
		}
	}
	return uniqueSorted(fixed), uniqueSorted(floating)
}

// uniqueSorted sorts, and keeps the first of several of one address.
func uniqueSorted(list []foundAddress) []foundAddress {
	slices.SortFunc(list, foundAddress.compare)
	seen := make(map[netip.Addr]bool, len(list))
	return slices.DeleteFunc(list, func(l foundAddress) bool {
		again := seen[l.addr]
		seen[l.addr] = true
		return again
	})
}

func (a foundAddress) compare(other foundAddress) int {
	return cmp.Or(
		cmp.Compare(a.rank, other.rank),
		cmp.Compare(a.network, other.network),
		a.addr.Compare(other.addr), // IPv4 sorts before IPv6
	)
}

// ordered returns each address once under the type: first those that are already present, in their current order.
func ordered(kind v1.NodeAddressType, addrs []netip.Addr, present []v1.NodeAddress) []v1.NodeAddress {
	var result []v1.NodeAddress
	for _, addr := range addrs {
		if entry := (v1.NodeAddress{Type: kind, Address: addr.String()}); !slices.Contains(result, entry) {
			result = append(result, entry)
		}
	}
	place := func(a v1.NodeAddress) int {
		at := slices.IndexFunc(present, func(p v1.NodeAddress) bool { return p.Type == kind && sameIP(p.Address, a.Address) })
		if at < 0 {
			return len(present)
		}
		return at
	}
	slices.SortStableFunc(result, func(a, b v1.NodeAddress) int { return cmp.Compare(place(a), place(b)) })
	return result
}

// hasIP reports whether any of the addresses is an IP address, not only a name.
func hasIP(addrs []v1.NodeAddress) bool {
	return slices.ContainsFunc(addrs, func(a v1.NodeAddress) bool {
		return a.Type == v1.NodeInternalIP || a.Type == v1.NodeExternalIP
	})
}
