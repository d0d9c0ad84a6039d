package report

import (
	"cmp"
	"context"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/internal/health"
	"underlay/pkg/loadbalancer/internal/observe"
	"underlay/pkg/loadbalancer/internal/repair"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/signals"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// outageCheckTimeout limits each read that only refines a metric, because the Service's next reconcile waits for it.
const outageCheckTimeout = 5 * time.Second

// outageState is what the outage metric remembers about a Service.
type outageState struct {
	// last is the reason of the most recent outage, which may have ended.
	last health.Outage
	// isNew is true if this process has seen the Service without an address, and has not seen a port serve since.
	isNew bool
	ports portHistory
	// lastOnlineID is the ID of the last load balancer whose operating status has shown that it serves.
	lastOnlineID string
	// pods is the state of the Service's pods during the current outage.
	pods podCheck
}

// trackPorts adds the Service's new ports to the history. A port that this process has not seen counts as having served,
// unless the Service is new, its condition lists the port, or the port's listener has yet to be created.
func (r *Reporter) trackPorts(observed *observe.Observation) {
	o := &r.reported.outage
	o.ports = o.ports.withPorts(portsOf(r.service), func(port tree.Key) *portState {
		if stored.IsPortNotServed(r.service, port) {
			return &portState{wasDown: true}
		}
		isAdded := !lacksStartedBalancer(observed) && observed.Actual.Balancer.Listener(port) == nil
		return &portState{served: !o.isNew && !isAdded}
	})
}

// updateOutageMetric reports whether the load balancer forwards the Service's traffic, and whether the affected ports have
// served before. It makes no API call for a Service that has always been healthy.
func (r *Reporter) updateOutageMetric(ctx context.Context, observed *observe.Observation) {
	o := &r.reported.outage
	r.trackPorts(observed)
	outage := r.findBalancerOutage(observed)
	var healthy, down []tree.Key
	if outage == "" && observed.Assigned.Role != assign.Retired {
		if healthy, down = r.checkPorts(ctx, observed); len(down) > 0 {
			outage = health.NoHealthyMember
		}
	}
	o.ports.record(healthy, down)
	hasServed := slices.ContainsFunc(portsOf(r.service), o.ports.hasServed)
	o.isNew = o.isNew && !hasServed
	if o.isNew && (outage == health.Missing || outage == health.Failed) {
		outage = "" // the not-ready gauge reports a load balancer that does not start
	}
	if outage == "" {
		o.pods = podCheck{}
	} else if r.checkPods(ctx); o.pods.found != somePods {
		outage = health.NoPods
	}
	if o.pods.isScaledToZero {
		o.ports.reset()
	}
	onlyUnservedDown := len(down) > 0 && !slices.ContainsFunc(down, o.ports.hasServed)
	health.SetNeverServed(spec.ServiceOf(r.service), !hasServed || onlyUnservedDown)
	health.SetOutage(spec.ServiceOf(r.service), o.last, outage)
	o.last = cmp.Or(outage, o.last)

	var patch servicePatch
	patch.setOrRemoveCondition(r.service.Status.Conditions, stored.ConditionPortsNotServed, stored.PortsNotServedCondition(o.ports.toStore()))
	r.tryPatchService(ctx, &patch)
}

// findBalancerOutage returns the reason of an outage that does not depend on the members, or "".
func (r *Reporter) findBalancerOutage(observed *observe.Observation) health.Outage {
	if observed.Assigned.Role == assign.Retired {
		return "" // the load balancer serves the clients from another cluster
	}
	if lacksStartedBalancer(observed) {
		return health.Missing
	}
	o, b := &r.reported.outage, observed.Actual.Balancer
	if b.Serves() {
		o.lastOnlineID = b.ID
	}
	switch {
	case !ptr.Deref(b.AdminUp, true), slices.ContainsFunc(listenersOf(observed), isDisabled):
		return health.Disabled
	case b.Operating == tree.Offline && o.lastOnlineID == b.ID: // some providers always show OFFLINE
		return health.Offline
	case isBrokenWithoutTraffic(observed):
		return health.Failed
	}
	return ""
}

// listenersOf returns the existing listeners that the Service wants.
func listenersOf(observed *observe.Observation) []tree.Listener {
	return lists.Filter(observed.Actual.Balancer.Listeners, func(l tree.Listener) bool {
		return observed.Desired.Balancer.Listener(l.Key()) != nil
	})
}

// checkPorts returns the ports of a started load balancer that have a healthy member, and those that have none.
func (r *Reporter) checkPorts(ctx context.Context, observed *observe.Observation) (healthy, down []tree.Key) {
	if r.unready.has(observed.Kube.Service) {
		return nil, portsOf(r.service)
	}
	listeners := listenersOf(observed)
	failing := r.findFailingListeners(ctx, observed, listeners)
	for _, l := range listeners {
		if hasEmptyPool(l) || slices.ContainsFunc(failing, func(f tree.Listener) bool { return f.Key() == l.Key() }) {
			down = append(down, l.Key())
		} else {
			healthy = append(healthy, l.Key())
		}
	}
	return healthy, down
}

// lacksStartedBalancer reports whether the Service has no load balancer, or one that is being created or deleted or has
// been in ERROR since its creation.
func lacksStartedBalancer(observed *observe.Observation) bool {
	b := observed.Actual.Balancer
	if b == nil || b.Provisioning == tree.PendingCreate || b.Provisioning == tree.PendingDelete {
		return true
	}
	return observed.Repair.Facts.State == repair.NeverStarted
}

// isBrokenWithoutTraffic reports whether the load balancer is broken and shows a sign of being down. A dead amphora stays
// ONLINE, so it cannot be told from a broken load balancer that has no clients.
func isBrokenWithoutTraffic(observed *observe.Observation) bool {
	e := observed.Repair.Facts
	idle := e.Traffic == repair.BrieflyIdle || e.Traffic == repair.LongIdle
	showsOutage := idle || e.Offline || e.OnlyStaleMembers
	return e.MayBeDown() && showsOutage
}

// hasEmptyPool reports whether the listener's pool has no members. Octavia shows such a pool as ONLINE.
func hasEmptyPool(l tree.Listener) bool { return l.Pool != nil && len(l.Pool.Members) == 0 }

func isDisabled(l tree.Listener) bool {
	return !ptr.Deref(l.Settings.AdminUp, true) || l.Pool != nil && !ptr.Deref(l.Pool.Settings.AdminUp, true)
}

// findFailingListeners returns the listeners whose members all fail their health checks. The load balancer's status does
// not show which port or Service is affected. If the status of the members does not show it either, all listeners count.
func (r *Reporter) findFailingListeners(ctx context.Context, observed *observe.Observation, listeners []tree.Listener) []tree.Listener {
	b := observed.Actual.Balancer
	if b.Operating != tree.Unhealthy {
		return nil
	}
	alone := plan.Alone(observed.Desired, observed.Actual)
	if alone && len(listeners) == 1 {
		return listeners
	}
	ctx, cancel := context.WithTimeout(ctx, outageCheckTimeout)
	defer cancel()
	pools, err := r.options.StatusMembers(ctx, b.ID)
	healthy := func(m tree.Member) bool { return m.Operating == tree.Online || m.Operating == tree.NoMonitor }
	failing := lists.Filter(listeners, func(l tree.Listener) bool {
		return l.Pool != nil && !slices.ContainsFunc(pools[l.Pool.ID], healthy)
	})
	if err != nil || alone && len(failing) == 0 {
		return listeners
	}
	return failing
}

// CountUnreconciled adds the Services to the not-ready gauge that have no address and have never been
// reconciled, for example because an admission webhook rejects their finalizer. isTracked reports whether a
// Service has been reconciled. Calls must not overlap.
func (cl *Cluster) CountUnreconciled(services []*v1.Service, isTracked func(*v1.Service) bool) {
	var current []owner.Service
	for _, service := range services {
		if assign.Wants(service) && len(service.Status.LoadBalancer.Ingress) == 0 && !isTracked(service) {
			current = append(current, spec.ServiceOf(service))
		}
	}
	for _, service := range cl.unreconciled {
		signals.SetNotReady(service, reasonNotReconciled, "")
	}
	for _, service := range current {
		signals.SetNotReady(service, "", reasonNotReconciled)
	}
	cl.unreconciled = current
}
