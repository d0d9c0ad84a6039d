package loadbalancer

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/signals"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// saveAdoptedSettings saves the manual settings of an adopted load balancer in the Service's settings annotation. It
// must run before the load balancer is first modified.
func (c *Controller) saveAdoptedSettings(ctx context.Context, state *serviceState, observed *observation) {
	settings := observed.intent.SettingsAhead(observed.actual)
	if settings == "" && state.settingsUnsaved {
		settings = state.settings
	}
	if settings == "" {
		return
	}
	if manual := observed.intent.ManualSettings(); manual != "" {
		c.events.Event(state.service, signals.ManualSettingsNoted, manual, fmt.Sprintf(
			"Load balancer %s has settings that the Service does not specify, and keeps them: %s", observed.balancerID(), manual))
	}
	state.settings = settings
	var patch servicePatch
	patch.annotate(state.service, spec.LoadBalancerSettings, &settings)
	c.tryPatchService(ctx, state, &patch)
	state.settingsUnsaved = state.service.Annotations[spec.LoadBalancerSettings] != settings
}

// throttleAdoption returns the steps that may run now. Adopted load balancers get the cluster tag one at a time (see
// retry.Adoptions). A load balancer that is waiting for the tag is modified only if its Service or the nodes require it.
func (c *Controller) throttleAdoption(r *reconcile, observed *observation, steps []step.Step) []step.Step {
	b := observed.actual.Balancer
	isTagUpdate := func(s step.Step) bool {
		update, ok := s.(plan.UpdateLoadBalancer)
		return ok && update.ID == b.ID && update.VIPSecurityGroupIDs == nil
	}
	if !observed.needsThrottledTagging() || !slices.ContainsFunc(steps, isTagUpdate) || c.tryBeginAdoption(r, observed) {
		return steps
	}
	changeStarted := len(plan.Beside(r.attempts.done, &observed.actual)) < len(r.attempts.done) // finish a change that has started
	needed := hasStep[plan.SetMembers](steps) || plan.Lacks(observed.desired, observed.actual) != ""
	if r.state.edited || changeStarted || needed {
		return slices.DeleteFunc(steps, isTagUpdate)
	}
	return plan.Beside(steps, &observed.actual)
}

// needsThrottledTagging reports whether the Service owns a load balancer that has no cluster tag yet, and that tagging
// could put into ERROR. Two cases are exempt: the ovn provider, which has no amphora, and a load balancer that
// "underlay handover" has just updated, because that command is waiting for the tag.
func (observed *observation) needsThrottledTagging() bool {
	b, tag := observed.actual.Balancer, observed.kube.Cluster.Tag()
	if b == nil || !observed.actual.Owned || observed.desired.Gone {
		return false
	}
	tagged := slices.Contains(b.Tags, tag) || strings.Contains(b.Description, tag)
	return !tagged && b.Provider != tree.OVN && !observed.kube.Cluster.Awaits(b.Tags)
}

// tryBeginAdoption reports whether this reconcile may write the cluster's tag.
func (c *Controller) tryBeginAdoption(r *reconcile, observed *observation) bool {
	b := observed.actual.Balancer
	if b.Provisioning != tree.Active {
		return false
	}
	c.firstAdoption.Do(func() {
		if busy := findClusterBalancer(observed.kube.Cluster, observed.projectBalancers, tree.PendingUpdate); busy != nil {
			c.adoptions.Pause(busy.ID)
		}
	})
	if failed := findClusterBalancer(observed.kube.Cluster, observed.projectBalancers, tree.Failed); failed != nil {
		c.adoptions.Pause(failed.ID)
		c.events.Event(observed.kube.Service, signals.AdoptionPaused, failed.ID, fmt.Sprintf(
			"Load balancer %s serves the Service, but does not get the cluster's tag while load balancer %s is in ERROR: adding a tag reconfigures the amphora, which could fail too", b.ID, failed.ID))
		return false
	}
	if !c.adoptions.Begin(keyOf(observed.kube.Service), b.ID) {
		return false
	}
	r.adoptingID = b.ID
	r.request.changed = true // so that tagging is not reported as a repair of drift
	return true
}

// findClusterBalancer returns a non-OVN load balancer that has the cluster tag and the given status, or nil. Octavia
// stores a tag before it calls the amphora, so this also finds an adoption that failed before a restart.
func findClusterBalancer(cluster owner.Cluster, project []*tree.Balancer, status tree.Provisioning) *tree.Balancer {
	return lists.Find(project, func(b *tree.Balancer) bool {
		return b.Provisioning == status && b.Provider != tree.OVN && cluster.Marked(b.Tags, b.Description)
	})
}

// endAdoption records the outcome of this reconcile's adoption, if any, and enqueues the next Service that is waiting
// to adopt its load balancer. observed is nil if the cloud could not be read.
func (c *Controller) endAdoption(r *reconcile, observed *observation) {
	active := observed != nil && observed.actual.Balancer != nil && observed.actual.Balancer.Provisioning == tree.Active
	if active {
		c.adoptions.Resume(observed.balancerID())
	}
	if r.adoptingID == "" {
		return
	}
	if !active || observed.balancerID() != r.adoptingID {
		c.adoptions.Pause(r.adoptingID)
	}
	if next := c.adoptions.End(); next != "" {
		c.queue.add(next, priorityBackground, 0)
	}
}
