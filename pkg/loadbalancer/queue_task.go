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

// task handles one request for a Service key. It first cleans up if the Service last known under that key no longer
// needs its load balancer, and then reconciles the Service that has the key now. All writes happen within a task.
type task struct {
	controller *Controller
	key        string
	request    request
	begun      bool
	// cleanup and ensuring are the reconciles of the task's two phases. At most one of them is non-nil.
	removing, serving *reconcile
}

func (c *Controller) newTask(key string, req request) *task {
	req.since = earliest(req.since, time.Now()) // a retry starts early if it was merged with another request
	return &task{controller: c, key: key, request: req}
}

// advance runs the task until it finishes or is blocked. It returns either the result or a wait function.
func (t *task) advance(ctx context.Context) (result, wait) {
	c := t.controller
	ctx = klog.NewContext(ctx, klog.FromContext(ctx).WithValues("service", t.key))
	if !t.begun {
		t.begun = true
		t.removing = t.beginRemoving()
	}
	if t.removing != nil {
		end := c.converge(ctx, t.removing, c.cleanUp)
		if end.wait != nil {
			return result{}, end.wait
		}
		if removal := t.endRemoving(ctx, end); removal.err != nil {
			return removal, nil
		}
		t.removing = nil
	}

	if t.serving == nil {
		t.serving = t.beginServing()
	}
	if t.serving == nil {
		return result{}, nil
	}
	end := c.converge(ctx, t.serving, c.ensure)
	if end.wait != nil {
		return result{}, end.wait
	}
	return c.reportServing(ctx, t.serving, end), nil
}

func (t *task) services() serviceList {
	if t.request.changed {
		return t.controller.services.now()
	}
	return t.controller.services.recent()
}

// serviceNeedingBalancer returns the task's Service if it exists and needs a load balancer, and nil otherwise.
func (t *task) wanted() *v1.Service {
	listed := t.services().byKey[t.key]
	if listed == nil || !assign.Wants(listed) {
		return nil
	}
	return listed
}

// beginCleanup returns the reconcile for the cleanup phase, or nil if there is nothing to clean up.
func (t *task) beginRemoving() *reconcile {
	c := t.controller
	services := t.services()
	state := c.states.get(t.key)
	switch listed := services.byKey[t.key]; {
	case state != nil:
	case t.request.leaving != nil && !assign.Wants(t.request.leaving):
		// The service controller also passes Services that only vanished from its cache.
		state = c.newServiceState(t.request.leaving)
	case listed != nil && leftBehind(listed):
		state = c.newServiceState(listed)
	}
	if state == nil || services.wants(state.service) {
		return nil
	}
	// Run deferred steps now, because no reconcile follows the cleanup.
	state.memory.Release(func(err error) bool { return errors.Is(err, plan.ErrPostponed) })
	c.states.add(state)
	return newReconcile(state, t.request)
}

// finishCleanup reports the outcome of the cleanup phase. The result has an error if the cleanup must be retried.
func (t *task) endRemoving(ctx context.Context, end iterationResult) result {
	c := t.controller
	if errors.Is(end.err, errNotEnded) {
		c.spare(ctx, t.removing.state)
		return result{}
	}
	removal := c.reportRemoval(ctx, t.removing, end)
	// If a new Service has the same name, it inherits the resources that could not be deleted, as it would after a restart.
	if removal.err != nil && t.wanted() == nil {
		return removal
	}
	c.forget(t.removing.state)
	return result{}
}

// beginEnsure returns the reconcile that ensures the load balancer, or nil if the Service needs none or has no
// finalizer yet.
func (t *task) beginServing() *reconcile {
	c := t.controller
	state := c.states.get(t.key)
	if state == nil {
		listed := t.wanted()
		if listed == nil || !isAdmitted(listed, t.request) {
			return nil
		}
		state = c.newServiceState(listed)
		c.states.add(state)
	}
	return newReconcile(state, t.request)
}

// hasOrHadFinalizer reports whether the finalizer was ever added to the Service. No resource is created before that.
func isAdmitted(service *v1.Service, req request) bool {
	return req.admitted || helpers.HasLBFinalizer(service) || len(service.Status.LoadBalancer.Ingress) > 0
}

// movedToOtherClass reports whether a Service that this controller managed now has a loadBalancerClass, and was not
// cleaned up. The service controller does not detect this case.
func leftBehind(service *v1.Service) bool {
	wasServed := helpers.HasLBFinalizer(service) && service.Annotations[spec.LoadBalancerSettings] != ""
	return wasServed && service.Spec.LoadBalancerClass != nil && service.DeletionTimestamp == nil
}
