package explain

import (
	"maps"
	"net/netip"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	"underlay/cli/finding"
	"underlay/cli/snapshot"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/tree"
)

// nodeToPodCheck checks the traffic for one port of a Service, from the nodes that receive it to the pods.
type nodeToPodCheck struct {
	*serviceFacts
	port v1.ServicePort
	// entryNodes are the entry nodes, which receive connections and forward them to the pods. direct is true if the load
	// balancer sends to the pods directly.
	entryNodes []*nodeFacts
	direct     bool
	// health has the results of the members' health checks, by address.
	health map[string]tree.Operating
	// checked caches the result for each flow at a Neutron port, because many pods share the same flows.
	checked map[portFlow]Hop
	// These fields avoid a loop over all entry nodes for each pod.
	isEntry         sets.Set[*nodeFacts]
	isolatedEntries lazy[[]*nodeFacts]
	samples         snapshot.Memo[filterPortKey, []*nodeFacts]
}

// filterPortKey is the key of the cache of example nodes. It identifies a TCP or UDP port on the nodes that have the same
// network and security groups.
type filterPortKey struct {
	filterKey
	port int
}

type portFlow struct {
	portID, direction string
	remote            netip.Prefix
	ports             neutron.PortRange
}

// nodeToPodHop checks whether traffic can get from the nodes that receive it to each ready pod.
func (f *serviceFacts) nodeToPodHop(m *backends) Hop {
	switch {
	case f.managesBalancer() && f.hasLocalPolicy() && !f.usesPodMembers():
		return none(hopNodeToPod, "not used, because each node forwards traffic only to its own pods")
	case f.endpoints.Err != nil:
		return uncheckedByError(hopNodeToPod, "the pods", f.endpoints.Err)
	case f.nodes.Err != nil:
		return unknownUnlessDenied(hopNodeToPod, f.nodes.Err)
	}
	var hops []Hop
	var hosts []string
	for _, port := range f.service.Spec.Ports {
		w, families := f.newNodeToPodCheck(port, m), m.families(keyOf(port))
		for _, t := range f.targets(port) {
			host, address := f.hosts[ptr.Deref(t.NodeName, "")], parsePrefix(t.Address)
			used := !f.managesBalancer() || families.Has(allAddresses(address))
			switch {
			case !t.ready() || !used:
			case host != nil:
				hops, hosts = append(hops, w.toPod(host, address, t.Port)), append(hosts, host.node.Name)
			case f.managesBalancer():
				hops = append(hops, unchecked(hopNodeToPod, t.Address+" is not on a node of this cluster"))
			}
		}
	}
	if len(hops) == 0 && f.managesBalancer() && len(m.all) == 0 {
		return none(hopNodeToPod, "no members found")
	}
	if len(hops) == 0 {
		return none(hopNodeToPod, "there are no ready pods to check")
	}
	h := mergeParallel(hops)
	if h.State == OK {
		h.Evidence = f.describeReachablePods(len(sortedUnique(hosts)))
	}
	return h
}

func (f *serviceFacts) describeReachablePods(nodes int) string {
	evidence := "pods are reachable on " + step.Count(nodes, "node")
	switch {
	case f.config.Route.UsesOnLink():
		evidence += ", if the nodes have their on-link routes"
	case !f.config.Route.Present || f.config.Route.AddressPairsOnly:
		evidence += ", if the network plugin works"
	}
	if !f.managesBalancer() && ptr.Deref(f.service.Spec.InternalTrafficPolicy, "") == v1.ServiceInternalTrafficPolicyLocal {
		evidence += "; with internalTrafficPolicy Local, only for clients on those nodes"
	}
	return evidence
}

// families returns the address families of a port's members, as 0.0.0.0/0 and ::/0.
func (ba *backends) families(key tree.Key) sets.Set[netip.Prefix] {
	all := sets.New[netip.Prefix]()
	for _, b := range lists.Pointers(ba.all) {
		if b.key == key {
			all.Insert(allAddresses(parsePrefix(b.member.Address)))
		}
	}
	return all
}

func (f *serviceFacts) newNodeToPodCheck(port v1.ServicePort, m *backends) *nodeToPodCheck {
	w := &nodeToPodCheck{serviceFacts: f, port: port, direct: f.managesBalancer() && port.NodePort == 0, health: m.healthAt(keyOf(port)), checked: map[portFlow]Hop{}}
	if f.managesBalancer() {
		w.entryNodes = f.hostsOf(m, func(b *backend) bool { return b.key == keyOf(port) && b.node != nil })
	} else {
		w.entryNodes = lists.Map(slices.Sorted(maps.Keys(f.hosts)), func(name string) *nodeFacts { return f.hosts[name] })
	}
	w.isEntry = sets.New(w.entryNodes...)
	return w
}

// toPod checks whether traffic can reach one pod, which runs on host.
func (w *nodeToPodCheck) toPod(host *nodeFacts, pod netip.Prefix, port int) Hop {
	if w.isOnlyEntryNode(host) {
		return ok(hopNodeToPod)
	}
	hops := []Hop{ok(hopNodeToPod)}
	add := func(all ...Hop) {
		for _, h := range all {
			// Checking a Service must not require the permission to read routers, so only a timeout leaves the hop Unknown.
			if h.State == Unknown && !snapshot.TimedOut(host.routers.Err) {
				h = unchecked(hopNodeToPod, "the "+finding.Label(h.Hop)+" "+h.Evidence)
			}
			hops = append(hops, host.asHop(hopNodeToPod, h))
		}
	}
	if !w.checkedByNodesHop(host) {
		add(host.cachedMachineHop())
	}
	routed := host.servesPodCIDROf(pod)
	switch {
	case host.inOtherCloud():
		return unchecked(hopNodeToPod, host.node.Name+" is in another cloud or region")
	case routed && host.usesRouter():
		add(host.cachedRouterHop(), host.routeHop([]netip.Prefix{pod}), host.pairsHop([]netip.Prefix{pod}), host.quotaHop())
	case routed && w.config.Route.UsesOnLink():
		add(host.onLinkTo(host.cidrOf(pod)), host.pairsHop([]netip.Prefix{pod}), host.quotaHop())
	case routed:
		add(host.pairsHop([]netip.Prefix{pod}), host.quotaHop())
	case host.ownsAddress(pod.Addr().String()): // the pod uses the host network
		routed = true
	case w.config.Route.Present && w.direct:
		add(w.toUnroutedPod(host, pod))
	case w.config.Route.Present:
		add(host.ownIPAMHop(pod))
	case host.configAssumed:
		add(unchecked(hopNodeToPod, "cloud.conf could not be read"))
	}
	switch {
	case w.direct: // groupsHop checks the traffic from the load balancer
	case routed && w.managesBalancer():
		hops = append(hops, w.forwardedTrafficHop(host, pod, port))
	default: // the packets come from pods or travel in a tunnel
		add(host.cachedGroupsHop())
		hops = append(hops, w.entryNodesHop(host))
	}
	return mergeWorst(append(hops, w.podFamilyHop(pod), w.directServerReturnHop(host, pod))...)
}

// servesPodCIDROf reports whether the pod's address is in a pod CIDR for which the controller manager maintains a route
// or an allowed address pair.
func (f *nodeFacts) servesPodCIDROf(pod netip.Prefix) bool {
	return f.config.Route.Present && !f.config.Route.AllowClusterCIDR && f.cidrOf(pod).IsValid()
}

// ownIPAMHop checks whether traffic can reach a pod whose address the network plugin did not take from the node's pod
// CIDRs.
func (f *nodeFacts) ownIPAMHop(pod netip.Prefix) Hop {
	switch {
	case f.usesClusterCIDR(f.node) && !f.outsideClusterCIDRs(pod):
		return f.pairsHop(nil)
	case f.passesWithoutRoute(pod):
		return ok(hopNodeToPod)
	}
	return unchecked(hopNodeToPod, "the address of a pod is not in the pod CIDR of its node: see underlay explain node "+f.node.Name)
}

// isOnlyEntryNode reports whether host is the only entry node, so that connections to its pods never pass between nodes.
func (w *nodeToPodCheck) isOnlyEntryNode(host *nodeFacts) bool {
	return !w.direct && !slices.ContainsFunc(w.entryNodes, func(n *nodeFacts) bool { return n != host })
}

// checkedByNodesHop reports whether nodesHop has already checked a pod's node.
func (w *nodeToPodCheck) checkedByNodesHop(host *nodeFacts) bool {
	getsConnections := w.direct || w.isEntry.Has(host)
	return w.managesBalancer() && getsConnections
}

// entryNodesHop checks whether the security groups of the entry nodes allow traffic to and from the other nodes.
func (w *nodeToPodCheck) entryNodesHop(host *nodeFacts) Hop {
	cutOff := w.isolatedEntries.get(func() []*nodeFacts {
		all := lists.Filter(w.entryNodes, func(entry *nodeFacts) bool { return w.managesBalancer() && entry.cachedGroupsHop().Faulty() })
		return all[:min(len(all), maxBlockedFlows+1)]
	})
	hops := []Hop{ok(hopNodeToPod)}
	for _, entry := range cutOff {
		if entry != host {
			hops = append(hops, entry.asHop(hopNodeToPod, entry.cachedGroupsHop()).degradedIf(true))
		}
	}
	return mergeWorst(hops...)
}

// entryKind has the properties of an entry node that decide whether the connections that it forwards arrive. Nodes of
// the same kind have the same result.
type entryKind struct {
	filter           *neutron.Filter
	arrival          neutron.Passage
	bare, routerDown bool
}

// sampleEntryNodes returns a few entry nodes of each entryKind, so that not every node has to be checked. to and port are
// the destination of the connections.
func (w *nodeToPodCheck) sampleEntryNodes(to *peer, port int) []*nodeFacts {
	return w.samples.Get(filterPortKey{filterKey{to.side(), w.filters[to.port.ID]}, port}, func() (examples []*nodeFacts) {
		taken := map[entryKind]int{}
		for _, entry := range w.entryNodes {
			from := w.peerOf(entry.node.Name, to)
			if from == nil {
				continue
			}
			kind := entryKind{filter: w.filters[from.port.ID], bare: w.lacksUserGroups[from.port.ID], routerDown: entry.usesRouter() && entry.cachedRouterHop().Faulty()}
			kind.arrival = w.filters[to.port.ID].CheckConnections(w.ingressFlow(from, port), w.asPeer(from)).Passage
			taken[kind]++
			if taken[kind] <= maxBlockedFlows+1 { // one of them may be the pod's own node
				examples = append(examples, entry)
			}
		}
		return examples
	})
}

// ingressFlow returns the ingress flow that the pod's node receives from an entry node.
func (w *nodeToPodCheck) ingressFlow(from *peer, port int) neutron.Flow {
	return flowTo(keyOf(w.port).Transport, port, from.address)
}

// forwardedTrafficHop checks the connections that other nodes forward to the pod with their own address as the source.
func (w *nodeToPodCheck) forwardedTrafficHop(host *nodeFacts, pod netip.Prefix, port int) Hop {
	if w.groups.Err != nil {
		return unknownUnlessDenied(hopNodeToPod, w.groups.Err)
	}
	address, _ := host.nextHop(host.cidrOf(pod))
	to := first(w.peersOf[host.node.Name], func(p *peer) bool { return p.address == pod || p.address == parsePrefix(address) })
	if to == nil { // the node's own checks report the cause
		return ok(hopNodeToPod)
	}
	hops := []Hop{}
	for _, entry := range w.sampleEntryNodes(to, port) {
		if entry == host {
			continue
		}
		from := w.peerOf(entry.node.Name, to)
		in, out := w.ingressFlow(from, port), flowTo(keyOf(w.port).Transport, port, pod)
		out.Direction = neutron.Egress
		h := w.flowHop(host, to, from, in, from.subnet)
		// The likely cause is that the entry node was removed from the security group that allows traffic between nodes.
		if h.Faulty() && w.lacksUserGroups[from.port.ID] && entry.cachedGroupsHop().Faulty() {
			h = entry.asHop(hopNodeToPod, entry.cachedGroupsHop())
		}
		if h.State == OK {
			h = w.flowHop(entry, from, to, out, w.egressCIDR(host, to, pod))
		}
		if h.State == OK && pod != to.address && entry.usesRouter() && entry.cachedRouterHop().Faulty() {
			h = entry.asHop(hopNodeToPod, entry.cachedRouterHop())
		}
		hops = append(hops, h)
	}
	if len(hops) == 0 {
		return ok(hopNodeToPod)
	}
	return mergeParallel(hops)
}

// egressCIDR returns the CIDR to use in an egress rule for the packets to a pod.
func (w *nodeToPodCheck) egressCIDR(host *nodeFacts, at *peer, pod netip.Prefix) netip.Prefix {
	if pod == at.address {
		return at.subnet
	}
	return w.podRange(host.cidrOf(pod))
}

// flowHop checks whether the security groups of a node's port allow a flow with another node. The fix allows all ports for the
// CIDR source, because the whole cluster needs that rule and not only this Service.
func (w *nodeToPodCheck) flowHop(node *nodeFacts, at, other *peer, f neutron.Flow, source netip.Prefix) Hop {
	flow := w.filters[at.port.ID].CheckConnections(f, w.asPeer(other))
	if flow.Passage == neutron.Open {
		return ok(hopNodeToPod)
	}
	key := portFlow{at.port.ID, flow.Direction, source, flow.Ports}
	if _, known := w.checked[key]; !known {
		wide := flow
		wide.Ports = neutron.AllPorts
		h := w.closedFlowHop(hopNodeToPod, at, wide, source)
		h.Evidence = w.closedFlowHop(hopNodeToPod, at, flow, source).Evidence
		w.checked[key] = node.asHop(hopNodeToPod, h)
	}
	return w.checked[key]
}
