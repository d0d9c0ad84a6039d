package verify

import (
	"fmt"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/cli/explain"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/text"
)

func (d *diagnosis) diagnosePodToPod() {
	for _, p := range d.podPaths {
		if p.sameNode() && p.allProtocolsFailed() {
			d.faultyNodes[p.from] = true
			d.add(CheckPods, p.from, p.from.Name+": two of its own pods do not reach each other", droppedOnNodeCause(p.from))
		}
	}
	lacksPair := d.reportMissingAddressPairs()
	hasOtherCause := func(p *path) bool { return !lacksPair[p] }
	faults, unexplained := d.nodeFaults()
	for _, fault := range faults {
		if fault.paths = lists.Filter(fault.paths, hasOtherCause); len(fault.paths) > 0 && !d.reportPodsOutsideCIDR(fault) {
			d.diagnoseNodeFault(fault)
		}
	}
	for _, p := range lists.Filter(unexplained, hasOtherCause) {
		if d.reportFaultVisibleInAPI(CheckPods, p, "udp") {
			continue
		}
		f, blocked := d.blockedByGroups(p, "udp")
		if !blocked || p.requestArrived {
			f = Finding{Reason: DroppedOnTheWay,
				Cause: "Both nodes reach others, and not each other. The fault is between them: their subnets' routers, or the link between their hypervisors.",
				Fix:   []text.Command{"# give your OpenStack administrator these pairs of servers"}}
		}
		d.add(CheckPods, p.to, p.String()+": no answer", f)
	}
	for _, p := range lists.Filter(d.podPaths, func(p *path) bool { return p.anyProtocolFailed() && !p.allProtocolsFailed() }) {
		protocol, evidence := "tcp", "UDP passes, and TCP does not"
		if p.UDP != "" {
			protocol, evidence = "udp", "TCP passes, and UDP does not"
		}
		if d.reportBlockingGroups(CheckPods, p, protocol, evidence) {
			continue
		}
		f, blocked := d.blockedByGroups(p, protocol)
		if !blocked || p.sameNode() {
			f = Finding{Reason: DroppedOnTheWay,
				Cause: "One protocol is dropped: by a firewall on a node, a cluster-wide network policy or a stateless security group. With a tunnel, checksum offloading can do the same.",
				Fix:   []text.Command{text.Commandf("ssh %s sudo nft list ruleset", p.to.Name)}}
		}
		d.add(CheckPods, p.to, p.String()+": "+evidence, f)
	}
}

func droppedOnNodeCause(n *node) Finding {
	return Finding{Reason: DroppedOnNode,
		Cause: "The node does not forward the packets of its pods: IP forwarding is off, or its firewall, the network plugin or a cluster-wide network policy drops them.",
		Fix:   []text.Command{text.Commandf("ssh %s 'sysctl net.ipv4.ip_forward; sudo nft list ruleset'", n.Name)}}
}

var symptoms = map[faultKind]string{
	dropsInboundRequests:  "its pods get replies, and no requests",
	dropsAllInbound:       "nothing from other nodes arrives at its pods",
	dropsAllOutbound:      "nothing from its pods arrives at other nodes",
	dropsOutboundRequests: "its pods' replies arrive, and their requests do not",
}

// diagnoseNodeFault records the cause of a node's fault. It first looks for a proven cause at the node itself. Without
// one, it checks whether the APIs show a fault at either end of each failed path. It guesses a likely cause only for
// the paths that remain unexplained.
func (d *diagnosis) diagnoseNodeFault(fault nodeFault) {
	f, evidence, proven := d.provenCause(fault)
	if !proven {
		fault.paths = lists.Filter(fault.paths, func(p *path) bool { return !d.reportFaultVisibleInAPI(CheckPods, p, "udp") })
		if len(fault.paths) == 0 {
			return
		}
		f = d.likelyCause(fault)
	}
	d.faultyNodes[fault.node] = true
	d.add(CheckPods, fault.node, fault.node.Name+": "+evidence, f)
}

// lostRequests returns the fault's paths whose requests did not arrive at the node's pods.
func (fault nodeFault) lostRequests() []*path {
	return lists.Filter(fault.paths, func(p *path) bool { return p.to == fault.node && !p.requestArrived })
}

// provenCause returns the cause that the API or a traceroute shows at fault.node. proven is false if they show none,
// but evidence is always set.
func (d *diagnosis) provenCause(fault nodeFault) (f Finding, evidence string, proven bool) {
	n, ipv6 := fault.node, fault.paths[0].ipv6()
	evidence = symptoms[fault.kind]
	if hop := d.hopAtFault(fault); hop != nil {
		return findingFromHop(hop), fmt.Sprintf("%s; %s: %s", evidence, hop.Hop, hop.Evidence), true
	}
	if fault.kind == dropsAllOutbound || fault.kind == dropsOutboundRequests {
		return Finding{}, evidence, false
	}
	requests, routed := fault.lostRequests(), d.usesRouterRoute(n, ipv6)
	switch t := d.summarizeTraces(requests); {
	case t.reachesNode:
		return droppedOnNodeCause(n), "packets for its pods get as far as the node", true
	case routed && t.misrouted != "" && fault.kind == dropsAllInbound:
		return d.routeCause(n, ipv6, t), t.misrouted, true
	}
	// Check the security groups only if all lost packets are requests, because a missing rule for requests cannot explain
	// a lost reply. Also skip the check if there may be a tunnel, because security groups cannot see the packets inside
	// it.
	if len(requests) == len(fault.paths) && (routed || d.senderHasAddressPair(requests[0])) {
		f, proven = d.blockedByGroups(requests[0], "udp")
	}
	return f, evidence, proven
}

func (d *diagnosis) likelyCause(fault nodeFault) Finding {
	n, ipv6 := fault.node, fault.paths[0].ipv6()
	requests, routed := fault.lostRequests(), d.usesRouterRoute(n, ipv6)
	repliesLost := len(requests) < len(fault.paths)
	routerSuspected := repliesLost || d.router(n, ipv6) != nil
	switch {
	case fault.kind == dropsAllOutbound || fault.kind == dropsOutboundRequests:
		return d.outboundLossCause(fault, routed)
	case routed && fault.kind == dropsAllInbound && routerSuspected:
		return d.routeCause(n, ipv6, d.summarizeTraces(requests))
	}
	return d.inboundLossCause(fault, routed)
}

// hopsByFaultKind lists, for each kind of packet loss, the components of a node's network that can cause it. The names
// are those of the hops in package explain.
var hopsByFaultKind = map[faultKind][]string{
	dropsAllInbound:  {"server", "port", "router", "route", "quota", "address pairs"},
	dropsAllOutbound: {"server", "port", "address pairs", "quota"},
}

// hopAtFault returns the first component of the node's network, such as its port or its route, that package explain has
// found faulty. It considers only components that can cause fault.kind, and returns nil if none is faulty.
func (d *diagnosis) hopAtFault(fault nodeFault) *explain.Hop {
	return d.faultyHop(fault.node, hopsByFaultKind[fault.kind])
}

// usesRouterRoute reports whether packets for the node's pods follow a static route of the router. If the router is not
// known, it checks whether the node's NetworkUnavailable condition has the reason RouteCreated.
func (d *diagnosis) usesRouterRoute(n *node, ipv6 bool) bool {
	cidr := n.podCIDR(firstInFamily(n.serverIPs, ipv6))
	if d.routesOff || !cidr.IsValid() {
		return false
	}
	if r := d.router(n, ipv6); r != nil {
		return len(r.table.To(cidr)) > 0
	}
	return slices.ContainsFunc(n.Status.Conditions, func(c v1.NodeCondition) bool {
		return c.Type == v1.NodeNetworkUnavailable && c.Reason == "RouteCreated"
	})
}

// senderHasAddressPair reports whether the sender's port has an allowed address pair for its pods' addresses. If so,
// the pods probably use no tunnel, because a tunnel needs no such pair.
func (d *diagnosis) senderHasAddressPair(p *path) bool {
	port, _ := d.port(p.from, p.ipv6())
	return port != nil && neutron.PairsCover(port.AddressPairs, hostPrefix(p.source()))
}

func (d *diagnosis) inboundLossCause(fault nodeFault, routed bool) Finding {
	n, p := fault.node, fault.paths[0]
	switch port, _ := d.port(n, p.ipv6()); {
	case d.onLink && fault.kind == dropsAllInbound:
		return onLinkUnreachableCause(n)
	case !routed && !d.onLink:
		return d.networkPluginCause(n)
	case port == nil:
		return Finding{Reason: DroppedOnTheWay,
			Cause: "Requests to the node's pods are lost, and the cloud's side could not be read. Most often no security group rule admits the cluster CIDR by prefix: " +
				"with OVN, a rule with a remote group admits no pods. Otherwise routes or address pairs are missing.",
			Fix: []text.Command{text.Commandf("underlay explain node %s", n.Name), "openstack security group rule list --ingress --long"}}
	default:
		return Finding{Reason: DroppedOnNode,
			Cause: "The security groups that can be read admit pods. A firewall on the node drops the requests, or the agent on its hypervisor has not applied the rules.",
			Fix:   []text.Command{text.Commandf("ssh %s sudo nft list ruleset", n.Name)}}
	}
}

func (d *diagnosis) networkPluginCause(n *node) Finding {
	return Finding{Reason: DroppedOnTheWay,
		Cause: "No route of the router is known for these pods, so the network plugin has to carry their packets. Its agent on the node does not work, " +
			"the security groups do not admit its tunnel, or port security drops the pods' addresses.",
		Fix: []text.Command{text.Commandf("kubectl get pods -A --field-selector spec.nodeName=%s", n.Name)}}
}

func (d *diagnosis) outboundLossCause(fault nodeFault, routed bool) Finding {
	n := fault.node
	firewall := text.Commandf("ssh %s sudo nft list ruleset", n.Name)
	port, _ := d.port(n, fault.paths[0].ipv6())
	switch {
	case d.onLink && fault.kind == dropsAllOutbound:
		return onLinkRoutesMissingCause(n)
	case !routed && !d.onLink:
		return d.networkPluginCause(n)
	case fault.kind == dropsOutboundRequests:
		return Finding{Reason: DroppedOnTheWay, Fix: []text.Command{"openstack security group rule list --egress --long", firewall},
			Cause: "The egress rules of the node's security groups, or a firewall on the node, do not let its pods open connections."}
	case port == nil:
		return Finding{Reason: DroppedOnTheWay, Fix: []text.Command{text.Commandf("underlay explain node %s", n.Name)},
			Cause: "Packets from the node's pods are lost, and the cloud's side could not be read. Most often its port lacks the allowed address pair for the pod CIDR."}
	}
	return Finding{Reason: DroppedOnTheWay, Fix: []text.Command{firewall, text.Commandf("openstack port show -c allowed_address_pairs %s", port.ID)},
		Cause: "Packets from the node's pods are lost, and the API shows no fault. The agent on its hypervisor has not applied the port's address pairs, or a firewall on the node drops them."}
}
