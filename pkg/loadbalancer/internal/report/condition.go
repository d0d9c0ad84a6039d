package report

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/internal/observe"
	"underlay/pkg/loadbalancer/signals"
	"underlay/pkg/loadbalancer/spec"
)

// ConditionReady is the type of the Service condition that reports the state of the load balancer. It is True when all
// of the Service's settings are applied. It stays True while node and pod changes are being applied.
const ConditionReady = "LoadBalancerReady"

// These are the reasons of ConditionReady. There is no constant for a load balancer that works but deviates from the
// Service's settings: the condition then uses the reason of the Warning event that reports the deviation.
const (
	reasonServed          = "Served"
	reasonProvisioning    = "Provisioning"
	reasonWaitingForNodes = "WaitingForNodes"
	reasonInvalid         = "Invalid"
	reasonRefused         = "Refused"
	reasonFailed          = "Failed"
	reasonDeletionFailed  = "DeletionFailed"
	reasonNotChecked      = "NotChecked"
	// reasonNotReconciled appears only in the not-ready gauge, because such a Service has no condition.
	reasonNotReconciled = "NotReconciled"
)

func readyConditionOf(service *v1.Service) *metav1.Condition {
	return meta.FindStatusCondition(service.Status.Conditions, ConditionReady)
}

func newCondition(status metav1.ConditionStatus, reason, message string) metav1.Condition {
	return metav1.Condition{Type: ConditionReady, Status: status, Reason: reason, Message: text.Message(message)}
}

func newNotReadyCondition(reason, message string) metav1.Condition {
	return newCondition(metav1.ConditionFalse, reason, message)
}

func conditionForResult(service *v1.Service, result Result) metav1.Condition {
	if result.Err == nil || result.isWorkingBalancerInError() {
		return conditionForSuccess(result.Observed)
	}
	reason := reasonOfFailure(service, result)
	if reason == reasonNotChecked {
		return newCondition(metav1.ConditionUnknown, reason, cloud.Text(result.Err))
	}
	return newNotReadyCondition(reason, cloud.Text(result.Err))
}

// isWorkingBalancerInError reports whether the only problem is that the load balancer is in ERROR, although it works
// and is up to date. The LoadBalancerReady condition ignores that problem, which has its own Warning event and alert.
func (result Result) isWorkingBalancerInError() bool {
	observed := result.Observed
	if observed == nil || observed.Repair.BrokenErr == nil {
		return false
	}
	_, several := result.Err.(interface{ Unwrap() []error }) // cloud.Join returns a single error as it is
	return observed.ServesDespiteError() && !several && errors.Is(result.Err, observed.Repair.BrokenErr)
}

// conditionForSuccess returns the LoadBalancerReady condition after a successful reconcile. The condition is still
// False while the load balancer is being replaced, or if it deviates from the Service's settings.
func conditionForSuccess(observed *observe.Observation) metav1.Condition {
	if observed.Repair.Progress != "" {
		return newNotReadyCondition(reasonProvisioning, observed.Repair.Progress)
	}
	deviations := lists.Filter(observed.Notices, spec.Notice.NotAsAsked)
	limit := ""
	if observed.Desired.ClientLimit != "" {
		limit = "; " + observed.Desired.ClientLimit
	}
	if len(deviations) == 0 {
		return newCondition(metav1.ConditionTrue, reasonServed, "load balancer "+observed.BalancerID()+" matches the Service's configuration"+limit)
	}
	messages := lists.Map(deviations, func(n spec.Notice) string { return n.Message })
	return newNotReadyCondition(deviations[0].Reason, strings.Join(messages, "; and ")+limit)
}

// reasonOfFailure returns the reason of the LoadBalancerReady condition after a failed reconcile.
func reasonOfFailure(service *v1.Service, result Result) string {
	_, invalid := errors.AsType[observe.InvalidServiceError](result.Err)
	hasAddress := len(service.Status.LoadBalancer.Ingress) > 0
	switch {
	case errors.Is(result.Err, spec.ErrNoNodes):
		return reasonWaitingForNodes
	case invalid:
		return reasonInvalid
	case result.Observed == nil && hasAddress && !result.Stuck:
		return reasonNotChecked
	case result.Observed == nil:
		return reasonFailed
	case result.Observed.InvalidErr != nil:
		return reasonInvalid
	case result.Observed.Assigned.Refused != nil, result.Observed.DeniedErr != nil:
		return reasonRefused
	}
	return reasonFailed
}

// setReadyCondition adds the LoadBalancerReady condition to the patch if it has changed, and updates the not-ready
// metric.
func (r *Reporter) setReadyCondition(p *servicePatch, condition metav1.Condition) {
	r.reported.conditionOutdated = false
	if condition.Status == metav1.ConditionTrue {
		r.setNotReadyMetric("")
	} else {
		r.setNotReadyMetric(condition.Reason)
	}
	condition.ObservedGeneration = r.service.Generation
	conditions := slices.Clone(r.service.Status.Conditions)
	if meta.SetStatusCondition(&conditions, condition) {
		p.Status.Conditions = append(p.Status.Conditions, conditionPatch{Type: ConditionReady, Condition: meta.FindStatusCondition(conditions, ConditionReady)})
	}
}

// setNotReadyMetric sets the Service's reason in the not-ready gauge. An empty reason removes the Service from the gauge.
func (r *Reporter) setNotReadyMetric(reason string) {
	if reason != r.reported.notReadyReason {
		signals.SetNotReady(spec.ServiceOf(r.service), r.reported.notReadyReason, reason)
		r.reported.notReadyReason = reason
	}
}

// PublishProgress sets the LoadBalancerReady condition's reason to Provisioning before a load balancer is created or an
// edit of the Service is applied. If the reason is Failed and the Service has not been edited since, the reason stays
// Failed during the retry. observed may be nil.
func (r *Reporter) PublishProgress(ctx context.Context, observed *observe.Observation) {
	message := "the load balancer is being updated"
	retrying := hasFailedCondition(r.service) && !r.reported.conditionOutdated
	switch {
	case observed != nil && observed.AwaitsBalancerCreation() && !retrying:
		message = "the load balancer is being created"
	case !r.reported.conditionOutdated:
		return
	}
	var patch servicePatch
	r.setReadyCondition(&patch, newNotReadyCondition(reasonProvisioning, message))
	r.tryPatchService(ctx, &patch)
}

// PublishBreakage reports a missing or broken load balancer before the reconcile ends, because a repair can take longer
// than an alert may.
func (r *Reporter) PublishBreakage(ctx context.Context, observed *observe.Observation) {
	r.reportBrokenBalancer(ctx, observed)
	if lacksStartedBalancer(observed) || observed.Health.Broken {
		r.updateOutageMetric(ctx, observed)
	}
}

// reportBrokenBalancer updates the Service's events and condition.
func (r *Reporter) reportBrokenBalancer(ctx context.Context, observed *observe.Observation) {
	var failure error
	switch b := observed.Actual.Balancer; {
	case observed.Health.Broken:
		action := observed.Repair.Action
		r.events.Event(r.service, signals.Failed, b.ID+" "+action, fmt.Sprintf("Load balancer %s (%s) %s; %s", b.Name, b.ID, observed.DescribeBrokenState(), action))
		if !observed.ServesDespiteError() {
			failure = observed.Repair.BrokenErr
		}
	case observed.Children.Failed && observed.LacksConfigNeededBy(observed):
		failure = fmt.Errorf("load balancer %s has listeners, pools or members in ERROR after an update for this Service", b.Label())
	}
	if failure != nil && !meta.IsStatusConditionFalse(r.service.Status.Conditions, ConditionReady) {
		var patch servicePatch
		r.setReadyCondition(&patch, newNotReadyCondition(reasonFailed, failure.Error()))
		r.tryPatchService(ctx, &patch)
	}
}

func hasFailedCondition(service *v1.Service) bool {
	condition := readyConditionOf(service)
	return condition != nil && condition.Reason == reasonFailed
}
