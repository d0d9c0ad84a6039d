package report

import (
	"context"
	"fmt"

	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"

	"underlay/internal/cloud"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/internal/observe"
	"underlay/pkg/loadbalancer/signals"
)

// Work describes what a reconcile has done so far.
type Work struct {
	// Done lists the steps that succeeded.
	Done []step.Step
	// Changed is true if the reconcile has a cause in Kubernetes. If it is false, any step reverts a change in OpenStack.
	Changed bool
	// Repaired is true if the reconcile has started a job for a failover or a replacement.
	Repaired bool
	// RevertsTLS is true while a rejected change of TLS settings has yet to be reverted.
	RevertsTLS bool
}

// Result is the outcome of a finished reconcile.
type Result struct {
	Work
	// Observed is the state after all writes, or nil if the cloud could not be read.
	Observed *observe.Observation
	// Err explains why the desired state was not reached.
	Err error
	// Stuck is true if the reconcile has given up waiting for a PENDING load balancer.
	Stuck bool
}

// Waiters indicates whether a call from the service controller waits for the result of the current reconcile, and of the next.
type Waiters struct{ Current, Next bool }

// Explained returns the result with an error that also names the annotations and the Services that caused it.
func (result Result) Explained() Result {
	if result.Observed != nil {
		result.Err = result.Observed.AddAnnotationAdvice(explainVIPConflicts(result.Observed, result.Err))
	}
	return result
}

// Publish writes a result to the Service's status, annotations and conditions. It returns the load balancer status, or nil
// if the cloud could not be read.
func (r *Reporter) Publish(ctx context.Context, result Result) (status *v1.LoadBalancerStatus) {
	var patch servicePatch
	if result.Observed != nil {
		status = r.setStatusAndAnnotations(ctx, &patch, result.Observed, result.Err)
	}
	if result.isReportable() {
		r.setReadyCondition(&patch, conditionForResult(r.service, result))
	}
	r.tryPatchService(ctx, &patch)
	r.reportAddressChanges()
	return status
}

// Announce records the events for the changes that a reconcile has made, and updates the outage metric.
func (r *Reporter) Announce(ctx context.Context, result Result, waiters Waiters) {
	if result.Observed != nil {
		r.recordChangeEvents(result, waiters)
		r.resetResolvedEvents(result.Observed, result.Err)
		r.updateOutageMetric(ctx, result.Observed)
	}
}

// PublishCleanup removes this controller's conditions and annotations after a successful cleanup. observed may be nil.
// listed is the current version of the Service, or nil if it no longer exists.
func (r *Reporter) PublishCleanup(ctx context.Context, observed *observe.Observation, listed *v1.Service, waiters Waiters) error {
	r.reportUnreleasedFloatingIPs(observed)
	if listed == nil {
		return nil
	}
	return r.removeConditionsAndAnnotations(ctx, observed, listed, waiters.Current)
}

// PublishFailedCleanup writes the error of a cleanup to the Service's condition.
func (r *Reporter) PublishFailedCleanup(ctx context.Context, failure error) {
	var patch servicePatch
	r.setReadyCondition(&patch, newNotReadyCondition(reasonDeletionFailed, cloud.Text(failure)))
	r.tryPatchService(ctx, &patch)
}

// explainVIPConflicts extends the error of a failed create with the Services that already use the requested VIPs. The
// cloud's error does not name those Services.
func explainVIPConflicts(observed *observe.Observation, failure error) error {
	if failure == nil || observed.Actual.Balancer != nil {
		return failure
	}
	for _, vip := range observed.Desired.Balancer.VIPs() {
		if use := observed.Actual.Claims.To[vip.Address].InUse; use != "" {
			failure = cloud.Join(fmt.Errorf("address %s: %s", vip.Address, use), failure)
		}
	}
	return failure
}

// isReportable reports whether the result belongs in the Service's condition and events. It is false for a
// periodic drift check that could not read the cloud, because such a failure says nothing about the load balancer.
func (result Result) isReportable() bool {
	return result.Observed != nil || result.Stuck || result.Changed || len(result.Done) > 0
}

// RecordFailure records an event for a failed reconcile. If a call from the service controller is waiting for the
// result, RecordFailure records nothing, because the service controller records its own event for the returned error.
// reported is true if the service controller has already done so for the same error.
//
// Call it after Announce, and after a successful reconcile too: it also records whether the reconcile has failed.
func (r *Reporter) RecordFailure(ctx context.Context, result Result, waiters Waiters) (reported bool) {
	r.reported.failed = result.Err != nil
	if result.Err == nil {
		r.reported.serviceControllerError = ""
		return false
	}
	message := "Error syncing load balancer: " + cloud.Text(result.Err)
	var isNew bool
	switch {
	case message == r.reported.serviceControllerError: // the service controller retries, which increments its event's count
		signals.NotSynced.Count()
		return true
	case waiters.Current:
		signals.NotSynced.Count()
		r.reported.serviceControllerError = message
	case waiters.Next && !result.Stuck: // the next reconcile would wait just as long before it fails
	case result.isReportable():
		isNew = r.events.Event(r.service, signals.NotSynced, message, message)
	default:
		isNew = r.events.Due(r.service, "", message)
	}
	if isNew {
		klog.FromContext(ctx).Error(result.Err, "The load balancer does not match the Service, or cannot be checked; will retry")
	}
	return false
}
