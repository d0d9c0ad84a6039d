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
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/signals"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// outageCheckTimeout limits each read that only refines a metric, because the Service's next reconcile waits for it.
const outageCheckTimeout = 5 * time.Second

// confirmHealthyAfter is how long a new Service must look healthy before it counts as having served. New members are
// ONLINE until their first health checks have failed, and Cluster.unready may not have the Service yet.
const confirmHealthyAfter = podCheckPeriod + 10*time.Second

// outageState is what the outage metric remembers about a Service.
type outageState struct {
	// last is the reason of the most recent outage, which may have ended.
	last health.Outage
	// isNew is true if this process has seen the Service without an address, and has not seen it serve since. After a
	// restart, a Service with an address is assumed to have served.
	isNew bool
	// healthySince is when the Service began to look healthy, or zero.
	healthySince time.Time
	// lastOnlineID is the ID of the last load balancer whose operating status has shown that it serves.
	lastOnlineID string
	// noPods is the result of hasNoPods at podsCheckedAt.
	noPods        bool
	podsCheckedAt time.Time
}

// updateOutageMetric reports whether the load balancer forwards the Service's traffic. It makes no API call for a
// healthy load balancer.
func (r *Reporter) updateOutageMetric(ctx context.Context, observed *observe.Observation) {
	o := &r.reported.outage
	outage := r.findOutage(ctx, o, observed)
	o.noteServing(outage == "")
	if o.isNew && (outage == health.Missing || outage == health.Failed) {
		outage = "" // the not-ready gauge reports a load balancer that does not start
	}
	if outage != "" && time.Since(o.podsCheckedAt) >= podCheckPeriod {
		o.noPods, o.podsCheckedAt = r.hasNoPods(ctx, r.service), time.Now()
	}
	if outage != "" && o.noPods {
		outage = health.NoPods
	}
	health.SetNeverServed(spec.ServiceOf(r.service), o.isNew)
	health.SetOutage(spec.ServiceOf(r.service), o.last, outage)
	o.last = cmp.Or(outage, o.last)
}

// noteServing ends the time in which a Service is new, once it has been healthy for confirmHealthyAfter.
func (o *outageState) noteServing(healthy bool) {
	switch {
	case !healthy:
		o.healthySince = time.Time{}
	case o.healthySince.IsZero():
		o.healthySince = time.Now()
	case time.Since(o.healthySince) >= confirmHealthyAfter:
		o.isNew = false
	}
}

func (r *Reporter) findOutage(ctx context.Context, o *outageState, observed *observe.Observation) health.Outage {
	if observed.Assigned.Role == assign.Retired {
		return "" // the load balancer serves the clients from another cluster
	}
	if lacksStartedBalancer(observed) {
		return health.Missing
	}
	b := observed.Actual.Balancer
	if b.Serves() {
		o.lastOnlineID = b.ID
	}
	listeners := lists.Filter(b.Listeners, func(l tree.Listener) bool { return observed.Desired.Balancer.Listener(l.Key()) != nil })
	switch {
	case !ptr.Deref(b.AdminUp, true), slices.ContainsFunc(listeners, isDisabled):
		return health.Disabled
	case b.Operating == tree.Offline && o.lastOnlineID == b.ID: // some providers always show OFFLINE
		return health.Offline
	case isBrokenWithoutTraffic(observed):
		return health.Failed
	case r.unready.has(observed.Kube.Service), slices.ContainsFunc(listeners, hasEmptyPool):
		return health.NoHealthyMember
	case b.Operating == tree.Unhealthy && (plan.Alone(observed.Desired, observed.Actual) || r.mayLackHealthyMember(ctx, b, listeners)):
		return health.NoHealthyMember
	}
	return ""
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

// mayLackHealthyMember reports whether all members behind one of the listeners are down, or their status cannot be read.
// The status of a shared load balancer does not show which of its Services is affected.
func (r *Reporter) mayLackHealthyMember(ctx context.Context, b *tree.Balancer, listeners []tree.Listener) bool {
	ctx, cancel := context.WithTimeout(ctx, outageCheckTimeout)
	defer cancel()
	pools, err := r.options.StatusMembers(ctx, b.ID)
	healthy := func(m tree.Member) bool { return m.Operating == tree.Online || m.Operating == tree.NoMonitor }
	return err != nil || slices.ContainsFunc(listeners, func(l tree.Listener) bool {
		return l.Pool != nil && !slices.ContainsFunc(pools[l.Pool.ID], healthy)
	})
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
