package loadbalancer

import (
	"context"
	"errors"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/cloud-provider/service/helpers"
	"k8s.io/klog/v2"

	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/spec"
)

// task processes one request for a Service key (namespace/name). It has two phases, because a deleted Service and a new
// one can have the same key. All writes happen in these phases:
//  1. Delete the cloud resources of a Service that no longer needs them.
//  2. Reconcile the Service that currently has the key.
type task struct {
	controller *Controller
	key        string
	request    request
	started    bool
	// cleanupReconcile deletes the resources of a Service that no longer needs them, and ensuring reconciles the current
	// Service. At most one of the two is non-nil.
	cleanupReconcile, ensureReconcile *reconcile
}

func (c *Controller) newTask(key string, req request) *task {
	// req.since must not be in the future. A retry sets it to the retry's due time, and the retry starts before that time
	// if it was merged with a request that was due earlier.
	req.since = earliest(req.since, time.Now())
	return &task{controller: c, key: key, request: req}
}

// advance runs the task until it finishes or is blocked. It returns either the result or a wait function.
func (t *task) advance(ctx context.Context) (taskResult, waitFunc) {
	c := t.controller
	ctx = klog.NewContext(ctx, klog.FromContext(ctx).WithValues("service", t.key))
	if !t.started {
		t.started = true
		t.cleanupReconcile = t.beginCleanup()
	}
	if t.cleanupReconcile != nil {
		outcome := c.iterateUntilDoneOrBlocked(ctx, t.cleanupReconcile, c.runCleanupIteration)
		if outcome.wait != nil {
			return taskResult{}, outcome.wait
		}
		if removal := t.finishCleanup(ctx, outcome); removal.err != nil {
			return removal, nil
		}
		t.cleanupReconcile = nil
	}

	if t.ensureReconcile == nil {
		t.ensureReconcile = t.beginEnsure()
	}
	if t.ensureReconcile == nil {
		return taskResult{}, nil
	}
	outcome := c.iterateUntilDoneOrBlocked(ctx, t.ensureReconcile, c.runEnsureIteration)
	if outcome.wait != nil {
		return taskResult{}, outcome.wait
	}
	return c.reportEnsureResult(ctx, t.ensureReconcile, outcome), nil
}

// serviceSnapshot returns the Services in the informer's cache. A periodic drift check accepts a slightly older
// snapshot, which is cheaper.
func (t *task) serviceSnapshot() serviceList {
	if t.request.changed {
		return t.controller.services.currentSnapshot()
	}
	return t.controller.services.recentSnapshot()
}

func (t *task) serviceNeedingBalancer() *v1.Service {
	listed := t.serviceSnapshot().byKey[t.key]
	if listed == nil || !assign.Wants(listed) {
		return nil
	}
	return listed
}

// beginCleanup returns the reconcile for the cleanup phase, or nil if there is nothing to clean up.
func (t *task) beginCleanup() *reconcile {
	c := t.controller
	services := t.serviceSnapshot()
	state := c.states.get(t.key)
	switch listed := services.byKey[t.key]; {
	case state != nil:
	case t.request.serviceToCleanUp != nil && !assign.Wants(t.request.serviceToCleanUp):
		// Clean up only if the Service is being deleted or needs no load balancer. The service controller calls
		// EnsureLoadBalancerDeleted even for a Service that vanished in an etcd restore, whose resources must be kept.
		state = c.newServiceState(t.request.serviceToCleanUp)
	case listed != nil && movedToOtherClass(listed):
		state = c.newServiceState(listed)
	}
	if state == nil || services.needsBalancer(state.service()) {
		return nil
	}
	// Stop postponing API calls, because the cleanup is the last chance to make them.
	state.retries.Release(func(err error) bool { return errors.Is(err, plan.ErrPostponed) })
	c.states.trackService(state)
	return newReconcile(state, t.request)
}

// finishCleanup reports the outcome of the cleanup phase. The result has an error if the cleanup must be retried.
func (t *task) finishCleanup(ctx context.Context, outcome iterationResult) taskResult {
	c := t.controller
	if errors.Is(outcome.err, errCleanupNotAllowed) {
		c.abortCleanup(ctx, t.cleanupReconcile.state)
		return taskResult{}
	}
	removal := c.reportCleanupResult(ctx, t.cleanupReconcile, outcome)
	// A failed cleanup is retried, unless a new Service with the same name needs a load balancer. The new Service then
	// inherits the resources that could not be deleted, as it would after a restart of the controller.
	if removal.err != nil && t.serviceNeedingBalancer() == nil {
		return removal
	}
	c.forgetService(t.cleanupReconcile.state)
	return taskResult{}
}

// beginEnsure starts a reconcile. It returns nil if the Service needs no load balancer or has no finalizer yet.
func (t *task) beginEnsure() *reconcile {
	c := t.controller
	state := c.states.get(t.key)
	if state == nil {
		listed := t.serviceNeedingBalancer()
		if listed == nil || !hasOrHadFinalizer(listed, t.request) {
			return nil
		}
		state = c.newServiceState(listed)
		c.states.trackService(state)
		state.reporter.RestoreMetrics()
	}
	state.reporter.BeginReconcile()
	return newReconcile(state, t.request)
}

// hasOrHadFinalizer reports whether the finalizer was ever added to the Service. An address in the status counts as
// proof, because the controller creates a load balancer only for a Service that has the finalizer.
func hasOrHadFinalizer(service *v1.Service, req request) bool {
	return req.hasFinalizer || helpers.HasLBFinalizer(service) || len(service.Status.LoadBalancer.Ingress) > 0
}

// movedToOtherClass reports whether a Service that this controller managed has a loadBalancerClass, and so belongs to
// another controller, but has not been cleaned up. The service controller requests no cleanup in this case.
func movedToOtherClass(service *v1.Service) bool {
	wasManaged := helpers.HasLBFinalizer(service) && service.Annotations[spec.LoadBalancerSettings] != ""
	return wasManaged && service.Spec.LoadBalancerClass != nil && service.DeletionTimestamp == nil
}
