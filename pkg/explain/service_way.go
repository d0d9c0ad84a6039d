package explain

import (
	"maps"
	"net/netip"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	"underlay/internal/finding"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/snapshot"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/tree"
)

// way checks how the connections to one port of a Service get from the nodes that receive them to its pods.
type way struct {
	*serviceFacts
	port v1.ServicePort
	// entries are the nodes that pass connections on. direct: the load balancer sends to the pods itself.
	entries []*nodeFacts
	direct  bool
	// health has the results of the members' health checks, by address.
	health map[string]tree.Operating
	// checked has the hop of each flow at a port, since many pods share them.
	checked map[portFlow]Hop
	// These spare each pod a look at every entry.
	isEntry  sets.Set[*nodeFacts]
	cutOff   lazy[[]*nodeFacts]
	examples snapshot.Memo[gatePort, []*nodeFacts]
}

// gatePort is a port number behind a gate.
type gatePort struct {
	gate
	port int
}

type portFlow struct {
	portID, direction string
	remote            netip.Prefix
	ports             neutron.PortRange
}

// wayHop checks the way to each ready pod.
func (f *serviceFacts) wayHop(m *backends) Hop {
	switch {
	case f.served() && f.local() && !f.byPods():
		return none(hopWay, "not used, because each node forwards traffic only to its own pods")
	case f.endpoints.Err != nil:
		return uncheckedByError(hopWay, "the pods", f.endpoints.Err)
	case f.nodes.Err != nil:
		return unread(hopWay, f.nodes.Err)
	}
	var hops []Hop
	var hosts []string
	for _, port := range f.service.Spec.Ports {
		w, families := f.wayOf(port, m), m.families(keyOf(port))
		for _, t := range f.targets(port) {
			host, address := f.hosts[ptr.Deref(t.NodeName, "")], prefixOf(t.Address)
			used := !f.served() || families.Has(everywhere(address))
			switch {
			case !t.ready() || !used:
			case host != nil:
				hops, hosts = append(hops, w.to(host, address, t.Port)), append(hosts, host.node.Name)
			case f.served():
				hops = append(hops, unchecked(hopWay, t.Address+" is not on a node of this cluster"))
			}
		}
	}
	if len(hops) == 0 && f.served() && len(m.all) == 0 {
		return none(hopWay, "no members found")
	}
	if len(hops) == 0 {
		return none(hopWay, "there are no ready pods to check")
	}
	h := inParallel(hops)
	if h.State == OK {
		h.Evidence = f.describeReachablePods(len(distinct(hosts)))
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
	if !f.served() && ptr.Deref(f.service.Spec.InternalTrafficPolicy, "") == v1.ServiceInternalTrafficPolicyLocal {
		evidence += "; with internalTrafficPolicy Local, only for clients on those nodes"
	}
	return evidence
}

// families returns the address families of a port's members, each as the prefix of all its addresses.
func (ba *backends) families(key tree.Key) sets.Set[netip.Prefix] {
	all := sets.New[netip.Prefix]()
	for _, b := range Pointers(ba.all) {
		if b.key == key {
			all.Insert(everywhere(prefixOf(b.member.Address)))
		}
	}
	return all
}

func (f *serviceFacts) wayOf(port v1.ServicePort, m *backends) *way {
	w := &way{serviceFacts: f, port: port, direct: f.served() && port.NodePort == 0, health: m.healthAt(keyOf(port)), checked: map[portFlow]Hop{}}
	if f.served() {
		w.entries = f.hostsOf(m, func(b *backend) bool { return b.key == keyOf(port) && b.node != nil })
	} else {
		w.entries = lists.Map(slices.Sorted(maps.Keys(f.hosts)), func(name string) *nodeFacts { return f.hosts[name] })
	}
	w.isEntry = sets.New(w.entries...)
	return w
}

// to checks the way to one pod.
func (w *way) to(host *nodeFacts, pod netip.Prefix, port int) Hop {
	if w.staysOn(host) {
		return ok(hopWay)
	}
	hops := []Hop{ok(hopWay)}
	add := func(all ...Hop) {
		for _, h := range all {
			if h.State == Unknown && !snapshot.TimedOut(host.routers.Err) { // the path of a Service needs no right to read routers
				h = unchecked(hopWay, "the "+finding.Label(h.Hop)+" "+h.Evidence)
			}
			hops = append(hops, host.lift(hopWay, h))
		}
	}
	if !w.inHopOfNodes(host) {
		add(host.machine())
	}
	routed := host.servesPodCIDROf(pod)
	switch {
	case host.foreign():
		return unchecked(hopWay, host.node.Name+" is in another cloud or region")
	case routed && host.routed():
		add(host.forwarding(), host.routeHop([]netip.Prefix{pod}), host.pairsHop([]netip.Prefix{pod}), host.quotaHop())
	case routed && w.config.Route.UsesOnLink():
		add(host.onLinkTo(host.cidrOf(pod)), host.pairsHop([]netip.Prefix{pod}), host.quotaHop())
	case routed:
		add(host.pairsHop([]netip.Prefix{pod}), host.quotaHop())
	case host.owns(pod.Addr().String()): // it is in the node's network
		routed = true
	case w.config.Route.Present && w.direct:
		add(w.toUnroutedPod(host, pod))
	case w.config.Route.Present:
		add(host.ownIPAMHop(pod))
	case host.configAssumed:
		add(unchecked(hopWay, "cloud.conf could not be read"))
	}
	switch {
	case w.direct: // the hop of the security groups has that
	case routed && w.served():
		hops = append(hops, w.fromEntries(host, pod, port))
	default: // the packets are those of pods or tunnels
		add(host.exchange())
		hops = append(hops, w.entriesExchange(host))
	}
	return worst(append(hops, w.directReturn(host, pod))...)
}

// servesPodCIDROf reports whether the controller manager keeps a route or an address pair for a pod CIDR with the address.
func (f *nodeFacts) servesPodCIDROf(pod netip.Prefix) bool {
	return f.config.Route.Present && !f.config.Route.AllowClusterCIDR && f.cidrOf(pod).IsValid()
}

// ownIPAMHop checks the way to a pod whose address the network plugin did not take from the node's pod CIDRs.
func (f *nodeFacts) ownIPAMHop(pod netip.Prefix) Hop {
	switch {
	case f.usesClusterCIDR(f.node) && !f.outsideClusterCIDRs(pod):
		return f.pairsHop(nil)
	case f.passesWithoutRoute(pod):
		return ok(hopWay)
	}
	return unchecked(hopWay, "the address of a pod is not in the pod CIDR of its node: see underlay explain node "+f.node.Name)
}

// staysOn reports whether connections reach the pods of a node only through its own NodePort.
func (w *way) staysOn(host *nodeFacts) bool {
	return !w.direct && !slices.ContainsFunc(w.entries, func(n *nodeFacts) bool { return n != host })
}

// inHopOfNodes reports whether the hop of the nodes has checked a pod's node already.
func (w *way) inHopOfNodes(host *nodeFacts) bool {
	getsConnections := w.direct || w.isEntry.Has(host)
	return w.served() && getsConnections
}

// entriesExchange checks whether the nodes that pass connections on are part of the cluster's network.
func (w *way) entriesExchange(host *nodeFacts) Hop {
	cutOff := w.cutOff.get(func() []*nodeFacts {
		all := lists.Filter(w.entries, func(entry *nodeFacts) bool { return w.served() && entry.exchange().Faulty() })
		return all[:min(len(all), mostRefusals+1)]
	})
	hops := []Hop{ok(hopWay)}
	for _, entry := range cutOff {
		if entry != host {
			hops = append(hops, entry.lift(hopWay, entry.exchange()).degradedIf(true))
		}
	}
	return worst(hops...)
}

// entryKind is all that decides what becomes of the connections that an entry passes on.
type entryKind struct {
	filter           *neutron.Filter
	arrival          neutron.Verdict
	bare, routerDown bool
}

// exampleEntries returns a few entries of each kind, for the connections to a port number at a node.
func (w *way) exampleEntries(to *peer, port int) []*nodeFacts {
	return w.examples.Get(gatePort{gate{to.side(), w.filters[to.port.ID]}, port}, func() (examples []*nodeFacts) {
		taken := map[entryKind]int{}
		for _, entry := range w.entries {
			from := w.peerOf(entry.node.Name, to)
			if from == nil {
				continue
			}
			kind := entryKind{filter: w.filters[from.port.ID], bare: w.bare[from.port.ID], routerDown: entry.routed() && entry.forwarding().Faulty()}
			kind.arrival, _ = w.filters[to.port.ID].Check(w.arrival(from, port))
			taken[kind]++
			if taken[kind] <= mostRefusals+1 { // one of them may be the pod's own node
				examples = append(examples, entry)
			}
		}
		return examples
	})
}

// arrival is the flow from an entry, as the node of a pod sees it.
func (w *way) arrival(from *peer, port int) neutron.Flow {
	in := flowTo(keyOf(w.port).Transport, port, from.address)
	in.RemoteGroups = from.port.SecurityGroupIDs
	return in
}

// fromEntries checks the connections that other nodes pass on with their own address.
func (w *way) fromEntries(host *nodeFacts, pod netip.Prefix, port int) Hop {
	if w.groups.Err != nil {
		return unread(hopWay, w.groups.Err)
	}
	address, _ := host.nextHop(host.cidrOf(pod))
	to := first(w.peersOf[host.node.Name], func(p *peer) bool { return p.address == pod || p.address == prefixOf(address) })
	if to == nil { // the hop of the node says why
		return ok(hopWay)
	}
	hops := []Hop{}
	for _, entry := range w.exampleEntries(to, port) {
		if entry == host {
			continue
		}
		from := w.peerOf(entry.node.Name, to)
		in, out := w.arrival(from, port), flowTo(keyOf(w.port).Transport, port, pod)
		out.Direction, out.RemoteGroups = neutron.Egress, w.backend(to.port).GroupsOfPods(to.port)
		if pod == to.address {
			out.RemoteGroups = to.port.SecurityGroupIDs
		}
		h := w.passes(host, to, in, from.subnet)
		if h.Faulty() && w.bare[from.port.ID] && entry.exchange().Faulty() { // it has left the group that admits the nodes
			h = entry.lift(hopWay, entry.exchange())
		}
		if h.State == OK {
			h = w.passes(entry, from, out, w.destination(host, to, pod))
		}
		if h.State == OK && pod != to.address && entry.routed() && entry.forwarding().Faulty() {
			h = entry.lift(hopWay, entry.forwarding())
		}
		hops = append(hops, h)
	}
	if len(hops) == 0 {
		return ok(hopWay)
	}
	return inParallel(hops)
}

// destination is the CIDR that a rule for the packets to a pod should name.
func (w *way) destination(host *nodeFacts, at *peer, pod netip.Prefix) netip.Prefix {
	if pod == at.address {
		return at.subnet
	}
	return w.podRange(host.cidrOf(pod))
}

// passes checks a flow at the port of a node. The fix is the rule that the whole cluster needs, for source.
func (w *way) passes(node *nodeFacts, at *peer, f neutron.Flow, source netip.Prefix) Hop {
	v, failed := w.filters[at.port.ID].Check(f)
	switch v {
	case neutron.Admitted:
		return ok(hopWay)
	case neutron.Unseen:
		return unchecked(hopWay, unseenGroups)
	default:
	}
	key := portFlow{at.port.ID, failed.Direction, source, failed.Ports}
	if _, known := w.checked[key]; !known {
		wide := failed
		wide.Ports = neutron.AllPorts
		h := w.refusal(hopWay, at, wide, source, causeNodesIn)
		h.Evidence = w.refusal(hopWay, at, failed, source, causeNodesIn).Evidence
		w.checked[key] = node.lift(hopWay, h)
	}
	return w.checked[key]
}
