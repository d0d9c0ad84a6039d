package explain

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	"underlay/internal/lists"
	"underlay/internal/neutron"
)

// The causes of what security groups refuse within the cluster.
const (
	causeNoGroup     = "Apart from those of Services, the node's port has no security group, so it drops traffic from other nodes and their pods."
	causeNodesIn     = "No security group of the node allows traffic from the other nodes, which use their own addresses when they forward connections to its pods."
	causePodsIn      = "No security group of the node allows traffic from pods on other nodes."
	causeRemoteGroup = "Only a rule with a remote group allows traffic from pods on other nodes. With OVN, such a rule does not match pod addresses."
	causeOut         = "No security group of the node allows egress traffic to other nodes and their pods."
)

// groupsHop checks whether the node's ports exchange packets with the other nodes and, with pod routes, with their pods.
func (f *nodeFacts) groupsHop() Hop {
	if err := cmp.Or(f.ports.Err, f.groups.Err); err != nil {
		return unread(hopGroups, err)
	}
	var hops []Hop
	for _, self := range f.entrances() {
		if f.filters[self.port.ID].Open {
			hops = append(hops, ok(hopGroups, "port security is off, so traffic is not filtered"))
			continue
		}
		hops = append(hops, f.exchangeHop(self))
	}
	if len(hops) == 0 {
		return none(hopGroups, "no port found")
	}
	return inParallel(hops)
}

// entrances are the addresses at which other nodes reach this one: the next hops of its pod CIDRs, else its first.
func (f *nodeFacts) entrances() (all []*peer) {
	own := f.peersOf[f.node.Name]
	for _, cidr := range f.podPrefixes(f.node) {
		address, _ := f.nextHop(cidr)
		if p := first(own, func(p *peer) bool { return p.address == prefixOf(address) }); p != nil && f.config.Route.Present {
			all = append(all, p)
		}
	}
	if len(all) == 0 && len(own) > 0 {
		return []*peer{&own[0]}
	}
	return all
}

// side is from where a node reaches the others: that decides which of their addresses it uses.
type side struct {
	networkID string
	ipv4      bool
}

// gate is what decides which packets of other nodes pass a port. Most nodes have the same.
type gate struct {
	side
	filter *neutron.Filter
}

func (p *peer) side() side { return side{p.port.NetworkID, p.address.Addr().Is4()} }

// neighbors returns an address of each node, also of self's, but for those that have lost their groups: that is their
// own fault.
func (n *network) neighbors(self *peer) []*peer {
	return n.neighborsAt.Get(self.side(), func() (all []*peer) {
		for _, name := range slices.Sorted(maps.Keys(n.peersOf)) {
			if p := n.peerOf(name, self); p != nil && !n.bare[p.port.ID] {
				all = append(all, p)
			}
		}
		return all
	})
}

// strangers returns the first neighbors with which a port is not known to exchange all packets. They are found once for
// all nodes with the same gate, so self may be among them.
func (f *nodeFacts) strangers(self *peer) []*peer {
	return f.strangersAt.Get(gate{self.side(), f.filters[self.port.ID]}, func() (found []*peer) {
		for _, other := range f.neighbors(self) {
			if len(f.refusals(self, other)) > 0 {
				found = append(found, other)
			}
			if len(found) > mostRefusals {
				break
			}
		}
		return found
	})
}

// refusals returns a hop for each kind of packet between two nodes that is not known to pass the port of the first.
func (f *nodeFacts) refusals(self, other *peer) []Hop {
	hops := []Hop{f.nodeToNode(self, other, neutron.Ingress), f.nodeToNode(self, other, neutron.Egress)}
	for _, cidr := range f.podPrefixes(other.node) {
		if !f.config.Route.Present || !sameFamily(cidr, self.address) {
			continue
		}
		pods := []Hop{f.podsToNode(self, other, cidr, neutron.Ingress), f.podsToNode(self, other, cidr, neutron.Egress)}
		if f.usesClusterCIDR(other.node) {
			pods = lists.Map(pods, pluginRuleHop)
		}
		hops = append(hops, pods...)
	}
	return slices.DeleteFunc(hops, func(h Hop) bool { return h.Hop == "" })
}

func (f *nodeFacts) exchangeHop(self *peer) Hop {
	isOther := func(p *peer) bool { return p.node.Name != self.node.Name }
	if len(self.port.SecurityGroupIDs) == 0 && !slices.ContainsFunc(f.neighbors(self), isOther) {
		in := neutron.Flow{Direction: neutron.Ingress, Protocol: "tcp", Ports: neutron.AllPorts, Remote: self.subnet}
		return broken(hopGroups, "the port has no security group", causeNoGroup, f.allow(self.port, in, self.subnet)...)
	}
	evidence := "traffic is allowed from the other nodes"
	if f.config.Route.Present && len(f.podPrefixes(f.node)) > 0 {
		evidence += " and their pods"
	}
	hops := []Hop{ok(hopGroups, evidence)}
	for _, other := range lists.Filter(f.strangers(self), isOther) {
		hops = append(hops, f.refusals(self, other)...)
		if len(hops) > mostRefusals {
			break
		}
	}
	return worst(hops...)
}

// mostRefusals bounds the work for a node that refuses every other one.
const mostRefusals = 8

// nodeToNode checks the packets between two nodes at the port of the first. If they pass, it returns no hop.
func (f *nodeFacts) nodeToNode(self, other *peer, direction string) Hop {
	own := f.filters[self.port.ID]
	between := neutron.Flow{Direction: direction, Remote: other.address, RemoteGroups: other.port.SecurityGroupIDs}
	v, failed, _ := own.CheckAll(between)
	if v == neutron.Admitted {
		return Hop{}
	}
	mayTunnel := !f.routed() && own.MayTunnel(between)
	switch {
	case v == neutron.Unseen:
		return unchecked(hopGroups, unseenGroups)
	case mayTunnel && f.sendsFromClusterCIDR(other):
		return pluginRuleHop(f.refusal(hopGroups, self, failed, other.subnet, causeNodesIn))
	case mayTunnel:
		return unchecked(hopGroups, "only some ports are open between the nodes, and the ports that the network plugin needs are unknown")
	}
	return f.refusal(hopGroups, self, failed, other.subnet, causeNodesIn).degradedIf(f.routed() && !f.bare[self.port.ID])
}

// sendsFromClusterCIDR reports whether a node is set up to send from any address of the cluster CIDRs, without a tunnel.
func (f *nodeFacts) sendsFromClusterCIDR(p *peer) bool {
	return f.usesClusterCIDR(p.node) || f.config.Route.AddressPairsOnly && f.hasClusterPair(p.port)
}

// podsToNode is nodeToNode for the pods of the other node.
func (f *nodeFacts) podsToNode(self, other *peer, cidr netip.Prefix, direction string) Hop {
	own := f.filters[self.port.ID]
	between := neutron.Flow{Direction: direction, Remote: cidr}
	v, failed, some := own.CheckAll(between)
	switch v {
	case neutron.Admitted:
		return Hop{}
	case neutron.Unseen:
		return unchecked(hopGroups, unseenGroups)
	default:
	}
	between.RemoteGroups = other.port.SecurityGroupIDs
	if byGroup, _, _ := own.CheckAll(between); byGroup == neutron.Admitted {
		backend := f.backend(self.port)
		if backend == neutron.Agents {
			return Hop{}
		}
		return f.refusal(hopGroups, self, failed, f.podRange(cidr), causeRemoteGroup).degradedIf(backend != neutron.OVN || some)
	}
	return f.refusal(hopGroups, self, failed, f.podRange(cidr), causePodsIn).degradedIf(some || v == neutron.Partly)
}

// refusal is a hop at which the port of a node refuses a flow within the cluster. source is that of the rule to add.
func (n *network) refusal(hop string, at *peer, f neutron.Flow, source netip.Prefix, cause string) Hop {
	evidence := "no rule allows " + f.String() + " from " + source.String()
	if f.Direction == neutron.Egress {
		evidence = "no rule allows " + f.String() + " to " + source.String()
		if cause != causeRemoteGroup {
			cause = causeOut
		}
	}
	if n.bare[at.port.ID] {
		evidence, cause = "port "+at.port.ID+" has no security group for cluster traffic", causeNoGroup
	}
	return broken(hop, evidence, cause, n.allow(at.port, f, source)...)
}
