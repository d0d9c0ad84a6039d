package loadbalancer

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"underlay/internal/cloud"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/apply"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/internal/observe"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/retry"
)

const (
	// maxReplans limits how often one reconcile plans again for the same call, after the call has got no response or has
	// failed because the cached cloud state was outdated.
	maxReplans = 5
	// maxTransientFailures is the number of transient step failures at which a reconcile assumes that the cloud is down,
	// and stops.
	maxTransientFailures = 4
	// maxProviderFailures is the number of failed creates after which the requested address is suspected as the cause. If
	// the last failure was an Octavia provider error, the next create omits the Service's previous address.
	maxProviderFailures = 3
	// maxReplansAfterNodeLoss limits how often one reconcile interrupts its API calls to plan again because a node has left.
	maxReplansAfterNodeLoss = 10
	// securityGroupGracePeriod is how long a node keeps the security group after its member is removed, so that open
	// connections can finish.
	securityGroupGracePeriod = 45 * time.Second
)

var (
	errNoEffect    = errors.New("Octavia or Neutron accepts the request, but it has no effect")                     //nolint:staticcheck // starts with a proper noun
	errLeftInError = errors.New("Octavia accepts the change but cannot apply it, and leaves the resource in ERROR") //nolint:staticcheck // starts with a proper noun
	// probeBackoff spaces out the no-op updates that test whether an amphora responds.
	// createBackoff applies after a possibly temporary failure to create a load balancer.
	probeBackoff  = retry.Schedule{First: 5 * time.Minute, Limit: 30 * time.Minute}
	createBackoff = retry.Schedule{First: time.Minute, Limit: 5 * time.Minute}
)

// attempts tracks the steps that one reconcile has tried, in order to limit retries.
type attempts struct {
	// memory holds the Service's backoffs, which outlast this reconcile.
	memory *retry.Memory
	// done lists the steps that succeeded.
	// applied counts each step's successes, and replans counts its failures, both by retry.Key.
	// plans counts the plans that the reconcile has tried to start as a job.
	done                         []step.Step
	successCounts, replans       map[string]int
	planCount, transientFailures int
	// probeKey is the retry.Key of the last no-op update that tests the amphora, or "".
	probeKey string
}

func newAttempts(memory *retry.Memory) attempts {
	return attempts{memory: memory, successCounts: map[string]int{}, replans: map[string]int{}}
}

// resetSuccessCounts resets the count of each step's successes. Call it when the Service or its amphorae have changed, so
// that Check does not mistake a repeated step for one that has no effect.
func (a *attempts) resetSuccessCounts() { clear(a.successCounts) }

// Runnable returns the steps that can run now, and an error that explains why the other steps are blocked.
func (a *attempts) Runnable(observed *observe.Observation, steps []step.Step) ([]step.Step, error) {
	run, failures := plan.Runnable(steps, &observed.Actual, func(s step.Step) error { return a.Check(observed, s) })
	return run, cloud.Join(failures...)
}

// Check returns an error if the step must not run now, for example because it failed recently. It also starts a
// backoff for a step that repeatedly succeeds without any effect.
func (a *attempts) Check(observed *observe.Observation, s step.Step) error {
	if observed.Children.Failed && updatesOwnBalancer(observed, s) {
		return plan.ErrPostponed // a failed update would put the whole load balancer into ERROR, making it immutable
	}
	if err := a.memory.StepHeld(s); err != nil || len(a.successCounts) == 0 {
		return err
	}
	key := retry.Key(s)
	allowed := 2
	if failures, _ := a.memory.Failures(key); failures > 0 {
		allowed = 1
	}
	if a.successCounts[key] < allowed {
		return nil
	}
	why := errNoEffect
	if observed.Children.Failed {
		why = errLeftInError
	}
	err := fmt.Errorf("%s: %w", s, why)
	a.memory.Hold(key, err, retry.Lacking)
	return err
}

// Held returns how often the step has failed, and an error if it is backing off.
func (a *attempts) Held(s step.Step) (failures int, err error) {
	err = a.memory.StepHeld(s)
	failures, _ = a.memory.Failures(retry.Key(s))
	return failures, err
}

// updatesOwnBalancer reports whether s is an UpdateLoadBalancer step for a load balancer that the Service owns. It
// returns false during a cleanup.
func updatesOwnBalancer(observed *observe.Observation, s step.Step) bool {
	update, ok := s.(plan.UpdateLoadBalancer)
	stays := observed.Actual.Owned && !observed.Kube.CleaningUp
	return ok && stays && update.ID == observed.BalancerID()
}

// setCreateFallbacks simplifies the job's request to create a load balancer, if that request has failed before. The
// request then omits the listeners and, after repeated provider errors, also the Service's previous address.
func (a *attempts) setCreateFallbacks(job *apply.Job) {
	if at := slices.IndexFunc(job.Steps, step.Is[plan.CreateLoadBalancer]); at >= 0 {
		failures, err := a.memory.Failures(retry.Key(job.Steps[at]))
		job.Bare = failures > 0
		job.AnyAddress = failures >= maxProviderFailures && errors.Is(err, cloudapi.ErrProvider)
	}
}

// recordCompletedSteps records the steps that succeeded; done is a prefix of planned. If a completed step removed
// members, the remaining steps that take the security group off nodes are postponed for securityGroupGracePeriod, so
// that open connections can finish.
func (a *attempts) recordCompletedSteps(planned, done []step.Step) {
	a.done = append(a.done, done...)
	membersRemoved := false
	for _, s := range done {
		a.successCounts[retry.Key(s)]++
		a.memory.Applied(s)
		if a.isAmphoraProbe(s) {
			a.memory.Hold(retry.Key(s), plan.ErrPostponed, probeBackoff)
		}
		switch s := s.(type) {
		case plan.SetMembers:
			membersRemoved = membersRemoved || len(s.Removed) > 0
		case plan.DeleteListener, plan.DeletePool, plan.DeleteRule, plan.DeleteDefaultRule:
			a.memory.Release(func(err error) bool { return errors.Is(err, cloud.ErrQuota) })
		}
	}
	for _, s := range planned[len(done):] {
		if set, ok := s.(plan.SetPortGroups); ok && set.Add == nil && membersRemoved {
			a.memory.Hold(retry.Key(s), plan.ErrPostponed, retry.Schedule{First: securityGroupGracePeriod, Limit: securityGroupGracePeriod})
		}
	}
}

// lastAmphoraProbe returns the last completed step if it was a no-op update to test the amphora, or nil.
func (a *attempts) lastAmphoraProbe() *plan.UpdateListener {
	if len(a.done) == 0 || !a.isAmphoraProbe(a.done[len(a.done)-1]) {
		return nil
	}
	probe, _ := a.done[len(a.done)-1].(plan.UpdateListener)
	return &probe
}

func (a *attempts) isAmphoraProbe(s step.Step) bool {
	_, ok := s.(plan.UpdateListener)
	return ok && a.probeKey != "" && retry.Key(s) == a.probeKey
}

// shouldReplan counts a failed call, and reports whether to read the cloud again and make a new plan. key identifies
// the call; each call has its own limit of maxReplans.
func (a *attempts) shouldReplan(key string, err error) bool {
	a.replans[key]++
	return apply.Stale(err) && a.replans[key] <= maxReplans
}
