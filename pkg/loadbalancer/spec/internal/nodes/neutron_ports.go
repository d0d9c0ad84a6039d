package nodes

import (
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/nodeidentity"
	"underlay/pkg/loadbalancer/spec/internal/ips"
)

// Attachment is the Neutron port that has an address of a node, and the subnet of that address.
type Attachment struct {
	Port     *neutron.Port
	SubnetID string
}

// NeutronPort returns the Neutron port that has the address and belongs to the node's server, and the ID of the
// address's subnet. If the node's server is unknown, the port of any server qualifies, but only if no other server port
// has the address. The result is the zero value if no port qualifies.
func (n Node) NeutronPort(index *neutron.PortIndex, address string) Attachment {
	server := n.identity.Server(index.HasDevice)
	var found Attachment
	for _, port := range index.WithAddress(address) {
		switch {
		case server == "" && !port.OfServer(), server != "" && port.DeviceID != server:
		case found.Port == nil, server != "" && port.ID < found.Port.ID:
			found = Attachment{port, lists.First(port.FixedIPs, func(ip neutron.FixedIP) bool { return ip.Address == address }).SubnetID}
		case server == "":
			return Attachment{}
		}
	}
	return found
}

// Subnets maps each node address to its subnet IDs. It omits addresses whose Neutron port is not in ports.
func Subnets(all []*v1.Node, ports []neutron.Port) map[string][]string {
	nodes := lists.Map(all, New)
	index := neutron.IndexPorts(ports)
	subnetsByAddress := map[string][]string{}
	for _, n := range nodes {
		for _, address := range n.Addresses {
			if found := n.NeutronPort(index, address); found.Port != nil {
				subnetsByAddress[address] = append(subnetsByAddress[address], found.SubnetID)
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
