package explore

import (
	"cmp"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"

	simulator "underlay/sandbox/openstack"
	"underlay/test/explore/packet"
)

// judgeWrite compares the states before and after one write of the product to the cloud. Nothing else happens between
// the two, so every difference is the product's doing.
func (w *world) judgeWrite(before, after network, r *http.Request) *breach {
	w.noteCopies(before)
	w.noteTrials(before)
	w.noteMembers(before)
	w.noteMembers(after)
	defer w.noteWantedPorts(after)
	return cmp.Or(
		w.judgeForeign(before, after),
		w.judgeOpened(before, after),
		w.judgeNodePortsOpened(before, after),
		w.judgeForeignAddress(after),
		w.judgeClosed(before.finished(), after.finished()),
		w.judgeMoved(before.finished(), after.finished()),
		w.judgeKept(before.finished(), after.finished()),
		w.judgeMemberChanges(before.finished(), after.finished()),
		w.judgeGroupFirst(before.finished(), after.finished()),
		w.judgeLiving(before, after),
		w.judgeReleased(before, after),
		w.judgeCertificate(after, r),
		w.judgeRoutesKept(before, after),
	)
}

// judgeRefused: Octavia leaves a port when it refuses a create. That may happen once, but not again at each retry.
func (w *world) judgeRefused(before, after network, request string) *breach {
	if len(after.Ports) == len(before.Ports) {
		return nil
	}
	if last, again := w.strays[request]; again && last.After(w.lastMove) && last.After(w.process.started) {
		return newBreach("Quiet", "each retry leaves a port behind: %s", request)
	}
	w.strays[request] = time.Now()
	return nil
}

// forgetRefused is for a Service that has been cleaned up: the first create for another of its name is no retry.
func (w *world) forgetRefused(service string) {
	maps.DeleteFunc(w.strays, func(request string, _ time.Time) bool { return strings.Contains(request, " "+service+" ") })
}

// judgeForeign: the objects of others stay as they are.
func (w *world) judgeForeign(before, after network) *breach {
	foreign := func(id string) bool { return w.foreign[id] }
	is := after.facts(foreign)
	for _, fact := range sorted(before.facts(foreign)) {
		if !is[fact] {
			return newBreach("Isolation", "an object of others is changed or deleted: %s", fact)
		}
	}
	return nil
}

// judgeOpened: a packet that did not arrive before arrives only where it is wanted.
func (w *world) judgeOpened(before, after network) *breach {
	for _, f := range missing(after.flows(w.foreign), before.flows(w.foreign)) {
		if f.service == others {
			return newBreach("Isolation", "a listener of others is opened: %s", f)
		}
		if b := w.judgeProtected(after, f); b != nil {
			return b
		}
		for _, s := range after.Services {
			if r := w.record(key(&s)); w.keeps(after, key(&s)) && r.owns(f.To) && !w.related(key(&s), f.service) {
				return newBreach("Address", "a write leads the address of %s elsewhere: %s", key(&s), f)
			}
		}
	}
	return nil
}

// staysOpen reports whether an internal Service that names no clients was inherited.
func (w *world) staysOpen(name string, now wish) bool {
	return w.adopted[name] && now.internal && len(now.ranges) == 0
}

// unwanted reports whether the flow comes from a client beyond the cluster that its Service does not admit.
func (w *world) unwanted(n network, f flow) bool {
	return !inCluster(f.From) && !w.wish(n.service(f.service)).admits(f.Packet)
}

// keeps reports whether a Service is entitled to the address that the product last showed for it.
func (w *world) keeps(n network, name string) bool {
	r, wish := w.record(name), w.wish(n.service(name))
	if !wish.served || r.address == "" || r.mayMove {
		return false
	}
	if w.asksLate(n.service(name)) && !r.disturbed {
		wish.address = ""
	}
	asksForAnother := wish.address != "" && wish.address != r.address
	if asksForAnother || !wish.suits(r.address) {
		return false
	}
	// A subnet applies to the next load balancer.
	if r.disturbed && !public(r.address) && r.hasEdited("subnet") {
		return false
	}
	// Nobody can hold an internal address between two load balancers, and a new amphora takes any that is free.
	if slices.ContainsFunc(n.Ports, func(p simulator.PortState) bool {
		return strings.HasPrefix(p.Name, "octavia-lb-vrrp-") && slices.ContainsFunc(p.FixedIPs, func(ip simulator.FixedIPState) bool { return r.owns(ip.Address) })
	}) {
		return false
	}
	// A VIP port applies to the next load balancer. That of a user outlives the last, and keeps the floating IP.
	if ip := n.floatingIP(r.address); r.disturbed && (wish.port != "" || r.shares != "" && ip != nil && ip.PortID == w.made.port && n.balancerAt(r.address) == nil) {
		return false
	}
	// The owner decides which floating IP, if any, replaces one that is off the load balancer.
	if r.disturbed && r.shares != "" && slices.ContainsFunc(w.family(name), func(other string) bool {
		wish := w.wish(n.service(other))
		return wish.internal && public(r.address) || wish.port != "" || wish.address != r.address && n.floatingIP(wish.address) != nil
	}) {
		return false
	}
	// Whoever asks for an address that a hand has set free may get it.
	asked := slices.ContainsFunc(n.Services, func(s v1.Service) bool {
		return key(&s) != name && s.Spec.LoadBalancerIP == r.address && (!w.related(name, key(&s)) || shown(&s) != r.address && r.shares != "" || w.record(key(&s)).forged)
	})
	return !r.disturbed || wish.address != "" && !asked || !asked && !r.forged
}

// judgeClosed: a packet that arrived at the address of a Service still does, if the Service has wanted it all along.
func (w *world) judgeClosed(before, after network) *breach {
	was := before.flows(w.foreign)
	for _, f := range missing(was, after.flows(w.foreign)) {
		if f.service == others {
			if f.From == insider && public(f.To) {
				continue
			}
			return newBreach("Isolation", "a listener of others is closed: %s", f)
		}
		if w.keeps(before, f.service) && w.stillWanted(before, f, was[f]) {
			return newBreach("Continuity", "a write closes %s", f)
		}
	}
	return nil
}

// judgeMoved: a Service and its address leave a working load balancer only for one that works. That holds also for a
// Service that has asked to move.
func (w *world) judgeMoved(before, after network) *breach {
	moves := func(address string) bool {
		from, to := before.balancerAt(address), after.balancerAt(address)
		return from != nil && to != nil && from.ID != to.ID
	}
	anyMoves := slices.ContainsFunc(after.FloatingIPs, func(ip simulator.FloatingIPState) bool { return moves(ip.Address) })
	if !anyMoves && find(after.Balancers, packet.Booting) == nil {
		return nil
	}
	was := before.booted().flows(w.foreign)
	for _, f := range missing(was, after.booted().flows(w.foreign)) {
		next := find(after.Balancers, func(b *simulator.LoadBalancerState) bool { return packet.Booting(b) && serviceIn(b.Name) == f.service })
		leaves := next != nil || moves(f.To)
		if leaves && w.wish(before.service(f.service)).suits(f.To) && w.stillWanted(before, f, was[f]) {
			return newBreach("Continuity", "a write closes %s before the next load balancer works", f)
		}
	}
	return nil
}

// stillWanted reports whether a flow goes to the address of an undisturbed Service that has wanted it all along.
func (w *world) stillWanted(n network, f flow, paths []packet.Path) bool {
	r, b, s := w.record(f.service), n.balancerAt(f.To), n.service(f.service)
	troubled := r.disturbed || w.limited || failed(b) != ""
	if troubled || !r.owns(f.To) || w.mayShutOut(n, f) {
		return false
	}
	l, now := listenerAt(b, f.Protocol, f.Port), wishOf(s)
	unchanged := func(wish wish) bool {
		if wish.local && !now.local && time.Since(wish.until) < time.Second {
			return false // the watch has yet to show that healthCheckNodePort is gone
		}
		wanted := wish.uid == now.uid && wish.admits(f.Packet) && wish.hasFamilyOf(f.To)
		samePolicy := wish.local == now.local || find(n.Nodes, draining) == nil
		sameNodes := samePolicy && wish.selector == now.selector
		return wanted && sameNodes && wish.listener(f.Protocol, f.Port, b.Provider == "ovn") == l.Protocol
	}
	// The Service must have something else to be served by.
	steady := func(p packet.Path) bool {
		return !w.unsteady[p.Node] && slices.Contains(w.backends(n, s).must, cmp.Or(p.Pod, p.Node))
	}
	return all(w.recent(f.service), unchanged) && slices.ContainsFunc(paths, steady)
}

// noticeTime is how long the product may take to learn of a change in Kubernetes and to finish the step that it is at.
const noticeTime = 30 * time.Second

// judgeReleased: no floating IP is deleted that a Service shows or asks for.
func (w *world) judgeReleased(before, after network) *breach {
	for _, ip := range before.FloatingIPs {
		if after.floatingIP(ip.Address) != nil {
			continue
		}
		if b := w.judgeKeepRequest(ip); b != nil {
			return b
		}
		for _, s := range after.Services {
			asks := func(wish wish) bool {
				return !wish.until.IsZero() && time.Since(wish.until) > noticeTime || wish.served && !wish.internal && wish.address == ip.Address
			}
			if wishes := w.recent(key(&s)); all(wishes, asks) && time.Since(s.CreationTimestamp.Time) > noticeTime {
				return newBreach("Address", "floating IP %s is released, although %s asks for it", ip.Address, key(&s))
			}
			if r := w.record(key(&s)); w.keeps(after, key(&s)) && r.address == ip.Address && (shown(&s) != "" || r.shares == "" || s.Annotations[addressKey] != "" && r.forged) && !w.neverJoined(&s) {
				return newBreach("Address", "floating IP %s is released, although %s shows it", ip.Address, key(&s))
			}
		}
	}
	return nil
}

// neverJoined reports whether a Service came with the status of a shared load balancer, and has been invalid since.
func (w *world) neverJoined(s *v1.Service) bool {
	return len(w.family(key(s))) > 1 && w.invalid(s) && !w.record(key(s)).disturbed
}

// judgeCertificate: no certificate is deleted that a listener uses.
func (w *world) judgeCertificate(after network, r *http.Request) *breach {
	if r.Method != http.MethodDelete || !strings.Contains(r.URL.Path, "/secrets/") {
		return nil
	}
	for _, b := range after.finished().Balancers {
		for _, l := range b.Listeners {
			if strings.HasSuffix(l.TLSContainerRef, path.Base(r.URL.Path)) {
				return newBreach("Continuity", "the certificate of listener %s is deleted", l.Name)
			}
		}
	}
	return nil
}

// judgeRoutesKept: the pods of a node that has not changed stay reachable.
func (w *world) judgeRoutesKept(before, after network) *breach {
	for _, node := range before.Nodes {
		was, _ := before.routed(&node)
		if is, lost := after.routed(&node); was && !is && !w.unsteady[node.Name] {
			return newBreach("Continuity", "a write cuts off the pods of %s: %s", node.Name, lost)
		}
	}
	return nil
}

// judgeStatus judges a write of the product to a Service.
func (w *world) judgeStatus(before packet.Cluster, after network) *breach {
	for _, s := range after.Services {
		name, address := key(&s), shown(&s)
		old := network{&packet.Network{Cluster: before}}.service(name)
		if hasForeignAddress(old) && len(s.Status.LoadBalancer.Ingress) == 0 && all(w.recent(name), func(wish wish) bool { return wish.served }) {
			return newBreach("Continuity", "%s loses the address of another controller before it has its own", name)
		}
		if address == shown(old) {
			continue
		}
		r := w.record(name)
		if address == "" {
			r.mayMove = r.mayMove || w.crowdedOut(after, &s)
			continue
		}
		if w.keeps(after, name) && !shows(&s, r.address) && !r.owns(address) {
			return newBreach("Address", "%s shows %s, and has not given up %s", name, address, r.address)
		}
		for _, other := range after.Services {
			if !w.related(name, key(&other)) && w.keeps(after, key(&other)) && w.record(key(&other)).address == address && !w.replaced(name) {
				return newBreach("Address", "%s shows %s, which is the address of %s", name, address, key(&other))
			}
		}
		// The framework writes the status of a Service to its successor of the same name, too.
		if w.lastShown[name] = address; !w.replaced(name) {
			r.address, r.address6 = address, shownIn(&s, v1.IPv6Protocol)
		}
	}
	return nil
}

// crowdedOut reports whether a guest has no listener left, and each of its ports is one that another Service there has
// and wants. It then holds nothing, not even its address.
func (w *world) crowdedOut(n network, s *v1.Service) bool {
	b := n.balancer(currentID(s))
	return b != nil && len(partsOf(key(s), b).Listeners) == 0 && all(s.Spec.Ports, func(p v1.ServicePort) bool {
		l := listenerAt(b, p.Protocol, int(p.Port))
		return l != nil && wishOf(n.service(holder(l))).served && wishOf(n.service(holder(l))).has(p.Protocol, int(p.Port))
	})
}

// replaced reports whether another Service had the name a moment ago.
func (w *world) replaced(name string) bool {
	wishes := w.recent(name)
	return slices.ContainsFunc(wishes, func(wish wish) bool { return wish.uid != "" && wish.uid != wishes[len(wishes)-1].uid })
}

// failed returns the ID of something in ERROR on a load balancer, or "".
func failed(b *simulator.LoadBalancerState) (id string) {
	note := func(of, status string) {
		if status == "ERROR" {
			id = of
		}
	}
	for _, l := range b.Listeners {
		note(l.ID, l.ProvisioningStatus)
	}
	for _, p := range b.Pools {
		note(p.ID, p.ProvisioningStatus)
		for _, m := range p.Members {
			note(m.ID, m.ProvisioningStatus)
		}
		if p.Monitor != nil {
			note(p.Monitor.ID, p.Monitor.ProvisioningStatus)
		}
	}
	note(b.ID, b.ProvisioningStatus)
	return id
}

func all[T any](list []T, is func(T) bool) bool {
	return !slices.ContainsFunc(list, func(v T) bool { return !is(v) })
}
