package explain

import (
	"fmt"
	"net/netip"
	"slices"

	networking "k8s.io/api/networking/v1"

	"underlay/cli/cni"
	"underlay/internal/advice"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/text"
)

const (
	causeRulesWithoutTunnel = "Without a tunnel, the nodes' security groups must allow all traffic from the other nodes and from the pods. " +
		"With OVN, a rule with a remote group does not match pod addresses."
	causeRuleForTunnel  = "The nodes' security groups do not allow the packets of the tunnel."
	causeUndeclaredRule = "The traffic depends on a new rule without a description in a security group that Cluster API manages. " +
		"Cluster API deletes that rule within minutes, unless the OpenStackCluster declares it."
)

// blockedFlow is a flow between two nodes that a port is not known to allow.
type blockedFlow struct {
	neutron.PeerFlow
	from *endpoint
	// source is the CIDR for the rule that would allow the flow.
	source netip.Prefix
	// ofTunnel is true for the packets of the tunnel.
	ofTunnel bool
}

// groupsKey has the properties of an endpoint on which its blocked flows depend.
type groupsKey struct {
	filter *neutron.Filter
	link   netip.Prefix
}

// checkGroups checks that the port of each endpoint exchanges packets with the other nodes and their pods. If it does, the
// check is repeated without the rules that Cluster API may be about to delete.
func (f *podNetworkFacts) checkGroups(t *poolTraffic) {
	lasting := f.lastingFilters()
	cache := map[groupsKey][]blockedFlow{}
	blockedAt := func(e *endpoint, filters *neutron.Filters) []blockedFlow {
		key := groupsKey{filters.OfPort(e.port), e.link}
		if _, known := cache[key]; !known {
			cache[key] = f.blockedFlows(t, e, key.filter)
		}
		return lists.Filter(cache[key], func(b blockedFlow) bool { return b.from != e })
	}
	for _, e := range t.endpoints {
		blocked := blockedAt(e, f.byGroups)
		for _, b := range blocked {
			f.addGroupsGap(t, e, b)
		}
		if len(blocked) > 0 || lasting == nil {
			continue
		}
		for _, b := range blockedAt(e, lasting) {
			f.addGap(broken(HopPodNetwork, "no lasting rule allows "+b.describe(), causeUndeclaredRule, advice.DeclareRule(b.rule())...), false)
			f.doubts = append(f.doubts, "Cluster API may delete a rule that the traffic depends on")
		}
	}
}

// lastingFilters returns the filters without the rules that Cluster API may delete, or nil if there is no such rule.
func (f *podNetworkFacts) lastingFilters() *neutron.Filters {
	groups, changed := slices.Clone(f.groups.Value), false
	for _, g := range lists.Pointers(groups) {
		kept := lists.Filter(g.Rules, func(r neutron.GroupRule) bool { return !advice.MayBeDeleted(g.Name, &r, f.now) })
		g.Rules, changed = kept, changed || len(kept) < len(g.Rules)
	}
	if !changed {
		return nil
	}
	return neutron.NewFilters(lists.Pointers(groups))
}

// blockedFlows returns the flows with other endpoints that the filter of an endpoint does not allow. The result is
// shared by all endpoints with the same filter, so it has each flow for up to two sources, of which one may be self.
func (f *podNetworkFacts) blockedFlows(t *poolTraffic, self *endpoint, filter *neutron.Filter) (all []blockedFlow) {
	if filter.Open {
		return nil
	}
	type kind struct {
		direction string
		source    netip.Prefix
		ofTunnel  bool
	}
	found := map[kind]int{}
	add := func(b blockedFlow) {
		if key := (kind{b.Direction, b.source, b.ofTunnel}); b.Passage != neutron.Open && found[key] < 2 {
			found[key]++
			all = append(all, b)
		}
	}
	for _, other := range t.endpoints {
		staysInTunnel := t.mode == cni.CrossSubnet && other.link != self.link
		endsTunnel := !f.plugin.TunnelAddresses.IsValid() || f.plugin.TunnelAddresses.Overlaps(other.address)
		for _, direction := range []string{neutron.Ingress, neutron.Egress} {
			if endsTunnel && (staysInTunnel || t.Mode == cni.Tunnel) {
				nodes := neutron.Flow{Direction: direction, Ports: neutron.AllPorts, Remote: other.address, RemoteGroups: other.port.SecurityGroupIDs}
				add(blockedFlow{PeerFlow: neutron.PeerFlow{Flow: nodes, Passage: tunnelPassage(filter, nodes, &t.Pool)}, from: other, source: other.subnet, ofTunnel: true})
			}
		}
		if staysInTunnel {
			continue
		}
		for _, flow := range filter.CheckPeer(f.asPeer(&other.peer, other.podRanges...)) {
			b := blockedFlow{PeerFlow: flow, from: other, source: other.subnet}
			if flow.OfPods {
				b.source = f.ruleSource(t, flow.Remote)
			}
			add(b)
		}
	}
	return all
}

// tunnelPassage checks whether the packets of a pool's tunnel pass between two nodes. If only other UDP ports are open, the
// result is Unknown, because the port can be configured in places that are not read.
func tunnelPassage(filter *neutron.Filter, between neutron.Flow, pool *cni.Pool) neutron.Passage {
	hasRule := func(protocol string, ports neutron.PortRange) bool {
		between.Protocol, between.Ports = protocol, ports
		return len(filter.Matching(between)) > 0
	}
	overUDP := pool.Encapsulation != cni.IPIP
	switch {
	case overUDP && hasRule("udp", neutron.PortRange{From: pool.TunnelPort, To: pool.TunnelPort}),
		!overUDP && (hasRule("4", neutron.AllPorts) || hasRule("ipip", neutron.AllPorts)):
		return neutron.Open
	case filter.Hidden, overUDP && hasRule("udp", neutron.AllPorts):
		return neutron.Unknown
	}
	return neutron.Blocked
}

// ruleSource returns the CIDR for a rule that allows the pods of all nodes, given a range of one node.
func (f *podNetworkFacts) ruleSource(t *poolTraffic, r netip.Prefix) netip.Prefix {
	if whole, found := neutron.FirstOverlap(f.podRanges(), r); found {
		return whole
	}
	if t.CIDR.IsValid() {
		return t.CIDR
	}
	return f.podRange(r)
}

// rule returns the flow that a new rule should allow.
func (b *blockedFlow) rule() neutron.Flow {
	return neutron.Flow{Direction: b.Direction, Ports: neutron.AllPorts, Remote: b.source}
}

func (b *blockedFlow) describe() string {
	if b.Direction == neutron.Egress {
		return "all traffic to " + b.source.String()
	}
	return "all traffic from " + b.source.String()
}

func (f *podNetworkFacts) addGroupsGap(t *poolTraffic, e *endpoint, b blockedFlow) {
	cause, losing := causeRulesWithoutTunnel, t.sendsWithoutTunnel(e)
	if b.ofTunnel {
		cause, losing = causeRuleForTunnel, true
	}
	b.Protocol = "" // one rule for all protocols
	fix := f.allowFlowFix(e.port, b.Flow, b.source)
	if !losing {
		fix = advice.WithoutTemporaryRules(fix)
	}
	neededBeforeSwitch := b.RemoteGroupOnly && t.Mode == cni.Tunnel
	switch h := broken(HopPodNetwork, "no rule allows "+b.describe(), cause, fix...); {
	case b.Passage == neutron.Unknown && !neededBeforeSwitch:
		f.doubts = append(f.doubts, "the security groups may block "+b.describe())
		if cause = causeOfUnknown(b.PeerFlow); b.ofTunnel {
			cause = "Traffic between pods may be lost, because no visible rule allows the usual port of the tunnel. " + adviceForUnknown
		}
		h = broken(HopPodNetwork, "no rule is known to allow "+b.describe(), cause, fix...)
		f.settlingSteps = append(f.settlingSteps, gap{Hop: h})
	case b.ofTunnel:
		f.addGap(h, f.plugin.NotApplied == "" && !t.Unused)
	default:
		f.addGapAt(t, e, h)
	}
}

// policySteps returns a step if NetworkPolicies allow the nodes only through the pod range. With its tunnel, Calico or
// flannel sends from an address of that range when a node connects to a pod. Without it, the node uses its own address.
func (f *podNetworkFacts) policySteps(policies result[[]networking.NetworkPolicy]) []PodNetworkStep {
	const cause = "Without the tunnel, nodes and load balancers reach pods from the nodes' addresses instead of addresses of the pod range."
	var names []string
	for _, policy := range lists.Pointers(policies.Value) {
		if slices.ContainsFunc(policy.Spec.Ingress, f.allowsOnlyPodRange) {
			names = append(names, policy.Namespace+"/"+policy.Name)
		}
	}
	fix := []text.Command{text.Commandf("# if they should allow nodes or load balancers, first add an ipBlock for %s", f.endpoints[0].subnet)}
	switch {
	case policies.Err != nil:
		return []PodNetworkStep{{Evidence: "check the NetworkPolicies with an ipBlock for the pod range, which could not be listed", Cause: cause, Fix: fix}}
	case len(names) > 0:
		return []PodNetworkStep{{Evidence: text.Message(fmt.Sprintf("these NetworkPolicies allow the pod range, but not the nodes: %s", joinTruncated(names))), Cause: cause, Fix: fix}}
	}
	return nil
}

func (f *podNetworkFacts) allowsOnlyPodRange(rule networking.NetworkPolicyIngressRule) bool {
	var blocks []netip.Prefix
	for _, from := range rule.From {
		if from.IPBlock != nil {
			blocks = append(blocks, parsePrefix(from.IPBlock.CIDR))
		}
	}
	if len(blocks) == 0 {
		return false
	}
	allowsPods := slices.ContainsFunc(f.endpoints, func(e *endpoint) bool {
		return slices.ContainsFunc(e.podRanges, func(r netip.Prefix) bool { return slices.ContainsFunc(blocks, r.Overlaps) })
	})
	return allowsPods && slices.ContainsFunc(f.endpoints, func(e *endpoint) bool { return !slices.ContainsFunc(blocks, e.address.Overlaps) })
}
