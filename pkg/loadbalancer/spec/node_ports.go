package spec

import (
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/tree"
)

// nodePorts are the ports of the nodes, as far as the list of ports has them.
type nodePorts struct {
	// byAddress are the ports that have an address of a node, by address.
	byAddress map[string][]addressPort
	// servers has the nodes' server ids, and whether a port of each server is visible.
	servers map[string]bool
}

// addressPort is a port that has an address, and the subnet that this is in.
type addressPort struct {
	port   *tree.Port
	subnet string
}

// portsOf finds what the ports show of the nodes, with one look-up for each address: a project may have
// thousands of ports, and a cluster hundreds of Services.
func portsOf(nodes []node, ports []tree.Port) nodePorts {
	found := nodePorts{byAddress: make(map[string][]addressPort, len(nodes)), servers: make(map[string]bool, 2*len(nodes))}
	for _, n := range nodes {
		for _, id := range n.identity.FromSystemUUID {
			found.servers[id] = false
		}
		for _, address := range n.addresses {
			found.byAddress[address] = nil
		}
	}
	for i := range ports {
		for j := range ports[i].FixedIPs {
			ip := &ports[i].FixedIPs[j]
			if holders, ok := found.byAddress[ip.Address]; ok {
				found.byAddress[ip.Address], found.servers[ports[i].DeviceID] = append(holders, addressPort{&ports[i], ip.SubnetID}), true
			}
		}
	}
	// As a rule these ports show each node's server. If not, any other port may.
	if slices.ContainsFunc(nodes, func(n node) bool {
		return len(n.identity.FromSystemUUID) > 0 && !found.servers[n.identity.FromSystemUUID[0]]
	}) {
		for i := range ports {
			if _, asked := found.servers[ports[i].DeviceID]; asked {
				found.servers[ports[i].DeviceID] = true
			}
		}
	}
	return found
}

// portOf returns the port of the node's server that has the address. Where the server is not
// known, it is the only port of any server with the address, and none where several have it.
func (p nodePorts) portOf(n node, address string) addressPort {
	server := n.identity.Server(func(id string) bool { return p.servers[id] })
	var found addressPort
	for _, h := range p.byAddress[address] {
		switch {
		case server == "" && !h.port.OfServer() || server != "" && h.port.DeviceID != server:
		case found.port == nil || server != "" && h.port.ID < found.port.ID:
			found = h
		case server == "":
			return addressPort{}
		}
	}
	return found
}

// NodeSubnets are the subnets of the nodes' addresses, as far as the nodes' ports are seen.
func NodeSubnets(all []*v1.Node, ports []tree.Port) map[string][]string {
	nodes := lists.Map(all, newNode)
	seen, homes := portsOf(nodes, ports), map[string][]string{}
	for _, n := range nodes {
		for _, address := range n.addresses {
			if held := seen.portOf(n, address); held.port != nil {
				homes[address] = append(homes[address], held.subnet)
			}
		}
	}
	return homes
}
