package loadbalancer

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/lists"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/certificates"
	"underlay/pkg/loadbalancer/internal/repair"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/retry"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// repairAssessment is the decision whether to keep, fail over or replace a load balancer, together with the facts that
// it is based on. The zero value keeps the load balancer.
type repairAssessment struct {
	repair.Decision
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
	postponedUserRequest *repairAssessment
}

// assessRepair decides whether the Service's load balancer is kept, failed over or replaced, and stores the decision in
// observed.repair. It changes nothing in the cloud, and makes no API call for a healthy load balancer.
func (c *Controller) assessRepair(ctx context.Context, state *serviceState, observed *observation) {
	b := observed.actual.Balancer
	if b == nil || b.Provisioning == tree.PendingDelete {
		return
	}
	if observed.children.Failed && observed.managedByCluster() {
		// A child resource has failed, so the load balancer might be found to be broken later. Start tracking its traffic
		// now, so that the wait to confirm that it has no traffic (health.GracePeriod) starts at this first failure.
		c.readTraffic(ctx, b, false)
	}
	inProgress := len(observed.assigned.Standby) > 0 || hasTemporaryVIP(b)
	wanted := observed.health.Broken || observed.requestsReplacement() || inProgress
	if wanted && observed.managedByCluster() {
		var err error
		if observed.repair, err = c.assessForAllServices(ctx, state, observed); err != nil {
			observed.repair = repairAssessment{assessErr: err}
		}
		observed.addSecurityRulesForCandidate()
	}
	observed.addRepairMessage(&state.replacements)
}

// assessForAllServices makes one decision for all Services that share the load balancer. If the user has requested a
// replacement, it assesses both that request and an automatic repair, and returns the one to carry out first.
func (c *Controller) assessForAllServices(ctx context.Context, state *serviceState, observed *observation) (repairAssessment, error) {
	all, err := c.observeSharingServices(ctx, observed)
	if err != nil || len(all) == 0 {
		return repairAssessment{}, err
	}
	autoRepair, err := c.decideRepair(ctx, state, observed, all, false)
	if err != nil || !all[0].requestsReplacement() {
		return autoRepair, err
	}
	userRequest, err := c.decideRepair(ctx, state, observed, all, true)
	if autoRepairPrecedesRequest(&autoRepair, &userRequest, &state.replacements) {
		userRequest.assessErr = err
		autoRepair.postponedUserRequest = &userRequest
		return autoRepair, nil
	}
	return userRequest, err
}

// autoRepairPrecedesRequest reports whether the automatic repair runs before the replacement that the user requested.
// If both can proceed, the one that already has a new load balancer goes first. If neither has a new load balancer,
// they take turns, so that repeated failures of one do not block the other.
func autoRepairPrecedesRequest(autoRepair, userRequest *repairAssessment, history *replacementHistory) bool {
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
func (a *repairAssessment) canProceed() bool {
	return a.Action != repair.Keep && !a.hasTooManyUnusedBalancers()
}

// decideRepair collects the load balancer's health and traffic, and calls repair.Decide. requested is true if the user
// requested a replacement, and false for an automatic repair.
func (c *Controller) decideRepair(ctx context.Context, state *serviceState, observed *observation, all sharingServices, requested bool) (repairAssessment, error) {
	rs, err := c.newReplacementSpec(ctx, all, observed.health.InEffect, requested)
	if err != nil {
		return repairAssessment{}, err
	}
	a := repairAssessment{replacement: rs, leadsReplacement: all[0] == observed}
	b, e, history := observed.actual.Balancer, &a.evidence, &state.replacements
	*e = repair.BalancerFacts{Requested: requested, HasTemporaryVIP: hasTemporaryVIP(b), AutoReplaceDisabled: c.options.Config.DisableAutoReplace, AddressMovable: rs.reachedOnlyByFloatingIP()}
	a.selectCandidate(observed, history)
	switch {
	case all.balancerNeverStarted():
		e.State = repair.NeverStarted
	case observed.health.Broken:
		e.State = repair.Broken
		e.Traffic = c.readTraffic(ctx, b, a.candidate != nil && a.missingConfig == "" || a.guestTimedOut)
		e.Outdated = len(all.departingServices()) > 0 || slices.ContainsFunc(all, observed.lacksConfigNeededBy)
		e.Offline = !b.Serves()
		e.OnlyStaleMembers = all.haveOnlyStaleMembers(observed.health.InEffect)
		e.CanFailOver = observed.health.CanFailOver && b.Provider != tree.OVN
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
	if err := c.checkCandidateHealth(ctx, &a, history); err != nil {
		return repairAssessment{}, err
	}
	e.Replacement = a.replacementProgress(history)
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
func (a *repairAssessment) checkClientImpact() error {
	rs, e := a.replacement, &a.evidence
	err := rs.invalidGuests.blockingError(e.Requested, e.AppearsToServeNoClients())
	if !e.AppearsToServeNoClients() {
		err = cmp.Or(err, rs.services.checkDepartingServicesMoved())
	}
	if e.Requested && e.WorksAsDesired() && rs.slaacAddress != "" {
		err = cmp.Or(err, fmt.Errorf("the address %s would change, because %s", rs.slaacAddress, slaacExplanation))
	}
	return err
}

// readTraffic classifies b's traffic according to its statistics. If fresh is true, it reads them even if the health
// tracker has a recent result.
func (c *Controller) readTraffic(ctx context.Context, b *tree.Balancer, fresh bool) repair.Traffic {
	return c.health.Traffic(b, fresh, func() (tree.Statistics, error) { return c.applier.Cloud.Statistics(ctx, b.ID) })
}

// managedByCluster reports whether the load balancer belongs to this cluster. The controller repairs only load
// balancers that do.
func (observed *observation) managedByCluster() bool {
	b := observed.actual.Balancer
	return observed.actual.Owned || observed.kube.Cluster.Marked(b.Tags, b.Description)
}

// requestsReplacement reports whether the Service's replace annotation has a request that is not yet carried out. The
// annotation counts only if the Service owns the load balancer, and not while the load balancer is being created or
// handed over to this cluster.
func (observed *observation) requestsReplacement() bool {
	b := observed.actual.Balancer
	inCreationOrHandover := b.Provisioning == tree.PendingCreate || observed.kube.Cluster.Awaits(b.Tags)
	return observed.actual.Owned && !inCreationOrHandover && observed.intent.HasOpenRequest(b)
}

// hasTemporaryVIP reports whether b replaced another load balancer and could not get its private VIP, which was still
// in use. A second replacement restores that VIP.
func hasTemporaryVIP(b *tree.Balancer) bool {
	address := b.Origin().Restores
	return address != "" && !b.HasVIP(address) && b.Provisioning != tree.PendingCreate
}

// lacksConfigNeededBy reports whether the configuration that the load balancer runs lacks something that service needs.
// service can be any Service on the load balancer, including observed. The result is false for an invalid Service.
func (observed *observation) lacksConfigNeededBy(service *observation) bool {
	served := service.actual
	if observed.health.Unresponsive || observed.children.Failed {
		served.Balancer = observed.health.InEffect
	}
	return service.invalidErr == nil && plan.Lacks(service.desired, served) != ""
}

// balancerNeverStarted reports whether the load balancer went to ERROR before any client could use it.
func (all sharingServices) balancerNeverStarted() bool {
	b := all[0].actual.Balancer
	listens := slices.ContainsFunc(b.Listeners, func(l tree.Listener) bool { return l.Provisioning != tree.PendingCreate })
	known := b.Serves() || slices.ContainsFunc(all, func(service *observation) bool { return assign.Served(service.kube.Service) })
	return b.Provisioning == tree.Failed && (!listens || !known)
}

// haveOnlyStaleMembers reports whether the Services need members, but none of the load balancer's members is a current
// node or pod. inEffect is the load balancer's last successfully applied configuration.
func (all sharingServices) haveOnlyStaleMembers(inEffect *tree.Balancer) bool {
	wanted := sets.New[string]()
	for _, service := range all {
		wanted.Insert(lists.Map(membersOf(&service.desired.Balancer), func(m tree.Member) string { return m.Address })...)
	}
	nodes := spec.NodeAddresses(all[0].kube.Nodes)
	applied := lists.Filter(membersOf(all[0].actual.Balancer), func(m tree.Member) bool { return m.Provisioning == tree.Active })
	return len(wanted) > 0 && !slices.ContainsFunc(append(applied, membersOf(inEffect)...), func(m tree.Member) bool { return nodes[m.Address] || wanted.Has(m.Address) })
}

func membersOf(b *tree.Balancer) (members []tree.Member) {
	for _, pool := range b.AllPools() {
		members = append(members, pool.Members...)
	}
	return members
}

// mayUpdateBalancer reports whether it is safe to send an update now. A load balancer in ERROR is never updated.
//
// An update keeps an unresponsive load balancer PENDING for minutes, during which nobody can fail it over or delete it.
// It is therefore not updated while writes are paused (health.Status.Paused) or a replacement is being prepared.
func (observed *observation) mayUpdateBalancer() bool {
	retry := observed.health.Unresponsive && !observed.health.Paused && observed.repair.candidate == nil
	return !observed.health.Broken || retry
}

// amphoraProbeStep returns a no-op update that tests whether the amphora responds, or nil. The test is needed when child
// resources stay in ERROR: after a failed change, Octavia no longer checks the amphora's health itself.
func (r *reconcile) amphoraProbeStep(observed *observation) step.Step {
	suspect := observed.children.Suspect && observed.children.Pending == 0
	if !suspect || observed.invalidErr != nil || !observed.mayUpdateBalancer() {
		return nil
	}
	if probe := plan.Probe(observed.desired, observed.actual); probe != nil && r.state.retries.StepHeld(probe) == nil {
		r.attempts.probeKey = retry.Key(probe)
		return probe
	}
	return nil
}

// recordProbeResult records whether the amphora has responded to the no-op update from amphoraProbeStep.
func (c *Controller) recordProbeResult(r *reconcile, observed *observation) {
	b, probed := observed.actual.Balancer, r.attempts.lastAmphoraProbe()
	if probed == nil || b == nil || b.Provisioning != tree.Active {
		return
	}
	failed := slices.ContainsFunc(b.Listeners, func(l tree.Listener) bool { return l.ID == probed.ID && l.Provisioning == tree.Failed })
	goodTLS := observed.children.TLSProven || certificates.AllStored(observed.actual.Certificates, b)
	// A bad certificate can fail the update even if the amphora works, and a replacement would then fail in the same way.
	// So record a failure only if TLS cannot be the cause, or if a replacement could fall back to older certificates.
	if !failed || goodTLS {
		c.health.RecordProbe(b.ID, failed)
		observed.health = c.health.Observe(b)
	}
}
