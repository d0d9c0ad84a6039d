package loadbalancer

import (
	"context"
	"errors"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/resourceversion"
	"k8s.io/cloud-provider/service/helpers"
	"k8s.io/klog/v2"

	"underlay/internal/poll"
	"underlay/pkg/loadbalancer/apply"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/internal/observe"
)

// A Service's resources are deleted only if the controller has observed that the Service was deleted or no longer needs
// a load balancer. It is not enough that the Service is missing, because an etcd restore removes Services that nobody
// deleted.

// errCleanupNotAllowed stops a cleanup if the Service needs its load balancer again, or vanished without being deleted.
var errCleanupNotAllowed = errors.New("the Service still needs its load balancer")

// maxHandlerLag is how long to wait for ServiceHandler to receive the delete event of a Service that is already gone
// from the informer's cache.
const maxHandlerLag = time.Second

// mayCleanUp reports whether the Service is known to be deleted or to no longer need a load balancer.
func (c *Controller) mayCleanUp(service *v1.Service) bool {
	if listed := c.services.currentSnapshot().versionOf(service); listed != nil {
		return !assign.Wants(listed) && !hasOlderResourceVersion(listed, service)
	}
	if deleted, known := c.states.wasDeleted(service); known {
		return deleted
	}
	return couldHaveBeenDeleted(service)
}

// couldHaveBeenDeleted reports whether a Service that disappeared might have been deleted normally, rather than lost in
// an etcd restore. It returns false if last, the last known version, has the finalizer and still needs a load balancer:
// a normal deletion would have set a deletion timestamp on that Service first.
func couldHaveBeenDeleted(last *v1.Service) bool {
	return !assign.Wants(last) || !helpers.HasLBFinalizer(last)
}

// hasOlderResourceVersion reports whether the first Service has a lower resourceVersion than the second. Callers use it
// to detect an etcd restore, the only case in which the informer goes back to an older version.
func hasOlderResourceVersion(version, than *v1.Service) bool {
	order, err := resourceversion.CompareResourceVersion(version.ResourceVersion, than.ResourceVersion)
	return err == nil && order < 0
}

// deleteEventWaitFunc returns a function that gives ServiceHandler time to record why the Service is missing from the
// informer's cache. It returns nil if no wait is needed, or this reconcile has already waited.
func (c *Controller) deleteEventWaitFunc(r *reconcile) waitFunc {
	service := r.state.service()
	_, known := c.states.wasDeleted(service)
	listed := c.services.currentSnapshot().versionOf(service) != nil
	if known || listed || r.pending.awaitedDeleteEvent {
		return nil
	}
	r.pending.awaitedDeleteEvent = true
	return func(ctx context.Context) { r.pending.err = poll.Sleep(ctx, maxHandlerLag) }
}

// abortCleanup stops a cleanup and leaves the cloud resources in place. Unless the Service needs its load balancer
// again, abortCleanup drops the Service's in-memory state.
func (c *Controller) abortCleanup(ctx context.Context, state *serviceState) {
	state.retries.End(false)
	if c.services.currentSnapshot().needsBalancer(state.service()) {
		return
	}
	klog.FromContext(ctx).Info("The Service is gone, but was not seen to end, as after a restore of etcd. Its objects in the cloud are kept")
	c.forgetService(state)
}

// withCleanupCheck wraps the API call of a step. During a cleanup, the wrapper first checks that the Service's resources
// are still allowed to be deleted. If they are not, it returns apply.ErrOutdated.
func (c *Controller) withCleanupCheck(observed *observe.Observation, call func() error) func() error {
	return func() error {
		if observed.Kube.CleaningUp && !c.mayCleanUp(observed.Kube.Service) {
			return apply.ErrOutdated
		}
		return call()
	}
}
