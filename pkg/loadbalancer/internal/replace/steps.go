package replace

import (
	"cmp"
	"slices"
	"time"

	"underlay/internal/lists"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/internal/observe"
	"underlay/pkg/loadbalancer/internal/repair"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
)

// maxListenersAddedSeparately limits how many listeners are added to a new load balancer one by one. If there are more,
// they are included in the request that creates the load balancer. That is faster, but Octavia leaks the VIP port if
// the request exceeds a quota.
const maxListenersAddedSeparately = 4

// Outline returns the steps that a dry run shows: the deletion of unused load balancers, and the whole repair.
func (a *Assessment) Outline() []step.Step {
	return append(lists.Map(a.unusedBalancersToDelete(), deleteUnusedBalancerStep), a.outlineSteps()...)
}

// NextToCleanUp returns the step that deletes an unused load balancer of a Service that is being cleaned up, and the
// observation for that load balancer. Both are nil if there is none.
//
// Only the last Service to leave deletes unused load balancers. The serving load balancer's names and tags are the only
// record of which Services are left, so the cleanup must delete the unused ones first.
func NextToCleanUp(observed *observe.Observation) (onUnused *observe.Observation, deletion step.Step) {
	unused := (&Assessment{observed: observed}).unusedBalancersToDelete()
	if len(unused) == 0 {
		return nil, nil
	}
	onUnused = observed.WithBalancer(unused[0])
	return onUnused, deleteUnusedBalancerStep(unused[0])
}

// outlineSteps returns an outline of the whole failover or replacement, as shown in a dry run. A failover has only one
// step, so NextJob applies this outline directly.
func (a *Assessment) outlineSteps() (steps []step.Step) {
	if !a.leadsReplacement || a.Action == repair.Keep {
		return nil
	}
	old := a.replacement.old
	if a.Action == repair.FailOver {
		return []step.Step{plan.FailoverLoadBalancer{ID: old.ID, Label: old.Label(), Why: "it is in ERROR"}}
	}
	if a.Action == repair.PrepareReplacement && a.candidate == nil {
		steps = append(steps, a.createCandidateStep())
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
func (a *Assessment) createCandidateStep() step.Step {
	desired := a.replacement.desiredWithTemporaryVIP()
	if a.shouldRequestOriginalVIP() {
		desired = a.replacement.desiredWithOriginalVIP()
	}
	if a.history.err != nil || len(desired.Balancer.Listeners) <= maxListenersAddedSeparately {
		desired.Balancer.Listeners = nil
	}
	return plan.CreateReplacement(desired, a.describeCreateReason())
}

// shouldRequestOriginalVIP reports whether the next load balancer should get back the private VIP that the Service had
// before an earlier replacement.
func (a *Assessment) shouldRequestOriginalVIP() bool {
	rs := a.replacement
	possible := a.evidence.HasTemporaryVIP && a.evidence.AddressMovable && rs.balancer.HasVIP(rs.old.VIP.Address)
	freeSoon := a.balancerWithOriginalVIP() == nil || time.Since(a.history.candidateChangedAt) < reservationTTL
	return a.Reason == repair.RestoreAddress || possible && freeSoon && a.history.err == nil
}

// balancerWithOriginalVIP returns the unused load balancer that holds the Service's original private VIP, or nil.
func (a *Assessment) balancerWithOriginalVIP() *tree.Balancer {
	return lists.Find(a.replacement.services[0].Assigned.Standby, func(b *tree.Balancer) bool { return b.HasVIP(a.replacement.old.Origin().Restores) })
}

// takeoverSteps returns the steps that move the floating IPs from the old load balancer to its replacement.
func (a *Assessment) takeoverSteps() []step.Step {
	leader := a.replacement.services[0]
	return append(plan.MarkFloatingIPs(leader.Desired, leader.Actual), floatingIPMoveSteps(leader, a.replacement.old, cmp.Or(a.candidate, &tree.Balancer{}))...)
}

// floatingIPMoveSteps returns the steps that move all floating IPs between two load balancers, starting with the published
// address. It returns no steps if to is nil.
func floatingIPMoveSteps(observed *observe.Observation, from, to *tree.Balancer) (steps []step.Step) {
	for _, f := range slices.Concat(observed.Assigned.Input.FloatingIPs, observed.Assigned.Input.Unlisted) {
		if to == nil || !from.Behind(*f) {
			continue
		}
		at := len(steps)
		if f.Address == observed.Assigned.Known {
			at = 0
		}
		steps = slices.Insert(steps, at, step.Step(plan.MoveFloatingIP{ID: f.ID, Address: f.Address, FromPortID: f.PortID, To: to.Public()}))
	}
	return steps
}

// recreateSteps returns the steps that delete the load balancer and create another at its addresses.
func (a *Assessment) recreateSteps() []step.Step {
	leader, old := a.replacement.services[0], a.replacement.old
	return append(plan.MarkFloatingIPs(leader.Desired, leader.Actual),
		plan.DeleteLoadBalancer{ID: old.ID, Label: old.Label(), Cascade: true, Why: "it is recreated at the same addresses, and its Services are down until then"},
		plan.CreateReplacement(a.replacement.desiredWithOldVIPs(), a.describeCreateReason()))
}

// unusedBalancersToDelete returns the unused load balancers, left by replacements, that this Service has to delete.
func (a *Assessment) unusedBalancersToDelete() []*tree.Balancer {
	observed := a.observed
	// A Service deletes unused load balancers in three cases: it leads the replacement, it has no load balancer and
	// cannot create one, or it is the last Service to leave its load balancer.
	createsNone := observed.Actual.Balancer == nil && observed.Assigned.Role != assign.Follower && observed.BlockingError() != nil
	lastToLeave := observed.Kube.CleaningUp && (observed.Actual.Balancer == nil || len(servicesOn(observed, observed.Actual.Balancer)) == 1)
	if !a.leadsReplacement && !createsNone && !lastToLeave {
		return nil
	}
	return lists.Filter(observed.Assigned.Standby, func(b *tree.Balancer) bool { return b != a.candidate })
}

func deleteUnusedBalancerStep(b *tree.Balancer) step.Step {
	return plan.DeleteLoadBalancer{ID: b.ID, Label: b.ID, Cascade: true, Why: "no Service publishes its address"}
}

// shouldKeepTemporaryVIP reports whether to give up on getting the replaced load balancer's private VIP back. That is
// the case if a Service already has the temporary VIP in its status, or Octavia keeps rejecting the original one.
func (a *Assessment) shouldKeepTemporaryVIP() bool {
	rs := a.replacement
	restores := a.evidence.State == repair.Healthy && a.evidence.HasTemporaryVIP && !a.evidence.Requested
	published := slices.ContainsFunc(rs.old.VIPs(), func(vip tree.VIP) bool { return rs.services.anyHasAddressInStatus(vip.Address) })
	return restores && (published || a.history.addressRejections >= maxAddressRejections)
}

// keepTemporaryVIPStep returns the step that makes the current VIP permanent. The step removes the record of the VIP to
// restore from the load balancer's tags or description.
func (a *Assessment) keepTemporaryVIPStep() step.Step {
	b := a.replacement.old
	origin := b.Origin()
	origin.Restores = ""
	tags, description := origin.Write(a.replacement.services[0].Kube.Cluster, b.Tags, b.Description)
	return plan.UpdateLoadBalancer{ID: b.ID, Label: b.Label(), Tags: tags, Description: &description, Why: "it keeps its private address"}
}
