package loadbalancer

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
	"underlay/pkg/loadbalancer/signals"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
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

func conditionForResult(service *v1.Service, outcome iterationResult) metav1.Condition {
	if outcome.err == nil || outcome.isWorkingBalancerInError() {
		return conditionForSuccess(outcome.observed)
	}
	reason := reasonOfFailure(service, outcome)
	if reason == reasonNotChecked {
		return newCondition(metav1.ConditionUnknown, reason, cloud.Text(outcome.err))
	}
	return newNotReadyCondition(reason, cloud.Text(outcome.err))
}

// isWorkingBalancerInError reports whether the only problem is that the load balancer is in ERROR, although it works
// and is up to date. The LoadBalancerReady condition ignores that problem, which has its own Warning event and alert.
func (r iterationResult) isWorkingBalancerInError() bool {
	observed := r.observed
	if observed == nil || observed.brokenErr == nil {
		return false
	}
	_, several := r.err.(interface{ Unwrap() []error }) // cloud.Join returns a single error as it is
	return observed.servesDespiteError() && !several && errors.Is(r.err, observed.brokenErr)
}

// conditionForSuccess returns the LoadBalancerReady condition after a successful reconcile. The condition is still
// False while the load balancer is being replaced, or if it deviates from the Service's settings.
func conditionForSuccess(observed *observation) metav1.Condition {
	if observed.replacementProgress != "" {
		return newNotReadyCondition(reasonProvisioning, observed.replacementProgress)
	}
	deviations := lists.Filter(observed.notices, spec.Notice.NotAsAsked)
	limit := ""
	if observed.desired.ClientLimit != "" {
		limit = "; " + observed.desired.ClientLimit
	}
	if len(deviations) == 0 {
		return newCondition(metav1.ConditionTrue, reasonServed, "load balancer "+observed.balancerID()+" matches the Service's configuration"+limit)
	}
	messages := lists.Map(deviations, func(n spec.Notice) string { return n.Message })
	return newNotReadyCondition(deviations[0].Reason, strings.Join(messages, "; and ")+limit)
}

// reasonOfFailure returns the reason of the LoadBalancerReady condition after a failed reconcile.
func reasonOfFailure(service *v1.Service, outcome iterationResult) string {
	_, invalid := errors.AsType[invalidServiceError](outcome.err)
	_, stuck := errors.AsType[pendingTimeoutError](outcome.err)
	hasAddress := len(service.Status.LoadBalancer.Ingress) > 0
	switch {
	case errors.Is(outcome.err, spec.ErrNoNodes):
		return reasonWaitingForNodes
	case invalid:
		return reasonInvalid
	case outcome.observed == nil && hasAddress && !stuck:
		return reasonNotChecked
	case outcome.observed == nil:
		return reasonFailed
	case outcome.observed.invalidErr != nil:
		return reasonInvalid
	case outcome.observed.assigned.Refused != nil, outcome.observed.deniedErr != nil:
		return reasonRefused
	}
	return reasonFailed
}

// failedForLackOfNodes reports whether a new Service failed only because there are no nodes yet.
func failedForLackOfNodes(service *v1.Service, failure error) bool {
	return errors.Is(failure, spec.ErrNoNodes) && len(service.Status.LoadBalancer.Ingress) == 0
}

// setReadyCondition adds the LoadBalancerReady condition to the patch if it has changed, and updates the not-ready
// metric.
func (p *servicePatch) setReadyCondition(state *serviceState, condition metav1.Condition) {
	state.reported.conditionOutdated = false
	if condition.Status == metav1.ConditionTrue {
		state.setNotReadyMetric("")
	} else {
		state.setNotReadyMetric(condition.Reason)
	}
	condition.ObservedGeneration = state.service.Generation
	conditions := slices.Clone(state.service.Status.Conditions)
	if meta.SetStatusCondition(&conditions, condition) {
		p.Status.Conditions = append(p.Status.Conditions, conditionPatch{Type: ConditionReady, Condition: meta.FindStatusCondition(conditions, ConditionReady)})
	}
}

// setNotReadyMetric sets the Service's reason in the not-ready gauge. An empty reason removes the Service from the gauge.
func (state *serviceState) setNotReadyMetric(reason string) {
	if reason != state.reported.notReadyReason {
		signals.SetNotReady(spec.ServiceOf(state.service), state.reported.notReadyReason, reason)
		state.reported.notReadyReason = reason
	}
}

// reportProgress sets the LoadBalancerReady condition's reason to Provisioning before a load balancer is created or an
// edit of the Service is applied. If the reason is Failed and the Service has not been edited since, the reason stays
// Failed during the retry. observed may be nil.
func (c *Controller) reportProgress(ctx context.Context, state *serviceState, observed *observation) {
	message := "the load balancer is being updated"
	retrying := hasFailedCondition(state.service) && !state.reported.conditionOutdated
	switch {
	case observed != nil && observed.awaitsBalancerCreation() && !retrying:
		message = "the load balancer is being created"
	case !state.reported.conditionOutdated:
		return
	}
	var patch servicePatch
	patch.setReadyCondition(state, newNotReadyCondition(reasonProvisioning, message))
	c.tryPatchService(ctx, state, &patch)
}

// reportBrokenBalancer updates the Service's events and condition right away, because a repair can take minutes.
func (c *Controller) reportBrokenBalancer(ctx context.Context, state *serviceState, observed *observation) {
	var failure error
	switch b := observed.actual.Balancer; {
	case observed.health.Broken:
		action := observed.repair.describeAction()
		c.events.Event(state.service, signals.Failed, b.ID+" "+action, fmt.Sprintf("Load balancer %s (%s) %s; %s", b.Name, b.ID, observed.describeBrokenState(), action))
		if !observed.servesDespiteError() {
			failure = observed.brokenErr
		}
	case observed.children.Failed && observed.lacksConfigNeededBy(observed):
		failure = fmt.Errorf("load balancer %s has listeners, pools or members in ERROR after an update for this Service", b.Label())
	}
	if failure != nil && !meta.IsStatusConditionFalse(state.service.Status.Conditions, ConditionReady) {
		var patch servicePatch
		patch.setReadyCondition(state, newNotReadyCondition(reasonFailed, failure.Error()))
		c.tryPatchService(ctx, state, &patch)
	}
}

func (observed *observation) awaitsBalancerCreation() bool {
	b := observed.actual.Balancer
	missing := b == nil || b.Provisioning == tree.PendingCreate || b.Provisioning == tree.PendingDelete
	return missing && !observed.desired.Gone && observed.canPlanFully()
}

func hasFailedCondition(service *v1.Service) bool {
	condition := readyConditionOf(service)
	return condition != nil && condition.Reason == reasonFailed
}
