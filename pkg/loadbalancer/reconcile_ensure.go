package loadbalancer

import (
	"context"
	"errors"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/spec"
)

// errNoLongerNeeded stops the reconcile of a Service that was deleted or no longer needs a load balancer.
var errNoLongerNeeded = errors.New("the Service no longer needs a load balancer")

// runEnsureIteration runs one iteration of reconciling a Service: it observes, plans, and starts a job. The reconcile
// finishes when an iteration finds no step that can run.
func (c *Controller) runEnsureIteration(ctx context.Context, r *reconcile) iterationResult {
	kube, err := c.readKubeState(ctx, r)
	if err != nil {
		return failedResult(err)
	}
	if err := c.validateNewService(kube); err != nil && len(r.attempts.done) == 0 {
		return failedResult(err)
	}
	if lockWait := c.lockBalancer(r, spec.BalancerID(kube.Service)); lockWait != nil {
		c.reportProgress(ctx, r.state, nil)
		return waitResult(lockWait)
	}

	observed, err := c.readActualState(ctx, r.state, kube)
	if err != nil {
		return r.handleReadError(err)
	}
	r.state.handleTLSFailures(observed)
	if err := c.buildDesiredState(ctx, r.state, observed); err != nil {
		return r.handleReadError(err)
	}
	r.warnOfContestedStatus(observed)
	r.keepWrittenPods(&observed.desired)
	r.followSelection(observed)
	r.detectBackendChange(&observed.desired)
	c.recordProbeResult(r, observed)
	c.assessRepair(ctx, r.state, observed)
	if c.replacer.recordAttemptProgress(ctx, r, observed) {
		return nextIteration()
	}
	c.savePreexistingSettings(ctx, r.state, observed)
	c.patchExemptCondition(ctx, r.state, observed)

	steps, failure := c.planNextSteps(r, observed)
	if c.mustWaitForAmphora(ctx, r, observed, steps) {
		steps = nil
	}
	var repair *repairJob
	if !observed.shouldRunBeforeRepair(steps) {
		repair = c.replacer.nextJob(ctx, r, observed, failure)
	}
	c.recordObservationEvents(ctx, r, observed)
	routine := failure == nil && repair == nil && plan.Routine(steps)
	// Cached lists from before the request are good enough only for low-risk steps (see plan.Routine). In any other case,
	// plan again from fresh lists, because the Service might refer to a resource that is newer than the cache.
	if !routine && r.requireFreshLists() {
		return nextIteration()
	}
	c.reportBrokenBalancer(ctx, r.state, observed)
	c.reportOutageEarly(ctx, r.state, observed)
	if repair != nil {
		return c.beginRepair(ctx, r, observed, repair)
	}
	if id := observed.pendingBalancerID(steps); id != "" {
		c.reportProgress(ctx, r.state, observed)
		return c.awaitOctavia(r, observed, id)
	}
	if len(steps) == 0 {
		return finishedResult(observed, failure)
	}

	if isEdited := r.state.newEditDetector(); isEdited(c.services.currentSnapshot()) {
		return nextIteration()
	}
	c.reportProgress(ctx, r.state, observed)
	c.patchStatusEarly(ctx, r.state, observed, steps)
	return c.startRegularJob(r, observed, observed.oldestPoolsFirst(steps))
}

// shouldRunBeforeRepair reports whether the Service's regular steps run before any failover or replacement job. They do
// if the load balancer can accept them now, or if they remove the floating IP of a Service that became internal.
func (observed *observation) shouldRunBeforeRepair(steps []step.Step) bool {
	runNow := len(steps) > 0 && !observed.health.Broken && observed.pendingBalancerID(steps) == ""
	return runNow || observed.removesFloatingIPFirst(steps)
}

// beginRepair starts a job that is part of a failover or a replacement, unless the Service was edited meanwhile.
func (c *Controller) beginRepair(ctx context.Context, r *reconcile, observed *observation, repair *repairJob) iterationResult {
	if isEdited := r.state.newEditDetector(); isEdited(c.services.currentSnapshot()) {
		return nextIteration()
	}
	r.request.changed, r.startedRepair = true, true
	if b := observed.actual.Balancer; b != nil && b.Origin().Replaces == spec.BalancerID(r.state.service) {
		c.patchStatusEarly(ctx, r.state, observed, repair.steps)
	}
	return c.startJob(r, &job{observed: repair.observed, steps: repair.steps, isRepair: true, noWait: repair.noWait})
}

// readKubeState returns the current version of the Service, with its nodes and endpoints.
func (c *Controller) readKubeState(ctx context.Context, r *reconcile) (kubeState, error) {
	cluster, err := c.identity.Cluster(ctx)
	if err != nil {
		return kubeState{}, err
	}
	state := r.state
	services := c.services.recentSnapshot()
	if r.request.changed || len(r.attempts.done) > 0 {
		services = c.services.currentSnapshot()
	}
	if !services.needsBalancer(state.service) {
		return kubeState{}, errNoLongerNeeded
	}
	edited := state.updateService(services.versionOf(state.service))
	if edited {
		r.request.changed = true
		r.attempts.resetSuccessCounts()
		c.states.setStateAndSummary(state, serviceSummary{service: state.service, balancerID: c.states.summary(keyOf(state.service)).balancerID})
	}
	if edited || len(r.attempts.done) == 0 || r.backendsStale || c.lostNodeWhileCreating(r) {
		r.backendsStale = false
		r.backends = c.readBackends(ctx, state.service)
		clear(r.writtenPods)
	}
	return c.newKubeState(state, cluster, services, r.backends, r.listCacheCutoff()), nil
}

// lostNodeWhileCreating reports whether a node has been deleted since the reconcile read the nodes for a load balancer that
// it has created. The members must then be corrected before the address is published, because another node can have that
// node's address by now, and lack the managed security group.
func (c *Controller) lostNodeWhileCreating(r *reconcile) bool {
	if !hasStep[plan.CreateLoadBalancer](r.attempts.done) || r.attempts.planCount > maxReplansAfterNodeLoss {
		return false
	}
	current := sets.New(lists.Map(c.listNodes(), (*v1.Node).GetUID)...)
	return !current.HasAll(lists.Map(r.backends.nodes, (*v1.Node).GetUID)...)
}

// invalidServiceError wraps the errors that validateNewService finds in a Service's settings without reading the cloud.
type invalidServiceError struct{ error }

func (e invalidServiceError) Unwrap() error { return e.error }

// validateNewService validates a Service that has no cloud resources yet, without any API call. It returns nil for all
// other Services.
func (c *Controller) validateNewService(kube kubeState) error {
	hasBalancer := c.states.summary(keyOf(kube.Service)).balancerID != ""
	if hasBalancer || assign.Served(kube.Service) {
		return nil
	}
	if _, err := spec.Read(kube.Input); err != nil {
		return invalidServiceError{cloud.Join(err, kube.endpointsErr)}
	}
	return kube.endpointsErr
}

// buildDesiredState adds the Service's stored certificates, its parsed settings and its desired state to an
// observation. Invalid settings are recorded in observed.invalidErr instead of being returned.
func (c *Controller) buildDesiredState(ctx context.Context, state *serviceState, observed *observation) error {
	kube := &observed.kube
	observed.intent, observed.invalidErr = spec.Read(kube.Input)
	listErr := observed.readCertificates(ctx, &state.certificates)
	observed.invalidErr = cloud.Join(observed.invalidErr, kube.endpointsErr)
	if observed.actual.Balancer == nil && observed.assigned.Refused != nil {
		return c.setEmptyDesiredState(ctx, observed) // a Service that may not use the requested load balancer keeps no resources
	}
	if err := c.resolveDesiredState(ctx, state, observed, listErr); err != nil {
		return err
	}
	state.retries.DropResets(observed.desired.Balancer.Listeners)
	observed.setDepartingServices()
	return c.readPorts(ctx, observed)
}

// planNextSteps returns the steps that can run now, and an error for the settings that cannot be applied. Even if the
// full plan is blocked or the Service is invalid, it returns the steps that restrict access and update the members.
func (c *Controller) planNextSteps(r *reconcile, observed *observation) ([]step.Step, error) {
	if undo := r.state.tls.undo; undo != nil {
		return []step.Step{undo}, nil
	}
	steps, failure := c.runnableStepsOfFullPlan(r, observed)
	if observed.removesFloatingIPFirst(steps) {
		return steps, failure
	}
	if probe := r.amphoraProbeStep(observed); probe != nil {
		return []step.Step{probe}, failure
	}
	if len(steps) > 0 || failure == nil {
		return steps, failure
	}
	restrictions, members := observed.restrictionAndMemberSteps()
	steps, _ = r.attempts.runnableSteps(observed, restrictions)
	if len(steps) == 0 {
		steps, _ = r.attempts.runnableSteps(observed, members)
	}
	return steps, failure
}

// runnableStepsOfFullPlan returns the steps of the full plan, except those that are backing off or depend on a failed
// step.
func (c *Controller) runnableStepsOfFullPlan(r *reconcile, observed *observation) ([]step.Step, error) {
	if !observed.canPlanFully() {
		return nil, observed.blockingError()
	}
	steps, failure := r.attempts.runnableSteps(observed, c.throttleTagging(r, observed, observed.planSteps()))
	return steps, cloud.Join(failure, observed.blockingError())
}
