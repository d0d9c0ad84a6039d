package verify

import (
	"fmt"
	"net/netip"
	"slices"

	"underlay/internal/advice"
	"underlay/internal/text"
	"underlay/pkg/probe"
)

// traceSummary summarizes the traceroutes that the senders ran after their requests to one node were lost.
type traceSummary struct {
	// passesRouter is true if the router has replied that a packet's TTL expired, which shows that it has some route for
	// the packet. reachesNode is true if the destination node has sent such a reply too.
	passesRouter, reachesNode bool
	// misrouted describes where the router has sent the packets if not to the destination node, and is otherwise "".
	// staleRoute is true if a wrong route is the reason, rather than a missing one.
	misrouted  string
	staleRoute bool
	// wrongNode is the node that receives the packets in place of the destination node, or nil.
	wrongNode *node
}

func (d *diagnosis) summarizeTraces(requests []*path) traceSummary {
	var all traceSummary
	for _, p := range requests {
		switch t := d.summarizeTrace(p); {
		case t.reachesNode:
			return t
		case t.staleRoute && !all.staleRoute, all.misrouted == "" && (t.misrouted != "" || t.passesRouter):
			all = t
		}
	}
	return all
}

func (d *diagnosis) summarizeTrace(p *path) traceSummary {
	// The first hop is the sender's node, and the second the router.
	hops := p.Trace.Hops
	t := traceSummary{passesRouter: len(hops) > 1}
	for _, hop := range hops[min(2, len(hops)):] {
		switch at := d.nodeWithAddress(hop); {
		case at == p.to:
			return traceSummary{reachesNode: true}
		case at != nil && !t.staleRoute:
			t.misrouted, t.staleRoute, t.wrongNode = "the router sends its pods' packets to "+at.Name, true, at
		case hop.IsValid() && t.misrouted == "":
			t.misrouted = fmt.Sprintf("the router sends its pods' packets to %s, which is not a node", hop)
		}
	}
	switch noHost, noRoute := p.Trace.NoHost, p.Trace.NoRoute; {
	case d.nodeWithAddress(noHost) == p.to:
		return traceSummary{reachesNode: true}
	case t.misrouted != "":
	case noRoute.IsValid() && d.nodeWithAddress(noRoute) == nil:
		t.misrouted = fmt.Sprintf("the router (%s) reports that it has no route to its pods", noRoute)
	// Linux limits the rate of its ICMP errors, so the traceroute may get no "host unreachable" after the TCP attempts
	// got theirs. The TCP result therefore counts too.
	case noHost.IsValid() && d.nodeWithAddress(noHost) == nil, t.passesRouter && p.TCP == probe.Unreachable:
		t.misrouted, t.staleRoute = "the router sends its pods' packets to a next hop that does not answer", true
	}
	return t
}

// nodeWithAddress returns the node whose internal IPs or pod CIDRs include the address, or nil.
func (d *diagnosis) nodeWithAddress(address netip.Addr) *node {
	for _, n := range d.nodes {
		if address.IsValid() && (slices.Contains(n.internalIPs(), address) || n.podCIDR(address).IsValid()) {
			return n
		}
	}
	return nil
}

// routeCause returns the cause for a router that does not forward packets according to the node's route.
func (d *diagnosis) routeCause(n *node, ipv6 bool, t traceSummary) Finding {
	r := d.router(n, ipv6)
	if r == nil {
		f := Finding{Reason: RouteNotApplied,
			Cause: "The router does not deliver to the node, and the cloud's side could not be read. If the API shows the right route, " +
				"the router's L3 agent has stopped, or it is an HA router that keeps a stale route.",
			Fix: []text.Command{text.Commandf("underlay explain node %s", n.Name)}}
		if t.staleRoute {
			f.Reason = StaleRoute
		}
		return f
	}
	agents := text.Commandf("openstack network agent list --long --router %s", r.ID)
	if r.is(distributed) { // a distributed router runs on every hypervisor, but --router lists only its SNAT host
		agents = "openstack network agent list --agent-type l3"
	}
	// Without a route, packets take the default route and are lost beyond the router. A stale route is visible in the
	// trace, because its next hop is either another node or does not answer.
	if r.is(highlyAvailable) && (t.staleRoute || !t.passesRouter && t.misrouted == "") {
		f := Finding{Reason: StaleRoute,
			Cause: "The HA router keeps a stale route, although the API shows the right one. With keepalived 2.3, HA routers never remove a route, " +
				"so writing it again does not help. A stopped L3 agent has the same effect.",
			Fix: []text.Command{"# have your OpenStack administrator check that the agents are alive:", agents}}
		f.Fix = append(f.Fix, staleRouteRepair(r, n, ipv6, t.wrongNode).Lines(probeTarget(causeInCluster))...)
		return f
	}
	if r.is(ovn) {
		return Finding{Reason: RouteNotApplied,
			Cause: "The API shows the right route, and the router does not use it. OVN's databases are behind Neutron's, or ovn-controller does not run on a hypervisor.",
			Fix:   []text.Command{"# have your OpenStack administrator check OVN's agents and routes:", "openstack network agent list", text.Commandf("ovn-nbctl lr-route-list neutron-%s", r.ID)}}
	}
	f := Finding{Reason: RouteNotApplied,
		Cause: "The API shows the right route, and the router does not use it. Its L3 agent has stopped or has failed to write the route; the router stays ACTIVE then.",
		Fix:   []text.Command{"# have your OpenStack administrator check and start the agent:", agents, "# if the route stays wrong, see " + text.Command(manualRouteNotUsed)}}
	switch r.kind {
	case ovnOrLegacy:
		f.Cause += " With OVN, which has no such agent, its databases are behind Neutron's."
	case highlyAvailable:
		f.Cause += " Less likely, this HA router keeps a stale route to a server that is not a node."
	default:
	}
	return f
}

// staleRouteRepair returns the repair that removes an HA router's stale route to the pods of n. wrongNode is the route's next
// hop. If it is not known, the whole router has to be rebuilt.
func staleRouteRepair(r *router, n *node, ipv6 bool, wrongNode *node) advice.Repair {
	if wrongNode == nil {
		return advice.NewRepair("disable router "+r.ID+" and enable it again, if its agents are alive",
			text.Commandf("openstack router set --disable %s", r.ID), "all traffic through the router stops, so do not log in through it", manualRouteNotUsed).
			Requires("# if the agents are alive, rebuild the router:").FollowedBy("sleep 20", text.Commandf("openstack router set --enable %s", r.ID))
	}
	podCIDR, nextHop := n.podCIDR(firstInFamily(n.serverIPs, ipv6)), firstInFamily(wrongNode.internalIPs(), ipv6)
	return advice.NewRepair(fmt.Sprintf("have an administrator remove the route for %s through %s on the hosts of router %s", podCIDR, nextHop, r.ID),
		text.Commandf("sudo ip netns exec qrouter-%s ip route flush %s via %s", r.ID, podCIDR, nextHop),
		"the router no longer sends these packets to the wrong node", manualRouteNotUsed).Requires("# on the hosts of those agents:")
}
