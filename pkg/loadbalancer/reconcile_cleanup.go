package loadbalancer

import (
	"context"
	"errors"
	"fmt"

	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"

	"underlay/internal/cloud"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/apply"
	"underlay/pkg/loadbalancer/assign"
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
	if !c.mayCleanUp(r.state.service) {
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

	observed, err := c.readActualState(ctx, r.state, kube)
	if err != nil {
		return c.handleCleanupReadError(r, err)
	}
	r.state.handleTLSFailures(observed)
	if err := c.buildCleanupState(ctx, r.state, observed); err != nil {
		return r.handleReadError(err)
	}

	if unused := observed.unusedBalancersToDelete(); len(unused) > 0 {
		return c.beginDeletingUnusedBalancer(r, observed.withBalancer(unused[0]))
	}
	steps, failure := r.attempts.runnableSteps(observed, observed.planSteps())
	if observed.cleanupMustWaitForRepair(steps) {
		steps, failure = nil, fmt.Errorf("load balancer %s %s; %w", observed.actual.Balancer.Label(), observed.describeBrokenState(), apply.ErrFailoverDenied)
	}
	if undo := r.state.tls.undo; undo != nil {
		steps = []step.Step{undo}
	}
	if id := observed.pendingBalancerID(steps); id != "" {
		return c.awaitOctavia(r, observed, id)
	}
	if len(steps) == 0 {
		return finishedResult(observed, cloud.Join(failure, observed.blockingError()))
	}
	return c.startRegularJob(r, observed, steps)
}

// cleanupMustWaitForRepair reports whether the cleanup has to postpone its next step until a broken, shared load
// balancer is repaired. A write would keep the broken load balancer PENDING, which blocks every Service that shares it.
// A step that deletes the whole load balancer never has to wait.
func (observed *observation) cleanupMustWaitForRepair(steps []step.Step) bool {
	if len(steps) == 0 || !observed.health.Broken {
		return false
	}
	switch target, octavia := plan.NewTargets(&observed.actual).Of(steps[0]); {
	case !octavia, target != observed.balancerID(), step.Is[plan.DeleteLoadBalancer](steps[0]):
		return false
	case step.Is[plan.FailoverLoadBalancer](steps[0]):
		return !observed.health.CanFailOver || observed.kube.Config.DisableAutoReplace
	default:
		return observed.health.Paused
	}
}

// beginDeletingUnusedBalancer starts deleting observed.actual.Balancer, an unused load balancer that a replacement left
// behind.
//
// Only the last Service to leave deletes unused load balancers. The serving load balancer's names and tags are the only
// record of which Services are left, so the cleanup deletes the unused ones first.
func (c *Controller) beginDeletingUnusedBalancer(r *reconcile, observed *observation) iterationResult {
	b := observed.actual.Balancer
	if b.Provisioning.Pending() {
		return c.awaitOctavia(r, observed, b.ID)
	}
	steps, failure := r.attempts.runnableSteps(observed, []step.Step{deleteUnusedBalancerStep(b)})
	if len(steps) == 0 {
		return finishedResult(observed, failure)
	}
	return c.startRegularJob(r, observed, steps)
}

// readKubeStateForCleanup returns the Kubernetes state for a cleanup. The Service in it has its current annotations and
// its last known load balancer status.
func (c *Controller) readKubeStateForCleanup(ctx context.Context, r *reconcile) (kubeState, error) {
	cluster, err := c.identity.Cluster(ctx)
	if err != nil {
		return kubeState{}, err
	}
	state := r.state
	services := c.services.currentSnapshot()
	listed := services.versionOf(state.service)
	if listed != nil && listed != state.informerService && !assign.Wants(listed) {
		published := state.service.Status.LoadBalancer
		state.updateService(listed)
		state.service = listed.DeepCopy()
		state.service.Status.LoadBalancer = published // the API server clears the status when the type changes
	}
	r.requireFreshLists()
	kube := c.newKubeState(state, cluster, services, backends{nodes: c.listNodes()}, r.listCacheCutoff())
	kube.cleaningUp = true
	return kube, nil
}

// earlierCreateWaitFunc returns a function that waits for a create request that Octavia might still be processing from
// before the controller restarted. Without this wait, the Service's load balancer could appear after the cleanup and
// leak. The result is nil if no wait is needed.
func (c *Controller) earlierCreateWaitFunc(r *reconcile, kube kubeState) waitFunc {
	if r.pending.awaitedCreate || assign.Served(kube.Service) {
		return nil
	}
	r.pending.awaitedCreate = true
	name := kube.Cluster.BalancerName(spec.ServiceOf(kube.Service))
	return func(ctx context.Context) {
		r.pending.err = c.inventory.AwaitCreate(ctx, name, c.startedAt.Load().Add(inventory.CreateTimeout))
	}
}

// handleCleanupReadError is handleReadError for a cleanup. If the cloud has no Octavia endpoint and the Service never
// had a load balancer, it ends the cleanup with errNoOctavia. If the Service had a load balancer, a missing endpoint
// means that the catalog or cloud.conf is wrong, and the cleanup fails so that the resources do not leak.
func (c *Controller) handleCleanupReadError(r *reconcile, err error) iterationResult {
	service := r.state.service
	mayHaveHadAddress := len(service.Status.LoadBalancer.Ingress) > 0 || service.Spec.Type != v1.ServiceTypeLoadBalancer
	recorded := mayHaveHadAddress && spec.BalancerID(service) != ""
	hadBalancer := recorded || c.states.summary(keyOf(service)).balancerID != ""
	if !hadBalancer && cloud.NotInCatalog(err, "load-balancer") {
		return failedResult(errNoOctavia)
	}
	return r.handleReadError(err)
}

// buildCleanupState adds the Service's stored certificates and an empty desired state to an observation.
func (c *Controller) buildCleanupState(ctx context.Context, state *serviceState, observed *observation) (err error) {
	observed.actual.Certificates, err = state.certificates.Stored(ctx, observed.kube.Cluster, spec.HasCertificates(observed.kube.Input))
	switch {
	case errors.Is(err, cloud.ErrUnsupported), cloud.Forbidden(err):
		klog.FromContext(ctx).Info("Certificates of the Service may remain in Barbican", "reason", err)
	case err != nil:
		return err
	}
	return c.setEmptyDesiredState(ctx, observed)
}

// setEmptyDesiredState sets the desired state of a Service whose cloud resources are to be removed.
func (c *Controller) setEmptyDesiredState(ctx context.Context, observed *observation) error {
	observed.desired = spec.DesiredForDeletion(observed.kube.Input)
	observed.desired.CascadeDelete = observed.desired.CascadeDelete || observed.health.Unresponsive
	observed.setDepartingServices()
	return c.readPorts(ctx, observed)
}
