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
	"underlay/internal/text"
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
	// maxStandbyOfKind and maxStandby limit the load balancers beside one that serves, where Octavia neither finishes nor
	// deletes them.
	maxStandbyOfKind, maxStandby = 3, 6
	// maxRefusals is how often Octavia may refuse a private address until it is given up.
	maxRefusals = 3
	// partsPeriod is the time between two checks of a candidate that is ACTIVE before its parts are.
	partsPeriod = 3 * time.Second
)

// replacer carries out the verdicts of package repair. No reconcile waits for a load balancer on standby to be created or
// deleted, so the one that serves follows its pods meanwhile.
type replacer struct {
	inventory *inventory.Inventory
	queue     *queue
	events    *telemetry.DedupRecorder
	limiter   *buildLimiter

	// awaited has a key for each Service and load balancer that one of waits is for.
	awaited sync.Map
	waits   sync.WaitGroup
}

// repairJob is the next part of a failover or a replacement.
type repairJob struct {
	// observed has the load balancer that the steps write.
	observed *observation
	steps    []step.Step
	// noWait is that of apply.Job.
	noWait bool
}

// review updates what is known of the attempt under way, and reports whether it has failed.
func (p *replacer) review(ctx context.Context, r *reconcile, observed *observation) (failed bool) {
	a, history := &observed.repair, &r.state.builds
	for _, b := range observed.assigned.Standby {
		p.wakeWhenSettled(ctx, keyOf(observed.kube.Service), b)
		if b.Provisioning == tree.PendingCreate {
			p.limiter.sawPending(b.ID)
		}
	}
	if a.Reason == repair.NothingToDo && a.unchecked == nil && !observed.awaitsBalancer() {
		history.forgetFailures()
	}
	if b := observed.actual.Balancer; b != nil && b.Provisioning == tree.Active && slices.Contains(history.rejected, b.Origin().Replaces) {
		history.rejected = nil // it replaces one that never started
		p.limiter.succeeded(kindOf(b))
	}
	if !a.leads {
		return false
	}
	if b := observed.failedCreate(history); b != nil {
		history.reject(b.ID, observed.project)
		history.fail(errNotStarted, a.replacement.requested, true)
		p.limiter.failed(keyOf(observed.kube.Service), kindOf(b))
		return true
	}
	if a.evidence.Replacement == repair.Ready {
		history.passed = time.Now()
	}
	if a.candidate == nil {
		return false
	}
	if history.watch(a) {
		p.limiter.succeeded(kindOf(a.candidate))
	}
	if err := a.defect(history); err != nil {
		p.fail(r, a, err)
		return true
	}
	if a.lacks == "" {
		r.repeatAfter(a.warmUpLeft(history))
	} else if a.candidate.Provisioning == tree.Active && len(a.candidate.Unsettled()) > 0 {
		r.repeatAfter(max(partsPeriod, time.Since(history.changed)/2))
	}
	return false
}

// failedCreate returns a load balancer of the Service that has not started and is not in the history yet, or nil.
func (observed *observation) failedCreate(history *buildHistory) *tree.Balancer {
	failed := lists.Filter(observed.assigned.Standby, func(b *tree.Balancer) bool {
		return b.Provisioning == tree.Failed && b.Origin().Replaces == observed.balancerID()
	})
	if observed.repair.evidence.State == repair.NeverStarted {
		failed = append(failed, observed.actual.Balancer)
	}
	return lists.Find(failed, func(b *tree.Balancer) bool { return !slices.Contains(history.rejected, b.ID) })
}

// fail ends an attempt. The next round deletes its candidate.
func (p *replacer) fail(r *reconcile, a *assessment, err error) {
	r.state.builds.fail(err, a.replacement.requested, !a.hasStarted())
	p.limiter.failed(keyOf(r.state.service), kindOf(&a.replacement.balancer))
	if a.hasStarted() {
		r.state.builds.reject(a.candidate.ID, a.replacement.sharers[0].project)
	}
}

// wakeWhenSettled adds the Service to the queue when a load balancer is no longer PENDING.
func (p *replacer) wakeWhenSettled(ctx context.Context, service string, b *tree.Balancer) {
	if !b.Provisioning.Pending() {
		return
	}
	if _, waiting := p.awaited.LoadOrStore(service+" "+b.ID, true); waiting {
		return
	}
	p.waits.Go(func() {
		ctx, cancel := context.WithTimeout(ctx, waitLimit)
		defer cancel()
		_, err := p.inventory.Await(ctx, b.ID, inventory.Unknown)
		if p.awaited.Delete(service + " " + b.ID); err == nil {
			p.queue.add(service, forService, 0)
		}
	})
}

// next returns the job that the verdict calls for now, or nil. failure is what holds up the Service's own plan.
func (p *replacer) next(r *reconcile, observed *observation, failure error) *repairJob {
	a := &observed.repair
	if job := cmp.Or(p.deleteUnused(r, observed), p.useQuotaOfTrial(r, observed, failure)); job != nil {
		return job
	}
	if job := p.prepare(r, observed); job != nil || !a.leads {
		return job
	}
	locked := observed.actual.Balancer.Provisioning.Pending()
	switch {
	case a.givesUpAddress(&r.state.builds) && !locked:
		return p.runnable(r, observed, a.giveUpAddress())
	case a.Action == repair.Build && p.mayBuild(r, observed):
		return &repairJob{observed: observed.with(nil), steps: []step.Step{a.build(&r.state.builds)}, noWait: true}
	case a.Action == repair.Move:
		return p.runnable(r, observed, a.move()...)
	case a.Action == repair.FailOver && !locked:
		return &repairJob{observed: observed, steps: a.steps()}
	case a.Action == repair.Recreate && !locked:
		return p.recreate(r, observed)
	}
	return nil
}

// runnable returns a job with the steps, unless one of them has failed recently.
func (p *replacer) runnable(r *reconcile, observed *observation, steps ...step.Step) *repairJob {
	for _, s := range steps {
		if err := r.attempts.held(observed, s); err != nil {
			observed.warnOfReplacement(err)
			return nil
		}
	}
	return &repairJob{observed: observed, steps: steps}
}

// deleteUnused returns the job that deletes a load balancer on standby which is of no use any more, or nil.
func (p *replacer) deleteUnused(r *reconcile, observed *observation) *repairJob {
	for _, b := range observed.unusedStandby() {
		if moves := observed.moveFloatingIPs(b, observed.actual.Balancer); len(moves) > 0 {
			return p.runnable(r, observed, moves...)
		}
		drop := deleteStandby(b)
		held := r.state.memory.StepHeld(drop)
		if tries, _ := r.state.memory.Failures(retry.Key(drop)); tries > 1 {
			observed.warnOfReplacement(fmt.Errorf("load balancer %s is unused, and Octavia fails to delete it", b.ID))
		}
		if held == nil && !b.Provisioning.Pending() {
			return &repairJob{observed: observed.with(b), steps: []step.Step{drop}, noWait: true}
		}
	}
	return nil
}

// useQuotaOfTrial returns the job that deletes the trial and creates the load balancer in its place, if somebody has taken
// the quota that the deletion of the old one freed; else nil.
func (p *replacer) useQuotaOfTrial(r *reconcile, observed *observation, failure error) *repairJob {
	trial := observed.trial()
	if trial == nil || !errors.Is(failure, cloud.ErrQuota) || !hasStep[plan.CreateLoadBalancer](observed.steps()) {
		return nil
	}
	bare := observed.desired
	bare.Balancer.Listeners = nil
	drop := deleteStandby(trial)
	if r.state.memory.StepHeld(drop) != nil {
		return nil
	}
	return &repairJob{observed: observed.with(trial), steps: []step.Step{drop, plan.CreateReplacement(bare, "replaces "+trial.Origin().Replaces+", and reuses the quota of the trial load balancer")}}
}

// prepare returns the job that adds the Service's parts to the candidate, or nil.
func (p *replacer) prepare(r *reconcile, observed *observation) *repairJob {
	a := &observed.repair
	if !observed.hasCandidate() || a.candidate.Provisioning != tree.Active || len(a.candidate.Unsettled()) > 0 {
		return nil
	}
	on := a.onCandidate(observed)
	steps, failure := r.attempts.runnable(on, plan.Prepare(on.desired, on.actual))
	refused := failure != nil && !isOutage(failure)
	switch {
	case len(steps) > 0 && spec.UsesPodMembers(observed.kube.Service):
		return &repairJob{observed: on, steps: steps[:1]} // a change of pods waits for one write at most
	case len(steps) > 0:
		return &repairJob{observed: on, steps: steps}
	case refused && a.leads && plan.ReplacementLacks(on.desired, on.actual, a.replacement.inEffect) != "":
		p.fail(r, a, failure)
		r.repeatAfter(debounce)
	case refused:
		observed.warnOfReplacement(failure)
	}
	return nil
}

// mayBuild reports whether a load balancer may be created now.
func (p *replacer) mayBuild(r *reconcile, observed *observation) bool {
	a, history := &observed.repair, &r.state.builds
	restores := a.restoresAddress(history)
	if a.candidate != nil {
		left := stalledAfter - time.Since(history.began)
		if r.repeatAfter(left); left > 0 || a.candidate.Provisioning != tree.PendingCreate {
			return false
		}
	}
	switch {
	case a.atStandbyLimit(), restores && a.holderOfAddress() != nil:
		return false
	case restores && (history.err == nil || history.requested):
		return true // before another port gets the address
	}
	service, neverStarted := observed.kube.Service, a.evidence.State == repair.NeverStarted
	var pause time.Duration
	if !neverStarted { // else its load balancer holds the quota, and the deletion is pause enough
		pause = p.limiter.pauseAfterFailure(keyOf(service))
	}
	if wait := history.untilNext(a.buildSchedule(history), pause); wait > 0 {
		r.repeatAfter(wait)
		return false
	}
	if neverStarted && assign.Served(service) {
		return true // its clients have no load balancer at all
	}
	kind := kindOf(&a.replacement.balancer)
	building := lists.Filter(observed.project, func(b *tree.Balancer) bool {
		if b.Provisioning != tree.PendingCreate || kindOf(b) != kind {
			return false
		}
		replaces := b.Origin().Replaces
		return replaces != "" && replaces != observed.balancerID() && observed.kube.Cluster.Marked(b.Tags, b.Description)
	})
	return p.limiter.allow(keyOf(service), kind, lists.Map(building, func(b *tree.Balancer) string { return b.ID }), a.Action == repair.Build && !restores)
}

// buildSchedule returns the time between two builds.
func (a *assessment) buildSchedule(history *buildHistory) retry.Schedule {
	awaitsQuota := a.evidence.State == repair.Broken && errors.Is(history.err, cloud.ErrQuota)
	switch {
	case !assign.Served(a.replacement.sharers[0].kube.Service):
		return firstBuilds
	case history.notCreated && (a.evidence.MayBeDown() || awaitsQuota):
		return urgentBuilds
	default:
		return repairBuilds
	}
}

// atStandbyLimit reports whether another load balancer is needed, and there are too many unused ones.
func (a *assessment) atStandbyLimit() bool {
	if a.Action != repair.Build || a.hasStarted() {
		return false
	}
	all, kind := a.replacement.sharers[0].assigned.Standby, kindOf(&a.replacement.balancer)
	ofKind := lists.Filter(all, func(b *tree.Balancer) bool { return kindOf(b) == kind })
	return len(ofKind) >= maxStandbyOfKind || len(all) >= maxStandby
}

// recreate returns the job that deletes the load balancer and creates another at its addresses, or nil.
func (p *replacer) recreate(r *reconcile, observed *observation) *repairJob {
	if observed.repair.candidate == nil && !p.mayBuild(r, observed) {
		return nil
	}
	job := p.runnable(r, observed, observed.repair.recreate()...)
	if job != nil {
		p.limiter.vacate(keyOf(observed.kube.Service))
	}
	return job
}

// noteResult records what became of a repairJob, and reports whether it has handled a failure.
func (p *replacer) noteResult(r *reconcile, job *job, result apply.Result) (handled bool) {
	for _, s := range result.Done {
		p.noteDone(r, job, s)
	}
	a := &job.observed.repair
	switch result.Failed.(type) {
	case plan.FailoverLoadBalancer:
		return true // the next verdict does without it
	case plan.CreateLoadBalancer:
		p.limiter.requested(keyOf(r.state.service))
		if a.Action != repair.Build {
			return false // the Service has no load balancer now, and retries like a new one
		}
		p.noteRefusal(r, a, errors.Unwrap(result.Err))
		return true
	case plan.MoveFloatingIP:
		if a.Action == repair.Move && errors.Is(result.Err, cloud.ErrInvalid) {
			p.fail(r, a, result.Err)
			return true
		}
	}
	return false
}

// noteRefusal records that the call to create a candidate has failed.
func (p *replacer) noteRefusal(r *reconcile, a *assessment, err error) {
	history, policy := &r.state.builds, a.replacement.balancer.VIPQoSPolicyID
	refused := errors.Is(err, cloud.ErrInvalid) || errors.Is(err, cloudapi.ErrProvider)
	switch {
	case policy != "" && strings.Contains(err.Error(), policy): // Octavia names a policy that the project cannot read
		history.refusedPolicy = policy
	case refused && a.Reason == repair.RestoreAddress:
		history.refusals++
	case errors.Is(err, cloud.ErrQuota) && a.evidence.State == repair.Broken:
		p.limiter.lackedQuota(keyOf(r.state.service))
	}
	history.begin(time.Now(), a.replacement.requested)
	p.fail(r, a, err)
}

func (p *replacer) noteDone(r *reconcile, job *job, s step.Step) {
	observed, a, state := job.observed, &job.observed.repair, r.state
	switch s := s.(type) {
	case plan.FailoverLoadBalancer:
		r.forgetFailedSteps()
	case plan.CreateLoadBalancer:
		p.limiter.requested(keyOf(state.service))
		state.builds.begin(job.began, a.evidence.Requested)
		if state.builds.refusals = 0; a.Action == repair.Recreate {
			r.forgetFailedSteps()
			p.recordReplaced(state, a, "a new load balancer with the same address")
		}
	case plan.MoveFloatingIP:
		if a.Action == repair.Move {
			r.forgetFailedSteps()
			p.recordReplaced(state, a, a.candidate.ID)
		}
	case plan.DeleteLoadBalancer:
		state.memory.Hold(retry.Key(s), plan.ErrPostponed, retry.Lacking) // a deletion that fails leaves it in ERROR
		if a.replacement != nil && observed.actual.Balancer.HasVIP(a.replacement.old.Origin().Restores) {
			p.limiter.vacate(keyOf(state.service))
		}
	case plan.UpdateLoadBalancer:
		b := a.replacement.old
		p.events.Event(state.service, signals.AddressChanged, b.ID, fmt.Sprintf(
			"Load balancer %s keeps the private address %s, because %s cannot be restored", b.ID, b.Public().Address, b.Origin().Restores))
	}
}

func (p *replacer) recordReplaced(state *serviceState, a *assessment, by string) {
	if old := a.replacement.old; a.evidence.State != repair.NeverStarted {
		state.builds.forgetFailures()
		p.events.Event(state.service, signals.Replaced, old.ID, fmt.Sprintf("Load balancer %s was replaced by %s, because %s", old.ID, by, a.because()))
	}
	if old := a.replacement.old; old.VIPQoSPolicyID != a.replacement.balancer.VIPQoSPolicyID {
		state.builds.refusedPolicy = ""
		p.events.Event(state.service, signals.Incomplete, old.VIPQoSPolicyID, fmt.Sprintf(
			"The replacement of load balancer %s does not have its QoS policy %s, which the credentials cannot read. Set it again with: %s. For later replacements, allow GET /v2.0/qos/policies/*",
			old.ID, old.VIPQoSPolicyID, text.Commandf("openstack loadbalancer set --vip-qos-policy-id %s %s", old.VIPQoSPolicyID, old.Name)))
	}
}
