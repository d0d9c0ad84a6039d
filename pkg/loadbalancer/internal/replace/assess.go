package replace

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/internal/observe"
	"underlay/pkg/loadbalancer/internal/repair"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// Assessment is the decision whether to keep, fail over or replace a load balancer, together with the facts that
// it is based on. It is valid for one iteration of a reconcile.
type Assessment struct {
	repair.Decision
	// observed and history belong to the Service that is being reconciled.
	observed *observe.Observation
	history  *History
	evidence repair.BalancerFacts
	// replacement describes the load balancer that would replace the current one. It is nil if there is no reason to
	// consider a repair, or if assessErr is set.
	replacement *replacementSpec
	assessErr   error
	// leadsReplacement is true if this Service creates the new load balancer and deletes the old one. Other Services that
	// share the load balancer only add their own listeners and pools.
	leadsReplacement bool
	// candidate is the new load balancer that is being prepared to replace the current one, or nil.
	candidate *tree.Balancer
	// missingConfig describes the configuration that the candidate still needs, or is "".
	missingConfig string
	// guestTimedOut is true if a Service that shares the load balancer, and does not lead the replacement, has not added
	// its listeners to the candidate within guestTimeout.
	guestTimedOut bool
	// failingPort is a port whose members all fail their health checks on the new load balancer, or nil. If it is set,
	// traffic is not moved to the new load balancer.
	failingPort *tree.Key
	// postponedUserRequest is the assessment of a replacement that the user requested, if that replacement has to wait for
	// this automatic repair. Otherwise it is nil.
	postponedUserRequest *Assessment
}

// Assess decides whether the Service's load balancer is kept, failed over or replaced. It changes nothing in the cloud,
// and makes no API call for a healthy load balancer.
func (p *Replacer) Assess(ctx context.Context, history *History, observed *observe.Observation) *Assessment {
	keep := &Assessment{observed: observed, history: history}
	if !keep.hasBalancerToRepair() || !managedByCluster(observed) {
		return keep
	}
	b := observed.Actual.Balancer
	if observed.Children.Failed {
		// A child resource has failed, so the load balancer might be found to be broken later. Start tracking its traffic
		// now, so that the wait to confirm that it has no traffic (health.GracePeriod) starts at this first failure.
		p.observer.ReadTraffic(ctx, b, false)
	}
	inProgress := len(observed.Assigned.Standby) > 0 || hasTemporaryVIP(b)
	if !observed.Health.Broken && !requestsReplacement(observed) && !inProgress {
		return keep
	}
	all, err := p.observeSharingServices(ctx, observed)
	if err != nil || len(all) == 0 {
		keep.assessErr = err
		return keep
	}
	a, err := p.assessForAllServices(ctx, history, observed, all)
	if err != nil {
		keep.assessErr = err
		return keep
	}
	return &a
}

// hasBalancerToRepair reports whether the Service has a load balancer, and both are meant to stay.
func (a *Assessment) hasBalancerToRepair() bool {
	b := a.observed.Actual.Balancer
	return b != nil && b.Provisioning != tree.PendingDelete && !a.observed.Kube.CleaningUp
}

// CheckDeletion returns nil if the controller would restore every Service on the load balancer after its manual deletion,
// with the same address and without allowing additional clients.
func (p *Replacer) CheckDeletion(ctx context.Context, observed *observe.Observation) error {
	if observed.Actual.Balancer == nil || !usesBalancer(observed) {
		return errNotManagedByCluster
	}
	all, err := p.observeSharingServices(ctx, observed)
	if err != nil {
		return err
	}
	if exposed := lists.Find(all, (*observe.Observation).IsInternalButExposed); exposed != nil {
		return serviceWouldBreakError(exposed, errors.New("it is internal, and cannot share a load balancer that has a floating IP"))
	}
	decision, err := p.decideRepair(ctx, &History{}, observed, all, true)
	if err == nil && decision.Action == repair.Keep {
		return decision.replacement.unsafeErr
	}
	return err
}

// assessForAllServices makes one decision for all Services that share the load balancer. If the user has requested a
// replacement, it assesses both that request and an automatic repair, and returns the one to carry out first.
func (p *Replacer) assessForAllServices(ctx context.Context, history *History, observed *observe.Observation, all sharingServices) (Assessment, error) {
	autoRepair, err := p.decideRepair(ctx, history, observed, all, false)
	if err != nil || !requestsReplacement(all[0]) {
		return autoRepair, err
	}
	userRequest, err := p.decideRepair(ctx, history, observed, all, true)
	if autoRepairPrecedesRequest(&autoRepair, &userRequest, history) {
		userRequest.assessErr = err
		autoRepair.postponedUserRequest = &userRequest
		return autoRepair, nil
	}
	return userRequest, err
}

// autoRepairPrecedesRequest reports whether the automatic repair runs before the replacement that the user requested.
// If both can proceed, the one that already has a new load balancer goes first. If neither has a new load balancer,
// they take turns, so that repeated failures of one do not block the other.
func autoRepairPrecedesRequest(autoRepair, userRequest *Assessment, history *History) bool {
	switch {
	case !autoRepair.canProceed():
		return false
	case !userRequest.canProceed():
		return true
	case userRequest.replacement.neverServed: // both would create the same load balancer
		return false
	case userRequest.candidateCreated(), autoRepair.candidateCreated():
		return !userRequest.candidateCreated()
	default:
		return !history.isUserRequestNext()
	}
}

// canProceed reports whether a failover or replacement was chosen, and is not blocked by too many unused load
// balancers.
func (a *Assessment) canProceed() bool {
	return a.Action != repair.Keep && !a.hasTooManyUnusedBalancers()
}

// decideRepair collects the load balancer's health and traffic, and calls repair.Decide. requested is true if the user
// requested a replacement, and false for an automatic repair.
func (p *Replacer) decideRepair(ctx context.Context, history *History, observed *observe.Observation, all sharingServices, requested bool) (Assessment, error) {
	rs, err := p.newReplacementSpec(ctx, all, observed.Health.InEffect, requested)
	if err != nil {
		return Assessment{}, err
	}
	a := Assessment{observed: observed, history: history, replacement: rs, leadsReplacement: all[0] == observed}
	b, e := observed.Actual.Balancer, &a.evidence
	*e = repair.BalancerFacts{Requested: requested, HasTemporaryVIP: hasTemporaryVIP(b), AutoReplaceDisabled: p.options.Config.DisableAutoReplace, AddressMovable: rs.reachedOnlyByFloatingIP()}
	a.selectCandidate()
	switch {
	case all.balancerNeverStarted():
		e.State = repair.NeverStarted
	case observed.Health.Broken:
		e.State = repair.Broken
		e.Traffic = p.observer.ReadTraffic(ctx, b, a.candidate != nil && a.missingConfig == "" || a.guestTimedOut)
		e.Outdated = len(all.departingServices()) > 0 || slices.ContainsFunc(all, observed.LacksConfigNeededBy)
		e.Offline = !b.Serves()
		e.OnlyStaleMembers = all.haveOnlyStaleMembers(observed.Health.InEffect)
		e.CanFailOver = observed.Health.CanFailOver && b.Provider != tree.OVN
		e.NewAmphoraeUntested = hasMonitor(b) && history.needsAmphoraTest()
	}
	// If the old load balancer has no clients, switching to the candidate cannot hurt anyone. Treat the candidate as
	// complete, although a Service that shares it has not added its listeners in time.
	if a.guestTimedOut && e.AppearsToServeNoClients() {
		a.missingConfig = ""
	}
	if b.VIPQoSPolicyID == history.rejectedQoSPolicy {
		rs.balancer.VIPQoSPolicyID = ""
	}
	rs.unsafeErr = cmp.Or(rs.unsafeErr, a.checkClientImpact())
	e.Unsafe = rs.unsafeErr != nil
	if err := p.checkCandidateHealth(ctx, &a); err != nil {
		return Assessment{}, err
	}
	e.Replacement = a.replacementProgress()
	a.Decision = repair.Decide(*e)
	if a.Action == repair.Keep {
		// The message about a kept load balancer normally suggests requesting a replacement. That request would be blocked
		// if an invalid Service shares the load balancer, so set unsafeErr to suppress the suggestion.
		rs.unsafeErr = cmp.Or(rs.unsafeErr, rs.invalidGuests.err)
	}
	if a.Action == repair.Keep || e.State == repair.NeverStarted {
		a.candidate = nil
	}
	return a, nil
}

// checkClientImpact returns an error if a replacement would disrupt the current clients of the old load balancer.
func (a *Assessment) checkClientImpact() error {
	rs, e := a.replacement, &a.evidence
	err := rs.invalidGuests.blockingError(e.Requested, e.AppearsToServeNoClients())
	if !e.AppearsToServeNoClients() {
		err = cmp.Or(err, rs.services.checkDepartingServicesMoved())
	}
	if e.Requested && e.WorksAsDesired() && rs.slaacAddress != "" {
		err = cmp.Or(err, fmt.Errorf("the address %s would change, because %s", rs.slaacAddress, observe.SLAACExplanation))
	}
	return err
}

// managedByCluster reports whether the load balancer belongs to this cluster. The controller repairs only load
// balancers that do.
func managedByCluster(observed *observe.Observation) bool {
	b := observed.Actual.Balancer
	return observed.Actual.Owned || observed.Kube.Cluster.Marked(b.Tags, b.Description)
}

// requestsReplacement reports whether the Service's replace annotation has a request that is not yet carried out. The
// annotation counts only if the Service owns the load balancer, and not while the load balancer is being created or
// handed over to this cluster.
func requestsReplacement(observed *observe.Observation) bool {
	b := observed.Actual.Balancer
	inCreationOrHandover := b.Provisioning == tree.PendingCreate || observed.Kube.Cluster.Awaits(b.Tags)
	return observed.Actual.Owned && !inCreationOrHandover && observed.Intent.HasOpenRequest(b)
}

// hasTemporaryVIP reports whether b replaced another load balancer and could not get its private VIP, which was still
// in use. A second replacement restores that VIP.
func hasTemporaryVIP(b *tree.Balancer) bool {
	address := b.Origin().Restores
	return address != "" && !b.HasVIP(address) && b.Provisioning != tree.PendingCreate
}

// balancerNeverStarted reports whether the load balancer went to ERROR before any client could use it.
func (all sharingServices) balancerNeverStarted() bool {
	b := all[0].Actual.Balancer
	listens := slices.ContainsFunc(b.Listeners, func(l tree.Listener) bool { return l.Provisioning != tree.PendingCreate })
	known := b.Serves() || slices.ContainsFunc(all, func(service *observe.Observation) bool { return assign.Served(service.Kube.Service) })
	return b.Provisioning == tree.Failed && (!listens || !known)
}

// haveOnlyStaleMembers reports whether the Services need members, but none of the load balancer's members is a current
// node or pod. inEffect is the load balancer's last successfully applied configuration.
func (all sharingServices) haveOnlyStaleMembers(inEffect *tree.Balancer) bool {
	wanted := sets.New[string]()
	for _, service := range all {
		wanted.Insert(lists.Map(membersOf(&service.Desired.Balancer), func(m tree.Member) string { return m.Address })...)
	}
	nodes := spec.NodeAddresses(all[0].Kube.Nodes)
	applied := lists.Filter(membersOf(all[0].Actual.Balancer), func(m tree.Member) bool { return m.Provisioning == tree.Active })
	return len(wanted) > 0 && !slices.ContainsFunc(append(applied, membersOf(inEffect)...), func(m tree.Member) bool { return nodes[m.Address] || wanted.Has(m.Address) })
}

func membersOf(b *tree.Balancer) (members []tree.Member) {
	for _, pool := range b.AllPools() {
		members = append(members, pool.Members...)
	}
	return members
}
