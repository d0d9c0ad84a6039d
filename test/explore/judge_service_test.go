package explore

import (
	"cmp"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	simulator "underlay/sandbox/openstack"
	"underlay/test/explore/packet"
)

// judgeService: a Service is served as it asks, or something stands in the way and a Warning names it.
func (w *world) judgeService(n network, s *v1.Service) *breach {
	name, wish := key(s), wishOf(s)
	if !wish.served {
		if s.DeletionTimestamp != nil && (!w.cannotLeave(n, name) || len(w.warnings[s.UID]) == 0) {
			return newBreach("Progress", "%s is not deleted", name)
		}
		return nil
	}
	obstacles := w.obstacles(n, s)
	// A guest whose ports are all taken holds nothing.
	refused := shown(s) == "" && all(wish.ports, obstacles.freeze) && !w.servesAt(n, name) && len(w.family(name)) > 1
	if r := w.record(name); w.keeps(n, name) && shown(s) != r.address && !w.limited && !r.disturbed && !r.forged && !refused {
		return newBreach("Address", "%s shows %q, and has not given up %s", name, shown(s), r.address)
	}
	fault := w.judgeServed(n, s, nil)
	switch {
	case fault == nil && !wish.invalid:
		return nil
	case len(obstacles) == 0:
		return fault
	case !slices.ContainsFunc(obstacles, func(o obstacle) bool { return o.namedIn(w.warnings[s.UID]) }):
		b := newBreach("Truth", "no Warning of %s names the cause: %v", name, obstacles)
		b.kind += strings.Trim(obstacles[0].words[0], ".0123456789")
		return b
	}
	return w.judgeServed(n, s, obstacles)
}

// judgeServed: the address and each port are as the Service asks, except for what the obstacles excuse.
func (w *world) judgeServed(n network, s *v1.Service, obstacles obstacles) *breach {
	name, wish, address := key(s), wishOf(s), shown(s)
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
	warning := obstacle{words: []string{b.ID + ") is in ERROR; Underlay keeps it", b.ID + ") takes no change any more; Underlay keeps it"}}
	return b.OperatingStatus != "OFFLINE" && warning.namedIn(w.warnings[s.UID])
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
	name, wish, address := key(s), wishOf(s), shown(s)
	shares := w.record(name).shares
	switch {
	case wish.address != "" && wish.address != address:
		return newBreach("Progress", "%s shows %s, and asks for %s", name, address, wish.address)
	case wish.internal && public(address):
		return newBreach("Exposure", "%s is internal, and shows %s", name, address)
	case !wish.internal && !public(address) && (serviceIn(b.Name) == name || n.floatingIPOf(b) != nil):
		return newBreach("Progress", "%s is external, and shows %s", name, address)
	case n.balancer(shares) != nil && shares != b.ID && s.Annotations[idKey] == shares:
		return newBreach("Progress", "%s is not on the load balancer that it names", name)
	}
	return nil
}

func (w *world) judgeListener(s *v1.Service, port v1.ServicePort, l *simulator.ListenerState) *breach {
	want := wishOf(s).listener(port.Protocol, int(port.Port), w.ovn)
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
	name, wish, want := key(s), wishOf(s), w.backends(n, s)
	if obstacles.block(members) {
		return nil
	}
	// A Service that cannot be changed need not open anything new, nor follow its own NodePorts.
	frozen := obstacles.freeze(port)
	for _, client := range []string{clientA, clientB, stranger, insider} {
		p := packet.Packet{From: client, To: shown(s), Protocol: port.Protocol, Port: int(port.Port)}
		if !wish.admits(p) || client != insider && !public(p.To) {
			continue
		}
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
			case path.Lost != "" && !path.Down && !frozen:
				return newBreach("Progress", "%s is lost at %s: %s", flow{p, name}, end, path.Lost)
			case path.Arrives():
				got = append(got, end)
			}
			if pod := find(n.Pods, func(pod *v1.Pod) bool { return pod.Name == path.Pod }); pod != nil && path.Arrives() && !packet.Has(pod, v1.PodReady) && !obstacles.holdGates() {
				return newBreach("Progress", "pod %s is a member, and its gate stays closed", pod.Name)
			}
		}
		if !all(want.must, func(end string) bool { return slices.Contains(got, end) }) {
			return newBreach("Progress", "%s reaches %v, not %v %s", flow{p, name}, got, want.must, fate.Dropped)
		}
		if want.some && len(got) == 0 {
			return newBreach("Progress", "%s reaches nothing, although a draining node could serve it", flow{p, name})
		}
	}
	return nil
}

// backends are the names of the nodes or pods that must get a Service's packets, and of those that may be members.
type backends struct {
	must, may []string
	// some: at least one must get packets.
	some bool
}

// eligible returns the nodes that are selected and not excluded.
func (w *world) eligible(n network, s *v1.Service) []v1.Node {
	selector := wishOf(s).selector
	return slices.DeleteFunc(slices.Clone(n.Nodes), func(node v1.Node) bool {
		return node.Labels[v1.LabelNodeExcludeBalancers] != "" || selector != "" && selector != "pool="+node.Labels["pool"]
	})
}

func (w *world) backends(n network, s *v1.Service) backends {
	var b backends
	wish := wishOf(s)
	if wish.pods {
		for _, pod := range n.Pods {
			if packet.Selects(s, &pod) {
				b.must = append(b.must, pod.Name)
			}
		}
		b.may = b.must
		return b
	}
	var drained []string
	for _, node := range w.eligible(n, s) {
		serves := !wish.local || n.HasPod(node.Name, s)
		b.some = b.some || serves
		if draining(&node) && (!wish.local || !serves) {
			drained = append(drained, node.Name)
			continue
		}
		if b.may = append(b.may, node.Name); serves {
			b.must = append(b.must, node.Name)
		}
	}
	if wish.local || len(b.may) == 0 || w.keptInError(s, n.balancerAt(shown(s))) {
		b.may = append(b.may, drained...)
	}
	return b
}
