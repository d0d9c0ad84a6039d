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

// errNoOctavia ends the removal for a Service that a cloud without load balancers has never served.
var errNoOctavia = errors.New("the cloud has no load balancer service")

// cleanUp is one round towards the end of all that a Service has in the cloud: it observes, plans, and begins to apply.
// The last round finds no step that can be applied.
func (c *Controller) cleanUp(ctx context.Context, r *reconcile) iterationResult {
	if news := c.awaitHandler(r); news != nil {
		return waitingFor(news)
	}
	if !c.hasEnded(r.state.service) {
		return failed(errNotEnded)
	}
	kube, err := c.readKubeStateForCleanup(ctx, r)
	if err != nil {
		return c.removalFailed(r, err)
	}
	if create := c.earlierCreate(r, kube); create != nil {
		return waitingFor(create)
	}
	if r.pending.err != nil {
		return c.removalFailed(r, r.pending.err)
	}
	if turn := c.lockBalancer(r, spec.BalancerID(kube.Service)); turn != nil {
		return waitingFor(turn)
	}

	observed, err := c.observe(ctx, r.state, kube)
	if err != nil {
		return c.removalFailed(r, err)
	}
	r.state.learn(observed)
	if err := c.buildCleanupState(ctx, r.state, observed); err != nil {
		return r.readFailed(err)
	}

	if unused := observed.unusedStandby(); len(unused) > 0 {
		return c.removeStandby(r, observed.with(unused[0]))
	}
	steps, failure := r.attempts.runnable(observed, observed.steps())
	if observed.awaitsRepair(steps) {
		steps, failure = nil, fmt.Errorf("load balancer %s %s; %w", observed.actual.Balancer.Label(), observed.brokenState(), apply.ErrFailoverDenied)
	}
	if undo := r.state.tls.undo; undo != nil {
		steps = []step.Step{undo}
	}
	if id := observed.busyBalancer(steps); id != "" {
		return c.awaitOctavia(r, observed, id)
	}
	if len(steps) == 0 {
		return finished(observed, cloud.Join(failure, observed.problem()))
	}
	return c.beginJob(r, observed, steps)
}

// awaitsRepair reports whether the next step of a removal would lock a broken load balancer that other Services keep.
func (observed *observation) awaitsRepair(steps []step.Step) bool {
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

// removeStandby is a round that deletes the unused load balancer of a replacement. That comes first: it may have parts
// of other Services, and only the serving load balancer shows that they do not need it.
func (c *Controller) removeStandby(r *reconcile, observed *observation) iterationResult {
	b := observed.actual.Balancer
	if b.Provisioning.Pending() {
		return c.awaitOctavia(r, observed, b.ID)
	}
	steps, failure := r.attempts.runnable(observed, []step.Step{deleteStandby(b)})
	if len(steps) == 0 {
		return finished(observed, failure)
	}
	return c.beginJob(r, observed, steps)
}

// readKubeStateForCleanup takes the Service with the annotations that it has now, and the address that it had.
func (c *Controller) readKubeStateForCleanup(ctx context.Context, r *reconcile) (kubeState, error) {
	cluster, err := c.identity.Cluster(ctx)
	if err != nil {
		return kubeState{}, err
	}
	state := r.state
	services := c.services.now()
	listed := services.versionOf(state.service)
	if listed != nil && listed != state.listed && !assign.Wants(listed) {
		shown := state.service.Status.LoadBalancer
		state.follow(listed)
		state.service = listed.DeepCopy()
		state.service.Status.LoadBalancer = shown // the API server drops it with the type
	}
	r.renewLists()
	kube := c.newKubeState(state, cluster, services, members{nodes: c.listNodes()}, r.listsSince())
	kube.leaving = true
	return kube, nil
}

// earlierCreate returns, once, the wait for a request of the previous leader that may still be running; else nil.
// Nobody would delete the load balancer that such a request creates.
func (c *Controller) earlierCreate(r *reconcile, kube kubeState) wait {
	if r.pending.awaitedCreate || assign.Served(kube.Service) {
		return nil
	}
	r.pending.awaitedCreate = true
	name := kube.Cluster.BalancerName(spec.ServiceOf(kube.Service))
	return func(ctx context.Context) {
		r.pending.err = c.inventory.AwaitCreate(ctx, name, c.started.Load().Add(inventory.CreateTimeout))
	}
}

// removalFailed ends a round that could not read the cloud. A cloud without Octavia has no load balancers. But if it has
// served the Service, its catalog or cloud.conf is wrong for now, and the Service is the last record of what it has.
func (c *Controller) removalFailed(r *reconcile, err error) iterationResult {
	service := r.state.service
	mayHaveShown := len(service.Status.LoadBalancer.Ingress) > 0 || service.Spec.Type != v1.ServiceTypeLoadBalancer
	recorded := mayHaveShown && spec.BalancerID(service) != ""
	served := recorded || c.states.summary(keyOf(service)).balancerID != ""
	if !served && cloud.NotInCatalog(err, "load-balancer") {
		return failed(errNoOctavia)
	}
	return r.readFailed(err)
}

// buildCleanupState adds the Service's certificates, and the wish to have nothing, to an observation.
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

func (c *Controller) setEmptyDesiredState(ctx context.Context, observed *observation) error {
	observed.desired = spec.DesiredForDeletion(observed.kube.Input)
	observed.desired.CascadeDelete = observed.desired.CascadeDelete || observed.health.Unresponsive
	observed.finishDesired()
	return c.readPorts(ctx, observed)
}
