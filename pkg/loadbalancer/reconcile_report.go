package loadbalancer

import (
	"context"
	"errors"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/loadbalancer/internal/observe"
	"underlay/pkg/loadbalancer/internal/report"
	"underlay/pkg/loadbalancer/spec"
)

// work describes for the Reporter what the reconcile has done so far.
func (r *reconcile) work() report.Work {
	return report.Work{Done: r.attempts.done, Changed: r.request.changed, Repaired: r.startedRepair, RevertsTLS: r.state.tls.undo != nil}
}

// result describes for the Reporter how the reconcile has ended.
func (r *reconcile) result(outcome iterationResult) report.Result {
	_, stuck := errors.AsType[pendingTimeoutError](outcome.err)
	return report.Result{Work: r.work(), Observed: outcome.observed, Err: outcome.err, Stuck: stuck}
}

// reportEnsureResult ends a reconcile. It reports the outcome regardless of what triggered the reconcile, and returns the
// result for the queue.
func (c *Controller) reportEnsureResult(ctx context.Context, r *reconcile, outcome iterationResult) taskResult {
	state, key := r.state, keyOf(r.state.service())
	if next := c.tagger.endTurn(r.adoptingID, outcome.observed); next != "" {
		c.queue.add(next, priorityBackground, 0)
	}
	res := taskResult{service: state.service(), needsBalancer: true}
	if r.requeueAfter(state.retries.End(outcome.observed != nil)); !r.requeueAt.IsZero() {
		res.requeueAfter = max(time.Until(r.requeueAt), time.Millisecond)
	}
	switch {
	case ctx.Err() != nil:
		res.err = errStopping
		return res
	case errors.Is(outcome.err, errNoLongerNeeded):
		c.queue.add(key, priorityService, 0)
		return res
	}

	// Publishing and announcing make API calls, during which the waiters can change, so each step asks for them again.
	result := r.result(outcome).Explained()
	res.status, res.err = state.reporter.Publish(ctx, result), result.Err
	c.requeueAfterConflict(state)
	if result.Observed != nil {
		c.states.setStateAndSummary(state, summarize(state.service(), result.Observed))
	}
	state.reporter.Announce(ctx, result, c.queue.waiters(key))
	c.gates.Synced(state.service().Namespace, state.service().Name, result.Err)
	c.enqueueRelatedServices(r, result.Observed)
	if failedForLackOfNodes(state.service(), result.Err) {
		return taskResult{service: state.service(), needsBalancer: true} // the Service is enqueued again when the first node appears
	}
	res.alreadyReported = state.reporter.RecordFailure(ctx, result, c.queue.waiters(key))
	return res
}

// reportCleanupResult ends a cleanup. It reports the outcome, and returns the result for the queue.
func (c *Controller) reportCleanupResult(ctx context.Context, r *reconcile, outcome iterationResult) taskResult {
	state, key := r.state, keyOf(r.state.service())
	res := taskResult{service: state.service(), err: outcome.err, requeueAfter: state.retries.End(outcome.observed != nil)}
	switch {
	case ctx.Err() != nil:
		res.err = errStopping
	case outcome.err == nil, errors.Is(outcome.err, errNoOctavia):
		listed := c.services.currentSnapshot().versionOf(state.service())
		res.err = state.reporter.PublishCleanup(ctx, outcome.observed, listed, c.queue.waiters(key))
	default:
		state.reporter.PublishFailedCleanup(ctx, outcome.err)
		c.requeueAfterConflict(state)
		state.reporter.RecordFailure(ctx, r.result(outcome), c.queue.waiters(key))
	}
	c.enqueueRelatedServices(r, outcome.observed)
	return res
}

// requeueAfterConflict enqueues the Service again if a write of its Reporter has failed with a conflict.
func (c *Controller) requeueAfterConflict(state *serviceState) {
	if state.reporter.TakeConflict() {
		c.queue.add(keyOf(state.service()), priorityService, debounce)
	}
}

// enqueueRelatedServices enqueues the Services that might be waiting for this reconcile's changes. observed may be nil.
func (c *Controller) enqueueRelatedServices(r *reconcile, observed *observe.Observation) {
	if observed == nil || len(r.attempts.done) == 0 {
		return
	}
	for _, other := range observed.RelatedServices() {
		c.queue.add(keyOf(other), max(r.request.priority, priorityService), debounce)
	}
}

// failedForLackOfNodes reports whether a new Service failed only because there are no nodes yet.
func failedForLackOfNodes(service *v1.Service, failure error) bool {
	return errors.Is(failure, spec.ErrNoNodes) && len(service.Status.LoadBalancer.Ingress) == 0
}
