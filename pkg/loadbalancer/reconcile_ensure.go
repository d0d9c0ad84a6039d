package loadbalancer

import (
	"context"
	"errors"

	"underlay/pkg/loadbalancer/internal/observe"
	"underlay/pkg/loadbalancer/internal/replace"
	"underlay/pkg/loadbalancer/spec"
)

// errNoLongerNeeded stops the reconcile of a Service that was deleted or no longer needs a load balancer.
var errNoLongerNeeded = errors.New("the Service no longer needs a load balancer")

// runEnsureIteration runs one iteration of reconciling a Service. The reconcile finishes when an iteration finds no step
// that can run, and reportEnsureResult then reports its outcome.
func (c *Controller) runEnsureIteration(ctx context.Context, r *reconcile) iterationResult {
	reporter := r.state.reporter

	// Observe.
	observed, interruption := c.observeForEnsure(ctx, r)
	if observed == nil {
		return interruption
	}
	assessment := c.replacer.Assess(ctx, &r.state.replacements, observed)
	observed.AddRepair(assessment.Impact())
	progress := c.replacer.RecordProgress(ctx, assessment)
	if progress.Failed {
		return nextIteration()
	}
	r.requeueAfter(progress.RecheckAfter)
	reporter.SaveAhead(ctx, observed)

	// Plan.
	next := c.planIteration(ctx, r, observed, assessment)
	reporter.AnnounceProblems(ctx, observed, r.work())
	// Cached lists from before the request are good enough only for a routine plan. In any other case, plan again from
	// fresh lists, because the Service might refer to a resource that is newer than the cache.
	if !next.isRoutine() && r.requireFreshLists() {
		return nextIteration()
	}

	// Apply. That can take minutes, so report a broken load balancer first.
	reporter.PublishBreakage(ctx, observed)
	if next.repair != nil {
		return c.beginRepair(ctx, r, observed, next.repair)
	}
	return c.beginSteps(ctx, r, observed, next)
}

// beginSteps starts a job for the regular steps. It waits instead if Octavia is busy, and finishes the reconcile if there
// are no steps.
func (c *Controller) beginSteps(ctx context.Context, r *reconcile, observed *observe.Observation, next iterationPlan) iterationResult {
	reporter := r.state.reporter
	if id := pendingBalancerID(observed, next.steps); id != "" {
		reporter.PublishProgress(ctx, observed)
		return c.awaitOctavia(r, observed, id)
	}
	if len(next.steps) == 0 {
		return finishedResult(observed, next.failure)
	}
	if isEdited := r.state.newEditDetector(); isEdited(c.services.currentSnapshot()) {
		return nextIteration()
	}
	reporter.PublishProgress(ctx, observed)
	reporter.PublishEarly(ctx, observed, next.steps)
	return c.startRegularJob(r, observed, oldestPoolsFirst(observed, next.steps))
}

// beginRepair starts a job that is part of a failover or a replacement, unless the Service was edited meanwhile.
func (c *Controller) beginRepair(ctx context.Context, r *reconcile, observed *observe.Observation, repairJob *replace.Job) iterationResult {
	if isEdited := r.state.newEditDetector(); isEdited(c.services.currentSnapshot()) {
		return nextIteration()
	}
	r.request.changed, r.startedRepair = true, true
	if b := observed.Actual.Balancer; b != nil && b.Origin().Replaces == spec.BalancerID(r.state.service()) {
		r.state.reporter.PublishEarly(ctx, observed, repairJob.Steps)
	}
	return c.startJob(r, &job{observed: repairJob.Observed, steps: repairJob.Steps, repair: repairJob})
}
