package loadbalancer

import (
	"cmp"
	"slices"
	"time"

	"underlay/internal/lists"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/internal/repair"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
)

// maxListenersAddedSeparately limits how many listeners are added to a new load balancer one by one. If there are more,
// they are included in the request that creates the load balancer. That is faster, but Octavia leaks the VIP port if
// the request exceeds a quota.
const maxListenersAddedSeparately = 4

// outlineSteps returns an outline of the whole failover or replacement, as shown in a dry run. A failover has only one
// step, so nextJob applies this outline directly.
func (a *repairAssessment) outlineSteps() (steps []step.Step) {
	if !a.leadsReplacement || a.Action == repair.Keep {
		return nil
	}
	old := a.replacement.old
	if a.Action == repair.FailOver {
		return []step.Step{plan.FailoverLoadBalancer{ID: old.ID, Label: old.Label(), Why: "it is in ERROR"}}
	}
	if a.Action == repair.PrepareReplacement && a.candidate == nil {
		steps = append(steps, a.createCandidateStep(&replacementHistory{}))
	}
	if !a.evidence.AddressMovable || a.Action == repair.Recreate {
		return append(steps, a.recreateSteps()...)
	}
	steps = slices.Concat(steps, a.takeoverSteps(), []step.Step{deleteUnusedBalancerStep(old)})
	if !a.evidence.HasTemporaryVIP && a.replacement.balancer.HasVIP(old.VIP.Address) {
		steps = append(steps, plan.CreateReplacement(a.replacement.desiredWithOldVIPs(), "restores the private address; the floating IP moves once more"))
	}
	return steps
}

// createCandidateStep returns the step that creates the replacement while the old load balancer still exists.
func (a *repairAssessment) createCandidateStep(history *replacementHistory) step.Step {
	desired := a.replacement.desiredWithTemporaryVIP()
	if a.shouldRequestOriginalVIP(history) {
		desired = a.replacement.desiredWithOriginalVIP()
	}
	if history.err != nil || len(desired.Balancer.Listeners) <= maxListenersAddedSeparately {
		desired.Balancer.Listeners = nil
	}
	return plan.CreateReplacement(desired, a.describeCreateReason())
}

// shouldRequestOriginalVIP reports whether the next load balancer should get back the private VIP that the Service had
// before an earlier replacement.
func (a *repairAssessment) shouldRequestOriginalVIP(history *replacementHistory) bool {
	rs := a.replacement
	possible := a.evidence.HasTemporaryVIP && a.evidence.AddressMovable && rs.balancer.HasVIP(rs.old.VIP.Address)
	freeSoon := a.balancerWithOriginalVIP() == nil || time.Since(history.candidateChangedAt) < reservationTTL
	return a.Reason == repair.RestoreAddress || possible && freeSoon && history.err == nil
}

// balancerWithOriginalVIP returns the unused load balancer that holds the Service's original private VIP, or nil.
func (a *repairAssessment) balancerWithOriginalVIP() *tree.Balancer {
	return lists.Find(a.replacement.services[0].assigned.Standby, func(b *tree.Balancer) bool { return b.HasVIP(a.replacement.old.Origin().Restores) })
}

// takeoverSteps returns the steps that move the floating IPs from the old load balancer to its replacement.
func (a *repairAssessment) takeoverSteps() []step.Step {
	leader := a.replacement.services[0]
	return append(plan.MarkFloatingIPs(leader.desired, leader.actual), leader.floatingIPMoveSteps(a.replacement.old, cmp.Or(a.candidate, &tree.Balancer{}))...)
}

// floatingIPMoveSteps returns the steps that move all floating IPs between two load balancers, starting with the published
// address. It returns no steps if to is nil.
func (observed *observation) floatingIPMoveSteps(from, to *tree.Balancer) (steps []step.Step) {
	for _, f := range slices.Concat(observed.assigned.Input.FloatingIPs, observed.assigned.Input.Unlisted) {
		if to == nil || !from.Behind(*f) {
			continue
		}
		at := len(steps)
		if f.Address == observed.assigned.Known {
			at = 0
		}
		steps = slices.Insert(steps, at, step.Step(plan.MoveFloatingIP{ID: f.ID, Address: f.Address, FromPortID: f.PortID, To: to.Public()}))
	}
	return steps
}

// recreateSteps returns the steps that delete the load balancer and create another at its addresses.
func (a *repairAssessment) recreateSteps() []step.Step {
	leader, old := a.replacement.services[0], a.replacement.old
	return append(plan.MarkFloatingIPs(leader.desired, leader.actual),
		plan.DeleteLoadBalancer{ID: old.ID, Label: old.Label(), Cascade: true, Why: "it is recreated at the same addresses, and its Services are down until then"},
		plan.CreateReplacement(a.replacement.desiredWithOldVIPs(), a.describeCreateReason()))
}

// unusedBalancersToDelete returns the unused load balancers, left by replacements, that this Service has to delete.
func (observed *observation) unusedBalancersToDelete() []*tree.Balancer {
	// A Service deletes unused load balancers in three cases: it leads the replacement, it has no load balancer and
	// cannot create one, or it is the last Service to leave its load balancer.
	createsNone := observed.actual.Balancer == nil && observed.assigned.Role != assign.Follower && observed.blockingError() != nil
	lastToLeave := observed.kube.cleaningUp && (observed.actual.Balancer == nil || len(observed.servicesOn(observed.actual.Balancer)) == 1)
	if !observed.repair.leadsReplacement && !createsNone && !lastToLeave {
		return nil
	}
	return lists.Filter(observed.assigned.Standby, func(b *tree.Balancer) bool { return b != observed.repair.candidate })
}

func deleteUnusedBalancerStep(b *tree.Balancer) step.Step {
	return plan.DeleteLoadBalancer{ID: b.ID, Label: b.ID, Cascade: true, Why: "no Service publishes its address"}
}

// shouldKeepTemporaryVIP reports whether to give up on getting the replaced load balancer's private VIP back. That is
// the case if a Service already has the temporary VIP in its status, or Octavia keeps rejecting the original one.
func (a *repairAssessment) shouldKeepTemporaryVIP(history *replacementHistory) bool {
	rs := a.replacement
	restores := a.evidence.State == repair.Healthy && a.evidence.HasTemporaryVIP && !a.evidence.Requested
	published := slices.ContainsFunc(rs.old.VIPs(), func(vip tree.VIP) bool { return rs.services.anyHasAddressInStatus(vip.Address) })
	return restores && (published || history.addressRejections >= maxAddressRejections)
}

// keepTemporaryVIPStep returns the step that makes the current VIP permanent. The step removes the record of the VIP to
// restore from the load balancer's tags or description.
func (a *repairAssessment) keepTemporaryVIPStep() step.Step {
	b := a.replacement.old
	origin := b.Origin()
	origin.Restores = ""
	tags, description := origin.Write(a.replacement.services[0].kube.Cluster, b.Tags, b.Description)
	return plan.UpdateLoadBalancer{ID: b.ID, Label: b.Label(), Tags: tags, Description: &description, Why: "it keeps its private address"}
}
