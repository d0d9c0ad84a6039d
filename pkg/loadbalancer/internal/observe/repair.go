package observe

import (
	"slices"

	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/internal/repair"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// Repair is what a failover or a replacement, or the decision against one, means for a Service. Package replace computes
// it. The zero value describes a load balancer that needs no repair.
type Repair struct {
	// Facts are the facts on which the decision is based.
	Facts repair.BalancerFacts
	// Action tells the user what the controller does with the load balancer, and why.
	Action string
	// BrokenErr is set if the load balancer is in ERROR or unresponsive. Its message tells the user what happens next.
	BrokenErr error
	// Progress explains why a working load balancer is being replaced. Otherwise it is empty.
	Progress string
	// HasCandidate is true while a new load balancer is being prepared.
	HasCandidate bool
	// CandidateGroup is the security group that the Service needs for that load balancer, or nil.
	CandidateGroup *tree.DesiredSecurityGroup
	// NeverServed is true if no client has used the load balancer, so that its replacement needs no request.
	NeverServed bool
	// Warnings come before the Service's other notices, and Remarks after them.
	Warnings, Remarks []spec.Notice
}

// AddRepair adds the consequences of a repair to the observation. Call it before planning, because they decide whether the
// load balancer may be updated, and the security group must allow traffic from both it and its replacement.
func (observed *Observation) AddRepair(r Repair) {
	observed.Repair = r
	if group := observed.Desired.SecurityGroup; group != nil && r.CandidateGroup != nil {
		both := *group
		both.Rules = slices.Compact(slices.SortedFunc(slices.Values(slices.Concat(both.Rules, r.CandidateGroup.Rules)), neutron.RuleMatch.Compare))
		observed.Desired.SecurityGroup = &both
	}
	if r.NeverServed { // drop the advice to request a replacement
		observed.Notices = slices.DeleteFunc(observed.Notices, func(n spec.Notice) bool { return n.Reason == spec.SettingIsFixed })
	}
	observed.Notices = slices.Concat(r.Warnings, observed.Notices, r.Remarks)
}

// MayUpdateBalancer reports whether it is safe to send an update now. A load balancer in ERROR is never updated.
//
// An update keeps an unresponsive load balancer PENDING for minutes, during which nobody can fail it over or delete it.
// It is therefore not updated while writes are paused (health.Status.Paused) or a replacement is being prepared.
func (observed *Observation) MayUpdateBalancer() bool {
	retry := observed.Health.Unresponsive && !observed.Health.Paused && !observed.Repair.HasCandidate
	return !observed.Health.Broken || retry
}

// LacksConfigNeededBy reports whether the configuration that the load balancer runs lacks something that service needs.
// service can be any Service on the load balancer, including observed. The result is false for an invalid Service.
func (observed *Observation) LacksConfigNeededBy(service *Observation) bool {
	served := service.Actual
	if observed.Health.Unresponsive || observed.Children.Failed {
		served.Balancer = observed.Health.InEffect
	}
	return service.InvalidErr == nil && plan.Lacks(service.Desired, served) != ""
}

// DescribeBrokenState returns the phrase that tells the user in which way the load balancer is broken.
func (observed *Observation) DescribeBrokenState() string {
	if observed.Health.Unresponsive {
		return "does not accept updates"
	}
	return "is in ERROR"
}

// ServesDespiteError reports whether a broken load balancer has the configuration that the Service needs, and shows no
// sign of being down.
func (observed *Observation) ServesDespiteError() bool {
	facts, b := &observed.Repair.Facts, observed.Actual.Balancer
	if facts.State != repair.Broken || facts.Requested || observed.LacksConfigNeededBy(observed) {
		return false
	}
	// If all listeners are in ERROR, assume that an update of the load balancer has failed. In that case the amphora
	// keeps serving with its previous configuration.
	updateFailed := observed.Health.Unresponsive || !slices.ContainsFunc(b.Listeners, func(l tree.Listener) bool { return l.Provisioning != tree.Failed })
	presumed := facts.Traffic == repair.NotReported || facts.Traffic == repair.Unknown && updateFailed
	return facts.Traffic == repair.Flowing || presumed && !facts.Offline
}
