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

// savePreexistingSettings copies values that were set directly in Octavia to the load-balancer-settings annotation. It
// must run before this controller first modifies a load balancer that it did not create. Afterwards, the controller
// could not tell those values from the ones that it has applied itself.
func (c *Controller) savePreexistingSettings(ctx context.Context, state *serviceState, observed *observation) {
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

// throttleTagging filters steps so that load balancers created by cloud-provider-openstack get this cluster's tag one
// at a time (see retry.Adoptions). While a load balancer waits for its turn, its other updates wait with it, unless:
//   - the Service was edited,
//   - this reconcile has already changed the load balancer,
//   - its members must change, or
//   - it lacks a requested resource or setting.
func (c *Controller) throttleTagging(r *reconcile, observed *observation, steps []step.Step) []step.Step {
	b := observed.actual.Balancer
	isTagUpdate := func(s step.Step) bool {
		update, ok := s.(plan.UpdateLoadBalancer)
		return ok && update.ID == b.ID && update.VIPSecurityGroupIDs == nil
	}
	if !observed.needsThrottledTagging() || !slices.ContainsFunc(steps, isTagUpdate) || c.tryBeginTagging(r, observed) {
		return steps
	}
	changeStarted := len(plan.Beside(r.attempts.done, &observed.actual)) < len(r.attempts.done) // finish a change that has started
	needed := hasStep[plan.SetMembers](steps) || plan.Lacks(observed.desired, observed.actual) != ""
	if r.state.edited || changeStarted || needed {
		return slices.DeleteFunc(steps, isTagUpdate)
	}
	return plan.Beside(steps, &observed.actual)
}

// needsThrottledTagging reports whether the Service's load balancer lacks the cluster tag and must wait for its turn to
// get it. Load balancers take turns because adding a tag reconfigures the amphora, which can end in ERROR.
//
// The result is false for the ovn provider, which has no amphora. It is also false during a handover of the load
// balancer to this cluster, because the command "underlay handover" is waiting for the tag.
func (observed *observation) needsThrottledTagging() bool {
	b, tag := observed.actual.Balancer, observed.kube.Cluster.Tag()
	if b == nil || !observed.actual.Owned || observed.desired.Gone {
		return false
	}
	tagged := slices.Contains(b.Tags, tag) || strings.Contains(b.Description, tag)
	return !tagged && b.Provider != tree.OVN && !observed.kube.Cluster.Awaits(b.Tags)
}

// tryBeginTagging reports whether it is this load balancer's turn to get the cluster tag. If so, the turn lasts until
// endTagging is called.
func (c *Controller) tryBeginTagging(r *reconcile, observed *observation) bool {
	b := observed.actual.Balancer
	if b.Provisioning != tree.Active {
		return false
	}
	c.pendingTagCheck.Do(func() {
		if busy := findTaggedBalancerWithStatus(observed.kube.Cluster, observed.projectBalancers, tree.PendingUpdate); busy != nil {
			c.adoptions.Pause(busy.ID)
		}
	})
	if failed := findTaggedBalancerWithStatus(observed.kube.Cluster, observed.projectBalancers, tree.Failed); failed != nil {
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

// findTaggedBalancerWithStatus returns a non-OVN load balancer with the cluster tag and the given status, or nil.
// project lists all load balancers of the project. Octavia stores tags before it calls the amphora, so a load balancer
// has the tag even if the update that added it is pending or has failed.
func findTaggedBalancerWithStatus(cluster owner.Cluster, project []*tree.Balancer, status tree.Provisioning) *tree.Balancer {
	return lists.Find(project, func(b *tree.Balancer) bool {
		return b.Provisioning == status && b.Provider != tree.OVN && cluster.Marked(b.Tags, b.Description)
	})
}

// endTagging ends the turn that tryBeginTagging started, if any, and enqueues the next Service that waits for the
// cluster tag. If the load balancer is not ACTIVE after its turn, the tagging of all other load balancers is paused.
// observed is nil if the cloud could not be read.
func (c *Controller) endTagging(r *reconcile, observed *observation) {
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
