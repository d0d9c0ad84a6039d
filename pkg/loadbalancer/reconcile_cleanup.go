package loadbalancer

import (
	"context"
	"errors"
	"fmt"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/cloud"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/apply"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/internal/observe"
	"underlay/pkg/loadbalancer/internal/replace"
	"underlay/pkg/loadbalancer/inventory"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/spec"
)

// errNoOctavia means that there is nothing to clean up: the cloud has no Octavia, and the Service never had a load balancer.
var errNoOctavia = errors.New("the cloud has no load balancer service")

// runCleanupIteration runs one iteration of deleting a Service's cloud resources: it observes, plans, and starts a job.
// The cleanup finishes when an iteration finds no step that can run.
func (c *Controller) runCleanupIteration(ctx context.Context, r *reconcile) iterationResult {
	if handlerWait := c.deleteEventWaitFunc(r); handlerWait != nil {
		return waitResult(handlerWait)
	}
	if !c.mayCleanUp(r.state.service()) {
		return failedResult(errCleanupNotAllowed)
	}
	kube, err := c.readKubeStateForCleanup(ctx, r)
	if err != nil {
		return c.handleCleanupReadError(r, err)
	}
	if createWait := c.earlierCreateWaitFunc(r, kube); createWait != nil {
		return waitResult(createWait)
	}
	if r.pending.err != nil {
		return c.handleCleanupReadError(r, r.pending.err)
	}
	if lockWait := c.lockBalancer(r, spec.BalancerID(kube.Service)); lockWait != nil {
		return waitResult(lockWait)
	}

	observed, err := c.observer.ReadActual(ctx, r.state.memory, kube)
	if err != nil {
		return c.handleCleanupReadError(r, err)
	}
	r.state.handleTLSFailures(observed)
	if err := c.observer.AddDesired(ctx, r.state.memory, observed); err != nil {
		return r.handleReadError(err)
	}

	if onUnused, deletion := replace.NextToCleanUp(observed); deletion != nil {
		return c.beginDeletingUnusedBalancer(r, onUnused, deletion)
	}
	steps, failure := r.attempts.Runnable(observed, observed.PlanSteps())
	if cleanupMustWaitForRepair(observed, steps) {
		steps, failure = nil, fmt.Errorf("load balancer %s %s; %w", observed.Actual.Balancer.Label(), observed.DescribeBrokenState(), apply.ErrFailoverDenied)
	}
	if undo := r.state.tls.undo; undo != nil {
		steps = []step.Step{undo}
	}
	if id := pendingBalancerID(observed, steps); id != "" {
		return c.awaitOctavia(r, observed, id)
	}
	if len(steps) == 0 {
		return finishedResult(observed, cloud.Join(failure, observed.BlockingError()))
	}
	return c.startRegularJob(r, observed, steps)
}

// cleanupMustWaitForRepair reports whether the cleanup has to postpone its next step until a broken, shared load
// balancer is repaired. A write would keep the broken load balancer PENDING, which blocks every Service that shares it.
// A step that deletes the whole load balancer never has to wait.
func cleanupMustWaitForRepair(observed *observe.Observation, steps []step.Step) bool {
	if len(steps) == 0 || !observed.Health.Broken {
		return false
	}
	switch target, octavia := plan.NewTargets(&observed.Actual).Of(steps[0]); {
	case !octavia, target != observed.BalancerID(), step.Is[plan.DeleteLoadBalancer](steps[0]):
		return false
	case step.Is[plan.FailoverLoadBalancer](steps[0]):
		return !observed.Health.CanFailOver || observed.Kube.Config.DisableAutoReplace
	default:
		return observed.Health.Paused
	}
}

// beginDeletingUnusedBalancer starts deleting observed.Actual.Balancer, an unused load balancer that a replacement left
// behind.
func (c *Controller) beginDeletingUnusedBalancer(r *reconcile, observed *observe.Observation, deletion step.Step) iterationResult {
	b := observed.Actual.Balancer
	if b.Provisioning.Pending() {
		return c.awaitOctavia(r, observed, b.ID)
	}
	steps, failure := r.attempts.Runnable(observed, []step.Step{deletion})
	if len(steps) == 0 {
		return finishedResult(observed, failure)
	}
	return c.startRegularJob(r, observed, steps)
}

// readKubeStateForCleanup returns the Kubernetes state for a cleanup. The Service in it has its current annotations and
// its last known load balancer status.
func (c *Controller) readKubeStateForCleanup(ctx context.Context, r *reconcile) (observe.KubeState, error) {
	cluster, err := c.identity.Cluster(ctx)
	if err != nil {
		return observe.KubeState{}, err
	}
	state := r.state
	services := c.services.currentSnapshot()
	listed := services.versionOf(state.service())
	if listed != nil && listed != state.informerService && !assign.Wants(listed) {
		published := state.service().Status.LoadBalancer
		state.updateService(listed)
		service := listed.DeepCopy()
		service.Status.LoadBalancer = published // the API server clears the status when the type changes
		state.reporter.SetService(service, false)
	}
	r.requireFreshLists()
	subject := r.subject(cluster, services)
	subject.CleaningUp = true
	return c.observer.KubeState(subject, c.observer.BackendsOfCleanup()), nil
}

// earlierCreateWaitFunc returns a function that waits for a create request that Octavia might still be processing from
// before the controller restarted. Without this wait, the Service's load balancer could appear after the cleanup and
// leak. The result is nil if no wait is needed.
func (c *Controller) earlierCreateWaitFunc(r *reconcile, kube observe.KubeState) waitFunc {
	if r.pending.awaitedCreate || assign.Served(kube.Service) {
		return nil
	}
	r.pending.awaitedCreate = true
	name := kube.Cluster.BalancerName(spec.ServiceOf(kube.Service))
	return func(ctx context.Context) {
		r.pending.err = c.inventory.AwaitCreate(ctx, name, c.firstCallTime().Add(inventory.CreateTimeout))
	}
}

// handleCleanupReadError is handleReadError for a cleanup. If the cloud has no Octavia endpoint and the Service never
// had a load balancer, it ends the cleanup with errNoOctavia. If the Service had a load balancer, a missing endpoint
// means that the catalog or cloud.conf is wrong, and the cleanup fails so that the resources do not leak.
func (c *Controller) handleCleanupReadError(r *reconcile, err error) iterationResult {
	service := r.state.service()
	mayHaveHadAddress := len(service.Status.LoadBalancer.Ingress) > 0 || service.Spec.Type != v1.ServiceTypeLoadBalancer
	recorded := mayHaveHadAddress && spec.BalancerID(service) != ""
	hadBalancer := recorded || c.states.summary(keyOf(service)).balancerID != ""
	if !hadBalancer && cloud.NotInCatalog(err, "load-balancer") {
		return failedResult(errNoOctavia)
	}
	return r.handleReadError(err)
}
