package loadbalancer_test

import (
	"math/rand/v2"
	"slices"
	"time"
)

// historyDice draws the parts of a history.
type historyDice struct{ *rand.Rand }

func drawOne[T any](d historyDice, choices ...T) T { return choices[d.IntN(len(choices))] }

func (d historyDice) oneIn(n int) bool { return d.IntN(n) == 0 }

func (d historyDice) between(from, to time.Duration) time.Duration {
	return from + time.Duration(d.Int64N(int64(to-from))).Truncate(time.Second)
}

// newPartialOutage draws a history in which only a part of the cloud is broken: one zone, one flavor or one host, and
// some of the load balancers. Choices that are listed twice are more likely.
func newPartialOutage(seed uint64) faultHistory {
	d := historyDice{rand.New(rand.NewPCG(seed, 1))}
	h := faultHistory{
		creates:  drawOne(d, createsWork, createsNoHost, createsNoAgent, createsNoAgent, createsNoAgent, createsNoNodes, createsNoNodes),
		scope:    drawOne(d, scopeCloud, scopeZone, scopeZone, scopeFlavor),
		recreate: drawOne(d, recreateFault{}, recreateFault{}, recreateFault{failedCreates: 1 + d.IntN(3)}, recreateFault{quotaTaken: true}),
		admin:    d.oneIn(4), noStatistics: d.oneIn(8), managedGroups: d.oneIn(2),
	}
	// Only a health monitor shows that an amphora reaches no node.
	h.monitors = d.oneIn(2) || h.creates == createsNoNodes
	for range 2 + d.IntN(2) {
		if kind := drawOne(d, kindPublic, kindInternal, kindShared, drawOne(d, serviceKinds...)); !h.has(kind) {
			h.balancers = append(h.balancers, d.balancer(kind))
		}
	}
	if d.oneIn(6) {
		h.balancers[0].fault = faultDead // its amphora was on the node's host
		h.events = append(h.events, historyEvent{action: actionShutOff}, historyEvent{at: d.between(40*time.Second, 56*time.Second), action: actionTaint})
	}
	if h.has(kindShared) && d.oneIn(2) {
		h.events = append(h.events,
			historyEvent{at: d.between(0, 5*time.Minute), action: actionBreakGuest}, historyEvent{at: d.between(30*time.Minute, time.Hour), action: actionFixGuest})
	}
	if h.creates != createsWork {
		h.events = append(h.events, historyEvent{at: d.between(30*time.Minute, time.Hour), action: actionRecover})
	}
	var at time.Duration
	for range 1 + d.IntN(4) {
		at += d.between(time.Second, drawOne(d, 3*time.Minute, 15*time.Minute))
		e := historyEvent{at: at, action: drawOne(d, actionJoin, actionJoin, actionLeave, actionReplaceNodes, actionAddPort, actionRestart)}
		if d.oneIn(2) {
			kind := drawOne(d, h.balancers...).kind
			e = historyEvent{at: at, action: actionRequest, only: kind, moveTo: new(d.destination(kind, h.managedGroups))}
		}
		h.events = append(h.events, e)
	}
	h.events = slices.DeleteFunc(h.events, h.movesBetweenIsolatedAmphorae)
	h.sortEvents()
	return h
}

// movesBetweenIsolatedAmphorae reports whether an event requests an amphora that reaches no node, in place of one that
// reaches none since Octavia's own failover. That looks like a Service whose pods are down, so the controller fulfills the
// request, and no client can tell.
func (h faultHistory) movesBetweenIsolatedAmphorae(e historyEvent) bool {
	toIsolated := h.creates == createsNoNodes && e.moveTo != nil && h.scope.includes(*e.moveTo)
	return toIsolated && slices.ContainsFunc(h.balancers, func(b historyBalancer) bool {
		return e.concerns(b.kind) && b.fault == faultDead && h.scope.includes(b.placement)
	})
}

func (d historyDice) balancer(kind serviceKind) historyBalancer {
	b := historyBalancer{kind: kind, fault: drawOne(d, faultNone, faultDeadFailover, faultDeadFailover, faultAgent, faultHeartbeats, drawOne(d, balancerFaults...))}
	switch {
	case !kind.hasAmphora():
		b.placement.ovn = true
	case kind != kindAdopted:
		b.placement = d.amphora()
	}
	return b
}

func (d historyDice) amphora() placement {
	return placement{zone: drawOne(d, brokenZone, workingZone), flavor: d.oneIn(2)}
}

// destination draws the placement that a request asks for. A change of provider needs other security group rules, so the
// controller accepts it only if it manages them. The provider ovn ignores the floating IP of a user's port.
func (d historyDice) destination(kind serviceKind, managedGroups bool) placement {
	if managedGroups && d.oneIn(3) && kind != kindPortID {
		return placement{ovn: true}
	}
	return d.amphora()
}
