package replace

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/apply"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/internal/repair"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/signals"
)

// Outcome is what the result of a Job means for the Service's other steps.
type Outcome struct {
	// Handled is true if the job has a failed step, and that step needs no backoff and is no error of the reconcile.
	Handled bool
	// NewAmphorae is true after a failover or a replacement. Steps that ended in ERROR or had no effect might now succeed.
	NewAmphorae bool
	// Deletions are the deletions that Octavia has accepted. They can still fail and leave the load balancer in ERROR, so
	// they need a backoff.
	Deletions []step.Step
}

// RecordResult records the result of a job that started at began.
func (p *Replacer) RecordResult(job *Job, began time.Time, result apply.Result) (outcome Outcome) {
	for _, s := range result.Done {
		outcome.NewAmphorae = p.recordCompletedStep(job, began, s) || outcome.NewAmphorae
	}
	outcome.Deletions = lists.Filter(result.Done, step.Is[plan.DeleteLoadBalancer])
	outcome.Handled = p.recordFailedStep(job.assessment, result)
	return outcome
}

// recordFailedStep records the failed step of a job, if any. It returns the value of Outcome.Handled.
func (p *Replacer) recordFailedStep(a *Assessment, result apply.Result) (handled bool) {
	switch result.Failed.(type) {
	case plan.FailoverLoadBalancer:
		// Do not retry the failover: repair.Decide will choose another action next time.
		return true
	case plan.CreateLoadBalancer:
		p.limiter.recordCreateCall(keyOf(a.observed.Kube.Service))
		if a.Action != repair.PrepareReplacement {
			// This create follows the deletion of the old load balancer. The Service has none, like a new Service, so let the
			// caller retry the create in the usual way.
			return false
		}
		p.recordCreateFailure(a, errors.Unwrap(result.Err))
		return true
	case plan.MoveFloatingIP:
		if a.Action == repair.MoveFloatingIP && errors.Is(result.Err, cloud.ErrInvalid) {
			p.failAttempt(a, result.Err)
			return true
		}
	}
	return false
}

// recordCreateFailure records a failed request to create a replacement as a failed attempt. It also remembers whether
// the QoS policy, the original VIP or a quota was the likely cause, so that later attempts can adapt.
func (p *Replacer) recordCreateFailure(a *Assessment, err error) {
	history, policy := a.history, a.replacement.balancer.VIPQoSPolicyID
	rejected := errors.Is(err, cloud.ErrInvalid) || errors.Is(err, cloudapi.ErrProvider)
	switch {
	// Octavia rejects a QoS policy that the project cannot read, and names the policy's ID in the error message.
	case policy != "" && strings.Contains(err.Error(), policy):
		history.rejectedQoSPolicy = policy
	case rejected && a.Reason == repair.RestoreAddress:
		history.addressRejections++
	case errors.Is(err, cloud.ErrQuota) && a.evidence.State == repair.Broken:
		p.limiter.setQuotaAwaited(true)
	}
	history.beginAttempt(time.Now(), a.replacement.requested)
	p.failAttempt(a, err)
}

// recordCompletedStep records a step that succeeded, and reports whether the Service now has new amphorae.
func (p *Replacer) recordCompletedStep(job *Job, began time.Time, s step.Step) (newAmphorae bool) {
	a := job.assessment
	service := a.observed.Kube.Service
	switch s.(type) {
	case plan.FailoverLoadBalancer:
		return true
	case plan.CreateLoadBalancer:
		p.limiter.recordCreateCall(keyOf(service))
		p.limiter.setQuotaAwaited(false)
		a.history.beginAttempt(began, a.evidence.Requested)
		if a.history.addressRejections = 0; a.Action == repair.Recreate {
			p.reportReplaced(a, "a new load balancer")
			return true
		}
	case plan.MoveFloatingIP:
		if a.Action == repair.MoveFloatingIP {
			p.reportReplaced(a, a.candidate.ID)
			return true
		}
	case plan.DeleteLoadBalancer:
		if a.replacement != nil && job.Observed.Actual.Balancer.HasVIP(a.replacement.old.Origin().Restores) {
			p.limiter.reserveFreedAddress(keyOf(service))
		}
	case plan.UpdateLoadBalancer:
		b := a.replacement.old
		p.events.Event(service, signals.AddressChanged, b.ID, fmt.Sprintf(
			"Load balancer %s keeps the private address %s, because %s cannot be restored", b.ID, b.Public().Address, b.Origin().Restores))
	}
	return false
}

// reportReplaced records the events for a load balancer that has been replaced, and clears the failures of earlier
// attempts. by is the text that names the new load balancer in the event.
func (p *Replacer) reportReplaced(a *Assessment, by string) {
	if old := a.replacement.old; a.evidence.State != repair.NeverStarted {
		a.history.forgetFailures()
		p.events.Event(a.observed.Kube.Service, signals.Replaced, old.ID, fmt.Sprintf("Load balancer %s was replaced by %s, because %s", old.ID, by, a.reasonText()))
	}
	if old := a.replacement.old; old.VIPQoSPolicyID != a.replacement.balancer.VIPQoSPolicyID {
		a.history.rejectedQoSPolicy = ""
		p.events.Event(a.observed.Kube.Service, signals.Incomplete, old.VIPQoSPolicyID, fmt.Sprintf(
			"The replacement of load balancer %s does not have its QoS policy %s, which the credentials cannot read. For later replacements, allow GET /v2.0/qos/policies/*. To set the policy again, see docs/reference/events.md#loadbalancerincomplete",
			old.ID, old.VIPQoSPolicyID))
	}
}
