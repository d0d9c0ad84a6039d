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
func (c *Controller) reportServing(ctx context.Context, r *reconcile, end iterationResult) result {
	state := r.state
	c.endAdoption(r, end.observed)
	res := result{service: state.service, serving: true}
	if r.repeatAfter(state.memory.End(end.observed != nil)); !r.due.IsZero() {
		res.again = max(time.Until(r.due), time.Millisecond)
	}
	switch {
	case ctx.Err() != nil:
		res.err = errStopping
		return res
	case errors.Is(end.err, errUnwanted):
		c.queue.add(keyOf(state.service), forService, 0)
		return res
	}

	var patch servicePatch
	if end.observed != nil {
		end.err = end.observed.references.explain(end.observed.explainUsedVIPs(end.err))
		res.status = patch.show(state, end.observed, end.err)
	}
	if r.showsLack(end) {
		patch.setCondition(state, conditionAfter(state.service, end))
	}
	c.publish(ctx, state, &patch)
	if end.observed != nil {
		c.recordState(ctx, r, end.observed, end.err)
		c.forgetEndedCauses(state, end.observed, end.err)
	}
	c.gates.Synced(state.service.Namespace, state.service.Name, end.err)
	c.wakeNeighbours(r, end.observed)
	if waitsForNodes(state.service, end.err) {
		return result{service: state.service, serving: true} // the Service is enqueued again when the first node appears
	}
	res.err = end.err
	res.reported = c.recordFailure(ctx, r, end)
	return res
}

// explainUsedVIPs extends the error of a failed create with the Services that already use the requested VIPs. The
// cloud's error does not identify them.
func (observed *observation) explainUsedVIPs(failure error) error {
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
func (c *Controller) reportRemoval(ctx context.Context, r *reconcile, end iterationResult) result {
	state := r.state
	res := result{service: state.service, err: end.err, again: state.memory.End(end.observed != nil)}
	switch {
	case ctx.Err() != nil:
		res.err = errStopping
	case end.err == nil, errors.Is(end.err, errNoOctavia):
		c.recordKeptAddresses(end.observed)
		res.err = c.removeTraces(ctx, state, end.observed)
	default:
		var patch servicePatch
		patch.setCondition(state, notReady(reasonDeleting, cloud.Text(end.err)))
		c.publish(ctx, state, &patch)
		c.recordFailure(ctx, r, end)
	}
	c.wakeNeighbours(r, end.observed)
	return res
}

// shouldReportResult reports whether the outcome belongs in the Service's condition and events. It is false for a drift
// check that could not read the cloud, because that says nothing about the load balancer.
func (r *reconcile) showsLack(end iterationResult) bool {
	_, stuck := errors.AsType[stuckError](end.err)
	observed := end.observed != nil || stuck
	return observed || r.request.changed || len(r.attempts.done) > 0
}

// recordFailure records an event for a failed reconcile, unless the service controller is waiting for the result and
// will record the event itself. It returns true if the service controller has already reported the same error.
func (c *Controller) recordFailure(ctx context.Context, r *reconcile, end iterationResult) (reported bool) {
	state := r.state
	state.reported.failed = end.err != nil
	if end.err == nil {
		state.reported.byFramework = ""
		return false
	}
	message := "Error syncing load balancer: " + cloud.Text(end.err)
	var isNew bool
	switch now, next := c.queue.awaited(keyOf(state.service)); {
	case message == state.reported.byFramework: // the service controller retries, which increments its event's count
		return true
	case now:
		state.reported.byFramework = message
	case next:
	case r.showsLack(end):
		isNew = c.events.Event(state.service, signals.NotSynced, message, message)
	default:
		isNew = c.events.Due(state.service, "", message)
	}
	if isNew {
		klog.FromContext(ctx).Error(end.err, "The load balancer does not match the Service, or cannot be checked; will retry")
	}
	return false
}

// enqueueRelatedServices enqueues the Services that may be waiting for this reconcile's changes. observed may be nil.
func (c *Controller) wakeNeighbours(r *reconcile, observed *observation) {
	if observed == nil || len(r.attempts.done) == 0 {
		return
	}
	for _, other := range observed.neighbours() {
		c.queue.add(keyOf(other), max(r.request.priority, forService), debounce)
	}
}
