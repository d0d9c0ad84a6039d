package explain

import (
	"cmp"
	"net/netip"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/tree"
)

// Admission asks whether nodes let a load balancer in. It describes a state that need not exist yet.
type Admission struct {
	// ClusterName is used for the name of a group that a fix creates.
	ClusterName string
	Service     *v1.Service
	Balancer    *tree.Balancer
	// Internal: the load balancer has no floating IP.
	Internal bool
	// Pools has the pool of each port of the Service, with its members and its monitor.
	Pools   map[tree.Key]tree.Pool
	Nodes   []v1.Node
	Ports   []tree.Port
	Subnets []tree.Subnet
	Groups  []tree.SecurityGroup
}

// Hop returns the hop of the security groups, as the path of the Service would have it. It reads nothing.
func (a *Admission) Hop() Hop {
	n := &network{clusterName: a.ClusterName}
	n.ports.Value, n.subnets.Value, n.groups.Value = a.Ports, a.Subnets, a.Groups
	n.index(a.Nodes)
	f := &serviceFacts{network: n, service: a.Service, config: &config.Config{}}
	f.config.LoadBalancer.InternalLB = a.Internal
	f.balancer.Value = a.Balancer

	var hops []Hop
	var refusing []string
	for _, key := range f.keys() {
		pool := a.Pools[key]
		for _, member := range pool.Members {
			b := &backend{key: key, member: member, expected: true, monitored: pool.Monitor != nil}
			at := n.peerBefore(prefixOf(member.Address))
			if at == nil || !b.takes() {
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
	h := inParallel(hops)
	if h.Faulty() {
		h.Evidence = joinTruncated(distinct(refusing)) + ": " + h.Evidence
	}
	return h
}

// peerBefore returns the address of a node at which the packets for the node or for one of its pods arrive, or nil.
func (n *network) peerBefore(address netip.Prefix) *peer {
	hasPod := func(p *peer) bool {
		return sameFamily(p.address, address) && slices.ContainsFunc(podCIDRs(p.node), address.Overlaps)
	}
	return cmp.Or(first(n.peers, func(p *peer) bool { return p.address == address }), first(n.peers, hasPod))
}
