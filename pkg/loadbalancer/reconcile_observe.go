package loadbalancer

import (
	"context"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/internal/observe"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/spec"
)

// observeForEnsure reads the Service's actual state and computes its desired state. If that is not possible now, the
// observation is nil, and the result says how the reconcile goes on.
func (c *Controller) observeForEnsure(ctx context.Context, r *reconcile) (*observe.Observation, iterationResult) {
	kube, err := c.readKubeState(ctx, r)
	if err != nil {
		return nil, failedResult(err)
	}
	if err := c.states.validateNewService(kube); err != nil && len(r.attempts.done) == 0 {
		return nil, failedResult(err)
	}
	if lockWait := c.lockBalancer(r, spec.BalancerID(kube.Service)); lockWait != nil {
		r.state.reporter.PublishProgress(ctx, nil)
		return nil, waitResult(lockWait)
	}
	observed, err := c.observer.ReadActual(ctx, r.state.memory, kube)
	if err != nil {
		return nil, r.handleReadError(err)
	}
	r.state.handleTLSFailures(observed) // a certificate that it blames is left out of the desired state
	if err := c.observer.AddDesired(ctx, r.state.memory, observed); err != nil {
		return nil, r.handleReadError(err)
	}

	observed.AddNotices(r.state.reporter.ContestedStatusNotices()...)
	observed.KeepMembers(r.writtenPods) // they are newer than r.backends, so the next plan would otherwise undo the write
	c.observer.RecordProbeResult(observed, r.attempts.lastAmphoraProbe())
	r.followSelection(observed)
	r.state.reporter.NoteBackends(&observed.Desired)
	return observed, iterationResult{}
}

// readKubeState returns the current version of the Service, with its nodes and endpoints.
func (c *Controller) readKubeState(ctx context.Context, r *reconcile) (observe.KubeState, error) {
	cluster, err := c.identity.Cluster(ctx)
	if err != nil {
		return observe.KubeState{}, err
	}
	state := r.state
	services := c.services.recentSnapshot()
	if r.request.changed || len(r.attempts.done) > 0 {
		services = c.services.currentSnapshot()
	}
	if !services.needsBalancer(state.service()) {
		return observe.KubeState{}, errNoLongerNeeded
	}
	edited := state.updateService(services.versionOf(state.service()))
	if edited {
		r.request.changed = true
		r.attempts.resetSuccessCounts()
		c.states.setStateAndSummary(state, serviceSummary{service: state.service(), balancerID: c.states.summary(keyOf(state.service())).balancerID})
	}
	if edited || len(r.attempts.done) == 0 || r.backendsStale || c.lostNodeWhileCreating(r) {
		r.backendsStale = false
		r.backends = c.observer.ReadBackends(ctx, state.service())
		clear(r.writtenPods)
	}
	return c.observer.KubeState(r.subject(cluster, services), r.backends), nil
}

// lostNodeWhileCreating reports whether a node has been deleted since the reconcile read the nodes for a load balancer that
// it has created. The members must then be corrected before the address is published, because another node can have that
// node's address by now, and lack the managed security group.
func (c *Controller) lostNodeWhileCreating(r *reconcile) bool {
	if !plan.Has[plan.CreateLoadBalancer](r.attempts.done) || r.attempts.planCount > maxReplansAfterNodeLoss {
		return false
	}
	current := sets.New(lists.Map(c.listNodes(), (*v1.Node).GetUID)...)
	return !current.HasAll(lists.Map(r.backends.Nodes(), (*v1.Node).GetUID)...)
}

// followSelection makes the reconcile act on the choice of member nodes: it schedules the next check, and keeps an exchange
// of members from being reported as a repair.
func (r *reconcile) followSelection(observed *observe.Observation) {
	selection := observed.Desired.Selection
	r.request.changed = r.request.changed || selection.Reselected || r.state.expectsMemberChange
	r.state.expectsMemberChange = selection.RecheckAfter > 0
	if selection.HasOptionalMembers && r.state.memory.EverReachedMemberQuota() { // the quota refused them earlier
		r.request.changed = true
	}
	r.requeueAfter(selection.RecheckAfter)
	r.requeueAfter(observed.NodeSearchWait)
}

// subject returns what the Observer needs to know about the Service and the cluster.
func (r *reconcile) subject(cluster owner.Cluster, services serviceList) observe.Subject {
	service, settings := r.state.reporter.Published()
	return observe.Subject{Service: service, Settings: settings, Cluster: cluster, Services: services.all, Since: r.listCacheCutoff()}
}
