package loadbalancer

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/internal/telemetry"
	"underlay/pkg/loadbalancer/internal/observe"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/retry"
	"underlay/pkg/loadbalancer/signals"
	"underlay/pkg/loadbalancer/tree"
)

// tagger gives the load balancers that cloud-provider-openstack created this cluster's tag, one at a time (see
// retry.Adoptions). It is safe for concurrent use.
type tagger struct {
	events *telemetry.DedupRecorder
	turns  retry.Adoptions
	// pendingCheck makes tryBeginTurn check once whether Octavia is still adding the cluster tag to a load balancer, as
	// requested before this process started.
	pendingCheck sync.Once
}

// throttle returns the steps that may run now, and reports whether the load balancer's turn has begun. done lists the steps
// that this reconcile has applied. While a load balancer waits for its turn, its other updates wait with it, unless:
//   - the Service was edited,
//   - this reconcile has already changed the load balancer,
//   - its members must change, or
//   - it lacks a requested resource or setting.
func (t *tagger) throttle(observed *observe.Observation, steps, done []step.Step, edited bool) (allowed []step.Step, beganTurn bool) {
	b := observed.Actual.Balancer
	isTagUpdate := func(s step.Step) bool {
		update, ok := s.(plan.UpdateLoadBalancer)
		return ok && update.ID == b.ID && update.VIPSecurityGroupIDs == nil
	}
	if !needsThrottledTagging(observed) || !slices.ContainsFunc(steps, isTagUpdate) {
		return steps, false
	}
	if t.tryBeginTurn(observed) {
		return steps, true
	}
	changeStarted := len(plan.Beside(done, &observed.Actual)) < len(done) // finish a change that has started
	needed := plan.Has[plan.SetMembers](steps) || plan.Lacks(observed.Desired, observed.Actual) != ""
	if edited || changeStarted || needed {
		return slices.DeleteFunc(steps, isTagUpdate), false
	}
	return plan.Beside(steps, &observed.Actual), false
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

// tryBeginTurn reports whether it is this load balancer's turn to get the cluster tag. If so, the turn lasts until
// endTurn is called.
func (t *tagger) tryBeginTurn(observed *observe.Observation) bool {
	b := observed.Actual.Balancer
	if b.Provisioning != tree.Active {
		return false
	}
	t.pendingCheck.Do(func() {
		if busy := findTaggedBalancerWithStatus(observed.Kube.Cluster, observed.ProjectBalancers, tree.PendingUpdate); busy != nil {
			t.turns.Pause(busy.ID)
		}
	})
	if failed := findTaggedBalancerWithStatus(observed.Kube.Cluster, observed.ProjectBalancers, tree.Failed); failed != nil {
		t.turns.Pause(failed.ID)
		t.events.Event(observed.Kube.Service, signals.AdoptionPaused, failed.ID, fmt.Sprintf(
			"Load balancer %s serves the Service, but does not get the cluster's tag while load balancer %s is in ERROR: adding a tag reconfigures the amphora, which could fail too", b.ID, failed.ID))
		return false
	}
	return t.turns.Begin(keyOf(observed.Kube.Service), b.ID)
}

// findTaggedBalancerWithStatus returns a non-OVN load balancer with the cluster tag and the given status, or nil.
// project lists all load balancers of the project. Octavia stores tags before it calls the amphora, so a load balancer
// has the tag even if the update that added it is pending or has failed.
func findTaggedBalancerWithStatus(cluster owner.Cluster, project []*tree.Balancer, status tree.Provisioning) *tree.Balancer {
	return lists.Find(project, func(b *tree.Balancer) bool {
		return b.Provisioning == status && b.Provider != tree.OVN && cluster.Marked(b.Tags, b.Description)
	})
}

// endTurn ends the turn of the load balancer with the ID turnID, which may be "", and returns the next Service that waits
// for the cluster tag, or "". If the load balancer is not ACTIVE after its turn, the tagging of all other load balancers is
// paused. observed is nil if the cloud could not be read.
func (t *tagger) endTurn(turnID string, observed *observe.Observation) (next string) {
	active := observed != nil && observed.Actual.Balancer != nil && observed.Actual.Balancer.Provisioning == tree.Active
	if active {
		t.turns.Resume(observed.BalancerID())
	}
	if turnID == "" {
		return ""
	}
	if !active || observed.BalancerID() != turnID {
		t.turns.Pause(turnID)
	}
	return t.turns.End()
}
