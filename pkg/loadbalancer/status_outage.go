package loadbalancer

import (
	"context"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	"k8s.io/utils/ptr"

	"underlay/internal/endpoints"
	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/internal/health"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/signals"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// outageCheckTimeout limits each read that only refines a metric, because the Service's next reconcile waits for it.
const outageCheckTimeout = 5 * time.Second

// updateOutageMetric reports whether the load balancer forwards the Service's traffic. It makes no API call for a
// healthy load balancer.
func (c *Controller) updateOutageMetric(ctx context.Context, state *serviceState, observed *observation) {
	var outage health.Outage
	if observed.actual.Balancer != nil {
		outage = c.findOutage(ctx, &state.reported, observed)
	}
	if outage != "" && c.isScaledToZero(ctx, state.service) {
		outage = ""
	}
	health.SetOutage(spec.ServiceOf(state.service), outage)
}

func (c *Controller) findOutage(ctx context.Context, reported *reportedState, observed *observation) health.Outage {
	b := observed.actual.Balancer
	if b.Serves() {
		reported.lastOnlineID = b.ID
	}
	listeners := lists.Filter(b.Listeners, func(l tree.Listener) bool { return observed.desired.Balancer.Listener(l.Key()) != nil })
	switch {
	case !ptr.Deref(b.AdminUp, true), slices.ContainsFunc(listeners, isDisabled):
		return health.Disabled
	case b.Operating == tree.Offline && reported.lastOnlineID == b.ID: // some providers always show OFFLINE
		return health.Offline
	case b.Operating == tree.Unhealthy && (plan.Alone(observed.desired, observed.actual) || c.mayLackHealthyMember(ctx, b, listeners)):
		return health.NoHealthyMember
	}
	return ""
}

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

// isScaledToZero reports whether the Service is known to have no endpoints, not even unready ones. Kubernetes keeps an
// empty EndpointSlice for such a Service. It does not use the watch of all EndpointSlices, which most clusters never
// start.
func (c *Controller) isScaledToZero(ctx context.Context, service *v1.Service) bool {
	ctx, cancel := context.WithTimeout(ctx, outageCheckTimeout)
	defer cancel()
	all, err := endpoints.List(ctx, c.kubernetes, service)
	// Without a selector or a slice, only the policy Local shows that the health checks depend on pods.
	expectsPods := len(all) > 0 || len(service.Spec.Selector) > 0 || usesNodesWithLocalPolicy(service)
	return err == nil && expectsPods && !slices.ContainsFunc(all, func(s *discovery.EndpointSlice) bool { return len(s.Endpoints) > 0 })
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
