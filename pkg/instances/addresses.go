package instances

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	v1 "k8s.io/api/core/v1"
)

// hostnameMetadataKey is the server's metadata key that sets the Node's Hostname
// address; openstack-cloud-controller-manager reads the same key.
const hostnameMetadataKey = "hostname"

// nic is one network interface of a server: either a port that is attached to the server, or a subport of its trunk.
type nic struct {
	// network is the network's name, "" if it is unknown.
	network  string
	active   bool
	fixedIPs []string
}

// candidateAddress is an address of a server that is usable as a Node address, with the network that it is on.
type candidateAddress struct {
	addr    netip.Addr
	network string
	// interfaceRank is the sort position of the address's interface. The interfaces that Nova lists come first, in Nova's
	// order, and all others follow.
	interfaceRank int
}

// nodeAddresses returns the addresses for the status of the server's Node. status has the Node's current addresses.
//
//   - InternalIP: the fixed IPs of active interfaces, including trunk subports, and those in Nova's address map, which
//     also covers ports that this project is not allowed to see. If internal-network-name is set, only the addresses on
//     those networks are used.
//   - ExternalIP: Nova's access IPs, floating IPs, and the fixed IPs on the networks in public-network-name. Those
//     fixed IPs are then not InternalIPs.
//   - Hostname: the value of "hostname" in the server's metadata, if it is set.
//
// Link-local, loopback and malformed addresses are dropped, and so are all IPv6 addresses if ipv6-support-disabled is
// set. Each address is written in canonical form, and appears at most once with each type.
//
// The addresses of a new Node are ordered by interface, as Nova lists them, and within an interface in ascending order
// with IPv4 first. For a Node that already has addresses, see statusAddresses.mergeInOrder. address-sort-order
// overrides both orders. The order matters because Kubernetes and its clients use the first InternalIP as the Node's
// primary address, which must not change just because a network was renamed.
func nodeAddresses(server *Server, nics []nic, selector addressSelector, status []v1.NodeAddress) []v1.NodeAddress {
	inStatus := parseStatusAddresses(status)
	var result []v1.NodeAddress
	for _, a := range inStatus.mergeInOrder(desiredAddresses(server, nics, selector, inStatus), interfaceNumbers(server, nics)) {
		result = append(result, v1.NodeAddress{Type: a.kind, Address: a.addr.String()})
	}
	selector.sort(result, len(inStatus) == 0)
	if name := server.Metadata[hostnameMetadataKey]; name != "" {
		result = append(result, v1.NodeAddress{Type: v1.NodeHostName, Address: name})
	}
	return result
}

// desiredAddresses returns the IP addresses that the Node should have, each with its type. The caller orders them.
func desiredAddresses(server *Server, nics []nic, selector addressSelector, inStatus statusAddresses) []nodeAddress {
	fixed, floating := collectAddresses(server, nics, selector, inStatus)
	var desired []nodeAddress
	for _, access := range []string{server.AccessIPv4, server.AccessIPv6} {
		if addr, ok := selector.parseUsable(access); ok {
			desired = append(desired, nodeAddress{v1.NodeExternalIP, addr})
		}
	}
	for _, candidate := range fixed {
		if kind := cmp.Or(selector.retainedType(candidate, fixed, inStatus), selector.typeOnNetwork(candidate.network)); kind != "" {
			desired = append(desired, nodeAddress{kind, candidate.addr})
		}
	}
	for _, candidate := range floating {
		desired = append(desired, nodeAddress{v1.NodeExternalIP, candidate.addr})
	}
	// If Nova lists no address although Neutron has ports, Nova has lost its cached copy of the ports. That copy is the
	// only source of floating IPs here, so the Node keeps its ExternalIPs.
	if len(server.Addresses) == 0 && len(fixed) > 0 {
		for _, a := range inStatus {
			if a.kind == v1.NodeExternalIP {
				desired = append(desired, a)
			}
		}
	}
	return desired
}

// retainedAddresses describes, for an event, the addresses that the Node keeps although the network names in
// [Networking] do not select them. See addressSelector.retainedType.
func retainedAddresses(server *Server, nics []nic, selector addressSelector, status []v1.NodeAddress) []string {
	inStatus := parseStatusAddresses(status)
	fixed, _ := collectAddresses(server, nics, selector, inStatus)
	var kept []string
	for _, candidate := range fixed {
		if candidate.network != "" && selector.retainedType(candidate, fixed, inStatus) != "" {
			kept = append(kept, fmt.Sprintf("%s on network %q", candidate.addr, candidate.network))
		}
	}
	return kept
}

// collectAddresses returns the server's usable fixed and floating addresses, sorted and without duplicates.
//
// The address of an inactive port is included only if the Node already has it or Nova lists it. Such an address must
// not be dropped, because ports are down while their server is stopped or migrating, and with some network drivers they
// are always down.
func collectAddresses(server *Server, nics []nic, selector addressSelector, inStatus statusAddresses) (fixed, floating []candidateAddress) {
	type interfaceKey struct{ network, mac string }
	ranks := map[interfaceKey]int{}
	for _, a := range server.Addresses {
		key := interfaceKey{a.Network, a.MAC}
		if _, known := ranks[key]; !known {
			ranks[key] = len(ranks)
		}
		if addr, ok := selector.parseUsable(a.Address); ok {
			candidate := candidateAddress{addr: addr, network: a.Network, interfaceRank: ranks[key]}
			if a.Floating {
				floating = append(floating, candidate)
			} else {
				fixed = append(fixed, candidate)
			}
		}
	}
	for _, n := range nics {
		for _, ip := range n.fixedIPs {
			if addr, ok := selector.parseUsable(ip); ok && (n.active || inStatus.contains(addr)) {
				fixed = append(fixed, candidateAddress{addr: addr, network: n.network, interfaceRank: len(ranks)})
			}
		}
	}
	return uniqueSorted(fixed), uniqueSorted(floating)
}

// uniqueSorted sorts the addresses in place by interface, network and address. If an address occurs several times, only
// its first occurrence is kept.
func uniqueSorted(list []candidateAddress) []candidateAddress {
	slices.SortFunc(list, candidateAddress.compare)
	seen := make(map[netip.Addr]bool, len(list))
	return slices.DeleteFunc(list, func(candidate candidateAddress) bool {
		duplicate := seen[candidate.addr]
		seen[candidate.addr] = true
		return duplicate
	})
}

func (a candidateAddress) compare(other candidateAddress) int {
	return cmp.Or(
		cmp.Compare(a.interfaceRank, other.interfaceRank),
		cmp.Compare(a.network, other.network),
		a.addr.Compare(other.addr), // IPv4 sorts before IPv6
	)
}

// hasIP reports whether addrs contains an InternalIP or an ExternalIP, as opposed to only host names.
func hasIP(addrs []v1.NodeAddress) bool { return slices.ContainsFunc(addrs, isIP) }

func isIP(a v1.NodeAddress) bool { return a.Type == v1.NodeInternalIP || a.Type == v1.NodeExternalIP }
