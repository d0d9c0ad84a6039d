package loadbalancer

import (
	"context"
	"errors"
	"fmt"
	"time"

	"k8s.io/klog/v2"

	"underlay/internal/cloud"
	"underlay/pkg/loadbalancer/signals"
)

// reportEnsureResult writes the outcome of a reconcile to the Service's status, annotations, condition and events,
// regardless of what triggered the reconcile.
func (c *Controller) reportEnsureResult(ctx context.Context, r *reconcile, outcome iterationResult) taskResult {
	state := r.state
	c.endTagging(r, outcome.observed)
	res := taskResult{service: state.service, needsBalancer: true}
	if r.requeueAfter(state.retries.End(outcome.observed != nil)); !r.requeueAt.IsZero() {
		res.requeueAfter = max(time.Until(r.requeueAt), time.Millisecond)
	}
	switch {
	case ctx.Err() != nil:
		res.err = errStopping
		return res
	case errors.Is(outcome.err, errNoLongerNeeded):
		c.queue.add(keyOf(state.service), priorityService, 0)
		return res
	}

	var patch servicePatch
	if outcome.observed != nil {
		outcome.err = outcome.observed.references.addAnnotationAdvice(outcome.observed.explainVIPConflicts(outcome.err))
		res.status = c.setStatusAndAnnotations(ctx, &patch, state, outcome.observed, outcome.err)
	}
	if r.shouldReportResult(outcome) {
		patch.setReadyCondition(state, conditionForResult(state.service, outcome))
	}
	c.tryPatchService(ctx, state, &patch)
	c.reportAddressChanges(state)
	if outcome.observed != nil {
		c.recordEventsAndSummary(r, outcome.observed, outcome.err)
		c.resetResolvedEvents(state, outcome.observed, outcome.err)
		c.updateOutageMetric(ctx, state, outcome.observed)
	}
	c.gates.Synced(state.service.Namespace, state.service.Name, outcome.err)
	c.enqueueRelatedServices(r, outcome.observed)
	if failedForLackOfNodes(state.service, outcome.err) {
		return taskResult{service: state.service, needsBalancer: true} // the Service is enqueued again when the first node appears
	}
	res.err = outcome.err
	res.alreadyReported = c.recordFailure(ctx, r, outcome)
	return res
}

// explainVIPConflicts extends the error of a failed create with the Services that already use the requested VIPs. The
// cloud's error does not name those Services.
func (observed *observation) explainVIPConflicts(failure error) error {
	if failure == nil || observed.actual.Balancer != nil {
		return failure
	}
	for _, vip := range observed.desired.Balancer.VIPs() {
		if use := observed.actual.Claims.To[vip.Address].InUse; use != "" {
			failure = cloud.Join(fmt.Errorf("address %s: %s", vip.Address, use), failure)
		}
	}
	return failure
}

// reportCleanupResult removes this controller's conditions and annotations from the Service after a successful cleanup.
// After a failed cleanup, it reports the error in the condition and an event.
func (c *Controller) reportCleanupResult(ctx context.Context, r *reconcile, outcome iterationResult) taskResult {
	state := r.state
	res := taskResult{service: state.service, err: outcome.err, requeueAfter: state.retries.End(outcome.observed != nil)}
	switch {
	case ctx.Err() != nil:
		res.err = errStopping
	case outcome.err == nil, errors.Is(outcome.err, errNoOctavia):
		c.reportUnreleasedFloatingIPs(outcome.observed)
		res.err = c.removeConditionsAndAnnotations(ctx, state, outcome.observed)
	default:
		var patch servicePatch
		patch.setReadyCondition(state, newNotReadyCondition(reasonDeletionFailed, cloud.Text(outcome.err)))
		c.tryPatchService(ctx, state, &patch)
		c.recordFailure(ctx, r, outcome)
	}
	c.enqueueRelatedServices(r, outcome.observed)
	return res
}

// shouldReportResult reports whether the outcome belongs in the Service's condition and events. It is false for a
// periodic drift check that could not read the cloud, because such a failure says nothing about the load balancer.
func (r *reconcile) shouldReportResult(outcome iterationResult) bool {
	_, stuck := errors.AsType[pendingTimeoutError](outcome.err)
	observed := outcome.observed != nil || stuck
	return observed || r.request.changed || len(r.attempts.done) > 0
}

// recordFailure records an event for a failed reconcile. If a call from the service controller is waiting for the
// result, recordFailure records nothing, because the service controller records its own event for the returned error.
// reported is true if the service controller has already done so for the same error.
func (c *Controller) recordFailure(ctx context.Context, r *reconcile, outcome iterationResult) (reported bool) {
	state := r.state
	state.reported.failed = outcome.err != nil
	if outcome.err == nil {
		state.reported.serviceControllerError = ""
		return false
	}
	message := "Error syncing load balancer: " + cloud.Text(outcome.err)
	_, stuck := errors.AsType[pendingTimeoutError](outcome.err)
	var isNew bool
	switch currentHasWaiter, nextHasWaiter := c.queue.hasWaiters(keyOf(state.service)); {
	case message == state.reported.serviceControllerError: // the service controller retries, which increments its event's count
		signals.NotSynced.Count()
		return true
	case currentHasWaiter:
		signals.NotSynced.Count()
		state.reported.serviceControllerError = message
	case nextHasWaiter && !stuck: // the next reconcile would wait for another pendingTimeout before it fails
	case r.shouldReportResult(outcome):
		isNew = c.events.Event(state.service, signals.NotSynced, message, message)
	default:
		isNew = c.events.Due(state.service, "", message)
	}
	if isNew {
		klog.FromContext(ctx).Error(outcome.err, "The load balancer does not match the Service, or cannot be checked; will retry")
	}
	return false
}

// enqueueRelatedServices enqueues the Services that might be waiting for this reconcile's changes. observed may be nil.
func (c *Controller) enqueueRelatedServices(r *reconcile, observed *observation) {
	if observed == nil || len(r.attempts.done) == 0 {
		return
	}
	for _, other := range observed.relatedServices() {
		c.queue.add(keyOf(other), max(r.request.priority, priorityService), debounce)
	}
}
