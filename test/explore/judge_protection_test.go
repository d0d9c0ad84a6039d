package explore

import (
	"fmt"
	"maps"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"

	simulator "underlay/sandbox/openstack"
	"underlay/test/explore/packet"
)

// misspelled are the protections that a Service requests only with a misspelled annotation.
type misspelled struct{ internal, ranges, tls bool }

func misspelledIn(s *v1.Service) misspelled {
	has := func(word string) bool { return s.Annotations[misspellings[word]] != "" }
	return misspelled{
		internal: (has("internal") || has("internal-lb")) && s.Annotations[internalKey] == "",
		ranges:   has("ranges") && len(s.Spec.LoadBalancerSourceRanges) == 0,
		tls:      has("tls"), // secretsKey is for one port, and this may be meant for all
	}
}

func (m misspelled) any() bool { return m != misspelled{} }

// servedPort is how open a port has been. While a protection cannot be given, the port may stay this open, also
// through a repair, but must not get wider.
type servedPort struct {
	// clients have got past the listener and the nodes' security groups.
	clients map[string]bool
	// plainFromClients: the listener has not terminated TLS. plainToMembers: the pool has not used TLS.
	plainFromClients, plainToMembers bool
}

func portOf(p packet.Packet) string { return fmt.Sprint(p.Protocol, "/", p.Port) }

// servedPort returns how open the port of a flow has been, or nil if the port has never had a listener.
func (w *world) servedPort(f flow) *servedPort { return w.record(f.service).served[portOf(f.Packet)] }

// wasAdmitted reports whether the client of a flow could reach its port before.
func (w *world) wasAdmitted(f flow) bool {
	port := w.servedPort(f)
	return port != nil && port.clients[f.From]
}

// noteServedPorts remembers how open each port is when a step changes something. It forgets a port that its Service has
// dropped, once the listener is gone.
func (w *world) noteServedPorts(n network) {
	for _, s := range n.Services {
		maps.DeleteFunc(w.record(key(&s)).served, func(name string, _ *servedPort) bool {
			return !slices.ContainsFunc(s.Spec.Ports, func(p v1.ServicePort) bool { return portName(p) == name })
		})
	}
	w.notePorts(n, func(flow) bool { return true })
}

// noteWantedPorts remembers what the product has opened rightly, possibly for a wish that has just been replaced.
func (w *world) noteWantedPorts(n network) {
	unnoticed := time.Since(w.nodesOpened) < calm+noticeTime // the product still relies on the nodes' groups
	w.notePorts(n, func(f flow) bool {
		return unnoticed || slices.ContainsFunc(w.recent(f.service), func(wish wish) bool {
			return wish.admits(f.Packet) && !wish.misspelled.any() && !wish.dropsTLS(f.Port) && (len(wish.ranges) == 0 || !w.leaks(n, f))
		})
	})
}

// notePorts remembers the flows that a listener accepts, if they count, whether or not a member answers.
func (w *world) notePorts(n network, counts func(flow) bool) {
	n = n.finished()
	for i := range n.Balancers {
		b := &n.Balancers[i]
		for _, l := range b.Listeners {
			for _, p := range n.packetsTo(b, &l) {
				f := flow{p, holder(&l)}
				if f.service == "" || w.foreign[l.ID] || !counts(f) {
					continue
				}
				port := w.record(f.service).port(portOf(p))
				port.clients[p.From] = port.clients[p.From] || letsIn(n.Send(p))
				port.plainFromClients = port.plainFromClients || !terminatesTLS(&l)
				port.plainToMembers = port.plainToMembers || sendsPlainText(poolOf(b, &l))
			}
		}
	}
}

func (r *record) port(name string) *servedPort {
	if r.served == nil {
		r.served = map[string]*servedPort{}
	}
	if r.served[name] == nil {
		r.served[name] = &servedPort{clients: map[string]bool{}}
	}
	return r.served[name]
}

// letsIn reports whether neither the listener nor the nodes' security groups stop a packet.
func letsIn(fate packet.Fate) bool {
	filtered := len(fate.Paths) > 0 && all(fate.Paths, func(p packet.Path) bool { return p.Lost == packet.Filtered })
	return len(fate.Listeners) > 0 && !filtered
}

func terminatesTLS(l *simulator.ListenerState) bool { return l.Protocol == "TERMINATED_HTTPS" }

func sendsPlainText(pool *simulator.PoolState) bool {
	return pool != nil && pool.Attributes["tls_enabled"] != true
}

// forgetClosedPorts forgets, at a rest, the clients that a Service has shut out. One that has lost its status or its
// annotations keeps only the ports that still have a listener.
func (w *world) forgetClosedPorts(n network) {
	for _, s := range n.Services {
		if r := w.record(key(&s)); !wishOf(&s).served || r.forged || len(w.obstacles(n, &s)) == 0 {
			clear(r.served)
		}
	}
	w.noteServedPorts(n)
}

// judgeProtected: a flow that a write has opened is one that its Service wants, with the encryption that it wants.
func (w *world) judgeProtected(n network, f flow) *breach {
	b := n.balancerAt(f.To)
	l := listenerAt(b, f.Protocol, f.Port)
	someWish := func(is func(wish) bool) bool { return slices.ContainsFunc(w.recent(f.service), is) }
	// A Service that may have meant to be internal gets no new way in.
	wants := func(wish wish) bool {
		return wish.admits(f.Packet) && (!wish.unclear || w.inherited[l.ID] || !outside(f.From))
	}
	was := w.servedPort(f)
	encrypts := func(wish wish) bool {
		plainFromClients := !terminatesTLS(l) && (was == nil || !was.plainFromClients)
		plainToMembers := sendsPlainText(poolOf(b, l)) && (was == nil || !was.plainToMembers)
		wantsTLS := wish.misspelled.tls || wish.tls && f.Port == 443
		unencrypted := wantsTLS && plainFromClients || wish.reencrypts(f.Port) && plainToMembers
		return !unencrypted
	}
	byHand := min(time.Since(w.opened[f.To]), time.Since(w.opened[f.service]), time.Since(w.nodesOpened)) < calm+noticeTime // drift is not found at once
	switch {
	case inCluster(f.From) || byHand:
		return nil
	case !someWish(wants) && !w.cannotClose(n, f):
		return newBreach("Exposure", "a write opens %s"+w.circumstances(n, f), f)
	case !someWish(wants):
		return nil
	case !someWish(func(wish wish) bool { return wants(wish) && w.mayAdmit(wish, f) }):
		return newBreach("Exposure", "a write opens %s despite a misspelled annotation", f)
	case !someWish(func(wish wish) bool { return wants(wish) && encrypts(wish) }):
		return newBreach("Exposure", "a write opens %s without the requested TLS", f)
	}
	return nil
}

// circumstances describes how an unwanted flow gets in, so that shrinking does not turn one fault into another.
func (w *world) circumstances(n network, f flow) string {
	var text string
	if f.From == colleague {
		text += " from a private network"
	}
	switch {
	case packet.IsPeerPort(n.balancerAt(f.To), f.Protocol, f.Port):
		text += " at a peer port"
	case w.lacks.groups:
		text += " without security groups"
	case hasForeignAddress(n.service(f.service)):
		text += " for the status of another controller"
	case w.servedPort(f) == nil && len(w.record(f.service).served) > 0:
		text += " at an added port"
	}
	return text
}

// mayAdmit reports whether a flow is safe whatever the misspelled annotations of the Service were meant to say.
func (w *world) mayAdmit(wish wish, f flow) bool {
	mayExclude := wish.misspelled.ranges || wish.misspelled.internal && outside(f.From)
	return !mayExclude || w.wasAdmitted(f)
}

// mayShutOut reports whether a Service need not serve a client that its settings admit: because of a misspelled
// annotation, or because it is internal, names no clients, and is or may soon be beside a floating IP. Only the project's
// subnets are admitted there.
func (w *world) mayShutOut(n network, f flow) bool {
	s := n.service(f.service)
	wish, b := w.wish(s), n.balancerAt(f.To)
	besideFloatingIP := len(w.family(f.service)) > 1 || b != nil && n.floatingIPOf(b) != nil
	staysInternal := wish.misspelled.internal && outside(f.From) && !public(f.To) && w.hasBeenInternal(f.service)
	return !w.mayAdmit(wish, f) || staysInternal || f.From == colleague && wish.internal && len(wish.ranges) == 0 && besideFloatingIP
}

func (w *world) hasBeenInternal(name string) bool {
	return slices.ContainsFunc(w.wishes[name], func(wish wish) bool { return wish.internal })
}

// reencrypts reports whether a port asks for TLS to its members. Only a port whose requests are parsed can.
func (wish wish) reencrypts(port int) bool {
	return wish.reencrypt && wish.has(v1.ProtocolTCP, port) && wish.listener(v1.ProtocolTCP, port, false) != "TCP"
}

// dropsTLS reports whether a port asks for TLS to its members together with the PROXY protocol.
func (wish wish) dropsTLS(port int) bool { return wish.reencrypts(port) && wish.proxy }

// leaks reports whether the cloud cannot keep any client from the port of a flow.
func (w *world) leaks(n network, f flow) bool {
	b := n.balancerAt(f.To)
	return w.lacks.groups || b.Provider == "ovn" && w.nodesAdmitAll() || packet.IsPeerPort(b, f.Protocol, f.Port)
}

// cannotClose reports whether the client of a flow was admitted before it had to be kept out, and the load balancer
// cannot keep it out or has no use for any of the ranges. Such a port stays in service, with a Warning, and is repaired
// as open as it was. A new port has no such excuse.
func (w *world) cannotClose(n network, f flow) bool {
	// Nobody knows the clients of an inherited internal Service at a global address.
	now := w.wish(n.service(f.service))
	if ipv6(f.To) && w.staysOpen(f.service, now) {
		return w.servedPort(f) != nil
	}
	served := slices.ContainsFunc(w.recent(f.service), func(wish wish) bool { return wish.served })
	if w.leaks(n, f) && now.admitsInternet() {
		return served
	}
	return served && w.wasAdmitted(f) && (w.leaks(n, f) || now.shutsOut(n.balancerAt(f.To)))
}

// nodePortFlows returns the flows from outside to the NodePorts at the nodes' floating IPs.
func (w *world) nodePortFlows(n network) map[flow][]packet.Path {
	flows := map[flow][]packet.Path{}
	for _, ip := range n.FloatingIPs {
		if !w.exposed || !w.foreign[ip.ID] {
			continue
		}
		for _, s := range n.Services {
			for _, port := range s.Spec.Ports {
				p := packet.Packet{From: stranger, To: ip.Address, Protocol: port.Protocol, Port: int(port.NodePort)}
				if path := n.Deliver(p); path.Arrives() && p.Port != 0 {
					flows[flow{p, path.Service}] = []packet.Path{path}
				}
			}
		}
	}
	return flows
}

// closesNodePorts reports whether a wish is one for which the managed group must not admit the internet at a node's floating IP.
func (wish wish) closesNodePorts() bool {
	return wish.served && (wish.annotatedInternal || wish.internalByConfig) && len(wish.ranges) == 0
}

// mayStayOpenAtNodes reports whether an internal Service was inherited. Its managed group has then admitted clients that
// nobody knows.
func (w *world) mayStayOpenAtNodes(name string) bool { return w.adopted[name] }

// judgeNodePortsOpened: a write does not open an internal Service to the internet at a node's floating IP.
func (w *world) judgeNodePortsOpened(before, after network) *breach {
	for _, f := range missing(w.nodePortFlows(after), w.nodePortFlows(before)) {
		if all(w.recent(f.service), wish.closesNodePorts) && !w.mayStayOpenAtNodes(f.service) {
			return newBreach("Exposure", "a write opens %s at a node's floating IP", f)
		}
	}
	return nil
}

// judgeNodePorts: at rest, an internal Service is open at a node's floating IP only if the nodes' own group opens it or
// if it has always been open. With ovn, a Warning says so.
func (w *world) judgeNodePorts(n network) *breach {
	for _, f := range missing(w.nodePortFlows(n), nil) {
		s := n.service(f.service)
		if !w.wish(s).closesNodePorts() {
			continue
		}
		if !w.nodesAdmitAll() && !w.mayStayOpenAtNodes(f.service) {
			return newBreach("Exposure", "at rest, %s is open at a node's floating IP", f)
		}
		unhindered := shown(s) != "" && len(w.obstacles(n, s)) == 0
		if unhindered && w.onOVN(s) && !nodePortsExposed.namedIn(w.currentWarnings(s)) {
			return newBreach("Truth", "%s is open at a node's floating IP, and no Warning says so", f)
		}
	}
	return nil
}

func hasForeignAddress(s *v1.Service) bool {
	return s != nil && slices.ContainsFunc(s.Status.LoadBalancer.Ingress, func(i v1.LoadBalancerIngress) bool { return i.IP == foreignAddress })
}

// judgeForeignAddress: no load balancer takes the address that another controller has left in a status.
func (w *world) judgeForeignAddress(n network) *breach {
	if b := n.balancerAt(foreignAddress); b != nil {
		return newBreach("Isolation", "%s takes the address of another controller", b.Name)
	}
	return nil
}
