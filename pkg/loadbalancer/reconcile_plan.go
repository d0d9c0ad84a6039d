package loadbalancer

import (
	"context"

	"underlay/internal/cloud"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/internal/observe"
	"underlay/pkg/loadbalancer/internal/replace"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/retry"
)

// iterationPlan is what one iteration of a reconcile does next.
type iterationPlan struct {
	// repair is the next job of a failover or a replacement, or nil. It takes the place of steps.
	repair *replace.Job
	// steps are the regular steps that can run now, and failure explains why other settings cannot be applied.
	steps   []step.Step
	failure error
}

// isRoutine reports whether the plan has only low-risk steps (see plan.Routine).
func (p iterationPlan) isRoutine() bool {
	return p.failure == nil && p.repair == nil && plan.Routine(p.steps)
}

// planIteration chooses between the Service's regular steps and the next job of a repair. It adds warnings about a repair
// that fails to the observation.
func (c *Controller) planIteration(ctx context.Context, r *reconcile, observed *observe.Observation, assessment *replace.Assessment) iterationPlan {
	steps, failure := c.planNextSteps(r, observed)
	if delay := r.state.amphora.delay(ctx, c.applier.Cloud.Statistics, observed, steps); delay > 0 {
		r.requeueAfter(delay)
		steps = nil
	}
	if shouldRunBeforeRepair(observed, steps) {
		return iterationPlan{steps: steps, failure: failure}
	}
	next := c.replacer.NextJob(ctx, assessment, &r.attempts, failure)
	observed.AddNotices(next.Notices...)
	r.requeueAfter(next.RecheckAfter)
	if next.GaveUp {
		r.requeueAfter(debounce)
	}
	return iterationPlan{repair: next.Job, steps: steps, failure: failure}
}

// shouldRunBeforeRepair reports whether the Service's regular steps run before any failover or replacement job. They do
// if the load balancer can accept them now, or if they remove the floating IP of a Service that became internal.
func shouldRunBeforeRepair(observed *observe.Observation, steps []step.Step) bool {
	runNow := len(steps) > 0 && !observed.Health.Broken && pendingBalancerID(observed, steps) == ""
	return runNow || observed.RemovesFloatingIPFirst(steps)
}

// planNextSteps returns the steps that can run now, and an error for the settings that cannot be applied. Even if the
// full plan is blocked or the Service is invalid, it returns the steps that restrict access and update the members.
func (c *Controller) planNextSteps(r *reconcile, observed *observe.Observation) ([]step.Step, error) {
	if undo := r.state.tls.undo; undo != nil {
		return []step.Step{undo}, nil
	}
	steps, failure := c.runnableStepsOfFullPlan(r, observed)
	if observed.RemovesFloatingIPFirst(steps) {
		return steps, failure
	}
	if probe := r.amphoraProbeStep(observed); probe != nil {
		return []step.Step{probe}, failure
	}
	if len(steps) > 0 || failure == nil {
		return steps, failure
	}
	restrictions, members := observed.RestrictionAndMemberSteps()
	steps, _ = r.attempts.Runnable(observed, restrictions)
	if len(steps) == 0 {
		steps, _ = r.attempts.Runnable(observed, members)
	}
	return steps, failure
}

// runnableStepsOfFullPlan returns the steps of the full plan, except those that are backing off or depend on a failed
// step.
func (c *Controller) runnableStepsOfFullPlan(r *reconcile, observed *observe.Observation) ([]step.Step, error) {
	if !observed.CanPlanFully() {
		return nil, observed.BlockingError()
	}
	steps, beganTurn := c.tagger.throttle(observed, observed.PlanSteps(), r.attempts.done, r.state.edited)
	if beganTurn {
		r.adoptingID = observed.BalancerID()
		r.request.changed = true // so that tagging is not reported as a repair of drift
	}
	steps, failure := r.attempts.Runnable(observed, steps)
	return steps, cloud.Join(failure, observed.BlockingError())
}

// amphoraProbeStep returns a no-op update that tests whether the amphora responds, or nil. The test is needed when child
// resources stay in ERROR: after a failed change, Octavia no longer checks the amphora's health itself.
func (r *reconcile) amphoraProbeStep(observed *observe.Observation) step.Step {
	suspect := observed.Children.Suspect && observed.Children.Pending == 0
	if !suspect || observed.InvalidErr != nil || !observed.MayUpdateBalancer() {
		return nil
	}
	if probe := plan.Probe(observed.Desired, observed.Actual); probe != nil && r.state.retries.StepHeld(probe) == nil {
		r.attempts.probeKey = retry.Key(probe)
		return probe
	}
	return nil
}
