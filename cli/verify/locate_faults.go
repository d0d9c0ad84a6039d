package verify

import (
	"cmp"
	"slices"

	"underlay/internal/lists"
)

// faultKind says which packets of a node's pods are lost. If two kinds explain the same paths, the one with the lower
// value is more likely.
type faultKind int

const (
	// dropsInboundRequests means that no request arrives at the node's pods, but replies to their own requests do. So the
	// routing works, and a stateful filter drops the requests.
	dropsInboundRequests faultKind = iota
	// dropsAllInbound means that no packet from other nodes arrives at the node's pods.
	dropsAllInbound
	// dropsAllOutbound means that no packet from the node's pods arrives at other nodes.
	dropsAllOutbound
	// dropsOutboundRequests means that the replies of the node's pods arrive at other nodes, but their requests do not.
	dropsOutboundRequests
)

// nodeFault is a fault of one node, with the failed paths that it explains.
type nodeFault struct {
	node  *node
	kind  faultKind
	paths []*path
}

// deliveredTraffic records whether any request or reply has arrived at a node's pods (requestIn, replyIn), and whether
// any from its pods has arrived at another node (requestOut, replyOut).
type deliveredTraffic struct{ requestIn, replyIn, requestOut, replyOut bool }

// locateFaults finds a small set of node faults that explains the failed paths, and also returns the failed paths that no
// fault explains. All paths must be between different nodes and in one address family. reachesNodes is true for the nodes
// whose pods have reached the address of another node.
func locateFaults(paths []*path, reachesNodes map[*node]bool) (faults []nodeFault, unexplained []*path) {
	passed := map[*node]*deliveredTraffic{}
	for _, p := range paths {
		passed[p.from], passed[p.to] = cmp.Or(passed[p.from], &deliveredTraffic{}), cmp.Or(passed[p.to], &deliveredTraffic{})
		if !p.allProtocolsFailed() || p.requestArrived {
			passed[p.from].requestOut, passed[p.to].requestIn = true, true
		}
		if !p.allProtocolsFailed() {
			passed[p.to].replyOut, passed[p.from].replyIn = true, true
		}
	}
	type faultKey struct {
		node *node
		kind faultKind
	}
	var suspects []*nodeFault
	known := map[faultKey]*nodeFault{}
	failed := lists.Filter(paths, (*path).allProtocolsFailed)
	for _, p := range failed {
		for _, s := range possibleFaults(p, passed) {
			key := faultKey{s.node, s.kind}
			if known[key] == nil {
				known[key] = &s
				suspects = append(suspects, &s)
			}
			known[key].paths = append(known[key].paths, p)
		}
	}
	// On a path between two pods, a missing route to one node looks the same as a missing address pair on the other node.
	// But only the missing pair also keeps the node's pods from reaching the addresses of other nodes. So a fault with
	// that symptom ranks first.
	rank := func(fault *nodeFault) int {
		if fault.kind == dropsAllOutbound && !reachesNodes[fault.node] && len(reachesNodes) > 0 {
			return -1
		}
		return int(fault.kind)
	}
	slices.SortStableFunc(suspects, func(a, b *nodeFault) int { return cmp.Or(len(b.paths)-len(a.paths), rank(a)-rank(b)) })
	explained := map[*path]int{}
	count := func(fault *nodeFault, by int) {
		for _, p := range fault.paths {
			explained[p] += by
		}
	}
	var chosen []*nodeFault
	for _, fault := range suspects {
		if slices.ContainsFunc(fault.paths, func(p *path) bool { return explained[p] == 0 }) {
			chosen = append(chosen, fault)
			count(fault, 1)
		}
	}
	// Drop each fault whose paths are all explained by other faults. A healthy node between broken ones can have more
	// failed paths than any of them, and would otherwise be reported.
	for _, fault := range chosen {
		if slices.ContainsFunc(fault.paths, func(p *path) bool { return explained[p] == 1 }) {
			faults = append(faults, *fault)
		} else {
			count(fault, -1)
		}
	}
	return faults, lists.Filter(failed, func(p *path) bool { return explained[p] == 0 })
}

// possibleFaults returns the faults that would explain a failed path, and that no other path disproves.
func possibleFaults(p *path, passed map[*node]*deliveredTraffic) []nodeFault {
	sender, receiver := p.from, p.to // the two ends of the packet that was lost
	if p.requestArrived {
		sender, receiver = receiver, sender
	}
	var all []nodeFault
	switch in := passed[receiver]; {
	case !in.requestIn && !in.replyIn:
		all = append(all, nodeFault{node: receiver, kind: dropsAllInbound})
	case !in.requestIn && !p.requestArrived:
		all = append(all, nodeFault{node: receiver, kind: dropsInboundRequests})
	}
	switch out := passed[sender]; {
	case !out.requestOut && !out.replyOut:
		all = append(all, nodeFault{node: sender, kind: dropsAllOutbound})
	case !out.requestOut && !p.requestArrived:
		all = append(all, nodeFault{node: sender, kind: dropsOutboundRequests})
	}
	return all
}

// nodeFaults runs locateFaults for each address family. It leaves out the nodes whose own pods cannot reach each other.
func (o *observation) nodeFaults() (all []nodeFault, unexplained []*path) {
	broken := map[*node]bool{}
	for _, p := range o.podPaths {
		broken[p.from] = broken[p.from] || p.sameNode() && p.allProtocolsFailed()
	}
	for _, ipv6 := range []bool{false, true} {
		between := func(p *path) bool { return p.ipv6() == ipv6 && !p.sameNode() && !broken[p.from] && !broken[p.to] }
		reachesNodes := map[*node]bool{}
		for _, p := range lists.Filter(o.nodePaths, func(p *path) bool { return between(p) && !p.nodeUnreachable() }) {
			reachesNodes[p.from] = true
		}
		faults, rest := locateFaults(lists.Filter(o.podPaths, between), reachesNodes)
		all, unexplained = append(all, faults...), append(unexplained, rest...)
	}
	return all, unexplained
}

// nodesToExplain returns the nodes to pass to the Explainer. suspects are the nodes that are not ready or have a fault,
// and should be passed first. peers are the other nodes at either end of a failed path.
func (o *observation) nodesToExplain() (suspects, peers []*node) {
	asked := map[*node]bool{}
	ask := func(into *[]*node, n *node) {
		if !asked[n] {
			asked[n] = true
			*into = append(*into, n)
		}
	}
	for _, n := range lists.Filter(o.nodes, func(n *node) bool { return !n.ready() }) {
		ask(&suspects, n)
	}
	faults, _ := o.nodeFaults()
	for _, fault := range faults {
		ask(&suspects, fault.node)
	}
	for _, p := range slices.Concat(
		lists.Filter(o.podPaths, (*path).allProtocolsFailed),
		lists.Filter(o.nodePaths, (*path).nodeUnreachable),
		lists.Filter(o.hostPaths, (*path).allProtocolsFailed),
	) {
		ask(&peers, p.from)
		ask(&peers, p.to)
	}
	return suspects, peers
}
