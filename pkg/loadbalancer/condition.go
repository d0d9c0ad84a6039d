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

// ConditionReady is the type of the condition that says how a Service is. It is True when the cloud has applied all that
// the Service demands. Changes of nodes and pods leave it True while they are applied.
const ConditionReady = "LoadBalancerReady"

// The reasons of ConditionReady. A Service that is served, but not as it asks, has the reason of its Warning.
const (
	reasonServed          = "Served"
	reasonProvisioning    = "Provisioning"
	reasonWaitingForNodes = "WaitingForNodes"
	reasonInvalid         = "Invalid"
	reasonRefused         = "Refused"
	reasonFailed          = "Failed"
	reasonDeleting        = "DeletionFailed"
	reasonNotChecked      = "NotChecked"
)

func conditionOf(service *v1.Service) *metav1.Condition {
	return meta.FindStatusCondition(service.Status.Conditions, ConditionReady)
}

func newCondition(status metav1.ConditionStatus, reason, message string) metav1.Condition {
	return metav1.Condition{Type: ConditionReady, Status: status, Reason: reason, Message: text.Message(message)}
}

func notReady(reason, message string) metav1.Condition {
	return newCondition(metav1.ConditionFalse, reason, message)
}

// conditionAfter returns the condition for the end of a reconcile.
func conditionAfter(service *v1.Service, end roundResult) metav1.Condition {
	if end.err == nil || end.onlyKept() {
		return conditionOfServed(end.seen)
	}
	reason := reasonOfFailure(service, end)
	if reason == reasonNotChecked {
		return newCondition(metav1.ConditionUnknown, reason, cloud.Text(end.err))
	}
	return notReady(reason, cloud.Text(end.err))
}

// onlyKept reports whether the one failure is the ERROR of a load balancer that serves, and lacks nothing. That has a
// warning and an alert of its own.
func (o roundResult) onlyKept() bool {
	seen := o.seen
	if seen == nil || seen.broken == nil {
		return false
	}
	_, several := o.err.(interface{ Unwrap() []error }) // cloud.Join returns a single error as it is
	return seen.servesDespiteError() && !several && errors.Is(o.err, seen.broken)
}

func conditionOfServed(seen *observation) metav1.Condition {
	if seen.progress != "" {
		return notReady(reasonProvisioning, seen.progress)
	}
	deviations := lists.Filter(seen.notices, spec.Notice.NotAsAsked)
	if len(deviations) == 0 {
		return newCondition(metav1.ConditionTrue, reasonServed, "load balancer "+seen.balancerID()+" matches the Service's configuration")
	}
	messages := lists.Map(deviations, func(n spec.Notice) string { return n.Message })
	return notReady(deviations[0].Reason, strings.Join(messages, "; and "))
}

func reasonOfFailure(service *v1.Service, end roundResult) string {
	_, invalid := errors.AsType[invalidError](end.err)
	_, stuck := errors.AsType[stuckError](end.err)
	hasAddress := len(service.Status.LoadBalancer.Ingress) > 0
	switch {
	case errors.Is(end.err, spec.ErrNoNodes):
		return reasonWaitingForNodes
	case invalid:
		return reasonInvalid
	case end.seen == nil && hasAddress && !stuck:
		return reasonNotChecked
	case end.seen == nil:
		return reasonFailed
	case end.seen.invalid != nil:
		return reasonInvalid
	case end.seen.grant.Refused != nil, end.seen.denied != nil:
		return reasonRefused
	}
	return reasonFailed
}

// waitsForNodes reports whether a failure only says that a new Service came before the first nodes.
func waitsForNodes(service *v1.Service, failure error) bool {
	return errors.Is(failure, spec.ErrNoNodes) && len(service.Status.LoadBalancer.Ingress) == 0
}

// setCondition adds the condition to the patch unless the Service has it, and sets the gauge.
func (p *servicePatch) setCondition(rec *record, condition metav1.Condition) {
	rec.reported.outdated = false
	if condition.Status == metav1.ConditionTrue {
		rec.setNotReady("")
	} else {
		rec.setNotReady(condition.Reason)
	}
	condition.ObservedGeneration = rec.service.Generation
	conditions := slices.Clone(rec.service.Status.Conditions)
	if meta.SetStatusCondition(&conditions, condition) {
		p.Status.Conditions = append(p.Status.Conditions, conditionPatch{Type: ConditionReady, Condition: meta.FindStatusCondition(conditions, ConditionReady)})
	}
}

// setNotReady sets the Service's reason in the gauge; "" takes the Service out.
func (rec *record) setNotReady(reason string) {
	if reason != rec.reported.notReady {
		signals.SetNotReady(spec.ServiceOf(rec.service), rec.reported.notReady, reason)
		rec.reported.notReady = reason
	}
}

// reportProgress sets the condition before work that the Service's clients wait for: its edit, or a new load balancer.
// The condition of a failure stays while the same is tried again. seen may be nil.
func (c *Controller) reportProgress(ctx context.Context, rec *record, seen *observation) {
	message := "the load balancer is being updated"
	retrying := hasFailed(rec.service) && !rec.reported.outdated
	switch {
	case seen != nil && seen.awaitsBalancer() && !retrying:
		message = "the load balancer is being created"
	case !rec.reported.outdated:
		return
	}
	var patch servicePatch
	patch.setCondition(rec, notReady(reasonProvisioning, message))
	c.publish(ctx, rec, &patch)
}

// reportRepair reports a broken load balancer or a failed write before any further work, which can take minutes.
func (c *Controller) reportRepair(ctx context.Context, rec *record, seen *observation) {
	var failure error
	switch b := seen.actual.Balancer; {
	case seen.health.Broken:
		action := seen.repair.action()
		c.events.Event(rec.service, signals.Failed, b.ID+" "+action, fmt.Sprintf("Load balancer %s (%s) %s; %s", b.Name, b.ID, seen.brokenState(), action))
		if !seen.servesDespiteError() {
			failure = seen.broken
		}
	case seen.parts.Failed && seen.isOutdatedFor(seen):
		failure = fmt.Errorf("load balancer %s has listeners, pools or members in ERROR after an update for this Service", b.Label())
	}
	if failure != nil && !meta.IsStatusConditionFalse(rec.service.Status.Conditions, ConditionReady) {
		var patch servicePatch
		patch.setCondition(rec, notReady(reasonFailed, failure.Error()))
		c.publish(ctx, rec, &patch)
	}
}

// awaitsBalancer reports whether the Service is to get a load balancer that does not work yet.
func (seen *observation) awaitsBalancer() bool {
	b := seen.actual.Balancer
	missing := b == nil || b.Provisioning == tree.PendingCreate || b.Provisioning == tree.PendingDelete
	return missing && !seen.desired.Gone && seen.plannable()
}

func hasFailed(service *v1.Service) bool {
	condition := conditionOf(service)
	return condition != nil && condition.Reason == reasonFailed
}
