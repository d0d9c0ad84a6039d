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

// reportServing turns the end of serve into the Service's status, annotations, condition and events, whatever asked
// for the reconcile.
func (c *Controller) reportServing(ctx context.Context, r *reconcile, end roundResult) result {
	rec := r.record
	c.endAdoption(r, end.seen)
	res := result{service: rec.service, serving: true}
	if r.repeatAfter(rec.memory.End(end.seen != nil)); !r.due.IsZero() {
		res.again = max(time.Until(r.due), time.Millisecond)
	}
	switch {
	case ctx.Err() != nil:
		res.err = errStopping
		return res
	case errors.Is(end.err, errUnwanted):
		c.queue.add(keyOf(rec.service), forService, 0)
		return res
	}

	var patch servicePatch
	if end.seen != nil {
		end.err = end.seen.references.explain(end.seen.explainUsedVIPs(end.err))
		res.status = patch.show(rec, end.seen, end.err)
	}
	if r.showsLack(end) {
		patch.setCondition(rec, conditionAfter(rec.service, end))
	}
	c.publish(ctx, rec, &patch)
	if end.seen != nil {
		c.recordState(ctx, r, end.seen, end.err)
		c.forgetEndedCauses(rec, end.seen, end.err)
	}
	c.gates.Synced(rec.service.Namespace, rec.service.Name, end.err)
	c.wakeNeighbours(r, end.seen)
	if waitsForNodes(rec.service, end.err) {
		return result{service: rec.service, serving: true} // the first node adds the key again
	}
	res.err = end.err
	res.reported = c.recordFailure(ctx, r, end)
	return res
}

// explainUsedVIPs adds to a failure which Services have the VIPs that a missing load balancer is to get. The cloud's
// error does not say that.
func (seen *observation) explainUsedVIPs(failure error) error {
	if failure == nil || seen.actual.Balancer != nil {
		return failure
	}
	for _, vip := range seen.desired.Balancer.VIPs() {
		if use := seen.actual.Claims.To[vip.Address].InUse; use != "" {
			failure = cloud.Join(fmt.Errorf("address %s: %s", vip.Address, use), failure)
		}
	}
	return failure
}

// reportRemoval takes what we wrote from a Service that has nothing left in the cloud, or says what keeps it.
func (c *Controller) reportRemoval(ctx context.Context, r *reconcile, end roundResult) result {
	rec := r.record
	res := result{service: rec.service, err: end.err, again: rec.memory.End(end.seen != nil)}
	switch {
	case ctx.Err() != nil:
		res.err = errStopping
	case end.err == nil, errors.Is(end.err, errNoOctavia):
		c.recordKeptAddresses(end.seen)
		res.err = c.removeTraces(ctx, rec, end.seen)
	default:
		var patch servicePatch
		patch.setCondition(rec, notReady(reasonDeleting, cloud.Text(end.err)))
		c.publish(ctx, rec, &patch)
		c.recordFailure(ctx, r, end)
	}
	c.wakeNeighbours(r, end.seen)
	return res
}

// showsLack reports whether the end of a reconcile can show that the Service lacks something. A check for drift that
// could not read the cloud does not.
func (r *reconcile) showsLack(end roundResult) bool {
	_, stuck := errors.AsType[stuckError](end.err)
	observed := end.seen != nil || stuck
	return observed || r.request.changed || len(r.attempts.done) > 0
}

// recordFailure records the event for a failure, unless the framework does. It reports whether the framework already has.
func (c *Controller) recordFailure(ctx context.Context, r *reconcile, end roundResult) (reported bool) {
	rec := r.record
	rec.reported.failed = end.err != nil
	if end.err == nil {
		rec.reported.byFramework = ""
		return false
	}
	message := "Error syncing load balancer: " + cloud.Text(end.err)
	var isNew bool
	switch now, next := c.queue.awaited(keyOf(rec.service)); {
	case message == rec.reported.byFramework: // which repeats its call, and counts the event
		return true
	case now:
		rec.reported.byFramework = message
	case next:
	case r.showsLack(end):
		isNew = c.events.Event(rec.service, signals.NotSynced, message, message)
	default:
		isNew = c.events.Due(rec.service, "", message)
	}
	if isNew {
		klog.FromContext(ctx).Error(end.err, "The load balancer does not match the Service, or cannot be checked; will retry")
	}
	return false
}

// wakeNeighbours adds the Services that may have waited for what a reconcile has written. seen may be nil.
func (c *Controller) wakeNeighbours(r *reconcile, seen *observation) {
	if seen == nil || len(r.attempts.done) == 0 {
		return
	}
	for _, other := range seen.neighbours() {
		c.queue.add(keyOf(other), max(r.request.priority, forService), debounce)
	}
}
