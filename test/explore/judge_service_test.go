package explore

import (
	"cmp"
	"slices"

	v1 "k8s.io/api/core/v1"

	simulator "underlay/sandbox/openstack"
	"underlay/test/explore/packet"
)

// judgeService: a Service is served as it asks, or something stands in the way and a Warning names it.
func (w *world) judgeService(n network, s *v1.Service) *breach {
	name, wish := key(s), w.wish(s)
	if !wish.served {
		if s.DeletionTimestamp != nil && (!w.cannotLeave(n, name) || !inError.namedIn(w.currentWarnings(s))) {
			return newBreach("Progress", "%s is not deleted", name)
		}
		return nil
	}
	obstacles := w.obstacles(n, s)
	// A guest whose ports are all taken holds nothing.
	refused := shown(s) == "" && all(wish.ports, obstacles.freeze) && !w.servesAt(n, name) && len(w.family(name)) > 1
	if r := w.record(name); w.keeps(n, name) && !shows(s, r.address) && !w.limited && !r.disturbed && !r.forged && !refused {
		return newBreach("Address", "%s shows %q, and has not given up %s", name, shown(s), r.address)
	}
	if w.lostIPv6(n, s) {
		return newBreach("Address", "%s has not given up its IPv6 address %s", name, w.record(name).address6)
	}
	named := obstacles.named(w.currentWarnings(s))
	if named.block(changes, everything) { // such an obstacle may hide the others
		return w.judgeServed(n, s, obstacles)
	}
	if len(n.Nodes) == 0 && waitsForNodes(s) {
		return w.judgeServed(n, s, obstacles)
	}
	for _, o := range slices.Concat(unreadable(s), refusedValues(s)) {
		if !o.namedIn(w.currentWarnings(s)) {
			return unnamed(s, o)
		}
	}
	unexplained := w.judgeServed(n, s, named)
	if unexplained == nil || w.judgeServed(n, s, nil) == nil {
		return nil
	}
	if fault := w.judgeServed(n, s, obstacles); fault != nil {
		return fault
	}
	b := unnamed(s, slices.DeleteFunc(obstacles, func(o obstacle) bool { return o.namedIn(w.currentWarnings(s)) })...)
	b.text += "; " + unexplained.text
	return b
}

// lostIPv6 reports whether a dual-stack Service is entitled to an IPv6 address that it no longer shows.
func (w *world) lostIPv6(n network, s *v1.Service) bool {
	r := w.record(key(s))
	hadBoth := r.address6 != "" && len(s.Spec.IPFamilies) > 1 && shows(s, r.address)
	entitled := w.keeps(n, key(s)) && !r.disturbed && !r.forged
	return hadBoth && entitled && !shows(s, r.address6)
}

// judgeServed: the address and each port are as the Service asks, except for what the obstacles excuse.
func (w *world) judgeServed(n network, s *v1.Service, obstacles obstacles) *breach {
	name, wish, address := key(s), w.wish(s), shown(s)
	b := n.balancerAt(address)
	switch {
	case obstacles.block(everything):
		return nil
	case b == nil && obstacles.block(placement, changes, onePort) && !w.servesAt(n, name):
		return nil
	case b == nil && w.record(name).disturbed && obstacles.block(placement, changes) && n.floatingIP(address) != nil:
		return nil // its floating IP is detached, and still its own
	case address == "":
		return newBreach("Progress", "%s shows no address", name)
	case b == nil:
		return newBreach("Address", "%s shows %s, where no load balancer is", name, address)
	case w.keptInError(s, b): // its ports are judged like any others
	case failed(partsOf(name, b)) != "" && (!all(wish.ports, obstacles.freeze) || b.ProvisioningStatus == "ERROR" && !w.invalid(s) && w.record(name).shares == ""):
		return newBreach("Progress", "%s of %s stays in ERROR", failed(partsOf(name, b)), name)
	}
	unserved := all(wish.ports, obstacles.freeze) && len(partsOf(name, b).Listeners) == 0
	if fault := w.judgeAddress(n, s, b); fault != nil && !obstacles.block(placement, changes) && !unserved {
		return fault
	}
	// Source ranges that are all of another family ask for an address of that family.
	translated := len(wish.ranges) > 0 && !slices.ContainsFunc(wish.ranges, wish.hasFamilyOf)
	for _, family := range wish.families {
		if !translated && n.balancerAt(shownIn(s, family)) != b && !obstacles.block(oneFamily, changes) {
			return newBreach("Progress", "%s shows no %s address of its load balancer", name, family)
		}
	}
	for _, port := range wish.ports {
		l := listenerAt(b, port.Protocol, int(port.Port))
		blocked := obstacles.freeze(port)
		var fault *breach
		switch {
		case blocked && !holds(name, l):
		case l == nil:
			fault = newBreach("Progress", "%s has no listener for %s", name, portName(port))
		case !blocked:
			fault = cmp.Or(w.judgeListener(s, port, l), w.judgeMembers(n, s, port, obstacles))
		case !w.record(name).disturbed:
			fault = w.judgeMembers(n, s, port, obstacles)
		}
		if fault != nil {
			return fault
		}
	}
	return nil
}

// keptInError reports whether a load balancer (nil: none) takes no change, shows that it serves, and a Warning says that
// it is kept.
func (w *world) keptInError(s *v1.Service, b *simulator.LoadBalancerState) bool {
	if !w.stuck(b) {
		return false
	}
	warning := obstacle{reasons: inError.reasons, words: []string{b.ID + ") is in ERROR; Underlay keeps it", b.ID + ") does not accept updates; Underlay keeps it"}}
	return b.OperatingStatus != "OFFLINE" && warning.namedIn(w.currentWarnings(s))
}

// servesAt reports whether the Service is entitled to an address at which it has a listener.
func (w *world) servesAt(n network, name string) bool {
	b := n.balancerAt(w.record(name).address)
	return b != nil && w.keeps(n, name) && slices.ContainsFunc(b.Listeners, func(l simulator.ListenerState) bool { return holds(name, &l) })
}

// partsOf returns a load balancer with the parts of one Service only.
func partsOf(name string, b *simulator.LoadBalancerState) *simulator.LoadBalancerState {
	own := *b
	own.Listeners = slices.DeleteFunc(slices.Clone(b.Listeners), func(l simulator.ListenerState) bool { return !holds(name, &l) })
	own.Pools = slices.DeleteFunc(slices.Clone(b.Pools), func(p simulator.PoolState) bool { return serviceIn(p.Name) != name })
	return &own
}

// judgeAddress: the address is of the kind that the Service asks for. Only the owner of a load balancer gives it a
// floating IP, and only while no internal Service is on it.
func (w *world) judgeAddress(n network, s *v1.Service, b *simulator.LoadBalancerState) *breach {
	name, wish, address := key(s), w.wish(s), shown(s)
	shares := w.record(name).shares
	switch {
	case wish.address != "" && !shows(s, wish.address):
		return newBreach("Progress", "%s shows %s, and asks for %s", name, address, wish.address)
	case wish.internal && public(address):
		return newBreach("Exposure", "%s is internal, and shows %s", name, address)
	case !wish.internal && !ipv6(address) && !public(address) && (serviceIn(b.Name) == name || n.floatingIPOf(b) != nil):
		return newBreach("Progress", "%s is external, and shows %s", name, address)
	case n.balancer(shares) != nil && shares != b.ID && s.Annotations[idKey] == shares:
		return newBreach("Progress", "%s is not on the load balancer that it names", name)
	}
	return nil
}

func (w *world) judgeListener(s *v1.Service, port v1.ServicePort, l *simulator.ListenerState) *breach {
	want := wishOf(s).listener(port.Protocol, int(port.Port), w.onOVN(s))
	switch {
	case l.Protocol != want:
		return newBreach("Progress", "the listener of %s for %s is %s, not %s", key(s), portName(port), l.Protocol, want)
	case want == "TERMINATED_HTTPS" && w.serialOf(l.TLSContainerRef) != w.certificates[s.Namespace]:
		return newBreach("Progress", "%s does not serve the certificate of its Secret", key(s))
	}
	return nil
}

// judgeMembers: each client that the Service wants reaches the right nodes or pods, and no packet is lost.
func (w *world) judgeMembers(n network, s *v1.Service, port v1.ServicePort, obstacles obstacles) *breach {
	name, want := key(s), w.backends(n, s)
	// Without any pod, no choice of nodes is right.
	idle := wishOf(s).local && !wishOf(s).pods && w.onOVN(s) && len(w.podsOf(name)) == 0
	if obstacles.block(members) || idle {
		return nil
	}
	// A Service that cannot be changed need not open anything new, nor follow its own NodePorts.
	frozen := obstacles.freeze(port)
	// With the policy Local and without any pod, no member could answer.
	hopeless := w.wish(s).local && w.onOVN(s) && !slices.ContainsFunc(n.Nodes, func(node v1.Node) bool { return n.HasPod(node.Name, s) })
	if pool := partsAt(n.balancerAt(shown(s)), port).pool; pool != nil {
		for _, m := range pool.Members {
			if w.disabled[m.Address] && !m.AdminStateUp {
				want.excuse(n.Deliver(packet.Packet{To: m.Address}).Node)
			}
		}
	}
	for _, p := range w.wantedPackets(n, s, port) {
		fate := n.Send(p)
		if frozen && !slices.ContainsFunc(fate.Paths, packet.Path.Arrives) {
			continue
		}
		var got []string
		for _, path := range fate.Paths {
			end := cmp.Or(path.Pod, path.Node)
			switch {
			case path.Arrives() && path.Service != name:
				return newBreach("Address", "%s arrives at %s", flow{p, name}, path.Service)
			case path.Service != name && path.Lost != "" || !slices.Contains(want.may, end):
				return newBreach("Progress", "%s has the stale member %s", name, path.Member)
			case path.Lost != "" && path.Lost != packet.NotForwarded && !path.Down && !frozen && !hopeless:
				return newBreach("Progress", "%s is lost at %s: %s", flow{p, name}, end, path.Lost)
			case path.Arrives():
				got = append(got, end)
			}
			if pod := find(n.Pods, func(pod *v1.Pod) bool { return pod.Name == path.Pod }); pod != nil && path.Arrives() && !packet.Has(pod, v1.PodReady) && !obstacles.holdGates() {
				return newBreach("Progress", "pod %s is a member, and its gate stays closed", pod.Name)
			}
		}
		if fault := w.judgeChoice(n, s, fate, want.excused); fault != nil {
			return fault
		}
		unreached := slices.DeleteFunc(slices.Clone(want.must), func(end string) bool { return slices.Contains(got, end) })
		if len(unreached) > want.spare() {
			return newBreach("Progress", "%s reaches %v, not %d of %v %s", flow{p, name}, got, len(want.must)-want.spare(), want.must, fate.Dropped)
		}
		if want.some && len(got) == 0 {
			return newBreach("Progress", "%s reaches nothing, although a node could serve it", flow{p, name})
		}
	}
	return nil
}

// wantedPackets returns a packet for a port from each client that the Service admits, to each address that it shows.
func (w *world) wantedPackets(n network, s *v1.Service, port v1.ServicePort) []packet.Packet {
	var wanted []packet.Packet
	for _, ingress := range s.Status.LoadBalancer.Ingress {
		for _, client := range clientsOf(ingress.IP) {
			p := packet.Packet{From: client, To: ingress.IP, Protocol: port.Protocol, Port: int(port.Port)}
			if p.To != foreignAddress && w.wish(s).admits(p) && !w.mayShutOut(n, flow{p, key(s)}) {
				wanted = append(wanted, p)
			}
		}
	}
	return wanted
}

// backends are the names of the nodes or pods that must get a Service's packets, and of those that may be members.
type backends struct {
	must, may []string
	// limit is the limit of members, or 0.
	limit int
	// some: at least one must get packets.
	some bool
	// excused are the nodes whose members a hand has disabled.
	excused []string
}

// spare returns how many of must the limit leaves out. A disabled member keeps its place, even on a cordoned node.
func (b *backends) spare() int {
	if b.limit == 0 {
		return 0
	}
	return max(0, len(b.must)+len(b.excused)-b.limit)
}

// excuse lets a node ("": none) go without packets.
func (b *backends) excuse(node string) {
	if node != "" {
		b.must = slices.DeleteFunc(slices.Clone(b.must), func(name string) bool { return name == node })
		b.some, b.excused = false, append(b.excused, node)
	}
}

// eligible returns the nodes that are selected and not excluded.
func (w *world) eligible(n network, s *v1.Service) []v1.Node {
	selector := wishOf(s).selector
	return slices.DeleteFunc(slices.Clone(n.Nodes), func(node v1.Node) bool {
		return excluded(&node) || selector != "" && selector != "pool="+node.Labels["pool"]
	})
}

func (w *world) backends(n network, s *v1.Service) backends {
	var b backends
	wish := w.wish(s)
	if wish.pods {
		for _, pod := range n.Pods {
			if packet.Selects(s, &pod) {
				b.must = append(b.must, pod.Name)
			}
		}
		b.may = b.must
		return b
	}
	eligible := w.eligible(n, s)
	b.may = namesOf(eligible, anyNode)
	if wish.local {
		b.must = namesOf(eligible, func(node *v1.Node) bool { return n.HasPod(node.Name, s) && w.stalled[node.Name] == nil })
		b.some = len(b.must) > 0
		return b
	}
	b.must = namesOf(eligible, w.usable)
	b.limit = wish.limit
	// Nothing tells which of the nodes that are not Ready can forward.
	stalled := namesOf(eligible, func(node *v1.Node) bool { return w.stalled[node.Name] != nil })
	b.some = find(eligible, nodeReady) != nil || len(eligible) > 0 && len(stalled) == 0
	return b
}
