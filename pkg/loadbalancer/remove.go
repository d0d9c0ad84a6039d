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

// remove is one round towards the end of all that a Service has in the cloud: it observes, plans, and begins to apply.
// The last round finds no step that can be applied.
func (c *Controller) remove(ctx context.Context, r *reconcile) roundResult {
	if news := c.awaitHandler(r); news != nil {
		return waitingFor(news)
	}
	if !c.hasEnded(r.record.service) {
		return failed(errNotEnded)
	}
	q, err := c.queryToRemove(ctx, r)
	if err != nil {
		return c.removalFailed(r, err)
	}
	if create := c.earlierCreate(r, q); create != nil {
		return waitingFor(create)
	}
	if r.pending.err != nil {
		return c.removalFailed(r, r.pending.err)
	}
	if turn := c.takeTurn(r, spec.BalancerID(q.Service)); turn != nil {
		return waitingFor(turn)
	}

	seen, err := c.observe(ctx, r.record, q)
	if err != nil {
		return c.removalFailed(r, err)
	}
	r.record.learn(seen)
	if err := c.desireRemoved(ctx, r.record, seen); err != nil {
		return r.readFailed(err)
	}

	if unused := seen.unusedStandby(); len(unused) > 0 {
		return c.removeStandby(r, seen.with(unused[0]))
	}
	steps, failure := r.attempts.runnable(seen, seen.steps())
	if seen.awaitsRepair(steps) {
		steps, failure = nil, fmt.Errorf("load balancer %s %s; %w", seen.actual.Balancer.Label(), seen.brokenState(), apply.ErrFailoverDenied)
	}
	if undo := r.record.tls.undo; undo != nil {
		steps = []step.Step{undo}
	}
	if id := seen.busyBalancer(steps); id != "" {
		return c.awaitOctavia(r, seen, id)
	}
	if len(steps) == 0 {
		return finished(seen, cloud.Join(failure, seen.problem()))
	}
	return c.beginJob(r, seen, steps)
}

// awaitsRepair reports whether the next step of a removal would lock a broken load balancer that other Services keep.
func (seen *observation) awaitsRepair(steps []step.Step) bool {
	if len(steps) == 0 || !seen.health.Broken {
		return false
	}
	switch target, octavia := plan.NewTargets(&seen.actual).Of(steps[0]); {
	case !octavia, target != seen.balancerID(), step.Is[plan.DeleteLoadBalancer](steps[0]):
		return false
	case step.Is[plan.FailoverLoadBalancer](steps[0]):
		return !seen.health.CanFailOver || seen.query.Config.DisableAutoReplace
	default:
		return seen.health.Paused
	}
}

// removeStandby is a round that deletes the unused load balancer of a replacement. That comes first: it may have parts
// of other Services, and only the serving load balancer shows that they do not need it.
func (c *Controller) removeStandby(r *reconcile, seen *observation) roundResult {
	b := seen.actual.Balancer
	if b.Provisioning.Pending() {
		return c.awaitOctavia(r, seen, b.ID)
	}
	steps, failure := r.attempts.runnable(seen, []step.Step{deleteStandby(b)})
	if len(steps) == 0 {
		return finished(seen, failure)
	}
	return c.beginJob(r, seen, steps)
}

// queryToRemove takes the Service with the annotations that it has now, and the address that it had.
func (c *Controller) queryToRemove(ctx context.Context, r *reconcile) (query, error) {
	cluster, err := c.identity.Cluster(ctx)
	if err != nil {
		return query{}, err
	}
	rec := r.record
	services := c.services.now()
	listed := services.versionOf(rec.service)
	if listed != nil && listed != rec.listed && !assign.Wants(listed) {
		shown := rec.service.Status.LoadBalancer
		rec.follow(listed)
		rec.service = listed.DeepCopy()
		rec.service.Status.LoadBalancer = shown // the API server drops it with the type
	}
	r.renewLists()
	q := c.newQuery(rec, cluster, services, members{nodes: c.listNodes()}, r.listsSince())
	q.leaving = true
	return q, nil
}

// earlierCreate returns, once, the wait for a request of the previous leader that may still be running; else nil.
// Nobody would delete the load balancer that such a request creates.
func (c *Controller) earlierCreate(r *reconcile, q query) wait {
	if r.pending.awaitedCreate || assign.Served(q.Service) {
		return nil
	}
	r.pending.awaitedCreate = true
	name := q.Cluster.BalancerName(spec.ServiceOf(q.Service))
	return func(ctx context.Context) {
		r.pending.err = c.inventory.AwaitCreate(ctx, name, c.started.Load().Add(inventory.CreateTimeout))
	}
}

// removalFailed ends a round that could not read the cloud. A cloud without Octavia has no load balancers. But if it has
// served the Service, its catalog or cloud.conf is wrong for now, and the Service is the last record of what it has.
func (c *Controller) removalFailed(r *reconcile, err error) roundResult {
	service := r.record.service
	mayHaveShown := len(service.Status.LoadBalancer.Ingress) > 0 || service.Spec.Type != v1.ServiceTypeLoadBalancer
	recorded := mayHaveShown && spec.BalancerID(service) != ""
	served := recorded || c.records.summary(keyOf(service)).balancerID != ""
	if !served && cloud.NotInCatalog(err, "load-balancer") {
		return failed(errNoOctavia)
	}
	return r.readFailed(err)
}

// desireRemoved adds the Service's certificates, and the wish to have nothing, to an observation.
func (c *Controller) desireRemoved(ctx context.Context, rec *record, seen *observation) (err error) {
	seen.actual.Certificates, err = rec.certificates.Stored(ctx, seen.query.Cluster, spec.HasCertificates(seen.query.Input))
	switch {
	case errors.Is(err, cloud.ErrUnsupported), cloud.Forbidden(err):
		klog.FromContext(ctx).Info("Certificates of the Service may remain in Barbican", "reason", err)
	case err != nil:
		return err
	}
	return c.desireNothing(ctx, seen)
}

func (c *Controller) desireNothing(ctx context.Context, seen *observation) error {
	seen.desired = spec.DesiredForDeletion(seen.query.Input)
	seen.desired.CascadeDelete = seen.desired.CascadeDelete || seen.health.Unresponsive
	seen.finishDesired()
	return c.readPorts(ctx, seen)
}
