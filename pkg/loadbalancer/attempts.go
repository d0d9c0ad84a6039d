package loadbalancer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"k8s.io/klog/v2"

	"underlay/internal/cloud"
	"underlay/internal/step"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/apply"
	"underlay/pkg/loadbalancer/certificates"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/inventory"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/retry"
	"underlay/pkg/loadbalancer/signals"
	"underlay/pkg/loadbalancer/tree"
)

const (
	// maxReplans is how often one reconcile plans again for a call that met an outdated cloud, or got no answer.
	maxReplans = 5
	// maxOutages is how many steps may fail without a refusal until the cloud counts as down, and the reconcile ends.
	maxOutages = 4
	// maxProviderFailures is how many creates may fail within the provider until the Service's previous address counts
	// as their cause.
	maxProviderFailures = 3
	// groupGrace is how long a node keeps the security group after it has stopped being a member, for open connections.
	groupGrace = 45 * time.Second
)

var (
	errNoEffect = errors.New("Octavia or Neutron accepts it, but it has no effect")                   //nolint:staticcheck // names
	errFailed   = errors.New("Octavia accepts it, but cannot apply it, and leaves the part in ERROR") //nolint:staticcheck // a name
	errHarmful  = errors.New("the load balancer refuses these TLS settings, so they were taken back; Octavia's log has the reason")
	// The schedules for plan.Probe, and for requests to create a load balancer that fail for a cause that may end.
	probes      = retry.Schedule{First: 5 * time.Minute, Limit: 30 * time.Minute}
	lostCreates = retry.Schedule{First: time.Minute, Limit: 5 * time.Minute}
)

// attempts is what one reconcile has tried.
type attempts struct {
	// done are the steps that succeeded. applied counts them, and replans those that failed as stale, by retry.Key.
	done             []step.Step
	applied, replans map[string]int
	outages          int
	// partsFailed: the last observation has parts in ERROR. probed: the last step was plan.Probe. dead: that failed.
	partsFailed, probed, dead bool
	// owned is the id of the load balancer, if it is the Service's own.
	owned string
	// adopting is the id of the load balancer for which this reconcile has the turn of retry.Adoptions.
	adopting string
}

// held returns the error of a step that is not to be tried now: it has failed, or is still planned after it succeeded.
func (r *reconcile) held(s step.Step) error {
	if update, ok := s.(plan.UpdateLoadBalancer); ok && r.partsFailed && update.ID == r.owned {
		return plan.ErrPostponed // if it failed, too, the whole load balancer would be in ERROR, and take no change at all
	}
	if err := r.memory.StepHeld(s); err != nil || len(r.applied) == 0 {
		return err
	}
	key := retry.Key(s)
	if failures, _ := r.memory.Failures(key); r.applied[key] == 0 || r.applied[key] == 1 && failures == 0 {
		return nil
	}
	why := errNoEffect
	if r.partsFailed {
		why = errFailed
	}
	err := fmt.Errorf("%s: %w", s, why)
	r.memory.Hold(key, err, retry.Lacking)
	return err
}

// verify judges the parts of the load balancer. If TLS settings have put its listeners into ERROR, the certificate or
// else the whole step counts as refused, and is taken back.
func (r *reconcile) verify(seen *observation) {
	b, s := seen.actual.Balancer, r.unverified
	if r.partsFailed, r.owned = seen.parts.Failed, ""; seen.actual.Owned && !r.leaving {
		r.owned = seen.balancerID()
	}
	if s == nil || b != nil && (b.Provisioning.Pending() || seen.parts.Pending > 0) {
		return
	}
	r.unverified = nil
	undo, failed := plan.Undo(s, r.before, b)
	if failed && !r.certificates.Blame(plan.Refs(s), errHarmful, retry.Harmful) && undo != nil {
		r.memory.Hold(retry.Key(s), fmt.Errorf("%s: %w", s, errHarmful), retry.Harmful)
	}
	r.undo = undo
}

// escalate handles parts that stay in ERROR although they were written again. If not even a listener takes a write that
// changes nothing, the amphora is dead, and Octavia will not replace it: the failed change has taken it out of the
// health checks. Then the load balancer is repaired like one in ERROR.
func (r *reconcile) escalate(seen *observation) []step.Step {
	b := seen.actual.Balancer
	if r.leaving || seen.invalid != nil || b == nil || b.Provisioning != tree.Active || seen.parts.Pending > 0 {
		return nil
	}
	r.dead = r.probed && (seen.parts.TLSProven || certificates.AllStored(seen.actual.Certificates, b)) && slices.ContainsFunc(b.Listeners, func(l tree.Listener) bool { return l.Provisioning == tree.Failed })
	if r.dead {
		dead := *b
		dead.Provisioning, seen.actual.Balancer = tree.Failed, &dead
		if steps, _ := r.plan(seen); len(steps) > 0 {
			return steps
		}
		if seen.kept != nil {
			r.recordRepair(seen, nil)
		}
		seen.actual.Balancer = b
	}
	if !seen.parts.Suspect {
		return nil
	}
	if probe := plan.Probe(seen.desired, seen.actual); probe != nil && r.memory.StepHeld(probe) == nil {
		return []step.Step{probe}
	}
	return nil
}

// prepareCreate lets a job ask for less where its request to create a load balancer has failed before.
func (r *reconcile) prepareCreate(job *apply.Job) {
	if at := slices.IndexFunc(job.Steps, step.Is[plan.CreateLoadBalancer]); at >= 0 {
		failures, err := r.memory.Failures(retry.Key(job.Steps[at]))
		job.Bare, job.AnyAddress = failures > 0, failures >= maxProviderFailures && errors.Is(err, cloudapi.ErrProvider)
	}
}

// note remembers what became of a job. It returns an error if the reconcile cannot go on.
func (r *reconcile) note(ctx context.Context, seen *observation, steps []step.Step, result apply.Result) error {
	undone, membersLeft := r.undo != nil, false
	r.undo, r.done = retryAfterOutage(r.undo, result), append(r.done, result.Done...)
	for _, s := range result.Done {
		r.applied[retry.Key(s)]++
		r.memory.Applied(s)
		r.probed = false
		if plan.WritesTLS(s) && !undone {
			r.unverified, r.before = s, seen.actual.Balancer
		}
		switch s := s.(type) {
		case plan.UpdateListener:
			if r.probed = s.Why == plan.WhyProbe; r.probed {
				r.memory.Hold(retry.Key(s), plan.ErrPostponed, probes)
			}
		case plan.SetMembers:
			membersLeft = membersLeft || len(s.Removed) > 0
		case plan.DeleteListener, plan.DeletePool, plan.DeleteRule:
			r.memory.Release(func(err error) bool { return errors.Is(err, cloud.ErrQuota) })
		}
	}
	for _, s := range steps[len(result.Done):] {
		if set, ok := s.(plan.SetPortGroups); ok && set.Add == nil && membersLeft {
			r.memory.Hold(retry.Key(s), plan.ErrPostponed, retry.Schedule{First: groupGrace, Limit: groupGrace})
		}
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	repairs := func(s step.Step) bool {
		drop, drops := s.(plan.DeleteLoadBalancer)
		return !seen.desired.Gone && (step.Is[plan.FailoverLoadBalancer](s) || drops && drop.For != nil)
	}
	switch {
	case repairs(result.Failed) && !errors.Is(result.Err, cloud.ErrBusy):
		r.repairs.Attempted(&r.memory, seen.actual.Balancer, errors.Is(result.Err, apply.ErrFailoverDenied), result.Err)
		return nil
	case slices.ContainsFunc(result.Done, repairs):
		r.repairs.Attempted(&r.memory, seen.actual.Balancer, false, nil)
		clear(r.applied)
	}
	if result.Failed == nil {
		return result.Err
	}
	if r.mayHaveWrittenTLS(result) {
		r.unverified, r.before = result.Failed, seen.actual.Balancer
	}
	return r.stepFailed(ctx, result.Failed, result.Err)
}

// mayHaveWrittenTLS reports whether TLS settings went to a healthy load balancer, and got no response.
func (r *reconcile) mayHaveWrittenTLS(result apply.Result) bool {
	return plan.WritesTLS(result.Failed) && errors.Is(result.Err, cloud.ErrAmbiguous) && !r.partsFailed
}

// retryAfterOutage returns a step if an outage has kept it from being applied; else nil.
func retryAfterOutage(s step.Step, result apply.Result) step.Step {
	if len(result.Done) == 0 && (errors.Is(result.Err, cloud.ErrUnavailable) || errors.Is(result.Err, cloud.ErrAmbiguous)) {
		return s
	}
	return nil
}

// stepFailed decides when a step is tried again: with the next plan, the next reconcile, or as a schedule says.
func (r *reconcile) stepFailed(ctx context.Context, s step.Step, err error) error {
	klog.FromContext(ctx).V(2).Info("A step failed", "err", err)
	key, schedule := retry.Key(s), retry.ScheduleOf(err)
	var partial *apply.PartialError
	switch s := s.(type) {
	case plan.CreateLoadBalancer:
		if r.createLost(ctx, s, err) || schedule == retry.Lacking {
			schedule = lostCreates
		}
	case plan.StoreCertificate:
		if !errors.Is(err, cloud.ErrAmbiguous) {
			return nil // the next plan does without it
		}
	case plan.DeleteCertificate:
		if errors.Is(err, certificates.ErrNotDeletable) {
			r.events.Event(r.service, signals.CertificateLeft, s.Ref, fmt.Sprintf("Cannot delete an old certificate of Secret %s from Barbican: %s. Delete it with: %s",
				s.Secret, cloud.Text(err), text.Commandf("openstack secret delete %s", s.Ref)))
			return nil
		}
		if !r.leaving {
			klog.FromContext(ctx).Error(err, "Cannot delete an old certificate from Barbican; will retry")
			err, schedule = plan.ErrPostponed, retry.Lacking
		}
	case plan.SetMembers:
		if errors.As(err, &partial) {
			r.events.Event(r.service, signals.MembersRefused, partial.Error(), partial.Error())
		}
	}
	if refs := plan.Refs(s); len(refs) > 0 && errors.Is(err, cloud.ErrInvalid) {
		if r.certificates.Forget(); r.certificates.Blame(refs, err, schedule) {
			return nil
		}
	}
	if schedule == (retry.Schedule{}) && r.replan(key, err) {
		return nil
	}
	if cloud.Text(err) != text.Message(err.Error()) { // the request id, which the cloud's operators need, is in no event
		klog.FromContext(ctx).Error(err, "The cloud refused a request")
	}
	r.memory.Hold(key, err, schedule)
	if schedule == (retry.Schedule{}) {
		if r.outages++; r.outages >= maxOutages {
			return err
		}
	}
	return nil
}

// createLost reports whether repeating a failed create at once could leave more behind. It awaits one without an answer.
func (r *reconcile) createLost(ctx context.Context, s plan.CreateLoadBalancer, err error) bool {
	unanswered := errors.Is(err, cloud.ErrAmbiguous)
	if unanswered {
		if err := r.inventory.AwaitCreate(ctx, s.Desired.Name, time.Now().Add(inventory.CreateTimeout)); err != nil {
			klog.FromContext(ctx).Error(err, "A request to create the load balancer got no response; cannot check whether it is still running")
		}
	}
	failures, _ := r.memory.Failures(retry.Key(s))
	return errors.Is(err, apply.ErrAfterRefusal) || errors.Is(err, cloudapi.ErrAddressTaken) || unanswered && failures+r.replans[retry.Key(s)] > 0
}

// replan reports whether a call that failed is worth another look at the cloud.
func (r *reconcile) replan(key string, err error) bool {
	r.replans[key]++
	if !apply.Stale(err) || r.replans[key] > maxReplans {
		return false
	}
	r.since = time.Now()
	return true
}
