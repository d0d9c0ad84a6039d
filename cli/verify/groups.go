package verify

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"underlay/internal/advice"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/internal/text"
)

// filterOf returns what the security groups of a port let through.
func (f *facts) filterOf(port *neutron.Port) *neutron.Filter {
	return neutron.FilterOf(lists.Map(port.SecurityGroupIDs, func(id string) *neutron.SecurityGroup {
		if group, visible := f.groups[id]; visible {
			return &group
		}
		return nil
	})...)
}

// permanentGroup returns the first security group of a port that does not belong to a load balancer, or "". A load
// balancer's group is a bad place for a suggested rule, because the group is deleted with the load balancer.
func (f *facts) permanentGroup(port *neutron.Port) string {
	return cmp.Or(lists.Filter(port.SecurityGroupIDs, func(id string) bool {
		return !strings.HasPrefix(f.groups[id].Name, owner.SecurityGroupPrefix)
	})...)
}

// fixForMissingRule returns the commands that let a packet through a port that has no rule for it. peer is the port at
// the other end of the path.
func (f *facts) fixForMissingRule(packet packetAtPort, port, peer *neutron.Port) []text.Command {
	if group := cmp.Or(f.permanentGroup(port), cmp.Or(port.SecurityGroupIDs...)); group != "" {
		return f.fixToAdmitFlow(packet.flow, group)
	}
	if group := f.permanentGroup(peer); group != "" {
		return []text.Command{advice.AddGroup(group, port)}
	}
	return []text.Command{"# the port has no security group; this prints the commands for one:", text.Commandf("underlay explain node %s", packet.at.Name)}
}

// unknownClusterCIDRFix is printed in place of a fix's commands if they need the cluster CIDR and it is unknown.
const unknownClusterCIDRFix text.Command = "# for the commands, run this again with the range of all pods: --cluster-cidr CIDR"

// rangeContaining returns the first range that contains the address, or an invalid prefix if none does.
func rangeContaining(ranges []netip.Prefix, address netip.Addr) netip.Prefix {
	if found := lists.First(ranges, func(r netip.Prefix) bool { return r.Contains(address) }); found != nil {
		return *found
	}
	return netip.Prefix{}
}

// fixToAdmitFlow returns the commands that add a rule for a dropped flow to the group. The rule admits the nodes'
// subnet or the cluster CIDR, whichever contains the flow's remote address. For a group that Cluster API manages, the
// fix also says how to keep the rule from being removed.
func (f *facts) fixToAdmitFlow(dropped neutron.Flow, group string) []text.Command {
	remote := rangeContaining(slices.Concat(f.subnets, f.clusterCIDRs), dropped.Remote.Addr())
	if !remote.IsValid() {
		return []text.Command{unknownClusterCIDRFix}
	}
	flow := neutron.Flow{Direction: dropped.Direction, Ports: neutron.AllPorts, Remote: remote}
	return advice.Allow(flow, group, f.groups[group].Name)
}

// packetAtPort is a request or a reply as it passes the Neutron port of one node. The field at is that node, and peer
// is the node at the other end of the path.
type packetAtPort struct {
	at, peer *node
	flow     neutron.Flow
	reply    bool
	// fromHost is true for a request from the host network of peer, as it arrives.
	fromHost bool
}

func hostPrefix(address netip.Addr) netip.Prefix { return netip.PrefixFrom(address, address.BitLen()) }

// incomingPacket returns a path's request as the receiver's port sees it.
func (f *facts) incomingPacket(p *path, protocol string) packetAtPort {
	source := p.source()
	if p.fromHost || f.onLink && p.toNode() { // with on-link routes, packets from a pod to a node are masqueraded
		source = firstInFamily(p.from.internalIPs(), p.ipv6())
	}
	return packetAtPort{at: p.to, peer: p.from, fromHost: p.fromHost, flow: neutron.FlowTo(protocol, int(p.address.Port()), hostPrefix(source))}
}

// packetsAtPorts returns the request and the reply at both ports of a path, in the order in which they pass. It omits the
// request if that is known to have arrived.
func (f *facts) packetsAtPorts(p *path, protocol string) []packetAtPort {
	in := f.incomingPacket(p, protocol)
	out := packetAtPort{at: p.from, peer: p.to, flow: in.flow}
	out.flow.Direction = neutron.Egress
	out.flow.Remote = hostPrefix(p.address.Addr())
	replies := []packetAtPort{
		{at: p.to, peer: p.from, flow: in.flow.Replies(), reply: true},
		{at: p.from, peer: p.to, flow: out.flow.Replies(), reply: true},
	}
	if p.requestArrived {
		return replies
	}
	return append([]packetAtPort{out, in}, replies...)
}

// groupDrop is the finding for a packet that no security group rule is known to admit.
type groupDrop struct {
	Finding
	// certain is false if the result depends on an address group, or on a Neutron backend that is not known.
	certain bool
	// peerAtFault is true if the fault lies with the node at the other end of the path.
	peerAtFault bool
}

// findGroupDrop returns why the security groups on the port of packet.at drop the packet. It returns nil if they admit
// the packet or cannot be read.
func (f *facts) findGroupDrop(packet packetAtPort) *groupDrop {
	remote := packet.flow.Remote.Addr()
	port, _ := f.port(packet.at, remote.Is6())
	if port == nil || !port.PortSecurity || f.noGroups {
		return nil
	}
	groups := f.filterOf(port)
	peer, _ := f.port(packet.peer, remote.Is6())
	peer = cmp.Or(peer, port)
	asMember := packet.flow
	asMember.RemoteGroups = peer.SecurityGroupIDs
	backend := f.backend(packet.at, remote.Is6())
	fromNode := slices.Contains(packet.peer.internalIPs(), remote)
	other := neutron.Peer{Groups: peer.SecurityGroupIDs, Backend: backend}
	if fromNode {
		other.Address = packet.flow.Remote
	}
	check := groups.CheckPackets(packet.flow, other)
	certain, tracked := check.Passage == neutron.Blocked, packet.reply && !groups.Stateless
	if check.Passage == neutron.Open || groups.Hidden || tracked {
		return nil
	}

	mayBeMember := backend == neutron.Agents || fromNode
	if lacking := admittingGroup(groups, packet.flow, port); lacking != "" && mayBeMember {
		return &groupDrop{certain: true, peerAtFault: true, Finding: Finding{Reason: NoRuleForPods,
			Cause: "The node's port lacks the security group by which the other nodes admit each other and their pods.",
			Fix:   []text.Command{advice.AddGroup(lacking, peer)}}}
	}
	byGroup := lists.Find(groups.Matching(asMember), func(r *neutron.Rule) bool { return r.RemoteGroupID != "" })
	if byGroup != nil && check.RemoteGroupOnly {
		return &groupDrop{certain: certain, Finding: Finding{Reason: RemoteGroupRule, Fix: f.fixToAdmitFlow(packet.flow, byGroup.GroupID),
			Cause: "Only a security group rule with a remote group applies. With OVN such a rule matches node IPs but not pod IPs."}}
	}
	found := Finding{Reason: NoRuleForPods, Cause: packet.missingRuleCause(check.Passage), Fix: f.fixForMissingRule(packet, port, peer)}
	if packet.fromHost && certain {
		found.Reason = NoRuleForNodes
		found.Cause = "No security group rule on the node's port allows traffic from the other nodes' own addresses. Without a tunnel, " +
			"nodes use these addresses to reach pods, for example for NodePorts, load balancers and webhooks."
	}
	return &groupDrop{certain: certain, Finding: found}
}

// admittingGroup returns one of the port's security groups that the remote end could join to get the flow admitted. It
// returns "" if no group would help.
func admittingGroup(groups *neutron.Filter, flow neutron.Flow, port *neutron.Port) string {
	for _, id := range port.SecurityGroupIDs {
		flow.RemoteGroups = []string{id}
		if groups.OneWay(flow) == neutron.Admitted {
			return id
		}
	}
	return ""
}

// missingRuleCause returns the text of the cause for a packet that no rule admits.
func (packet packetAtPort) missingRuleCause(passage neutron.Passage) string {
	switch {
	case passage == neutron.Unknown:
		return "Only a security group rule with an address group or protocol 0 could admit the addresses of pods, and their requests are lost. That rule probably does not cover them."
	case packet.reply:
		return "The security groups on the node's port are stateless, and have no " + packet.flow.Direction + " rule for the replies."
	case packet.flow.Direction == neutron.Egress:
		return "No security group rule on the node's port lets packets out to other nodes and their pods."
	}
	return "No security group rule on the node's port allows traffic from pod IPs."
}

// blockedByGroups reports whether the receiver's security groups drop a path's request, or may drop it. If so, it also
// returns the finding.
func (f *facts) blockedByGroups(p *path, protocol string) (Finding, bool) {
	if dropped := f.findGroupDrop(f.incomingPacket(p, protocol)); dropped != nil && !dropped.peerAtFault {
		return dropped.Finding, true
	}
	return Finding{}, false
}
