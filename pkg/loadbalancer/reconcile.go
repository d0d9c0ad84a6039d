package loadbalancer

import (
	"context"
	"errors"
	"time"

	"underlay/internal/step"
	"underlay/pkg/loadbalancer/apply"
	"underlay/pkg/loadbalancer/inventory"
	"underlay/pkg/loadbalancer/plan"
)

// maxListAge is the age at which the lists of the project are read again in any case.
const maxListAge = time.Minute

// reconcile is what the rounds of serve, or of remove, keep between them.
type reconcile struct {
	state   *serviceState
	request request
	// since is how new the lists of the project have to be.
	since time.Time
	// members are those of the first write: later changes have added the key again.
	// After a job of a replacement, which can take long, or one that was preempted, staleMembers has them read again.
	members      members
	staleMembers bool
	attempts     attempts
	// job is the plan that is being applied, or nil.
	job *job
	// lock is the Service's place among those that change one load balancer, or nil.
	lock *lockRequest
	// pending is the wait for a change of the load balancer that no job is waiting for.
	pending pending
	// adopting is the id of the load balancer for which this reconcile has the turn of retry.Adoptions.
	adopting string
	// repairs: it has begun a job of a failover or a replacement.
	repairs bool
	// due is when a replacement can go on; zero if none waits.
	due time.Time
}

// job is a plan while it is applied.
type job struct {
	apply.Progress
	observed *observation
	steps    []step.Step
	// repairs: it was a repairJob. noWait is that of apply.Job.
	repairs, noWait bool
	began           time.Time
}

func newReconcile(state *serviceState, req request) *reconcile {
	listAge := inventory.Recent
	if req.admitted && req.priority == forAll {
		listAge *= 2 // after a start, the framework's calls for unchanged Services go on for minutes
	}
	return &reconcile{state: state, request: req, since: req.since.Add(-listAge), attempts: newAttempts(&state.memory)}
}

// iterationResult is how a round ends. With the zero value the next round follows at once.
type iterationResult struct {
	// wait has to be over before the next round.
	wait wait
	// observed is the last observation, which has verified every write. err is what is not as asked; without an
	// observation, it says why that is unknown.
	observed *observation
	err      error
}

func nextIteration() iterationResult    { return iterationResult{} }
func waitingFor(w wait) iterationResult { return iterationResult{wait: w} }
func failed(err error) iterationResult  { return iterationResult{err: err} }
func finished(observed *observation, failure error) iterationResult {
	return iterationResult{observed: observed, err: failure}
}

func (r iterationResult) isFinal() bool { return r.observed != nil || r.err != nil }

// converge repeats a round, and applies the job that it begins, until the reconcile is over or has to wait.
func (c *Controller) converge(ctx context.Context, r *reconcile, iterate func(context.Context, *reconcile) iterationResult) iterationResult {
	var end iterationResult
	for !end.isFinal() && end.wait == nil {
		switch {
		case ctx.Err() != nil:
			end = failed(errStopping)
		case r.job != nil:
			end = c.advanceJob(ctx, r)
		default:
			end = iterate(ctx, r)
		}
	}
	if end.isFinal() {
		c.unlockBalancer(r)
	}
	return end
}

// listsSince returns how new the lists of the next observation have to be.
func (r *reconcile) listsSince() time.Time {
	r.since = latest(r.since, time.Now().Add(-maxListAge))
	return r.since
}

// renewLists makes the next observation as new as the request, and reports whether the last one may have been older.
func (r *reconcile) renewLists() bool {
	older := r.since.Before(r.request.since)
	r.since = latest(r.since, r.request.since)
	return older
}

// repeatAfter asks for another reconcile, unless the delay is over.
func (r *reconcile) repeatAfter(delay time.Duration) {
	if at := time.Now().Add(delay); delay > 0 && (r.due.IsZero() || at.Before(r.due)) {
		r.due = at
	}
}

// forgetFailedSteps is for a Service that has got other amphorae, on which those steps may work.
func (r *reconcile) forgetFailedSteps() {
	r.state.memory.Release(func(err error) bool { return errors.Is(err, errFailed) || errors.Is(err, errNoEffect) })
	r.attempts.forgetApplied()
}

// readFailed ends a round whose observation has failed.
func (r *reconcile) readFailed(err error) iterationResult {
	if !r.attempts.replan("read", err) {
		return failed(err)
	}
	r.since = time.Now()
	return nextIteration()
}

// beginJob makes steps the job of the reconcile. If they write another load balancer than the one whose turn it has, it
// takes that turn instead: other Services may have written there since the observation.
func (c *Controller) beginJob(r *reconcile, observed *observation, steps []step.Step) iterationResult {
	return c.startJob(r, &job{observed: observed, steps: steps})
}

func (c *Controller) startJob(r *reconcile, job *job) iterationResult {
	observed, steps := job.observed, job.steps
	r.attempts.plans++
	if r.attempts.plans > 32+8*len(observed.kube.Service.Spec.Ports)+len(observed.kube.Nodes) {
		return failed(errors.New("the load balancer keeps changing"))
	}
	if target := observed.targetOf(steps); target != r.lock.balancerID() {
		c.unlockBalancer(r)
		if target != "" {
			return waitingFor(c.lockBalancer(r, target))
		}
	}
	r.pending.since = time.Time{}
	isEdited := r.state.editCheck()
	planned := apply.Job{
		Actual: &observed.actual, Steps: steps, Certificates: &r.state.certificates, NoWait: job.noWait,
		Obsolete: func() bool { return !observed.kube.leaving && isEdited(c.services.now()) },
		Preempted: func() bool {
			return r.attempts.plans <= maxPreemptions && anyNodeLeft(observed.kube.Nodes, c.listNodes())
		},
		Guard: func(ctx context.Context, s step.Step, call func() error) error {
			return c.guardAddresses(ctx, observed, s, c.whileEnded(observed, call))
		},
	}
	r.attempts.prepareCreate(&planned)
	job.Progress = c.applier.Begin(planned)
	job.began, r.job = time.Now(), job
	return nextIteration()
}

// advanceJob applies steps until Octavia has work to do, or the cloud has to be read again.
func (c *Controller) advanceJob(ctx context.Context, r *reconcile) iterationResult {
	job := r.job
	result, done := job.Advance(ctx)
	if !done {
		return waitingFor(c.unlessEdited(r.state, job.Await))
	}
	r.job = nil
	r.attempts.noteDone(job.steps, result.Done)
	r.state.tls.noteJob(job.observed, result)
	r.state.group.noteJob(job.observed, result)
	r.staleMembers = result.Preempted || job.repairs && !step.Is[plan.SetMembers](job.steps[len(job.steps)-1])
	c.noteHealth(job, result)
	switch {
	case ctx.Err() != nil:
		return failed(errStopping)
	case job.repairs && c.replacer.noteResult(r, job, result):
		return nextIteration()
	case result.Failed != nil:
		return c.stepFailed(ctx, r, job.observed, result.Failed, result.Err)
	case result.Err != nil:
		return failed(result.Err)
	}
	return nextIteration()
}

// noteHealth records what a job has shown about the load balancer that it wrote.
func (c *Controller) noteHealth(job *job, result apply.Result) {
	target := job.observed.targetOf(job.steps)
	if target == "" || target != job.observed.balancerID() {
		return
	}
	if result.Waited > 0 {
		c.health.Waited(target, result.Waited)
	}
	if hasStep[plan.FailoverLoadBalancer](result.Done) || step.Is[plan.FailoverLoadBalancer](result.Failed) {
		c.health.FailedOver(job.observed.actual.Balancer, errors.Is(result.Err, apply.ErrFailoverDenied))
	}
}
