package replace

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/internal/observe"
	"underlay/pkg/loadbalancer/internal/repair"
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
	// amphoraStartMargin is the assumed error of an estimate of when Octavia finishes creating a load balancer.
	amphoraStartMargin = time.Minute
	// outageStartMargin replaces amphoraStartMargin for a Service that may be down, where every wait prolongs the outage.
	outageStartMargin = 20 * time.Second
)

// Job holds the next steps of a failover or a replacement.
type Job struct {
	// Observed describes the load balancer that the steps modify: either the old or the new one.
	Observed *observe.Observation
	Steps    []step.Step
	// NoWait is true if the job does not wait for Octavia to finish the operation.
	NoWait bool

	assessment *Assessment
}

// Backoffs tells which of a Service's steps may run now.
type Backoffs interface {
	// Check returns an error if the step must not run now.
	Check(*observe.Observation, step.Step) error
	// Runnable returns the steps that can run now, and an error that explains why the others cannot.
	Runnable(*observe.Observation, []step.Step) ([]step.Step, error)
	// Held returns how often the step has failed, and an error if it is backing off.
	Held(step.Step) (failures int, err error)
}

// Next is what a failover or a replacement needs now.
type Next struct {
	// Job is nil if there is nothing to do now.
	Job *Job
	// Notices are warnings about steps that fail.
	Notices []spec.Notice
	// RecheckAfter is when the Service must be reconciled again, if it is positive.
	RecheckAfter time.Duration
	// GaveUp is true if the new load balancer was rejected. The next reconcile deletes it.
	GaveUp bool
}

// NextJob returns the next job of a failover or a replacement. failure is the error that blocks the Service's regular
// steps, if any.
func (p *Replacer) NextJob(ctx context.Context, a *Assessment, backoffs Backoffs, failure error) Next {
	planner := jobPlanner{replacer: p, assessment: a, backoffs: backoffs}
	if planner.next.Job = planner.chooseJob(ctx, failure); planner.next.Job != nil {
		planner.next.Job.assessment = a
	}
	return planner.next
}

// jobPlanner collects the result of one call of NextJob.
type jobPlanner struct {
	replacer   *Replacer
	assessment *Assessment
	backoffs   Backoffs
	next       Next
}

// recheckAfter requests another reconcile within delay. It ignores a delay that is not positive.
func (j *jobPlanner) recheckAfter(delay time.Duration) {
	if delay > 0 && (j.next.RecheckAfter == 0 || delay < j.next.RecheckAfter) {
		j.next.RecheckAfter = delay
	}
}

// warnOfFailedReplacement adds a notice about err, which becomes a Warning event. It ignores plan.ErrPostponed.
func (j *jobPlanner) warnOfFailedReplacement(err error) {
	if !errors.Is(err, plan.ErrPostponed) {
		j.next.Notices = append(j.next.Notices, spec.Notice{Reason: signals.NotReplaced.Reason, Advice: true, Message: "the replacement of the load balancer is incomplete: " + cloud.Text(err)})
	}
}

func (j *jobPlanner) chooseJob(ctx context.Context, failure error) *Job {
	a, observed := j.assessment, j.assessment.observed
	if job := cmp.Or(j.deleteUnusedBalancerJob(), j.reclaimQuotaJob(failure)); job != nil {
		return job
	}
	if job := j.configureCandidateJob(); job != nil || !a.leadsReplacement {
		return job
	}
	locked := observed.Actual.Balancer.Provisioning.Pending()
	switch {
	case a.shouldKeepTemporaryVIP() && !locked:
		return j.jobUnlessBackingOff(a.keepTemporaryVIPStep())
	case a.Action == repair.PrepareReplacement && j.mayCreateReplacement():
		return &Job{Observed: observed.WithBalancer(nil), Steps: []step.Step{a.createCandidateStep()}, NoWait: true}
	case a.Action == repair.MoveFloatingIP:
		return j.jobUnlessBackingOff(a.takeoverSteps()...)
	case a.Action == repair.FailOver && !locked:
		return &Job{Observed: observed, Steps: a.outlineSteps()}
	case a.Action == repair.Recreate && !locked && !j.waitsForOtherAmphorae(ctx):
		return j.recreateJob()
	}
	return nil
}

// jobUnlessBackingOff returns a job for the steps. If a step is backing off after a failure, it warns the user and
// returns nil instead.
func (j *jobPlanner) jobUnlessBackingOff(steps ...step.Step) *Job {
	observed := j.assessment.observed
	for _, s := range steps {
		if err := j.backoffs.Check(observed, s); err != nil {
			j.warnOfFailedReplacement(err)
			return nil
		}
	}
	return &Job{Observed: observed, Steps: steps}
}

// deleteUnusedBalancerJob returns a job that deletes an unused load balancer left by a replacement, or nil. If the
// unused load balancer still has floating IPs, the job only moves them to the serving one, and a later job deletes it.
func (j *jobPlanner) deleteUnusedBalancerJob() *Job {
	a, observed := j.assessment, j.assessment.observed
	for _, b := range a.unusedBalancersToDelete() {
		if moves := floatingIPMoveSteps(observed, b, observed.Actual.Balancer); len(moves) > 0 {
			return j.jobUnlessBackingOff(moves...)
		}
		deleteStep := deleteUnusedBalancerStep(b)
		tries, backoffErr := j.backoffs.Held(deleteStep)
		if tries > 1 {
			j.warnOfFailedReplacement(fmt.Errorf("load balancer %s is unused, and Octavia fails to delete it", b.ID))
		}
		if backoffErr == nil && !b.Provisioning.Pending() {
			return &Job{Observed: observed.WithBalancer(b), Steps: []step.Step{deleteStep}, NoWait: true}
		}
	}
	return nil
}

// reclaimQuotaJob handles a quota error that prevents recreating the Service's deleted load balancer. The returned job
// frees quota by deleting the temporary test load balancer (see FindTrialBalancer), and then retries the create. The
// result is nil if failure is not such an error.
func (j *jobPlanner) reclaimQuotaJob(failure error) *Job {
	observed := j.assessment.observed
	trial := observed.FindTrialBalancer()
	if trial == nil || !errors.Is(failure, cloud.ErrQuota) || !plan.Has[plan.CreateLoadBalancer](observed.PlanSteps()) {
		return nil
	}
	withoutListeners := observed.Desired
	withoutListeners.Balancer.Listeners = nil
	deleteStep := deleteUnusedBalancerStep(trial)
	if _, err := j.backoffs.Held(deleteStep); err != nil {
		return nil
	}
	return &Job{Observed: observed.WithBalancer(trial), Steps: []step.Step{deleteStep, plan.CreateReplacement(withoutListeners, "replaces "+trial.Origin().Replaces+", and reuses the quota of the trial load balancer")}}
}

// configureCandidateJob returns a job that adds the Service's listeners and pools to the new load balancer, or nil.
func (j *jobPlanner) configureCandidateJob() *Job {
	a, observed := j.assessment, j.assessment.observed
	if !a.hasCandidate() || a.candidate.Provisioning != tree.Active || len(a.candidate.Unsettled()) > 0 {
		return nil
	}
	onCandidate := a.observationOnCandidate(observed)
	steps, failure := j.backoffs.Runnable(onCandidate, plan.Prepare(onCandidate.Desired, onCandidate.Actual))
	rejected := failure != nil && !retry.IsOutage(failure)
	switch {
	case len(steps) > 0 && spec.UsesPodMembers(observed.Kube.Service):
		// Pod members of the serving load balancer must be updated quickly, and that happens only between jobs. Limit this
		// job to one step, so that such an update waits for at most one write.
		return &Job{Observed: onCandidate, Steps: steps[:1]}
	case len(steps) > 0:
		return &Job{Observed: onCandidate, Steps: steps}
	case rejected && a.leadsReplacement && plan.ReplacementLacks(onCandidate.Desired, onCandidate.Actual, a.replacement.inEffect) != "":
		j.replacer.failAttempt(a, failure)
		j.next.GaveUp = true
	case rejected:
		j.warnOfFailedReplacement(failure)
	}
	return nil
}

// mayCreateReplacement reports whether the backoff and the limits allow the Service to create a replacement now.
func (j *jobPlanner) mayCreateReplacement() bool {
	a, observed := j.assessment, j.assessment.observed
	history, restores := a.history, a.shouldRequestOriginalVIP()
	if a.candidate != nil {
		left := stalledAttemptTimeout - time.Since(history.beganAt)
		if j.recheckAfter(left); left > 0 || a.candidate.Provisioning != tree.PendingCreate {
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
	if wait := history.timeUntilNextAttempt(Schedule(a.isUrgent()), j.pauseAfterFailure()); wait > 0 {
		j.recheckAfter(wait)
		return false
	}
	service := observed.Kube.Service
	if a.evidence.State == repair.NeverStarted && assign.Served(service) {
		// Bypass the limiter, because the Service's clients have no working load balancer at all.
		return true
	}
	return j.replacer.limiter.allow(createRequest{
		service: keyOf(service), kind: a.replacement.kind(),
		othersPending: slices.ContainsFunc(observed.ProjectBalancers, j.holdsUpCreate),
		anyAddress:    a.Action == repair.PrepareReplacement && !restores,
	})
}

// isUrgent reports whether the Service has had an address, Octavia has rejected or could not start its last replacement,
// and it may be down or its repair waits for quota.
func (a *Assessment) isUrgent() bool {
	return assign.Served(a.replacement.services[0].Kube.Service) && a.history.notCreated && (a.evidence.MayBeDown() || a.awaitsQuota())
}

func (a *Assessment) awaitsQuota() bool {
	return a.evidence.State == repair.Broken && errors.Is(a.history.err, cloud.ErrQuota)
}

// pauseAfterFailure returns the minimum time between a failed attempt and the next. Deleting the failed load balancer
// frees quota, and the pause lets other Services use it.
func (j *jobPlanner) pauseAfterFailure() time.Duration {
	switch a := j.assessment; {
	case a.evidence.State == repair.NeverStarted:
		return 0 // that load balancer is deleted only when it is recreated, so a pause would free no quota
	case j.replacer.limiter.isQuotaAwaited() && !a.awaitsQuota():
		return waiterTTL // longer than maxUrgentDelay, so that the waiting repair comes first
	default:
		return failurePause
	}
}

// holdsUpCreate reports whether b is another Service's replacement, and this Service should see first whether it starts.
func (j *jobPlanner) holdsUpCreate(b *tree.Balancer) bool {
	a, observed := j.assessment, j.assessment.observed
	if b.Provisioning != tree.PendingCreate || kindOf(b) != a.replacement.kind() || !observed.Kube.Cluster.Marked(b.Tags, b.Description) {
		return false
	}
	replaces := b.Origin().Replaces
	if replaces == "" || replaces == observed.BalancerID() || time.Since(j.replacer.inventory.FirstSeen(b.ID)) >= slowAttemptThreshold {
		return false
	}
	// Creating a second load balancer does not affect clients, so it need not wait for the recreation of a deleted one.
	return a.Action != repair.PrepareReplacement || slices.ContainsFunc(observed.ProjectBalancers, func(old *tree.Balancer) bool { return old.ID == replaces })
}

// hasTooManyUnusedBalancers reports whether unused load balancers from earlier attempts prevent creating another one.
func (a *Assessment) hasTooManyUnusedBalancers() bool {
	if a.Action != repair.PrepareReplacement || a.candidateCreated() {
		return false
	}
	all, kind := a.replacement.services[0].Assigned.Standby, a.replacement.kind()
	ofKind := lists.Filter(all, func(b *tree.Balancer) bool { return kindOf(b) == kind })
	return len(ofKind) >= maxUnusedBalancersOfKind || len(all) >= maxUnusedBalancers
}

// waitsForOtherAmphorae reports whether to postpone deleting the load balancer, because another one on its network is
// about to get the port of its amphora. Neutron could give the freed VIP to that port. The other create is expected to
// take as long as that of the trial load balancer, give or take a margin.
func (j *jobPlanner) waitsForOtherAmphorae(ctx context.Context) bool {
	a, observed := j.assessment, j.assessment.observed
	// Octavia has already freed the VIP of a load balancer that failed to start (AllocateVIP.revert in network_tasks.py).
	if a.evidence.State == repair.NeverStarted {
		return false
	}
	history, margin := a.history, amphoraStartMargin
	if a.evidence.MayBeDown() {
		margin = outageStartMargin
	}
	for _, b := range observed.ProjectBalancers {
		if b.Provisioning != tree.PendingCreate || !tree.IsAmphora(b.Provider) || b.VIP.NetworkID != observed.Actual.Balancer.VIP.NetworkID {
			continue
		}
		untilStart := history.candidateStartedAt.Sub(history.beganAt) - time.Since(j.replacer.inventory.FirstSeen(b.ID))
		// The second limit keeps a series of creates from prolonging the wait.
		wait := min(untilStart+margin, slowAttemptThreshold-time.Since(history.completeSince))
		if untilStart < margin && wait > 0 {
			j.replacer.requeueWhenNotPending(ctx, keyOf(observed.Kube.Service), b)
			j.recheckAfter(wait)
			return true
		}
	}
	return false
}

// recreateJob returns the job that deletes the load balancer and creates another at its addresses. It returns nil if a
// backoff or the limiter does not allow that yet.
func (j *jobPlanner) recreateJob() *Job {
	a, observed := j.assessment, j.assessment.observed
	if a.candidate == nil && !j.mayCreateReplacement() {
		return nil
	}
	job := j.jobUnlessBackingOff(a.recreateSteps()...)
	if job != nil {
		j.replacer.limiter.reserveFreedAddress(keyOf(observed.Kube.Service))
	}
	return job
}
