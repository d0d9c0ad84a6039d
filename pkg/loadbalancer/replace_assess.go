package loadbalancer

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/certificates"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/internal/repair"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/retry"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// assessment is the decision whether to keep, fail over or replace a load balancer, together with the evidence for it.
// The zero value keeps the load balancer.
type assessment struct {
	repair.Decision
	evidence repair.Evidence
	// replacement describes the load balancer that would replace the current one. It is nil if no decision was needed, or
	// if the assessment failed with assessErr.
	replacement *replacementSpec
	assessErr   error
	// leadsReplacement is true if this Service creates the new load balancer and deletes the old one. Other Services that
	// share the load balancer only add their own listeners and pools.
	leadsReplacement bool
	// candidate is the new load balancer that is being prepared to take over, or nil.
	// missing describes the configuration that it still needs, or is empty.
	// guestTimedOut is true if a Service that shares the load balancer is overdue with adding its listeners.
	candidate     *tree.Balancer
	missing       string
	guestTimedOut bool
	// failingPort is a port whose members all fail their health checks on the new load balancer, or nil. It blocks the
	// switch.
	failingPort *tree.Key
	// deferredRequest is set if a replacement that the user requested has to wait for this automatic repair.
	deferredRequest *assessment
}

// assessRepair decides whether the Service's load balancer is kept, failed over or replaced. It writes nothing, and makes
// no API call for a healthy load balancer.
func (c *Controller) assessRepair(ctx context.Context, state *serviceState, observed *observation) {
	b := observed.actual.Balancer
	if b == nil || b.Provisioning == tree.PendingDelete {
		return
	}
	if observed.children.Failed && observed.managedByCluster() {
		// Start reading the statistics now, so that health.GracePeriod counts from the first failure.
		c.readTraffic(ctx, b, false)
	}
	inProgress := len(observed.assigned.Standby) > 0 || hasTemporaryVIP(b)
	wanted := observed.health.Broken || observed.requestsReplacement() || inProgress
	if wanted && observed.managedByCluster() {
		var err error
		if observed.repair, err = c.assessForAllServices(ctx, state, observed); err != nil {
			observed.repair = assessment{assessErr: err}
		}
		observed.addSecurityRulesForCandidate()
	}
	observed.explainRepair(&state.replacements)
}

func (c *Controller) assessForAllServices(ctx context.Context, state *serviceState, observed *observation) (assessment, error) {
	all, err := c.observeSharingServices(ctx, observed)
	if err != nil || len(all) == 0 {
		return assessment{}, err
	}
	autoRepair, err := c.decideRepair(ctx, state, observed, all, false)
	if err != nil || !all[0].requestsReplacement() {
		return autoRepair, err
	}
	userRequest, err := c.decideRepair(ctx, state, observed, all, true)
	if repairGoesFirst(&autoRepair, &userRequest, &state.replacements) {
		userRequest.assessErr = err
		autoRepair.deferredRequest = &userRequest
		return autoRepair, nil
	}
	return userRequest, err
}

// repairGoesFirst chooses between an automatic repair (true) and a replacement that the user requested (false). They take
// turns, because either may keep failing.
func repairGoesFirst(autoRepair, userRequest *assessment, history *replacementHistory) bool {
	switch {
	case !autoRepair.canProceed():
		return false
	case !userRequest.canProceed():
		return true
	case userRequest.candidateCreated(), autoRepair.candidateCreated():
		return !userRequest.candidateCreated()
	default:
		return !history.isUserRequestNext()
	}
}

func (a *assessment) canProceed() bool { return a.Action != repair.Keep && !a.hasTooManySpares() }

// decideRepair collects the load balancer's health and traffic, and calls repair.Decide. requested is true if the user
// requested a replacement, and false for an automatic repair.
func (c *Controller) decideRepair(ctx context.Context, state *serviceState, observed *observation, all sharingServices, requested bool) (assessment, error) {
	rs, err := c.newReplacementSpec(ctx, all, observed.health.InEffect, requested)
	if err != nil {
		return assessment{}, err
	}
	a := assessment{replacement: rs, leadsReplacement: all[0] == observed}
	b, e, history := observed.actual.Balancer, &a.evidence, &state.replacements
	*e = repair.Evidence{Requested: requested, HasTemporaryVIP: hasTemporaryVIP(b), AutoReplaceDisabled: c.options.Config.DisableAutoReplace, AddressMovable: rs.reachedOnlyByFloatingIP()}
	a.findCandidate(observed, history)
	switch {
	case all.balancerNeverStarted():
		e.State = repair.NeverStarted
	case observed.health.Broken:
		e.State = repair.Broken
		e.Traffic = c.readTraffic(ctx, b, a.candidate != nil && a.missing == "" || a.guestTimedOut)
		e.Outdated = len(all.departingServices()) > 0 || slices.ContainsFunc(all, observed.isOutdatedFor)
		e.Offline = !b.Serves()
		e.OnlyStaleMembers = all.haveOnlyStaleMembers(observed.health.InEffect)
		e.CanFailOver = observed.health.CanFailOver && b.Provider != tree.OVN
		e.NewAmphoraeUntested = hasMonitor(b) && history.needsAmphoraTest()
	}
	if a.guestTimedOut && e.ServesNobody() {
		a.missing = ""
	}
	if b.VIPQoSPolicyID == history.rejectedQoSPolicy {
		rs.balancer.VIPQoSPolicyID = ""
	}
	rs.unsafeErr = cmp.Or(rs.unsafeErr, a.checkClientImpact())
	e.Unsafe = rs.unsafeErr != nil
	if err := c.checkCandidateHealth(ctx, &a, history); err != nil {
		return assessment{}, err
	}
	e.Replacement = a.replacementProgress(history)
	a.Decision = repair.Decide(*e)
	if a.Action == repair.Keep {
		// Do not advise the user to request a replacement: an invalid Service on the load balancer would block it.
		rs.unsafeErr = cmp.Or(rs.unsafeErr, rs.invalidGuests.err)
	}
	if a.Action == repair.Keep || e.State == repair.NeverStarted {
		a.candidate = nil
	}
	return a, nil
}

// checkClientImpact returns an error if a replacement would disrupt the current clients of the old load balancer.
func (a *assessment) checkClientImpact() error {
	rs, e := a.replacement, &a.evidence
	err := rs.invalidGuests.blockingError(e.Requested, e.ServesNobody())
	if !e.ServesNobody() {
		err = cmp.Or(err, rs.services.checkDepartingServices())
	}
	if e.Requested && e.WorksAsDesired() && rs.slaacAddress != "" {
		err = cmp.Or(err, fmt.Errorf("the address %s would change, because %s", rs.slaacAddress, slaacExplanation))
	}
	return err
}

func (c *Controller) readTraffic(ctx context.Context, b *tree.Balancer, fresh bool) repair.Traffic {
	return c.health.Traffic(b, fresh, func() (tree.Statistics, error) { return c.readStatistics(ctx, b) })
}

func (c *Controller) readStatistics(ctx context.Context, b *tree.Balancer) (tree.Statistics, error) {
	if api, ok := c.applier.Cloud.(cloudapi.StatisticsCloud); ok {
		return api.Statistics(ctx, b.ID)
	}
	return tree.Statistics{}, cloud.ErrUnsupported
}

// managedByCluster reports whether the load balancer belongs to this cluster. No other load balancer is repaired.
func (observed *observation) managedByCluster() bool {
	b := observed.actual.Balancer
	return observed.actual.Owned || observed.kube.Cluster.Marked(b.Tags, b.Description)
}

// requestsReplacement reports whether the Service's replace annotation requests a new load balancer now.
func (observed *observation) requestsReplacement() bool {
	b := observed.actual.Balancer
	inCreationOrHandover := b.Provisioning == tree.PendingCreate || observed.kube.Cluster.Awaits(b.Tags)
	return observed.actual.Owned && !inCreationOrHandover && observed.intent.HasOpenRequest(b)
}

// hasTemporaryVIP reports whether b still has to get the private VIP of the load balancer that it replaced.
func hasTemporaryVIP(b *tree.Balancer) bool {
	address := b.Origin().Restores
	return address != "" && !b.HasVIP(address) && b.Provisioning != tree.PendingCreate
}

// isOutdatedFor reports whether the load balancer's running configuration lacks something that the Service needs.
func (observed *observation) isOutdatedFor(service *observation) bool {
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

// haveOnlyStaleMembers reports whether the load balancer forwards to no current node or pod, although it should. inEffect
// is its last successfully applied configuration.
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

// mayUpdateBalancer reports whether it is safe to send an update now. Updating an unresponsive load balancer keeps it
// PENDING for minutes, during which nobody can fail it over or delete it.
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
	if !failed || goodTLS {
		c.health.RecordProbe(b.ID, failed)
		observed.health = c.health.Observe(b)
	}
}
