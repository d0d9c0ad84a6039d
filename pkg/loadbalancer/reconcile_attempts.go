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
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/retry"
)

const (
	// maxReplans is how often one reconcile plans again for a call that met an outdated cloud, or got no answer.
	maxReplans = 5
	// maxOutages is how many steps may fail without a refusal until the cloud counts as down, and the reconcile ends.
	maxOutages = 4
	// maxProviderFailures is how many creates may fail within the provider until the Service's previous address counts
	// as their cause.
	maxProviderFailures = 3
	// maxPreemptions is how many jobs of one reconcile may end early because a node has left.
	maxPreemptions = 10
	// groupGrace is how long a node keeps the security group after it has stopped being a member, for open connections.
	groupGrace = 45 * time.Second
)

var (
	errNoEffect = errors.New("Octavia or Neutron accepts the request, but it has no effect")                     //nolint:staticcheck // names
	errFailed   = errors.New("Octavia accepts the change but cannot apply it, and leaves the resource in ERROR") //nolint:staticcheck // a name
	// The schedules for plan.Probe, and for requests to create a load balancer that fail for a cause that may end.
	// urgentCreates is for a Service that is down meanwhile.
	probes        = retry.Schedule{First: 5 * time.Minute, Limit: 30 * time.Minute}
	lostCreates   = retry.Schedule{First: time.Minute, Limit: 5 * time.Minute}
	urgentCreates = retry.Schedule{First: failurePause, Limit: 5 * time.Minute}
)

// attempts is what one reconcile has tried.
type attempts struct {
	memory *retry.Memory
	// done are the steps that succeeded. applied counts them, and replans those that failed as stale, by retry.Key.
	done             []step.Step
	applied, replans map[string]int
	plans, outages   int
	// probeKey is the retry.Key of the last plan.Probe, or "".
	probeKey string
}

func newAttempts(memory *retry.Memory) attempts {
	return attempts{memory: memory, applied: map[string]int{}, replans: map[string]int{}}
}

// forgetApplied lets steps be applied again, for another version of the Service or on another amphora.
func (a *attempts) forgetApplied() { clear(a.applied) }

// runnable returns the steps that may be applied now, and the errors of those that may not.
func (a *attempts) runnable(observed *observation, steps []step.Step) ([]step.Step, error) {
	run, failures := plan.Runnable(steps, &observed.actual, func(s step.Step) error { return a.held(observed, s) })
	return run, cloud.Join(failures...)
}

// held returns the error of a step that is not to be tried now: it has failed, or is still planned after it succeeded.
func (a *attempts) held(observed *observation, s step.Step) error {
	if observed.parts.Failed && observed.updatesOwnBalancer(s) {
		return plan.ErrPostponed // if it failed, too, the whole load balancer would be in ERROR, and take no change at all
	}
	if err := a.memory.StepHeld(s); err != nil || len(a.applied) == 0 {
		return err
	}
	key := retry.Key(s)
	allowed := 2
	if failures, _ := a.memory.Failures(key); failures > 0 {
		allowed = 1
	}
	if a.applied[key] < allowed {
		return nil
	}
	why := errNoEffect
	if observed.parts.Failed {
		why = errFailed
	}
	err := fmt.Errorf("%s: %w", s, why)
	a.memory.Hold(key, err, retry.Lacking)
	return err
}

// updatesOwnBalancer reports whether a step writes the fields of the load balancer that the Service owns and stays on.
func (observed *observation) updatesOwnBalancer(s step.Step) bool {
	update, ok := s.(plan.UpdateLoadBalancer)
	stays := observed.actual.Owned && !observed.kube.leaving
	return ok && stays && update.ID == observed.balancerID()
}

// prepareCreate lets a job ask for less where its request to create a load balancer has failed before.
func (a *attempts) prepareCreate(job *apply.Job) {
	if at := slices.IndexFunc(job.Steps, step.Is[plan.CreateLoadBalancer]); at >= 0 {
		failures, err := a.memory.Failures(retry.Key(job.Steps[at]))
		job.Bare = failures > 0
		job.AnyAddress = failures >= maxProviderFailures && errors.Is(err, cloudapi.ErrProvider)
	}
}

// noteDone remembers the first steps of a plan, which have succeeded.
func (a *attempts) noteDone(planned, done []step.Step) {
	a.done = append(a.done, done...)
	membersLeft := false
	for _, s := range done {
		a.applied[retry.Key(s)]++
		a.memory.Applied(s)
		if a.isProbe(s) {
			a.memory.Hold(retry.Key(s), plan.ErrPostponed, probes)
		}
		switch s := s.(type) {
		case plan.SetMembers:
			membersLeft = membersLeft || len(s.Removed) > 0
		case plan.DeleteListener, plan.DeletePool, plan.DeleteRule:
			a.memory.Release(func(err error) bool { return errors.Is(err, cloud.ErrQuota) })
		}
	}
	for _, s := range planned[len(done):] {
		if set, ok := s.(plan.SetPortGroups); ok && set.Add == nil && membersLeft {
			a.memory.Hold(retry.Key(s), plan.ErrPostponed, retry.Schedule{First: groupGrace, Limit: groupGrace})
		}
	}
}

// lastProbe returns the last step if that was plan.Probe; else nil.
func (a *attempts) lastProbe() *plan.UpdateListener {
	if len(a.done) == 0 || !a.isProbe(a.done[len(a.done)-1]) {
		return nil
	}
	probe, _ := a.done[len(a.done)-1].(plan.UpdateListener)
	return &probe
}

// isProbe reports whether the step is the one that reconcile.probe has returned last.
func (a *attempts) isProbe(s step.Step) bool {
	_, ok := s.(plan.UpdateListener)
	return ok && a.probeKey != "" && retry.Key(s) == a.probeKey
}

// replan reports whether a call that failed is worth another look at the cloud.
func (a *attempts) replan(key string, err error) bool {
	a.replans[key]++
	return apply.Stale(err) && a.replans[key] <= maxReplans
}
