package spec

import (
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/nodeidentity"
	"underlay/pkg/loadbalancer/spec/internal/ips"
)

type portAndSubnet struct {
	port   *neutron.Port
	subnet string
}

// neutronPort returns the Neutron port that has the address and belongs to the node's server, and the ID of the
// address's subnet. If the node's server is unknown, the port of any server qualifies, but only if no other server port
// has the address. The result is the zero value if no port qualifies.
func (n node) neutronPort(index *neutron.PortIndex, address string) portAndSubnet {
	server := n.identity.Server(index.HasDevice)
	var found portAndSubnet
	for _, port := range index.WithAddress(address) {
		switch {
		case server == "" && !port.OfServer(), server != "" && port.DeviceID != server:
		case found.port == nil, server != "" && port.ID < found.port.ID:
			found = portAndSubnet{port, lists.First(port.FixedIPs, func(ip neutron.FixedIP) bool { return ip.Address == address }).SubnetID}
		case server == "":
			return portAndSubnet{}
		}
	}
	return found
}

// NodeSubnets maps each node address to its subnet IDs. It omits addresses whose Neutron port is not in ports.
func NodeSubnets(all []*v1.Node, ports []neutron.Port) map[string][]string {
	nodes := lists.Map(all, newNode)
	index := neutron.IndexPorts(ports)
	subnetsByAddress := map[string][]string{}
	for _, n := range nodes {
		for _, address := range n.addresses {
			if found := n.neutronPort(index, address); found.port != nil {
				subnetsByAddress[address] = append(subnetsByAddress[address], found.subnet)
			}
		}
	}
	return subnetsByAddress
}

// NodeAddress is an address of the node with this name.
type NodeAddress struct{ Node, Address string }

// AddressesWithoutPort returns the internal addresses of the nodes that are not excluded, and whose server has no port with
// that address. An external address may be a floating IP, which is never a port's fixed IP.
func AddressesWithoutPort(index *neutron.PortIndex, nodes []*v1.Node) (missing []NodeAddress) {
	for _, n := range nodes {
		if Excluded(n) {
			continue
		}
		server := nodeidentity.Of(n).Server(index.HasDevice)
		ofNode := func(p *neutron.Port) bool { return p.DeviceID != "" && (server == "" || p.DeviceID == server) }
		for _, a := range n.Status.Addresses {
			if ip := ips.Canonical(a.Address); a.Type == v1.NodeInternalIP && ip != "" && !slices.ContainsFunc(index.WithAddress(ip), ofNode) {
				missing = append(missing, NodeAddress{n.Name, ip})
			}
		}
	}
	return missing
}
