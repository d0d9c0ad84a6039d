package spec

import (
	v1 "k8s.io/api/core/v1"

	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/internal/subset"
	"underlay/pkg/loadbalancer/spec/internal/nodes"
)

// This file has what callers ask about nodes. Package nodes has the rules.

// NodeAddress is an address of the node with this name.
type NodeAddress = nodes.NodeAddress

// Draining reports whether a node is being removed, is shut off or is out of service.
func Draining(n *v1.Node) bool { return nodes.Draining(n) }

// Down reports whether a node's server is shut off or the node has the out-of-service taint.
func Down(n *v1.Node) bool { return nodes.Down(n) }

// Excluded reports whether the node has the label that excludes it from all load balancers.
func Excluded(n *v1.Node) bool { return nodes.Excluded(n) }

// NodeStatus returns what decides whether the node gets the connections of a Service with externalTrafficPolicy=Cluster.
func NodeStatus(n *v1.Node) subset.Status { return nodes.Status(n) }

// NodeAddresses returns the nodes' IP addresses in canonical form. If kinds are given, it returns only these address
// types.
func NodeAddresses(all []*v1.Node, kinds ...v1.NodeAddressType) map[string]bool {
	return nodes.Addresses(all, kinds...)
}

// NodeSubnets maps each node address to its subnet IDs. It omits addresses whose Neutron port is not in ports.
func NodeSubnets(all []*v1.Node, ports []neutron.Port) map[string][]string {
	return nodes.Subnets(all, ports)
}

// AddressesWithoutPort returns the internal addresses of the nodes that are not excluded, and whose server has no port with
// that address.
func AddressesWithoutPort(index *neutron.PortIndex, all []*v1.Node) []NodeAddress {
	return nodes.AddressesWithoutPort(index, all)
}
