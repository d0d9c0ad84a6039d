package explain

import (
	"cmp"
	"net/netip"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/neutron"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/access"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/routes"
)

// SecurityGroupCheck is the input for checking whether the nodes' security groups allow traffic from a load balancer. It
// may describe a planned state that does not exist yet.
type SecurityGroupCheck struct {
	// ClusterName is used for the name of a group that a fix creates.
	ClusterName string
	Service     *v1.Service
	Balancer    *tree.Balancer
	// Internal is true if the load balancer has no floating IP.
	Internal bool
	// Pools has the pool of each port of the Service, with its members and its monitor.
	Pools   map[tree.Key]tree.Pool
	Nodes   []v1.Node
	Ports   []neutron.Port
	Subnets []neutron.Subnet
	Groups  []neutron.SecurityGroup
}

// Hop checks the security groups in the same way as Reader.Service, but makes no API calls.
func (a *SecurityGroupCheck) Hop() Hop {
	n := &network{clusterName: a.ClusterName}
	n.ports.Value, n.subnets.Value, n.groups.Value = a.Ports, a.Subnets, a.Groups
	n.index(a.Nodes, func(node *v1.Node) []*neutron.Port { return routes.NodePorts(node, n.portIndex, routes.AnySubnet) })
	f := &serviceFacts{network: n, service: a.Service, config: &config.Config{}}
	f.config.LoadBalancer.InternalLB = a.Internal
	f.balancer.Value = a.Balancer
	f.preview.Value.Clients = map[tree.Key]access.Admission{} // the state is a planned one, and needs all requested clients

	var hops []Hop
	var refusing []string
	for _, key := range f.listenerKeys() {
		pool := a.Pools[key]
		for _, member := range pool.Members {
			b := &backend{key: key, member: member, shouldRespond: true, monitored: pool.Monitor != nil}
			at := n.peerReceiving(parsePrefix(member.Address))
			if at == nil || !b.shouldServe() {
				continue
			}
			h := f.memberGroupsHop(b, at)
			hops = append(hops, h)
			if h.Faulty() {
				refusing = append(refusing, at.node.Name)
			}
		}
	}
	if len(hops) == 0 {
		return unchecked(hopGroups, "the ports of the members are not visible to these credentials")
	}
	h := mergeParallel(hops)
	if h.Faulty() {
		h.Evidence = joinTruncated(sortedUnique(refusing)) + ": " + h.Evidence
	}
	return h
}

// peerReceiving returns the node address that receives the packets for address, which belongs to a node or to a pod. It
// returns nil if there is no such node.
func (n *network) peerReceiving(address netip.Prefix) *peer {
	hasPod := func(p *peer) bool {
		return sameFamily(p.address, address) && slices.ContainsFunc(podCIDRs(p.node), address.Overlaps)
	}
	return cmp.Or(first(n.peers, func(p *peer) bool { return p.address == address }), first(n.peers, hasPod))
}
