package loadbalancer

import (
	"cmp"
	"context"
	"slices"
	"time"

	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/internal/health"
	"underlay/pkg/loadbalancer/internal/repair"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/signals"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// outageCheckTimeout limits each read that only refines a metric, because the Service's next reconcile waits for it.
const outageCheckTimeout = 5 * time.Second

// confirmHealthyAfter is how long a new Service must look healthy before it counts as having served. New members are
// ONLINE until their first health checks have failed, and c.unready may not have the Service yet.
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
func (c *Controller) updateOutageMetric(ctx context.Context, state *serviceState, observed *observation) {
	o := &state.reported.outage
	outage := c.findOutage(ctx, o, observed)
	o.noteServing(outage == "")
	if o.isNew && (outage == health.Missing || outage == health.Failed) {
		outage = "" // the not-ready gauge reports a load balancer that does not start
	}
	if outage != "" && time.Since(o.podsCheckedAt) >= podCheckPeriod {
		o.noPods, o.podsCheckedAt = c.hasNoPods(ctx, state.service), time.Now()
	}
	if outage != "" && o.noPods {
		outage = health.NoPods
	}
	health.SetNeverServed(spec.ServiceOf(state.service), o.isNew)
	health.SetOutage(spec.ServiceOf(state.service), o.last, outage)
	o.last = cmp.Or(outage, o.last)
}

// reportOutageEarly updates the metric during a reconcile whose load balancer is missing or broken, because such a
// reconcile can take longer than an alert may.
func (c *Controller) reportOutageEarly(ctx context.Context, state *serviceState, observed *observation) {
	if observed.lacksStartedBalancer() || observed.health.Broken {
		c.updateOutageMetric(ctx, state, observed)
	}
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

func (c *Controller) findOutage(ctx context.Context, o *outageState, observed *observation) health.Outage {
	if observed.assigned.Role == assign.Retired {
		return "" // the load balancer serves the clients from another cluster
	}
	if observed.lacksStartedBalancer() {
		return health.Missing
	}
	b := observed.actual.Balancer
	if b.Serves() {
		o.lastOnlineID = b.ID
	}
	listeners := lists.Filter(b.Listeners, func(l tree.Listener) bool { return observed.desired.Balancer.Listener(l.Key()) != nil })
	switch {
	case !ptr.Deref(b.AdminUp, true), slices.ContainsFunc(listeners, isDisabled):
		return health.Disabled
	case b.Operating == tree.Offline && o.lastOnlineID == b.ID: // some providers always show OFFLINE
		return health.Offline
	case observed.isBrokenWithoutTraffic():
		return health.Failed
	case c.unready.has(observed.kube.Service), slices.ContainsFunc(listeners, hasEmptyPool):
		return health.NoHealthyMember
	case b.Operating == tree.Unhealthy && (plan.Alone(observed.desired, observed.actual) || c.mayLackHealthyMember(ctx, b, listeners)):
		return health.NoHealthyMember
	}
	return ""
}

// lacksStartedBalancer reports whether the Service has no load balancer, or one that is being created or deleted or has
// been in ERROR since its creation.
func (observed *observation) lacksStartedBalancer() bool {
	b := observed.actual.Balancer
	if b == nil || b.Provisioning == tree.PendingCreate || b.Provisioning == tree.PendingDelete {
		return true
	}
	return observed.repair.evidence.State == repair.NeverStarted
}

// isBrokenWithoutTraffic reports whether the load balancer is broken and shows a sign of being down. A dead amphora stays
// ONLINE, so it cannot be told from a broken load balancer that has no clients.
func (observed *observation) isBrokenWithoutTraffic() bool {
	e := observed.repair.evidence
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
func (c *Controller) mayLackHealthyMember(ctx context.Context, b *tree.Balancer, listeners []tree.Listener) bool {
	ctx, cancel := context.WithTimeout(ctx, outageCheckTimeout)
	defer cancel()
	pools, err := c.applier.Cloud.StatusMembers(ctx, b.ID)
	healthy := func(m tree.Member) bool { return m.Operating == tree.Online || m.Operating == tree.NoMonitor }
	return err != nil || slices.ContainsFunc(listeners, func(l tree.Listener) bool {
		return l.Pool != nil && !slices.ContainsFunc(pools[l.Pool.ID], healthy)
	})
}

// reportUnreconciledServices adds the Services to the not-ready gauge that have no address and have never been
// reconciled, for example because an admission webhook rejects their finalizer. previous is the result of the last call.
func (c *Controller) reportUnreconciledServices(previous []owner.Service) (current []owner.Service) {
	for _, service := range c.listServices() {
		if assign.Wants(service) && len(service.Status.LoadBalancer.Ingress) == 0 && c.states.get(keyOf(service)) == nil {
			current = append(current, spec.ServiceOf(service))
		}
	}
	for _, service := range previous {
		signals.SetNotReady(service, reasonNotReconciled, "")
	}
	for _, service := range current {
		signals.SetNotReady(service, "", reasonNotReconciled)
	}
	return current
}
