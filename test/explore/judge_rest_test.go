package explore

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"

	simulator "underlay/sandbox/openstack"
	"underlay/test/explore/packet"
)

// calm is how long neither a move nor a write has happened at a rest: drift is found within 55 seconds, and a security
// group leaves a node 45 seconds after its member.
const calm = 65 * time.Second

// patience is how long the product may take to keep all promises after the last fault.
func (w *world) patience() time.Duration {
	switch {
	case w.failures > 0:
		return time.Duration(w.failures)*15*time.Minute + 35*time.Minute
	case len(w.refusals) > 0:
		return 35 * time.Minute // the longest pause after a refusal
	case w.unadopted() > 0:
		return 18 * time.Minute // adoptions pause for 15 after a tag whose outcome is unknown
	}
	return 12 * time.Minute // twice the framework's longest pause
}

// rest ends all trouble but full quotas, and waits until the product is calm and all promises hold.
func (w *world) rest() {
	w.locked(func() {
		if w.trouble.outages != nil { // what failed is still to be retried
			w.lastMove = time.Now()
		}
		w.trouble = trouble{}
		if w.process == nil {
			w.start()
			w.lastMove = time.Now()
		}
	})
	began := time.Now()
	for {
		var wait time.Duration
		w.locked(func() { wait = w.judgeIfCalm(time.Since(began)) })
		if wait == 0 {
			w.judgeCLI()
			return
		}
		w.pass(wait)
	}
}

// restAfter keeps a rest from ending before that time has passed.
func (w *world) restAfter(d time.Duration) {
	if due := time.Now().Add(d); due.After(w.due) {
		w.due = due
	}
}

// judgeIfCalm returns how long to wait before the next look, or 0 if the rest is over.
func (w *world) judgeIfCalm(waited time.Duration) time.Duration {
	late := waited > w.patience()
	wait := max(calm-min(time.Since(w.lastMove), time.Since(w.lastWrite)), time.Until(w.due))
	switch {
	case w.breach != nil:
		return 0
	case wait > 0 && waited > w.patience()+10*time.Minute:
		w.report(newBreach("Quiet", "the product keeps writing: %s", w.lastRequest))
		return 0
	case wait > 0:
		return wait
	}
	n := w.network()
	w.noteCopies(n)
	if b := w.judgeRest(n); b != nil && !late {
		return max(30*time.Second, waited/4)
	} else if b != nil {
		w.report(b)
		return 0
	}
	w.noteRest(n)
	return 0
}

// noteRest forgets what excused the product until now.
func (w *world) noteRest(n network) {
	clear(w.unsteady)
	w.lastRest = time.Now()
	w.forgetClosedPorts(n)
	maps.DeleteFunc(w.left, func(name string, _ bool) bool { return !w.cannotLeave(n, name) }) // the next process will not know it
	w.cloud.ResetCalls()
	for _, s := range n.Services {
		r := w.record(key(&s))
		r.mayMove = r.mayMove || r.forged && w.lastShown[key(&s)] != shown(&s) // only the forger has promised this address
		r.address, r.address6 = shown(&s), shownIn(&s, v1.IPv6Protocol)
		r.forged = false
		if ready(&s) && len(w.obstacles(n, &s)) == 0 && !w.stuck(w.home(n, &s)) {
			// A cause that returns needs a new Warning. Open NodePorts are no obstacle, and last while the Service is ready.
			w.warnings[s.UID] = slices.DeleteFunc(w.warnings[s.UID], func(w warning) bool { return !nodePortsExposed.namedIn([]string{w.text}) })
		}
		if r.sound = len(w.obstacles(n, &s)) == 0; r.sound {
			r.mayMove, r.disturbed = false, false
		}
	}
}

// idle lets ten minutes pass after a rest.
func (w *world) idle() {
	w.rest()
	w.expectQuiet("Quiet", "at rest", func() {}, 10*time.Minute)
}

// finish ends a history: quotas are lifted, and a restart at rest has to change nothing.
func (w *world) finish() {
	w.rest()
	if w.limited {
		w.locked(w.liftQuotas)
		w.rest()
	}
	w.expectQuiet("No memory", "after a restart at rest", func() { w.restart(nil) }, 20*time.Second)
}

// mostRefusals is how often the same invalid request may be sent in ten minutes, at growing intervals.
const mostRefusals = 4

// expectQuiet does something, and expects that nothing is written for a while and that all promises still hold.
func (w *world) expectQuiet(promise, when string, do func(), d time.Duration) {
	if w.broken() {
		return
	}
	stuck := func() bool {
		return slices.ContainsFunc(w.network().Balancers, func(b simulator.LoadBalancerState) bool { return w.stuck(&b) })
	}
	var writes, unadopted int
	var wasStuck bool
	w.locked(func() {
		writes, wasStuck = w.writes, stuck()
		unadopted = w.unadopted()
		for request := range w.refusals {
			w.refusals[request] = 0
		}
		do()
	})
	w.pass(d)
	w.locked(func() {
		// At a full quota, what one Service frees is taken by the next attempt of another.
		if w.limited {
			return
		}
		// What Octavia accepts and HAProxy refuses is written, and taken back, at each attempt.
		// So is the repair of a load balancer that nobody may replace, or whose next repair a restart brings forward.
		tries := slices.ContainsFunc(w.cluster().Services, func(s v1.Service) bool { return wishOf(&s).badCiphers })
		if tries || wasStuck || stuck() {
			return
		}
		if w.unadopted() < unadopted {
			return // a restart or the time has ended the pause between adoptions
		}
		if w.writes > writes {
			w.report(newBreach(promise, "the product writes "+when+": %s", w.lastRequest))
		}
		for _, request := range sorted(w.refusals) {
			if w.refusals[request] > mostRefusals {
				w.report(newBreach("Quiet", "an invalid request is sent %d times in %s: %s", w.refusals[request], d, request))
			}
		}
		w.report(w.judgeRest(w.network()))
	})
}

// judgeRest returns the first promise that does not hold.
func (w *world) judgeRest(n network) *breach {
	if b := cmp.Or(w.judgeServices(n.booted()), w.judgePools(n), w.judgeRepaired(n), w.judgeRoutes(n), w.judgeLeaks(n), w.judgeAdopted(n), w.judgeConditions(n), w.judgeDeclaredIDs(n), n.judgeAccess()); b != nil {
		return b
	}
	// Nothing shows that an amphora is dead until a change fails, or that the removal of a pool's last member has failed.
	served := network{n.Served(w.cloud.Cloud)}
	for i, b := range served.Balancers {
		emptied := slices.ContainsFunc(n.Balancers[i].Pools, func(p simulator.PoolState) bool { return len(p.Members) == 0 })
		if w.dead[b.ID] && len(b.Listeners) == 0 || emptied && w.failures > 0 {
			served.Balancers[i] = n.Balancers[i]
		}
	}
	if b := w.judgeServices(served); b != nil {
		return &breach{"Truth", "in effect " + b.kind, "Octavia shows a configuration that is not in effect: " + b.text}
	}
	return nil
}

func (w *world) judgeServices(n network) *breach {
	for _, s := range n.Services {
		if b := w.judgeService(n, &s); b != nil {
			return cmp.Or(w.judgeOpen(n), b)
		}
	}
	return cmp.Or(w.judgeOpen(n), w.judgeNodePorts(n))
}

// judgeOpen: what is open to the outside is wanted, and an address leads only to those who show it.
func (w *world) judgeOpen(n network) *breach {
	for _, f := range missing(n.flows(w.foreign), nil) {
		s := n.service(f.service)
		if f.service == others || !wishOf(s).served && w.unwatched[f.service] {
			continue
		}
		if w.unwanted(n, f) {
			if !w.cannotClose(n, f) && !w.stuck(n.balancerAt(f.To)) {
				return newBreach("Exposure", "at rest, %s is open", f)
			}
			if len(w.whyOpen(n, f).named(w.currentWarnings(s))) == 0 {
				return newBreach("Truth", "%s cannot be closed, and no Warning says why", f)
			}
			if text := strings.Join(w.currentWarnings(s), "\n"); strings.Contains(text, "Only clients in") && !strings.Contains(text, "from outside") && wishOf(s).served && w.wish(s).internal && len(wishOf(s).ranges) == 0 {
				return newBreach("Truth", "%s is open, and the Warning says that it is closed", f)
			}
		}
		for _, other := range n.Services {
			if shows(&other, f.To) && wishOf(&other).served && !w.related(key(&other), f.service) {
				return newBreach("Address", "at rest, the address of %s leads elsewhere: %s", key(&other), f)
			}
		}
	}
	return nil
}

// whyOpen returns what keeps a flow from being closed.
func (w *world) whyOpen(n network, f flow) obstacles {
	var all obstacles
	wish := w.wish(n.service(f.service))
	all.include(w.stuck(n.balancerAt(f.To)), inError)
	all.include(wish.internal, notConfined)
	all.include(len(wish.ranges) > 0, notEnforced)
	all.include(packet.IsPeerPort(n.balancerAt(f.To), f.Protocol, f.Port), atPeerPort)
	return all
}

// judgeRoutes: the pods of each node are reached, and no route or pair outlives its node. Without any node, nothing
// tells which router is the cluster's.
func (w *world) judgeRoutes(n network) *breach {
	if len(n.Nodes) == 0 || !w.hasRoutes() {
		return nil
	}
	for _, node := range n.Nodes {
		if ok, lost := n.routed(&node); !ok {
			return newBreach("Progress", "the pods of %s are not reached: %s", node.Name, lost)
		}
	}
	for _, r := range n.Routers[0].Routes {
		node := find(n.Nodes, func(node *v1.Node) bool { return slices.Contains(node.Spec.PodCIDRs, r.Destination) })
		if node == nil && !w.foreign[r.Destination] && r.NextHop != strayHop {
			return newBreach("No leak", "the route to %s has no node", r.Destination)
		}
	}
	for _, port := range n.Ports {
		stale := find(port.AllowedAddressPairs, func(pair *simulator.AddressPairState) bool {
			node := find(n.Nodes, func(node *v1.Node) bool { return slices.Contains(node.Spec.PodCIDRs, pair.IPAddress) })
			ofPods := strings.HasPrefix(pair.IPAddress, "10.244.") || strings.HasPrefix(pair.IPAddress, "fd00:244:")
			return ofPods && (node == nil || node.Status.NodeInfo.SystemUUID != port.DeviceID)
		})
		if stale != nil {
			return newBreach("No leak", "the address pair %s has no node", stale.IPAddress)
		}
	}
	return nil
}
