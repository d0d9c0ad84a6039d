package loadbalancer

import (
	"context"
	"errors"
	"fmt"
	"time"

	"k8s.io/klog/v2"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/step"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/apply"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/certificates"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/internal/observe"
	"underlay/pkg/loadbalancer/internal/replace"
	"underlay/pkg/loadbalancer/inventory"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/retry"
	"underlay/pkg/loadbalancer/signals"
)

// handleStepFailure decides when a failed step is retried: in the next iteration, in the next reconcile, or after a backoff.
func (c *Controller) handleStepFailure(ctx context.Context, r *reconcile, observed *observe.Observation, s step.Step, err error) iterationResult {
	log := klog.FromContext(ctx)
	log.V(2).Info("A step failed", "err", err)
	state := r.state
	if errors.Is(err, cloudapi.ErrTLSProhibited) && state.memory.RecordProhibitedTLS() {
		return nextIteration() // the next plan omits the saved ciphers and TLS versions
	}
	if refs := plan.Refs(s); len(refs) > 0 && errors.Is(err, cloud.ErrInvalid) {
		state.memory.Certificates().Forget()
		if state.memory.Certificates().Blame(refs, err, retry.ScheduleOf(err)) {
			return nextIteration()
		}
	}
	switch s := s.(type) {
	case plan.CreateLoadBalancer:
		return c.handleCreateFailure(log, r, observed, s, err)
	case plan.StoreCertificate:
		if !errors.Is(err, cloud.ErrAmbiguous) {
			return nextIteration() // the next plan omits this certificate
		}
	case plan.DeleteCertificate:
		if errors.Is(err, certificates.ErrNotDeletable) {
			c.events.Event(state.service(), signals.CertificateLeft, s.Ref, fmt.Sprintf(
				"Cannot delete the old certificate %s of Secret %s from Barbican: %s. See docs/reference/events.md#certificateleft",
				s.Ref, s.Secret, cloud.Text(err)))
			return nextIteration()
		}
		if !observed.Kube.CleaningUp {
			log.Error(err, "Cannot delete an old certificate from Barbican; will retry")
			return r.backOff(log, s, plan.ErrPostponed, retry.Lacking)
		}
	case plan.DeleteDefaultRule:
		if s.Redundant {
			log.Error(err, "Cannot delete a redundant rule from the security group; will retry")
			return r.backOff(log, s, plan.ErrPostponed, retry.Lacking)
		}
	case plan.SetMembers:
		if errors.Is(err, cloud.ErrQuota) {
			state.memory.RecordMemberQuota()
			if observed.Desired.Selection.HasOptionalMembers {
				return nextIteration() // the next plan omits them
			}
		}
		if partial, ok := errors.AsType[*apply.PartialError](err); ok {
			c.events.Event(state.service(), signals.MembersRefused, partial.Error(), partial.Error())
			state.memory.RecordRefusedMembers(partial.Invalid)
		}
	}
	return r.backOff(log, s, err, retry.ScheduleOf(err))
}

// postponeSubstitutes leaves the ports of substitutes to the next reconcile, after the update of one has failed or taken
// too long. This reconcile goes on to remove the members that are leaving, and the next one reports any error.
func (r *reconcile) postponeSubstitutes(steps []step.Step) iterationResult {
	for _, s := range lists.Filter(steps, plan.PreparesSubstitute) {
		r.state.retries.Hold(retry.Key(s), plan.ErrPostponed, retry.Schedule{})
	}
	r.requeueAfter(debounce)
	return nextIteration()
}

// handleCreateFailure chooses the backoff after a failed request to create a load balancer. Creates have their own
// backoffs, because each retry could leak resources such as a VIP port. If the request got no response, the reconcile
// first waits to see whether the load balancer appears.
func (c *Controller) handleCreateFailure(log klog.Logger, r *reconcile, observed *observe.Observation, s plan.CreateLoadBalancer, err error) iterationResult {
	key := retry.Key(s)
	failures, _ := r.state.retries.Failures(key)
	unanswered := errors.Is(err, cloud.ErrAmbiguous)
	unansweredRetry := unanswered && failures+r.attempts.replans[key] > 0
	mayLeakPort := errors.Is(err, apply.ErrAfterRefusal) || errors.Is(err, cloudapi.ErrAddressTaken)
	isDown := assign.Served(observed.Kube.Service) // the Service has had an address, but has no load balancer
	schedule := retry.ScheduleOf(err)
	switch lacking := schedule == retry.Lacking; {
	case mayLeakPort:
		schedule = createBackoff
	case isDown && lacking:
		schedule = replace.Schedule(true)
	case isDown && (unansweredRetry || schedule == retry.Invalid):
		schedule = retry.Lacking
	case unansweredRetry, lacking:
		schedule = createBackoff
	}
	if !unanswered {
		return r.backOff(log, s, err, schedule)
	}
	return waitResult(func(ctx context.Context) {
		if err := c.inventory.AwaitCreate(ctx, s.Desired.Name, time.Now().Add(inventory.CreateTimeout)); err != nil {
			log.Error(err, "A request to create the load balancer got no response; cannot check whether it is still running")
		}
		r.backOff(log, s, err, schedule) // the backoff starts after the wait
	})
}

// backOff delays the retry of a failed step according to schedule.
//
// A zero schedule means that the error is transient. If a stale cache might be the cause, the reconcile reads the cloud
// again and retries at once; otherwise the next reconcile retries the step. The reconcile fails after
// maxTransientFailures transient errors.
func (r *reconcile) backOff(log klog.Logger, s step.Step, err error, schedule retry.Schedule) iterationResult {
	key := retry.Key(s)
	rejected := schedule != retry.Schedule{}
	if !rejected && r.attempts.shouldReplan(key, err) {
		r.since = time.Now()
		return nextIteration()
	}
	// Events omit details such as the request ID, which the cloud's operators need. Log the full error if it has any.
	if cloud.Text(err) != text.Message(err.Error()) {
		log.Error(err, "The cloud refused a request")
	}
	r.state.retries.Hold(key, err, schedule)
	if !rejected {
		r.attempts.transientFailures++
	}
	if r.attempts.transientFailures >= maxTransientFailures {
		return failedResult(err)
	}
	return nextIteration()
}
