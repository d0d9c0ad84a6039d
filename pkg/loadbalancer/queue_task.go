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

// task answers one request, and is the one way to a write. It cleans up after the Service that its key had, if
// that has ended, and then serves the Service that the key has.
type task struct {
	controller *Controller
	key        string
	request    request
	begun      bool
	// removing and serving are the reconcile under way; at most one is not nil.
	removing, serving *reconcile
}

func (c *Controller) newTask(key string, req request) *task {
	req.since = earliest(req.since, time.Now()) // a retry may begin before its time
	return &task{controller: c, key: key, request: req}
}

// advance goes on until it has the result, or something to wait for.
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

// wanted returns the Service of the key if it wants a load balancer; else nil.
func (t *task) wanted() *v1.Service {
	listed := t.services().byKey[t.key]
	if listed == nil || !assign.Wants(listed) {
		return nil
	}
	return listed
}

// beginRemoving returns the reconcile that cleans up; nil if there is no Service to clean up after.
func (t *task) beginRemoving() *reconcile {
	c := t.controller
	services := t.services()
	state := c.states.get(t.key)
	switch listed := services.byKey[t.key]; {
	case state != nil:
	case t.request.leaving != nil && !assign.Wants(t.request.leaving): // the framework also names one that it misses
		state = c.newServiceState(t.request.leaving)
	case listed != nil && leftBehind(listed):
		state = c.newServiceState(listed)
	}
	if state == nil || services.wants(state.service) {
		return nil
	}
	state.memory.Release(func(err error) bool { return errors.Is(err, plan.ErrPostponed) }) // nobody would return to them
	c.states.add(state)
	return newReconcile(state, t.request)
}

// endRemoving reports the end of a removal. The result has an error if the removal is to be tried again.
func (t *task) endRemoving(ctx context.Context, end iterationResult) result {
	c := t.controller
	if errors.Is(end.err, errNotEnded) {
		c.spare(ctx, t.removing.state)
		return result{}
	}
	removal := c.reportRemoval(ctx, t.removing, end)
	// What cannot be removed goes to a new Service of the same name, as it would after a restart.
	if removal.err != nil && t.wanted() == nil {
		return removal
	}
	c.forget(t.removing.state)
	return result{}
}

// beginServing returns the reconcile that serves; nil if there is no Service to serve.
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

// isAdmitted reports whether a Service has, or has had, its finalizer. Nothing is created before.
func isAdmitted(service *v1.Service, req request) bool {
	return req.admitted || helpers.HasLBFinalizer(service) || len(service.Status.LoadBalancer.Ingress) > 0
}

// leftBehind reports whether a Service that we served has gone to another controller without being cleaned up. The
// framework does not see that.
func leftBehind(service *v1.Service) bool {
	wasServed := helpers.HasLBFinalizer(service) && service.Annotations[spec.LoadBalancerSettings] != ""
	return wasServed && service.Spec.LoadBalancerClass != nil && service.DeletionTimestamp == nil
}
