package routes

import (
	"cmp"
	"net/netip"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/neutron"
	"underlay/internal/nodeidentity"
	"underlay/internal/nodestate"
)

// The functions in this file are pure. The CLI calls them too, so that it finds the same ports and next hops as the
// controller.

// NodePorts returns the ports of the node's server. If neither the provider ID nor the system UUID identifies the server,
// it returns the ports that have an InternalIP of the node on a subnet that onRouter accepts. On any other subnet, the
// same address belongs to an unrelated machine. The caller must not modify the result.
func NodePorts(node *v1.Node, ports *neutron.PortIndex, onRouter func(subnetID string) bool) []*neutron.Port {
	if id := nodeidentity.Of(node).Server(ports.HasDevice); id != "" {
		return ports.OfDevice(id)
	}
	var found []*neutron.Port
	for _, addr := range internalIPs(node) {
		for _, port := range ports.ByAddress()[addr] {
			if hasAddressOn(port, addr, onRouter) && !slices.Contains(found, port) {
				found = append(found, port)
			}
		}
	}
	return found
}

// AnySubnet accepts every subnet. It is the argument for NodePorts and NextHops if the cluster's router is not known or
// not used.
func AnySubnet(string) bool { return true }

// hasAddressOn reports whether the port has the address on a subnet that onSubnet accepts.
func hasAddressOn(port *neutron.Port, addr netip.Addr, onSubnet func(id string) bool) bool {
	return slices.ContainsFunc(port.FixedIPs, func(fixed neutron.FixedIP) bool {
		got, err := neutron.ParseAddr(fixed.Address)
		return err == nil && got == addr && onSubnet(fixed.SubnetID)
	})
}

// NodeSubnets returns the sorted IDs of the subnets of the nodes' ports.
func NodeSubnets(nodes []*v1.Node, ports *neutron.PortIndex) []string {
	var subnets []string
	for _, node := range nodes {
		for _, port := range NodePorts(node, ports, AnySubnet) {
			for _, fixed := range port.FixedIPs {
				subnets = append(subnets, fixed.SubnetID)
			}
		}
	}
	slices.Sort(subnets)
	return slices.Compact(subnets)
}

// PodTrafficPorts returns the ports of a node that carry pod traffic. These are the ports with one of its InternalIP
// addresses, because network plugins route to those addresses. A server's only port is returned even before the node has
// addresses, and so are all ports of an initialized node that has no InternalIP.
func PodTrafficPorts(node *v1.Node, ownPorts []*neutron.Port) []*neutron.Port {
	if len(ownPorts) < 2 {
		return ownPorts
	}
	internal := internalIPs(node)
	if len(internal) == 0 && !nodestate.Uninitialized(node) {
		return ownPorts
	}
	return slices.DeleteFunc(slices.Clone(ownPorts), func(port *neutron.Port) bool {
		return !slices.ContainsFunc(internal, func(addr netip.Addr) bool { return slices.Contains(port.Addresses(), addr.String()) })
	})
}

// NextHop is an address of a node that a route can point to.
type NextHop struct {
	Address  netip.Addr
	Port     *neutron.Port
	SubnetID string
}

// NextHops returns the possible next hops for a pod CIDR of the node, with the preferred one first. An address of the
// ports is a possible next hop if it has the IP family of the pod CIDR and onSubnet accepts its subnet. The node's
// InternalIPs come first, in the order of status.addresses, and the other addresses follow in ascending order.
func NextHops(node *v1.Node, podCIDR netip.Prefix, ownPorts []*neutron.Port, onSubnet func(id string) bool) []NextHop {
	var all []NextHop
	for _, port := range ownPorts {
		for _, fixed := range port.FixedIPs {
			addr, err := neutron.ParseAddr(fixed.Address)
			if err == nil && addr.Is4() == podCIDR.Addr().Is4() && onSubnet(fixed.SubnetID) {
				all = append(all, NextHop{addr, port, fixed.SubnetID})
			}
		}
	}
	if len(all) < 2 {
		return all
	}
	internal := internalIPs(node)
	place := func(hop NextHop) int {
		if at := slices.Index(internal, hop.Address); at >= 0 {
			return at
		}
		return len(internal)
	}
	slices.SortFunc(all, func(a, b NextHop) int {
		return cmp.Or(cmp.Compare(place(a), place(b)), a.Address.Compare(b.Address), cmp.Compare(a.Port.ID, b.Port.ID))
	})
	return all
}

// OverlappingSubnets returns, for each cluster CIDR that overlaps a subnet of the ports, the first such subnet. An
// address pair for that CIDR would let every node spoof the addresses of the other servers on the subnet. cidrOf returns
// an invalid prefix for a subnet that cannot be read, and then only the port's own address is compared.
func OverlappingSubnets(clusterCIDRs []netip.Prefix, ports []*neutron.Port, cidrOf func(subnetID string) netip.Prefix) map[netip.Prefix]netip.Prefix {
	overlaps := map[netip.Prefix]netip.Prefix{}
	for _, port := range ports {
		for _, ip := range port.FixedIPs {
			addr, _ := neutron.ParseAddr(ip.Address) // an invalid address overlaps nothing
			subnet := cmp.Or(cidrOf(ip.SubnetID), netip.PrefixFrom(addr, addr.BitLen()))
			if cidr, found := neutron.FirstOverlap(clusterCIDRs, subnet); found {
				overlaps[cidr] = cmp.Or(overlaps[cidr], subnet)
			}
		}
	}
	return overlaps
}

func internalIPs(node *v1.Node) []netip.Addr {
	var addrs []netip.Addr
	for _, a := range node.Status.Addresses {
		if a.Type != v1.NodeInternalIP {
			continue
		}
		if addr, err := neutron.ParseAddr(a.Address); err == nil && !slices.Contains(addrs, addr) {
			addrs = append(addrs, addr)
		}
	}
	return addrs
}
