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
	"underlay/pkg/loadbalancer/tree"
)

// filterOf returns what the security groups of a port let through.
func (f *facts) filterOf(port *neutron.Port) *neutron.Filter {
	return tree.FilterOf(lists.Map(port.SecurityGroupIDs, func(id string) *tree.SecurityGroup {
		if group, visible := f.groups[id]; visible {
			return &group
		}
		return nil
	})...)
}

// lastingGroup returns the first group of a port that is not a load balancer's, which would come and go; "" without any.
func (f *facts) lastingGroup(port *neutron.Port) string {
	return cmp.Or(lists.Filter(port.SecurityGroupIDs, func(id string) bool {
		return !strings.HasPrefix(f.groups[id].Name, owner.SecurityGroupPrefix)
	})...)
}

// noRuleFix returns the commands that let a leg through a port that has no rule for it. peer is the port at the other end.
func (f *facts) noRuleFix(l leg, port, peer *neutron.Port) []text.Command {
	if group := cmp.Or(f.lastingGroup(port), cmp.Or(port.SecurityGroupIDs...)); group != "" {
		return f.admitFix(l.flow, group)
	}
	if group := f.lastingGroup(peer); group != "" {
		return []text.Command{advice.AddGroup(group, port)}
	}
	return []text.Command{"# the port has no security group; this prints the commands for one:", text.Commandf("underlay explain node %s", l.at.Name)}
}

// askForClusterCIDR stands in for the commands that would name an unknown cluster CIDR.
const askForClusterCIDR text.Command = "# for the commands, run this again with the range of all pods: --cluster-cidr CIDR"

// rangeContaining returns the first range that contains the address, or an invalid prefix if none does.
func rangeContaining(ranges []netip.Prefix, address netip.Addr) netip.Prefix {
	if found := lists.First(ranges, func(r netip.Prefix) bool { return r.Contains(address) }); found != nil {
		return *found
	}
	return netip.Prefix{}
}

// admitFix returns the command that admits the nodes' subnet or the cluster CIDR, whichever has the remote end of a flow,
// and what makes the rule last in a group of Cluster API.
func (f *facts) admitFix(dropped neutron.Flow, group string) []text.Command {
	remote := rangeContaining(slices.Concat(f.subnets, f.clusterCIDRs), dropped.Remote.Addr())
	if !remote.IsValid() {
		return []text.Command{askForClusterCIDR}
	}
	flow := neutron.Flow{Direction: dropped.Direction, Ports: neutron.AllPorts, Remote: remote}
	return advice.Allow(flow, group, f.groups[group].Name)
}

// leg is a request or a reply at the port of one end of a path.
type leg struct {
	at, peer *node
	flow     neutron.Flow
	reply    bool
}

func hostPrefix(address netip.Addr) netip.Prefix { return netip.PrefixFrom(address, address.BitLen()) }

// arrival returns the request at the receiver's port.
func (f *facts) arrival(p *path, protocol string) leg {
	source := p.source()
	if f.onLink && p.toNode() { // such packets are masqueraded
		source = firstInFamily(p.from.internalIPs(), p.ipv6())
	}
	return leg{at: p.to, peer: p.from, flow: neutron.FlowTo(protocol, int(p.address.Port()), hostPrefix(source))}
}

// legs returns those at which a path may have been cut, in the order in which packets pass them.
func (f *facts) legs(p *path, protocol string) []leg {
	in := f.arrival(p, protocol)
	out := leg{at: p.from, peer: p.to, flow: in.flow}
	out.flow.Direction = neutron.Egress
	out.flow.Remote = hostPrefix(p.address.Addr())
	replies := []leg{
		{at: p.to, peer: p.from, flow: in.flow.Replies(), reply: true},
		{at: p.from, peer: p.to, flow: out.flow.Replies(), reply: true},
	}
	if p.requestArrived {
		return replies
	}
	return append([]leg{out, in}, replies...)
}

// drop is a leg that no rule is known to admit.
type drop struct {
	Finding
	// certain is false if an address group or an unknown backend decides.
	certain bool
	// ofPeer: the fault is that of the node at the other end.
	ofPeer bool
}

// dropAt returns why the security groups of a port drop a leg, or nil.
func (f *facts) dropAt(l leg) *drop {
	remote := l.flow.Remote.Addr()
	port, _ := f.port(l.at, remote.Is6())
	if port == nil || !port.PortSecurity {
		return nil
	}
	groups := f.filterOf(port)
	peer, _ := f.port(l.peer, remote.Is6())
	peer = cmp.Or(peer, port)
	asMember := l.flow
	asMember.RemoteGroups = peer.SecurityGroupIDs
	backend := f.backend(l.at, remote.Is6())
	l.flow.RemoteGroups = backend.GroupsOfPods(peer)
	if slices.Contains(l.peer.internalIPs(), remote) {
		l.flow = asMember
	}
	verdict := groups.OneWay(l.flow)
	tracked := l.reply && !groups.Stateless
	if verdict == neutron.Admitted || groups.Hidden || tracked {
		return nil
	}

	mayBeMember := backend == neutron.Agents || slices.Contains(l.peer.internalIPs(), remote)
	if lacking := admittingGroup(groups, l.flow, port); lacking != "" && mayBeMember {
		return &drop{certain: true, ofPeer: true, Finding: Finding{Reason: NoRuleForPods,
			Cause: "The node's port lacks the security group by which the other nodes admit each other and their pods.",
			Fix:   []text.Command{advice.AddGroup(lacking, peer)}}}
	}
	byGroup := lists.Find(groups.Matching(asMember), func(r *neutron.Rule) bool { return r.RemoteGroupID != "" })
	if byGroup != nil && groups.OneWay(asMember) == neutron.Admitted {
		return &drop{certain: backend == neutron.OVN, Finding: Finding{Reason: RemoteGroupRule, Fix: f.admitFix(l.flow, byGroup.GroupID),
			Cause: "Only a security group rule with a remote group applies. With OVN such a rule matches node IPs but not pod IPs."}}
	}
	return &drop{certain: verdict != neutron.Unseen, Finding: Finding{Reason: NoRuleForPods, Cause: l.missingRule(verdict), Fix: f.noRuleFix(l, port, peer)}}
}

// admittingGroup returns a group of the port whose members' flow the port admits, or "".
func admittingGroup(groups *neutron.Filter, flow neutron.Flow, port *neutron.Port) string {
	for _, id := range port.SecurityGroupIDs {
		flow.RemoteGroups = []string{id}
		if groups.OneWay(flow) == neutron.Admitted {
			return id
		}
	}
	return ""
}

// missingRule is the cause for a leg that no rule admits.
func (l leg) missingRule(verdict neutron.Verdict) string {
	switch {
	case verdict == neutron.Unseen:
		return "Only a security group rule with an address group or protocol 0 could admit the addresses of pods, and their requests are lost. That rule probably does not cover them."
	case l.reply:
		return "The security groups on the node's port are stateless, and have no " + l.flow.Direction + " rule for the replies."
	case l.flow.Direction == neutron.Egress:
		return "No security group rule on the node's port lets packets out to other nodes and their pods."
	}
	return "No security group rule on the node's port allows traffic from pod IPs."
}

// blockedByGroups returns the cause if the receiver's security groups explain the loss of a request, or may do so.
func (f *facts) blockedByGroups(p *path, protocol string) (Finding, bool) {
	if dropped := f.dropAt(f.arrival(p, protocol)); dropped != nil && !dropped.ofPeer {
		return dropped.Finding, true
	}
	return Finding{}, false
}
