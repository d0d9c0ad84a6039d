package loadbalancer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/step"
	"underlay/internal/telemetry"
	"underlay/pkg/loadbalancer/apply"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/internal/repair"
	"underlay/pkg/loadbalancer/inventory"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/retry"
	"underlay/pkg/loadbalancer/signals"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

const (
	// maxUnusedBalancersOfKind limits a Service's unused load balancers of one balancerKind, and maxUnusedBalancers limits
	// their total. Unused load balancers pile up if Octavia neither finishes creating replacements nor deletes them.
	maxUnusedBalancersOfKind, maxUnusedBalancers = 3, 6
	// maxAddressRejections limits the attempts to give a new load balancer the private VIP of the one it replaces.
	maxAddressRejections = 3
	// childResourcePollInterval is the minimum time between checks of a new load balancer's unfinished child resources.
	childResourcePollInterval = 3 * time.Second
	// amphoraStartMargin is the assumed error of an estimate of when Octavia finishes creating a load balancer.
	amphoraStartMargin = time.Minute
	// outageStartMargin replaces amphoraStartMargin for a Service that may be down, where every wait prolongs the outage.
	outageStartMargin = 20 * time.Second
)

// replacer fails over and replaces load balancers, as decided by assessRepair. It waits for Octavia in the background,
// so that the serving load balancer still gets member updates while another is created or deleted.
type replacer struct {
	inventory *inventory.Inventory
	queue     *queue
	events    *telemetry.DedupRecorder
	limiter   *createLimiter

	// activeWaitKeys is the set of running waits, so that requeueWhenNotPending does not start the same wait twice. Its keys
	// are "<Service> <load balancer ID>".
	activeWaitKeys sync.Map
	waits          sync.WaitGroup
}

// repairJob holds the next steps of a failover or a replacement.
type repairJob struct {
	// observed describes the load balancer that the steps modify: either the old or the new one.
	observed *observation
	steps    []step.Step
	// noWait is true if the job does not wait for Octavia to finish the operation.
	noWait bool
}

// recordAttemptProgress checks the new load balancer of a replacement, and records its progress or failure in the
// Service's replacementHistory and in the limiter. It returns true if it has recorded a failure; the caller must then
// assess the repair again.
func (p *replacer) recordAttemptProgress(ctx context.Context, r *reconcile, observed *observation) (failed bool) {
	a, history := &observed.repair, &r.state.replacements
	for _, b := range observed.assigned.Standby {
		p.requeueWhenNotPending(ctx, keyOf(observed.kube.Service), b)
		if b.Provisioning == tree.PendingCreate {
			p.limiter.recordPending(b.ID)
		}
	}
	if a.Reason == repair.NothingToDo && a.assessErr == nil && !observed.awaitsBalancerCreation() {
		history.forgetFailures()
	}
	if b := observed.actual.Balancer; b != nil && b.Provisioning == tree.Active && slices.Contains(history.failedIDs, b.Origin().Replaces) {
		// b is ACTIVE and has replaced a load balancer that failed to start, which shows that creates work again.
		history.failedIDs = nil
		p.limiter.recordSuccess(kindOf(b))
	}
	if !a.leadsReplacement {
		return false
	}
	if b := observed.findNewCreateFailure(history); b != nil {
		history.addFailedID(b.ID, observed.projectBalancers)
		history.failAttempt(errNotStarted, a.replacement.requested, true)
		p.limiter.recordFailure(keyOf(observed.kube.Service), kindOf(b))
		return true
	}
	if a.evidence.Replacement == repair.Ready {
		history.lastReady = time.Now()
	}
	if a.candidate == nil {
		return false
	}
	if history.recordCandidateState(a) {
		p.limiter.recordSuccess(kindOf(a.candidate))
	}
	if err := a.candidateFailureError(history); err != nil {
		p.failAttempt(r, a, err)
		return true
	}
	if a.missingConfig == "" {
		r.requeueAfter(a.timeUntilFirstHealthChecks(history))
	} else if a.candidate.Provisioning == tree.Active && len(a.candidate.Unsettled()) > 0 {
		r.requeueAfter(max(childResourcePollInterval, time.Since(history.candidateChangedAt)/2))
	}
	return false
}

// findNewCreateFailure returns a load balancer that went to ERROR during creation, and whose ID is not yet in
// history.failedIDs. It returns nil if there is none.
func (observed *observation) findNewCreateFailure(history *replacementHistory) *tree.Balancer {
	failed := lists.Filter(observed.assigned.Standby, func(b *tree.Balancer) bool {
		return b.Provisioning == tree.Failed && b.Origin().Replaces == observed.balancerID()
	})
	if observed.repair.evidence.State == repair.NeverStarted {
		failed = append(failed, observed.actual.Balancer)
	}
	return lists.Find(failed, func(b *tree.Balancer) bool { return !slices.Contains(history.failedIDs, b.ID) })
}

// failAttempt records that the current attempt to replace the load balancer has failed. If the attempt created a new
// load balancer, the next iteration deletes it.
func (p *replacer) failAttempt(r *reconcile, a *repairAssessment, err error) {
	r.state.replacements.failAttempt(err, a.replacement.requested, !a.candidateCreated())
	p.limiter.recordFailure(keyOf(r.state.service), a.replacement.kind())
	if a.candidateCreated() {
		r.state.replacements.addFailedID(a.candidate.ID, a.replacement.services[0].projectBalancers)
	}
}

// requeueWhenNotPending waits in the background until b leaves its PENDING state, and then enqueues the Service.
func (p *replacer) requeueWhenNotPending(ctx context.Context, service string, b *tree.Balancer) {
	if !b.Provisioning.Pending() {
		return
	}
	if _, waiting := p.activeWaitKeys.LoadOrStore(service+" "+b.ID, true); waiting {
		return
	}
	p.waits.Go(func() {
		ctx, cancel := context.WithTimeout(ctx, pendingTimeout)
		defer cancel()
		_, err := p.inventory.Await(ctx, b.ID, inventory.Unknown)
		if p.activeWaitKeys.Delete(service + " " + b.ID); err == nil {
			p.queue.add(service, priorityService, 0)
		}
	})
}

// nextJob returns the next job of a failover or replacement, or nil if there is nothing to do now. failure is the error
// that blocks the Service's regular steps, if any.
func (p *replacer) nextJob(ctx context.Context, r *reconcile, observed *observation, failure error) *repairJob {
	a := &observed.repair
	if job := cmp.Or(p.deleteUnusedBalancerJob(r, observed), p.reclaimQuotaJob(r, observed, failure)); job != nil {
		return job
	}
	if job := p.configureCandidateJob(r, observed); job != nil || !a.leadsReplacement {
		return job
	}
	locked := observed.actual.Balancer.Provisioning.Pending()
	switch {
	case a.shouldKeepTemporaryVIP(&r.state.replacements) && !locked:
		return p.jobUnlessBackingOff(r, observed, a.keepTemporaryVIPStep())
	case a.Action == repair.PrepareReplacement && p.mayCreateReplacement(r, observed):
		return &repairJob{observed: observed.withBalancer(nil), steps: []step.Step{a.createCandidateStep(&r.state.replacements)}, noWait: true}
	case a.Action == repair.MoveFloatingIP:
		return p.jobUnlessBackingOff(r, observed, a.takeoverSteps()...)
	case a.Action == repair.FailOver && !locked:
		return &repairJob{observed: observed, steps: a.outlineSteps()}
	case a.Action == repair.Recreate && !locked && !p.waitsForOtherAmphorae(ctx, r, observed):
		return p.recreateJob(r, observed)
	}
	return nil
}

// jobUnlessBackingOff returns a job for the steps. If a step is backing off after a failure, it warns the user and
// returns nil instead.
func (p *replacer) jobUnlessBackingOff(r *reconcile, observed *observation, steps ...step.Step) *repairJob {
	for _, s := range steps {
		if err := r.attempts.checkBackoff(observed, s); err != nil {
			observed.warnOfFailedReplacement(err)
			return nil
		}
	}
	return &repairJob{observed: observed, steps: steps}
}

// deleteUnusedBalancerJob returns a job that deletes an unused load balancer left by a replacement, or nil. If the
// unused load balancer still has floating IPs, the job only moves them to the serving one, and a later job deletes it.
func (p *replacer) deleteUnusedBalancerJob(r *reconcile, observed *observation) *repairJob {
	for _, b := range observed.unusedBalancersToDelete() {
		if moves := observed.floatingIPMoveSteps(b, observed.actual.Balancer); len(moves) > 0 {
			return p.jobUnlessBackingOff(r, observed, moves...)
		}
		deleteStep := deleteUnusedBalancerStep(b)
		backoffErr := r.state.retries.StepHeld(deleteStep)
		if tries, _ := r.state.retries.Failures(retry.Key(deleteStep)); tries > 1 {
			observed.warnOfFailedReplacement(fmt.Errorf("load balancer %s is unused, and Octavia fails to delete it", b.ID))
		}
		if backoffErr == nil && !b.Provisioning.Pending() {
			return &repairJob{observed: observed.withBalancer(b), steps: []step.Step{deleteStep}, noWait: true}
		}
	}
	return nil
}

// reclaimQuotaJob handles a quota error that prevents recreating the Service's deleted load balancer. The returned job
// frees quota by deleting the temporary test load balancer (see findTrialBalancer), and then retries the create. The
// result is nil if failure is not such an error.
func (p *replacer) reclaimQuotaJob(r *reconcile, observed *observation, failure error) *repairJob {
	trial := observed.findTrialBalancer()
	if trial == nil || !errors.Is(failure, cloud.ErrQuota) || !hasStep[plan.CreateLoadBalancer](observed.planSteps()) {
		return nil
	}
	withoutListeners := observed.desired
	withoutListeners.Balancer.Listeners = nil
	deleteStep := deleteUnusedBalancerStep(trial)
	if r.state.retries.StepHeld(deleteStep) != nil {
		return nil
	}
	return &repairJob{observed: observed.withBalancer(trial), steps: []step.Step{deleteStep, plan.CreateReplacement(withoutListeners, "replaces "+trial.Origin().Replaces+", and reuses the quota of the trial load balancer")}}
}

// configureCandidateJob returns a job that adds the Service's listeners and pools to the new load balancer, or nil.
func (p *replacer) configureCandidateJob(r *reconcile, observed *observation) *repairJob {
	a := &observed.repair
	if !observed.hasCandidate() || a.candidate.Provisioning != tree.Active || len(a.candidate.Unsettled()) > 0 {
		return nil
	}
	onCandidate := a.observationOnCandidate(observed)
	steps, failure := r.attempts.runnableSteps(onCandidate, plan.Prepare(onCandidate.desired, onCandidate.actual))
	rejected := failure != nil && !isOutage(failure)
	switch {
	case len(steps) > 0 && spec.UsesPodMembers(observed.kube.Service):
		// Pod members of the serving load balancer must be updated quickly, and that happens only between jobs. Limit this
		// job to one step, so that such an update waits for at most one write.
		return &repairJob{observed: onCandidate, steps: steps[:1]}
	case len(steps) > 0:
		return &repairJob{observed: onCandidate, steps: steps}
	case rejected && a.leadsReplacement && plan.ReplacementLacks(onCandidate.desired, onCandidate.actual, a.replacement.inEffect) != "":
		p.failAttempt(r, a, failure)
		r.requeueAfter(debounce)
	case rejected:
		observed.warnOfFailedReplacement(failure)
	}
	return nil
}

// mayCreateReplacement reports whether the backoff and the limits allow the Service to create a replacement now.
func (p *replacer) mayCreateReplacement(r *reconcile, observed *observation) bool {
	a, history := &observed.repair, &r.state.replacements
	restores := a.shouldRequestOriginalVIP(history)
	if a.candidate != nil {
		left := stalledAttemptTimeout - time.Since(history.beganAt)
		if r.requeueAfter(left); left > 0 || a.candidate.Provisioning != tree.PendingCreate {
			return false
		}
	}
	switch {
	case a.hasTooManyUnusedBalancers(), restores && a.balancerWithOriginalVIP() != nil:
		return false
	case restores && (history.err == nil || history.requested):
		// The new load balancer is to get the Service's original VIP back. Skip the backoff and the limiter, so that no
		// other port has time to take that address.
		return true
	}
	service, neverStarted := observed.kube.Service, a.evidence.State == repair.NeverStarted
	var pause time.Duration
	// After a failed attempt, pause so that other Services can use the quota that deleting the failed load balancer
	// frees. Skip the pause if the Service's own load balancer never started: that one is deleted only when it is
	// recreated, so a pause would free no quota, and the deletion itself takes long enough.
	if !neverStarted {
		pause = p.limiter.pauseAfterFailure(keyOf(service))
	}
	if wait := history.timeUntilNextAttempt(a.backoffSchedule(history), pause); wait > 0 {
		r.requeueAfter(wait)
		return false
	}
	if neverStarted && assign.Served(service) {
		// Bypass the limiter, because the Service's clients have no working load balancer at all.
		return true
	}
	kind := a.replacement.kind()
	pending := lists.Filter(observed.projectBalancers, func(b *tree.Balancer) bool {
		if b.Provisioning != tree.PendingCreate || kindOf(b) != kind {
			return false
		}
		replaces := b.Origin().Replaces
		return replaces != "" && replaces != observed.balancerID() && observed.kube.Cluster.Marked(b.Tags, b.Description)
	})
	if a.Action == repair.PrepareReplacement {
		// Creating a second load balancer does not affect clients, so it need not wait for the recreation of a deleted one.
		pending = lists.Filter(pending, func(b *tree.Balancer) bool {
			return slices.ContainsFunc(observed.projectBalancers, func(old *tree.Balancer) bool { return old.ID == b.Origin().Replaces })
		})
	}
	return p.limiter.allow(keyOf(service), kind, lists.Map(pending, func(b *tree.Balancer) string { return b.ID }), a.Action == repair.PrepareReplacement && !restores)
}

// backoffSchedule returns the backoff between attempts to create a replacement, which depends on how urgently the
// Service needs one.
func (a *repairAssessment) backoffSchedule(history *replacementHistory) retry.Schedule {
	awaitsQuota := a.evidence.State == repair.Broken && errors.Is(history.err, cloud.ErrQuota)
	switch {
	case !assign.Served(a.replacement.services[0].kube.Service):
		return neverServedBackoff
	case history.notCreated && (a.evidence.MayBeDown() || awaitsQuota):
		return urgentReplaceBackoff
	default:
		return repairReplaceBackoff
	}
}

// hasTooManyUnusedBalancers reports whether unused load balancers from earlier attempts prevent creating another one.
func (a *repairAssessment) hasTooManyUnusedBalancers() bool {
	if a.Action != repair.PrepareReplacement || a.candidateCreated() {
		return false
	}
	all, kind := a.replacement.services[0].assigned.Standby, a.replacement.kind()
	ofKind := lists.Filter(all, func(b *tree.Balancer) bool { return kindOf(b) == kind })
	return len(ofKind) >= maxUnusedBalancersOfKind || len(all) >= maxUnusedBalancers
}

// waitsForOtherAmphorae reports whether to postpone deleting the load balancer, because another one on its network is
// about to get the port of its amphora. Neutron could give the freed VIP to that port. The other create is expected to
// take as long as that of the trial load balancer, give or take a margin.
func (p *replacer) waitsForOtherAmphorae(ctx context.Context, r *reconcile, observed *observation) bool {
	// Octavia has already freed the VIP of a load balancer that failed to start (AllocateVIP.revert in network_tasks.py).
	if observed.repair.evidence.State == repair.NeverStarted {
		return false
	}
	history, margin := &r.state.replacements, amphoraStartMargin
	if observed.repair.evidence.MayBeDown() {
		margin = outageStartMargin
	}
	for _, b := range observed.projectBalancers {
		if b.Provisioning != tree.PendingCreate || !tree.IsAmphora(b.Provider) || b.VIP.NetworkID != observed.actual.Balancer.VIP.NetworkID {
			continue
		}
		untilStart := history.candidateStartedAt.Sub(history.beganAt) - time.Since(p.inventory.FirstSeen(b.ID))
		// The second limit keeps a series of creates from prolonging the wait.
		wait := min(untilStart+margin, slowAttemptThreshold-time.Since(history.completeSince))
		if untilStart < margin && wait > 0 {
			p.requeueWhenNotPending(ctx, keyOf(observed.kube.Service), b)
			r.requeueAfter(wait)
			return true
		}
	}
	return false
}

// recreateJob returns the job that deletes the load balancer and creates another at its addresses. It returns nil if a
// backoff or the limiter does not allow that yet.
func (p *replacer) recreateJob(r *reconcile, observed *observation) *repairJob {
	if observed.repair.candidate == nil && !p.mayCreateReplacement(r, observed) {
		return nil
	}
	job := p.jobUnlessBackingOff(r, observed, observed.repair.recreateSteps()...)
	if job != nil {
		p.limiter.reserveFreedAddress(keyOf(observed.kube.Service))
	}
	return job
}

// recordRepairJobResult records the outcome of a repairJob. It returns true if it has fully handled a failed step. If
// it returns false, the caller passes any failed step to handleStepFailure.
func (p *replacer) recordRepairJobResult(r *reconcile, job *job, result apply.Result) (handled bool) {
	for _, s := range result.Done {
		p.recordCompletedStep(r, job, s)
	}
	a := &job.observed.repair
	switch result.Failed.(type) {
	case plan.FailoverLoadBalancer:
		// Do not retry the failover: repair.Decide will choose another action next time.
		return true
	case plan.CreateLoadBalancer:
		p.limiter.recordCreateCall(keyOf(r.state.service))
		if a.Action != repair.PrepareReplacement {
			// This create follows the deletion of the old load balancer. The Service has none, like a new Service, so let the
			// caller retry the create in the usual way.
			return false
		}
		p.recordCreateFailure(r, a, errors.Unwrap(result.Err))
		return true
	case plan.MoveFloatingIP:
		if a.Action == repair.MoveFloatingIP && errors.Is(result.Err, cloud.ErrInvalid) {
			p.failAttempt(r, a, result.Err)
			return true
		}
	}
	return false
}

// recordCreateFailure records a failed request to create a replacement as a failed attempt. It also remembers whether
// the QoS policy, the original VIP or a quota was the likely cause, so that later attempts can adapt.
func (p *replacer) recordCreateFailure(r *reconcile, a *repairAssessment, err error) {
	history, policy := &r.state.replacements, a.replacement.balancer.VIPQoSPolicyID
	rejected := errors.Is(err, cloud.ErrInvalid) || errors.Is(err, cloudapi.ErrProvider)
	switch {
	// Octavia rejects a QoS policy that the project cannot read, and names the policy's ID in the error message.
	case policy != "" && strings.Contains(err.Error(), policy):
		history.rejectedQoSPolicy = policy
	case rejected && a.Reason == repair.RestoreAddress:
		history.addressRejections++
	case errors.Is(err, cloud.ErrQuota) && a.evidence.State == repair.Broken:
		p.limiter.recordQuotaExceeded(keyOf(r.state.service))
	}
	history.beginAttempt(time.Now(), a.replacement.requested)
	p.failAttempt(r, a, err)
}

func (p *replacer) recordCompletedStep(r *reconcile, job *job, s step.Step) {
	observed, a, state := job.observed, &job.observed.repair, r.state
	switch s := s.(type) {
	case plan.FailoverLoadBalancer:
		r.forgetFailedSteps()
	case plan.CreateLoadBalancer:
		p.limiter.recordCreateCall(keyOf(state.service))
		state.replacements.beginAttempt(job.began, a.evidence.Requested)
		if state.replacements.addressRejections = 0; a.Action == repair.Recreate {
			r.forgetFailedSteps()
			p.reportReplaced(state, a, "a new load balancer")
		}
	case plan.MoveFloatingIP:
		if a.Action == repair.MoveFloatingIP {
			r.forgetFailedSteps()
			p.reportReplaced(state, a, a.candidate.ID)
		}
	case plan.DeleteLoadBalancer:
		// Octavia has accepted the deletion, but it can still fail and leave the load balancer in ERROR. Start a backoff,
		// so that the deletion is not repeated immediately in that case.
		state.retries.Hold(retry.Key(s), plan.ErrPostponed, retry.Lacking)
		if a.replacement != nil && observed.actual.Balancer.HasVIP(a.replacement.old.Origin().Restores) {
			p.limiter.reserveFreedAddress(keyOf(state.service))
		}
	case plan.UpdateLoadBalancer:
		b := a.replacement.old
		p.events.Event(state.service, signals.AddressChanged, b.ID, fmt.Sprintf(
			"Load balancer %s keeps the private address %s, because %s cannot be restored", b.ID, b.Public().Address, b.Origin().Restores))
	}
}

// reportReplaced records the events for a load balancer that has been replaced, and clears the failures of earlier
// attempts. by is the text that names the new load balancer in the event.
func (p *replacer) reportReplaced(state *serviceState, a *repairAssessment, by string) {
	if old := a.replacement.old; a.evidence.State != repair.NeverStarted {
		state.replacements.forgetFailures()
		p.events.Event(state.service, signals.Replaced, old.ID, fmt.Sprintf("Load balancer %s was replaced by %s, because %s", old.ID, by, a.reasonText()))
	}
	if old := a.replacement.old; old.VIPQoSPolicyID != a.replacement.balancer.VIPQoSPolicyID {
		state.replacements.rejectedQoSPolicy = ""
		p.events.Event(state.service, signals.Incomplete, old.VIPQoSPolicyID, fmt.Sprintf(
			"The replacement of load balancer %s does not have its QoS policy %s, which the credentials cannot read. For later replacements, allow GET /v2.0/qos/policies/*. To set the policy again, see docs/reference/events.md#loadbalancerincomplete",
			old.ID, old.VIPQoSPolicyID))
	}
}
