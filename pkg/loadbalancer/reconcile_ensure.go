package loadbalancer

import (
	"context"
	"errors"

	"underlay/internal/cloud"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/spec"
)

// errUnwanted ends the reconcile of a Service that has stopped wanting a load balancer.
var errUnwanted = errors.New("the Service no longer needs a load balancer")

// ensure is one round towards what a Service wants: it observes, plans, and begins to apply. The last round finds no
// step that can be applied.
func (c *Controller) ensure(ctx context.Context, r *reconcile) iterationResult {
	kube, err := c.readKubeState(ctx, r)
	if err != nil {
		return failed(err)
	}
	if err := c.invalidAndNew(kube); err != nil && len(r.attempts.done) == 0 {
		return failed(err)
	}
	if turn := c.lockBalancer(r, spec.BalancerID(kube.Service)); turn != nil {
		c.reportProgress(ctx, r.state, nil)
		return waitingFor(turn)
	}

	observed, err := c.observe(ctx, r.state, kube)
	if err != nil {
		return r.readFailed(err)
	}
	r.state.learn(observed)
	if err := c.buildDesiredState(ctx, r.state, observed); err != nil {
		return r.readFailed(err)
	}
	c.recordProbeResult(r, observed)
	c.assess(ctx, r.state, observed)
	if c.replacer.review(ctx, r, observed) {
		return nextIteration()
	}
	c.recordAdoption(ctx, r.state, observed)
	c.recordExemptions(ctx, r.state, observed)

	steps, failure := c.planNextSteps(r, observed)
	if c.awaitsAmphora(ctx, r, observed, steps) {
		steps = nil
	}
	var repair *repairJob
	if !observed.comeBeforeRepair(steps) {
		repair = c.replacer.next(r, observed, failure)
	}
	c.recordFindings(ctx, r, observed)
	routine := failure == nil && repair == nil && plan.Routine(steps)
	if !routine && r.renewLists() {
		return nextIteration() // somebody may just have made what the Service names
	}
	c.reportRepair(ctx, r.state, observed)
	if repair != nil {
		return c.beginRepair(ctx, r, observed, repair)
	}
	if id := observed.busyBalancer(steps); id != "" {
		c.reportProgress(ctx, r.state, observed)
		return c.awaitOctavia(r, observed, id)
	}
	if len(steps) == 0 {
		return finished(observed, failure)
	}

	if isEdited := r.state.editCheck(); isEdited(c.services.now()) {
		return nextIteration()
	}
	c.reportProgress(ctx, r.state, observed)
	c.publishBefore(ctx, r.state, observed, steps)
	return c.beginJob(r, observed, steps)
}

// comeBeforeRepair reports whether the steps for the serving load balancer are more urgent than its replacement.
func (observed *observation) comeBeforeRepair(steps []step.Step) bool {
	runNow := len(steps) > 0 && !observed.health.Broken && observed.busyBalancer(steps) == ""
	return runNow || observed.closesFirst(steps)
}

// beginRepair is beginJob for a part of a failover or a replacement.
func (c *Controller) beginRepair(ctx context.Context, r *reconcile, observed *observation, repair *repairJob) iterationResult {
	if isEdited := r.state.editCheck(); isEdited(c.services.now()) {
		return nextIteration()
	}
	r.request.changed, r.repairs = true, true
	if b := observed.actual.Balancer; b != nil && b.Origin().Replaces == spec.BalancerID(r.state.service) {
		c.publishBefore(ctx, r.state, observed, repair.steps)
	}
	return c.startJob(r, &job{observed: repair.observed, steps: repair.steps, repairs: true, noWait: repair.noWait})
}

// readKubeState takes the Service as it is now, with its nodes and pods.
func (c *Controller) readKubeState(ctx context.Context, r *reconcile) (kubeState, error) {
	cluster, err := c.identity.Cluster(ctx)
	if err != nil {
		return kubeState{}, err
	}
	state := r.state
	services := c.services.recent()
	if r.request.changed || len(r.attempts.done) > 0 {
		services = c.services.now()
	}
	if !services.wants(state.service) {
		return kubeState{}, errUnwanted
	}
	edited := state.follow(services.versionOf(state.service))
	if edited {
		r.request.changed = true
		r.attempts.forgetApplied()
		c.states.put(state, summary{service: state.service, balancerID: c.states.summary(keyOf(state.service)).balancerID})
	}
	if edited || len(r.attempts.done) == 0 || r.staleMembers {
		r.staleMembers = false
		r.members = c.readMembers(ctx, state.service)
	}
	return c.newKubeState(state, cluster, services, r.members, r.listsSince()), nil
}

// invalidError has the problems of a Service that are known without a look at the cloud.
type invalidError struct{ error }

func (e invalidError) Unwrap() error { return e.error }

// invalidAndNew returns the problems of a Service that has nothing in the cloud yet. It needs no call.
func (c *Controller) invalidAndNew(kube kubeState) error {
	hasBalancer := c.states.summary(keyOf(kube.Service)).balancerID != ""
	if hasBalancer || assign.Served(kube.Service) {
		return nil
	}
	if _, err := spec.Read(kube.Input); err != nil {
		return invalidError{cloud.Join(err, kube.endpointsErr)}
	}
	return kube.endpointsErr
}

// buildDesiredState adds what the Service should have to an observation.
func (c *Controller) buildDesiredState(ctx context.Context, state *serviceState, observed *observation) error {
	kube := &observed.kube
	var listErr error
	observed.actual.Certificates, listErr = state.certificates.Stored(ctx, kube.Cluster, spec.HasCertificates(kube.Input))
	observed.intent, observed.invalid = spec.Read(kube.Input)
	observed.invalid = cloud.Join(observed.invalid, kube.endpointsErr)
	if observed.actual.Balancer == nil && observed.assigned.Refused != nil {
		return c.setEmptyDesiredState(ctx, observed) // a refused Service holds nothing
	}
	if err := c.resolve(ctx, observed, &state.certificates, listErr); err != nil {
		return err
	}
	state.memory.DropResets(observed.desired.Balancer.Listeners)
	observed.finishDesired()
	return c.readPorts(ctx, observed)
}

// planNextSteps returns the steps to apply now, and what is not as asked. If the plan is stuck, or the Service invalid,
// those are the essentials: what is to be closed is, and the members follow.
func (c *Controller) planNextSteps(r *reconcile, observed *observation) ([]step.Step, error) {
	if undo := r.state.tls.undo; undo != nil {
		return []step.Step{undo}, nil
	}
	steps, failure := c.planAll(r, observed)
	if observed.closesFirst(steps) {
		return steps, failure
	}
	if probe := r.probe(observed); probe != nil {
		return []step.Step{probe}, failure
	}
	if len(steps) > 0 || failure == nil {
		return steps, failure
	}
	closing, members := observed.essentials()
	steps, _ = r.attempts.runnable(observed, closing)
	if len(steps) == 0 {
		steps, _ = r.attempts.runnable(observed, members)
	}
	return steps, failure
}

// planAll returns the steps towards all that the Service wants, without those that wait for a failed one.
func (c *Controller) planAll(r *reconcile, observed *observation) ([]step.Step, error) {
	if !observed.plannable() {
		return nil, observed.problem()
	}
	steps, failure := r.attempts.runnable(observed, c.paceAdoption(r, observed, observed.steps()))
	return steps, cloud.Join(failure, observed.problem())
}
