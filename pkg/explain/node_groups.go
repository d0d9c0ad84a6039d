package explain

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	"underlay/internal/neutron"
)

// The causes of what security groups refuse within the cluster.
const (
	causeNoGroup     = "The node's port has no security group but those of Services, so it drops what other nodes and their pods send."
	causeNodesIn     = "No security group of the node admits the other nodes. They pass connections to its pods with their own address."
	causePodsIn      = "No security group of the node admits the pods of other nodes."
	causeRemoteGroup = "Only a rule with a remote group admits the pods of other nodes. With OVN such a rule does not match the addresses of pods."
	causeOut         = "No security group of the node lets packets out to other nodes and their pods."
)

// groupsHop checks whether the node's ports exchange packets with the other nodes and, with pod routes, with their pods.
func (f *nodeFacts) groupsHop() Hop {
	if err := cmp.Or(f.ports.Err, f.groups.Err); err != nil {
		return unread(hopGroups, err)
	}
	var hops []Hop
	for _, self := range f.entrances() {
		if f.filters[self.port.ID].Open {
			hops = append(hops, ok(hopGroups, "port security is off: nothing is filtered"))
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
	for _, cidr := range podCIDRs(f.node) {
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

// neighbors returns an address of each other node, but for those that have lost their groups: that is their own fault.
func (n *network) neighbors(self *peer) (all []*peer) {
	for _, name := range slices.Sorted(maps.Keys(n.peersOf)) {
		if p := n.peerOf(name, self); p != nil && name != self.node.Name && !n.bare[p.port.ID] {
			all = append(all, p)
		}
	}
	return all
}

func (f *nodeFacts) exchangeHop(self *peer) Hop {
	evidence := "they admit the other nodes"
	if f.config.Route.Present {
		evidence += " and their pods"
	}
	hops, others := []Hop{ok(hopGroups, evidence)}, f.neighbors(self)
	if len(others) == 0 && len(self.port.SecurityGroupIDs) == 0 {
		in := neutron.Flow{Direction: neutron.Ingress, Protocol: "tcp", Ports: neutron.AllPorts, Remote: self.subnet}
		return broken(hopGroups, "the port has none", causeNoGroup, f.allow(self.port, in, self.subnet)...)
	}
	for _, other := range others {
		hops = append(hops, f.nodeToNode(self, other, neutron.Ingress), f.nodeToNode(self, other, neutron.Egress))
		for _, cidr := range podCIDRs(other.node) {
			if f.config.Route.Present && sameFamily(cidr, self.address) {
				hops = append(hops, f.podsToNode(self, other, cidr, neutron.Ingress), f.podsToNode(self, other, cidr, neutron.Egress))
			}
		}
		if hops = slices.DeleteFunc(hops, func(h Hop) bool { return h.Hop == "" }); len(hops) > mostRefusals {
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
	switch {
	case v == neutron.Admitted:
		return Hop{}
	case v == neutron.Unseen:
		return unchecked(hopGroups, unseenGroups)
	case !f.routed() && own.MayTunnel(between):
		return unchecked(hopGroups, "the nodes may use only some ports of each other, and those of the network plugin are not known")
	}
	return f.refusal(hopGroups, self, failed, other.subnet, causeNodesIn).degradedIf(f.routed() && !f.bare[self.port.ID])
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
		backend := neutron.BackendOf(f.ports.Value, self.port.NetworkID)
		if backend == neutron.Agents {
			return Hop{}
		}
		return f.refusal(hopGroups, self, failed, f.podRange(cidr), causeRemoteGroup).degradedIf(backend != neutron.OVN || some)
	}
	return f.refusal(hopGroups, self, failed, f.podRange(cidr), causePodsIn).degradedIf(some || v == neutron.Partly)
}

// refusal is a hop at which the port of a node refuses a flow within the cluster. source is that of the rule to add.
func (n *network) refusal(hop string, at *peer, f neutron.Flow, source netip.Prefix, cause string) Hop {
	evidence := "no rule admits " + f.String() + " from " + source.String()
	if f.Direction == neutron.Egress {
		evidence = "no rule allows " + f.String() + " to " + source.String()
		if cause != causeRemoteGroup {
			cause = causeOut
		}
	}
	if n.bare[at.port.ID] {
		evidence, cause = "port "+at.port.ID+" has none", causeNoGroup
	}
	return broken(hop, evidence, cause, n.allow(at.port, f, source)...)
}
