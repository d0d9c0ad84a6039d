package loadbalancer

import (
	"fmt"
	"slices"
	"strings"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/internal/observe"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/signals"
	"underlay/pkg/loadbalancer/tree"
)

// throttleTagging filters steps so that load balancers created by cloud-provider-openstack get this cluster's tag one
// at a time (see retry.Adoptions). While a load balancer waits for its turn, its other updates wait with it, unless:
//   - the Service was edited,
//   - this reconcile has already changed the load balancer,
//   - its members must change, or
//   - it lacks a requested resource or setting.
func (c *Controller) throttleTagging(r *reconcile, observed *observe.Observation, steps []step.Step) []step.Step {
	b := observed.Actual.Balancer
	isTagUpdate := func(s step.Step) bool {
		update, ok := s.(plan.UpdateLoadBalancer)
		return ok && update.ID == b.ID && update.VIPSecurityGroupIDs == nil
	}
	if !needsThrottledTagging(observed) || !slices.ContainsFunc(steps, isTagUpdate) || c.tryBeginTagging(r, observed) {
		return steps
	}
	changeStarted := len(plan.Beside(r.attempts.done, &observed.Actual)) < len(r.attempts.done) // finish a change that has started
	needed := plan.Has[plan.SetMembers](steps) || plan.Lacks(observed.Desired, observed.Actual) != ""
	if r.state.edited || changeStarted || needed {
		return slices.DeleteFunc(steps, isTagUpdate)
	}
	return plan.Beside(steps, &observed.Actual)
}

// needsThrottledTagging reports whether the Service's load balancer lacks the cluster tag and must wait for its turn to
// get it. Load balancers take turns because adding a tag reconfigures the amphora, which can end in ERROR.
//
// The result is false for the ovn provider, which has no amphora. It is also false during a handover of the load
// balancer to this cluster, because the command "underlay handover" is waiting for the tag.
func needsThrottledTagging(observed *observe.Observation) bool {
	b, tag := observed.Actual.Balancer, observed.Kube.Cluster.Tag()
	if b == nil || !observed.Actual.Owned || observed.Desired.Gone {
		return false
	}
	tagged := slices.Contains(b.Tags, tag) || strings.Contains(b.Description, tag)
	return !tagged && b.Provider != tree.OVN && !observed.Kube.Cluster.Awaits(b.Tags)
}

// tryBeginTagging reports whether it is this load balancer's turn to get the cluster tag. If so, the turn lasts until
// endTagging is called.
func (c *Controller) tryBeginTagging(r *reconcile, observed *observe.Observation) bool {
	b := observed.Actual.Balancer
	if b.Provisioning != tree.Active {
		return false
	}
	c.pendingTagCheck.Do(func() {
		if busy := findTaggedBalancerWithStatus(observed.Kube.Cluster, observed.ProjectBalancers, tree.PendingUpdate); busy != nil {
			c.adoptions.Pause(busy.ID)
		}
	})
	if failed := findTaggedBalancerWithStatus(observed.Kube.Cluster, observed.ProjectBalancers, tree.Failed); failed != nil {
		c.adoptions.Pause(failed.ID)
		c.events.Event(observed.Kube.Service, signals.AdoptionPaused, failed.ID, fmt.Sprintf(
			"Load balancer %s serves the Service, but does not get the cluster's tag while load balancer %s is in ERROR: adding a tag reconfigures the amphora, which could fail too", b.ID, failed.ID))
		return false
	}
	if !c.adoptions.Begin(keyOf(observed.Kube.Service), b.ID) {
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
func (c *Controller) endTagging(r *reconcile, observed *observe.Observation) {
	active := observed != nil && observed.Actual.Balancer != nil && observed.Actual.Balancer.Provisioning == tree.Active
	if active {
		c.adoptions.Resume(observed.BalancerID())
	}
	if r.adoptingID == "" {
		return
	}
	if !active || observed.BalancerID() != r.adoptingID {
		c.adoptions.Pause(r.adoptingID)
	}
	if next := c.adoptions.End(); next != "" {
		c.queue.add(next, priorityBackground, 0)
	}
}
