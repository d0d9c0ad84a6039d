package explain

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	"underlay/internal/lists"
	"underlay/internal/neutron"
)

// These are the causes for traffic within the cluster that security groups block.
const (
	causeNoGroup     = "Apart from those of Services, the node's port has no security group, so it drops traffic from other nodes and their pods."
	causeNodesIn     = "No security group of the node allows traffic from the other nodes, which use their own addresses when they forward connections to its pods."
	causePodsIn      = "No security group of the node allows traffic from pods on other nodes."
	causeRemoteGroup = "Only a rule with a remote group allows traffic from pods on other nodes. With OVN, such a rule does not match pod addresses."
	causeOut         = "No security group of the node allows egress traffic to other nodes and their pods."
)

// groupsHop checks whether the node's security groups allow traffic to and from the other nodes. If the cluster uses
// pod routes, that includes their pods.
func (f *nodeFacts) groupsHop() Hop {
	if err := cmp.Or(f.ports.Err, f.groups.Err); err != nil {
		return unknownUnlessDenied(hopGroups, err)
	}
	var hops []Hop
	for _, self := range f.receivingPeers() {
		if f.filters[self.port.ID].Open {
			hops = append(hops, ok(hopGroups, f.unfiltered()))
			continue
		}
		hops = append(hops, f.clusterTrafficHop(self))
	}
	if len(hops) == 0 {
		return none(hopGroups, "no port found")
	}
	return mergeParallel(hops)
}

// receivingPeers returns the addresses at which other nodes reach this one. These are the next hops of its pod CIDRs, or
// else its first address.
func (f *nodeFacts) receivingPeers() (all []*peer) {
	own := f.peersOf[f.node.Name]
	for _, cidr := range f.podPrefixes(f.node) {
		address, _ := f.nextHop(cidr)
		if p := first(own, func(p *peer) bool { return p.address == parsePrefix(address) }); p != nil && f.config.Route.Present {
			all = append(all, p)
		}
	}
	if len(all) == 0 && len(own) > 0 {
		return []*peer{&own[0]}
	}
	return all
}

// side is the network and the address family from which a node sends. It determines which address of another node is
// the destination.
type side struct {
	networkID string
	ipv4      bool
}

// filterKey has the properties of a port that decide which packets from other nodes it allows. It is a cache key, because
// most nodes have the same.
type filterKey struct {
	side
	filter *neutron.Filter
}

func (p *peer) side() side { return side{p.port.NetworkID, p.address.Addr().Is4()} }

// neighbors returns one address of each node, including the node of self. It omits nodes without a user-managed
// security group, because that is reported as a fault of those nodes.
func (n *network) neighbors(self *peer) []*peer {
	return n.neighborsAt.Get(self.side(), func() (all []*peer) {
		for _, name := range slices.Sorted(maps.Keys(n.peersOf)) {
			if p := n.peerOf(name, self); p != nil && !n.lacksUserGroups[p.port.ID] {
				all = append(all, p)
			}
		}
		return all
	})
}

// firstBlockedPeers returns the first few other nodes whose traffic the port is not known to allow. The result is cached for
// all ports with the same network and security groups, so it may include self.
func (f *nodeFacts) firstBlockedPeers(self *peer) []*peer {
	return f.blockedPeers.Get(filterKey{self.side(), f.filters[self.port.ID]}, func() (found []*peer) {
		for _, other := range f.neighbors(self) {
			if len(f.blockedFlowHops(self, other)) > 0 {
				found = append(found, other)
			}
			if len(found) > maxBlockedFlows {
				break
			}
		}
		return found
	})
}

// blockedFlowHops returns a hop for each kind of traffic between two nodes that the port of self is not known to allow.
func (f *nodeFacts) blockedFlowHops(self, other *peer) (hops []Hop) {
	var pods []netip.Prefix
	if f.config.Route.Present {
		pods = lists.Filter(f.podPrefixes(other.node), func(cidr netip.Prefix) bool { return sameFamily(cidr, self.address) })
	}
	for _, flow := range f.filters[self.port.ID].CheckPeer(f.asPeer(other, pods...)) {
		if h := f.peerFlowHop(self, other, flow); h.State != OK {
			hops = append(hops, h)
		}
	}
	return hops
}

// asPeer returns a node's address, with ranges of its pods, as the security groups of other nodes see it.
func (n *network) asPeer(p *peer, pods ...netip.Prefix) neutron.Peer {
	return neutron.Peer{Address: p.address, Pods: pods, Groups: p.port.SecurityGroupIDs, Backend: n.backend(p.port)}
}

func (f *nodeFacts) clusterTrafficHop(self *peer) Hop {
	isOther := func(p *peer) bool { return p.node.Name != self.node.Name }
	if len(self.port.SecurityGroupIDs) == 0 && !slices.ContainsFunc(f.neighbors(self), isOther) {
		in := neutron.Flow{Direction: neutron.Ingress, Protocol: "tcp", Ports: neutron.AllPorts, Remote: self.subnet}
		return broken(hopGroups, "the port has no security group", causeNoGroup, f.allowFlowFix(self.port, in, self.subnet)...)
	}
	evidence := "traffic is allowed from the other nodes"
	if f.config.Route.Present && len(f.podPrefixes(f.node)) > 0 {
		evidence += " and their pods"
	}
	hops := []Hop{ok(hopGroups, evidence)}
	for _, other := range lists.Filter(f.firstBlockedPeers(self), isOther) {
		hops = append(hops, f.blockedFlowHops(self, other)...)
		if len(hops) > maxBlockedFlows {
			break
		}
	}
	return mergeWorst(hops...)
}

// maxBlockedFlows limits how many blocked flows are collected, which bounds the work for a node that blocks all other
// nodes.
const maxBlockedFlows = 8

// peerFlowHop returns the hop for a flow with another node or its pods that the port of self is not known to allow. The
// hop is OK if the flow travels in a tunnel.
func (f *nodeFacts) peerFlowHop(self, other *peer, flow neutron.PeerFlow) Hop {
	if flow.OfPods {
		h := f.closedFlowHop(hopGroups, self, flow, f.podRange(flow.Remote)).degradedIf(flow.Partial)
		if f.usesClusterCIDR(other.node) {
			return f.pluginRuleHop(self, other, h)
		}
		return h
	}
	h := f.closedFlowHop(hopGroups, self, flow, other.subnet)
	switch mayTunnel := !f.usesRouter() && f.filters[self.port.ID].MayTunnel(flow.Flow); {
	case mayTunnel && f.sendsFromClusterCIDR(other):
		return f.pluginRuleHop(self, other, h)
	case mayTunnel:
		return unchecked(hopGroups, "only some ports are open between the nodes, and the ports that the network plugin needs are unknown")
	}
	return h.degradedIf(f.usesRouter() && !f.lacksUserGroups[self.port.ID])
}

// sendsFromClusterCIDR reports whether a node is set up to send from any address of the cluster CIDRs, without a tunnel.
func (f *nodeFacts) sendsFromClusterCIDR(p *peer) bool {
	return f.usesClusterCIDR(p.node) || f.config.Route.AddressPairsOnly && f.hasClusterPair(p.port)
}

// closedFlowHop returns the hop for a flow within the cluster that a node's port blocks, or may block. source is the CIDR of
// the rule that the fix adds.
func (n *network) closedFlowHop(hop string, at *peer, f neutron.PeerFlow, source netip.Prefix) Hop {
	traffic, fix := f.String()+" from "+source.String(), n.allowFlowFix(at.port, f.Flow, source)
	if f.Direction == neutron.Egress {
		traffic = f.String() + " to " + source.String()
	}
	switch {
	case f.Passage == neutron.Unknown:
		return uncertain(hop, "no rule is known to allow "+traffic, causeOfUnknown(f), fix...)
	case n.lacksUserGroups[at.port.ID]:
		return broken(hop, "port "+at.port.ID+" has no security group for cluster traffic", causeNoGroup, fix...)
	}
	return broken(hop, "no rule allows "+traffic, causeOfBlocked(f), fix...)
}

func causeOfBlocked(f neutron.PeerFlow) string {
	switch {
	case f.RemoteGroupOnly:
		return causeRemoteGroup
	case f.Direction == neutron.Egress:
		return causeOut
	case f.OfPods:
		return causePodsIn
	}
	return causeNodesIn
}

func causeOfUnknown(f neutron.PeerFlow) string {
	if f.RemoteGroupOnly {
		return "Traffic between the pods of different nodes is lost if the cloud uses OVN, which these credentials cannot see. " +
			"Only a rule with a remote group allows it, and OVN does not match pod addresses with such a rule. " + adviceForUnknown
	}
	return "Traffic between the nodes or their pods may be lost. " +
		"Only another project's security group, an address group or a rule with protocol 0 could allow it. " + adviceForUnknown
}

const adviceForUnknown = "To be sure, add the rule, which is harmless."
