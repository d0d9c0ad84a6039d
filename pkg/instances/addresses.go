package instances

import (
	"cmp"
	"fmt"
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
// is canonical. An address appears once in a type. A new Node gets them interface by interface as Nova lists them, IPv4
// before IPv6, ascending; for a Node that has some, see shownAddresses.arrange. Over all that goes address-sort-order.
//
// Kubernetes uses the first InternalIP as the Node's primary address, and so do its clients: it must not change
// because a network has another name.
func addresses(server *Server, nics []nic, choice selection, present []v1.NodeAddress) []v1.NodeAddress {
	shown := shownBy(present)
	var result []v1.NodeAddress
	for _, a := range shown.arrange(desiredAddresses(server, nics, choice, shown), interfacesOf(server, nics)) {
		result = append(result, v1.NodeAddress{Type: a.kind, Address: a.addr.String()})
	}
	choice.sort(result, len(shown) == 0)
	if name := server.Metadata[hostnameKey]; name != "" {
		result = append(result, v1.NodeAddress{Type: v1.NodeHostName, Address: name})
	}
	return result
}

// desiredAddresses gives the server's addresses their types.
func desiredAddresses(server *Server, nics []nic, choice selection, shown shownAddresses) []nodeAddress {
	fixed, floating := collect(server, nics, choice, shown)
	var desired []nodeAddress
	for _, access := range []string{server.AccessIPv4, server.AccessIPv6} {
		if addr, ok := choice.usable(access); ok {
			desired = append(desired, nodeAddress{v1.NodeExternalIP, addr})
		}
	}
	for _, at := range fixed {
		if kind := cmp.Or(choice.keptType(at, fixed, shown), choice.typeOn(at.network)); kind != "" {
			desired = append(desired, nodeAddress{kind, at.addr})
		}
	}
	for _, at := range floating {
		desired = append(desired, nodeAddress{v1.NodeExternalIP, at.addr})
	}
	if len(server.Addresses) == 0 && len(fixed) > 0 { // Nova has lost its copy of the ports, and so the floating IPs
		for _, a := range shown {
			if a.kind == v1.NodeExternalIP {
				desired = append(desired, a)
			}
		}
	}
	return desired
}

// keptDespiteNames returns the addresses that the Node keeps although [Networking] does not name their networks.
func keptDespiteNames(server *Server, nics []nic, choice selection, present []v1.NodeAddress) []string {
	shown := shownBy(present)
	fixed, _ := collect(server, nics, choice, shown)
	var kept []string
	for _, at := range fixed {
		if at.network != "" && choice.keptType(at, fixed, shown) != "" {
			kept = append(kept, fmt.Sprintf("%s on network %q", at.addr, at.network))
		}
	}
	return kept
}

// collect gathers the usable fixed and floating addresses, each once, sorted. A port that is not active adds no address,
// and loses none: ports are down while their server is stopped or migrates, and always with some network drivers.
func collect(server *Server, nics []nic, choice selection, shown shownAddresses) (fixed, floating []foundAddress) {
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
			if addr, ok := choice.usable(ip); ok && (n.active || shown.has(addr)) {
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

// hasIP reports whether any of the addresses is an IP address, not only a name.
func hasIP(addrs []v1.NodeAddress) bool { return slices.ContainsFunc(addrs, isIP) }

func isIP(a v1.NodeAddress) bool { return a.Type == v1.NodeInternalIP || a.Type == v1.NodeExternalIP }
