package loadbalancer

import (
	"context"
	"errors"
	"time"

	"underlay/internal/step"
	"underlay/pkg/loadbalancer/apply"
	"underlay/pkg/loadbalancer/internal/observe"
	"underlay/pkg/loadbalancer/internal/replace"
	"underlay/pkg/loadbalancer/inventory"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/retry"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// maxListAge is the maximum age of the cached lists of cloud resources that a reconcile uses.
const maxListAge = time.Minute

// reconcile is the state of one reconcile of a Service. A reconcile can read, plan and apply several times.
type reconcile struct {
	state   *serviceState
	request request
	// since limits the age of cached lists of cloud resources: a list from before this time is read again.
	since time.Time
	// backends holds the nodes and endpoints. After the reconcile's first write, they are read again only if the Service
	// is edited, backendsStale is set or lostNodeWhileCreating is true; any other change to them enqueues a new reconcile.
	// backendsStale is set after a node has left, and after a failover or replacement job, which can be slow.
	backends      observe.Backends
	backendsStale bool
	// writtenPods holds, by port, the members that were written from newer endpoints than those in backends.
	writtenPods map[tree.Key][]tree.Member
	attempts    attempts
	// job is the plan that is being applied, or nil.
	job *job
	// lock is the load balancer lock that this reconcile holds or waits for, or nil.
	lock *lockRequest
	// pending tracks the waits for operations that no job of this reconcile is applying, such as the wait for a load
	// balancer that was already PENDING when it was read.
	pending waitState
	// adoptingID is the ID of the existing load balancer to which this reconcile is adding the cluster tag, or "".
	adoptingID string
	// startedRepair is true once this reconcile has started a job for a failover or a replacement.
	startedRepair bool
	// requeueAt is when the Service must be reconciled again, or zero.
	requeueAt time.Time
}

// job is a list of planned API calls (steps) that is being executed.
type job struct {
	apply.Progress
	observed *observe.Observation
	steps    []step.Step
	// repair is set if the job is part of a failover or a load balancer replacement.
	repair *replace.Job
	began  time.Time
}

func newReconcile(state *serviceState, req request) *reconcile {
	listAge := inventory.Recent
	if req.hasFinalizer && req.priority == priorityBackground {
		// A background request with hasFinalizer is an EnsureLoadBalancer call for an unchanged Service, as in the initial
		// sync after a restart. That sync takes minutes, so accept older cached lists to save list calls.
		listAge *= 2
	}
	return &reconcile{
		state: state, request: req, since: req.since.Add(-listAge),
		attempts: newAttempts(&state.retries), writtenPods: map[tree.Key][]tree.Member{},
	}
}

// iterationResult is the outcome of one iteration of a reconcile. The zero value starts the next iteration immediately.
type iterationResult struct {
	// wait is a function that the queue calls before the next iteration, or nil.
	wait waitFunc
	// observed is the state after all writes. It is set only when the reconcile has no runnable steps left.
	// err explains why the desired state was not reached.
	// The reconcile ends if either field is set.
	observed *observe.Observation
	err      error
}

func nextIteration() iterationResult         { return iterationResult{} }
func waitResult(w waitFunc) iterationResult  { return iterationResult{wait: w} }
func failedResult(err error) iterationResult { return iterationResult{err: err} }
func finishedResult(observed *observe.Observation, failure error) iterationResult {
	return iterationResult{observed: observed, err: failure}
}

func (r iterationResult) isFinal() bool { return r.observed != nil || r.err != nil }

// iterateUntilDoneOrBlocked calls iterate repeatedly and applies each job that it starts, until the reconcile finishes
// or has to wait.
func (c *Controller) iterateUntilDoneOrBlocked(ctx context.Context, r *reconcile, iterate func(context.Context, *reconcile) iterationResult) iterationResult {
	var outcome iterationResult
	for !outcome.isFinal() && outcome.wait == nil {
		switch {
		case ctx.Err() != nil:
			outcome = failedResult(errStopping)
		case r.job != nil:
			outcome = c.advanceJob(ctx, r)
		default:
			outcome = iterate(ctx, r)
			c.requeueAfterConflict(r.state)
		}
	}
	if outcome.isFinal() {
		c.unlockBalancer(r)
	}
	return outcome
}

// listCacheCutoff returns the time before which a cached resource list is too old for this reconcile, and must be read
// again.
func (r *reconcile) listCacheCutoff() time.Time {
	r.since = latest(r.since, time.Now().Add(-maxListAge))
	return r.since
}

// requireFreshLists makes the reconcile ignore resource lists that were cached before the reconcile was requested. It
// returns true if such lists were accepted until this call, in which case the last observation might be outdated.
func (r *reconcile) requireFreshLists() bool {
	older := r.since.Before(r.request.since)
	r.since = latest(r.since, r.request.since)
	return older
}

// requeueAfter requests another reconcile within delay. It ignores a delay that is not positive.
func (r *reconcile) requeueAfter(delay time.Duration) {
	if at := time.Now().Add(delay); delay > 0 && (r.requeueAt.IsZero() || at.Before(r.requeueAt)) {
		r.requeueAt = at
	}
}

// followRepair updates the Service's backoffs after a job of a failover or a replacement. It reports whether the job has a
// failed step that needs no further handling.
func (r *reconcile) followRepair(outcome replace.Outcome) (handled bool) {
	for _, deletion := range outcome.Deletions {
		r.state.retries.Hold(retry.Key(deletion), plan.ErrPostponed, retry.Lacking)
	}
	if outcome.NewAmphorae {
		r.state.retries.Release(func(err error) bool { return errors.Is(err, errLeftInError) || errors.Is(err, errNoEffect) })
		r.attempts.resetSuccessCounts()
	}
	return outcome.Handled
}

// handleReadError handles an error from reading the cloud. If outdated cached lists might be the cause, it starts
// another iteration with fresh lists. Otherwise it fails the reconcile.
func (r *reconcile) handleReadError(err error) iterationResult {
	if !r.attempts.shouldReplan("read", err) {
		return failedResult(err)
	}
	r.since = time.Now()
	return nextIteration()
}

// startRegularJob starts a job for regular steps, which are not part of a failover or a replacement. See startJob.
func (c *Controller) startRegularJob(r *reconcile, observed *observe.Observation, steps []step.Step) iterationResult {
	return c.startJob(r, &job{observed: observed, steps: steps})
}

// startJob makes job the reconcile's current job, which iterateUntilDoneOrBlocked then applies.
//
// If the reconcile does not yet hold the lock of the load balancer that the job changes, startJob requests the lock and
// discards the job instead. Another Service can change the load balancer before the lock is granted, so the next
// iteration has to plan again.
func (c *Controller) startJob(r *reconcile, job *job) iterationResult {
	observed, steps := job.observed, job.steps
	r.attempts.planCount++
	if r.attempts.planCount > 32+8*len(observed.Kube.Service.Spec.Ports)+len(observed.Kube.Nodes) {
		return failedResult(errors.New("the load balancer keeps changing"))
	}
	if target := observed.TargetBalancerID(steps); target != r.lock.balancerID() {
		c.unlockBalancer(r)
		if target != "" {
			return waitResult(c.lockBalancer(r, target))
		}
	}
	r.pending.since = time.Time{}
	isEdited := r.state.newEditDetector()
	planned := apply.Job{
		Actual: &observed.Actual, Steps: steps, Certificates: r.state.memory.Certificates(), NoWait: job.repair != nil && job.repair.NoWait,
		Urgent:   spec.UsesPodMembers(observed.Kube.Service),
		Obsolete: func() bool { return !observed.Kube.CleaningUp && isEdited(c.services.currentSnapshot()) },
		Preempted: func() bool {
			return r.attempts.planCount <= maxReplansAfterNodeLoss && anyNodeBecameUnusable(observed.Kube.Nodes, c.listNodes())
		},
		Guard: func(ctx context.Context, s step.Step, call func() error) error {
			return c.addressGuard.guard(ctx, observed, s, c.withCleanupCheck(observed, call))
		},
	}
	if job.repair == nil {
		planned.RefreshMembers = func(ctx context.Context, s plan.SetMembers) plan.SetMembers {
			return c.drainStoppedPods(ctx, r, observed, s)
		}
	}
	r.attempts.setCreateFallbacks(&planned)
	job.Progress = c.applier.Begin(planned)
	job.began, r.job = time.Now(), job
	return nextIteration()
}

// advanceJob applies the job's steps until it has to wait for Octavia, or the job ends. When the job ends, advanceJob
// records the result and handles any failed step.
func (c *Controller) advanceJob(ctx context.Context, r *reconcile) iterationResult {
	job := r.job
	result, done := job.Advance(ctx)
	if !done {
		return waitResult(c.cancelOnEdit(r.state, job.Await))
	}
	r.job = nil
	r.attempts.recordCompletedSteps(job.steps, result.Done)
	for _, s := range result.Unfinished {
		// The next reconcile continues the step. It also has the changes of nodes and pods that have happened meanwhile.
		r.state.retries.Hold(retry.Key(s), plan.ErrPostponed, retry.Schedule{})
		r.requeueAfter(debounce)
	}
	r.state.tls.recordWrites(job.observed, result)
	r.state.reporter.NoteWrites(job.observed, result)
	r.backendsStale = result.Preempted || job.repair != nil && !step.Is[plan.SetMembers](job.steps[len(job.steps)-1])
	c.observer.RecordJobResult(job.observed, job.steps, result)
	switch {
	case ctx.Err() != nil:
		return failedResult(errStopping)
	case job.repair != nil && r.followRepair(c.replacer.RecordResult(job.repair, job.began, result)):
		return nextIteration()
	case plan.PreparesSubstitute(result.Failed) && plan.DelaysRemoval(job.steps) && !errors.Is(result.Err, apply.ErrOutdated):
		return r.postponeSubstitutes(job.steps)
	case result.Failed != nil:
		return c.handleStepFailure(ctx, r, job.observed, result.Failed, result.Err)
	case result.Err != nil:
		return failedResult(result.Err)
	}
	return nextIteration()
}
