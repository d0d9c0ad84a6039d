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
	"underlay/pkg/loadbalancer/assign"
)

// Nothing of a Service is deleted unless the Service was seen to end, and still does not want it. A restore of etcd
// takes Services away that nobody has deleted.

// errNotEnded stops a removal: the Service wants its load balancer again, or was lost.
var errNotEnded = errors.New("the Service still needs its load balancer")

// handlerLag is how long ServiceHandler may be behind the informer's cache.
const handlerLag = time.Second

// hasEnded reports whether a Service was deleted or has given up its load balancer, and has not taken that back.
func (c *Controller) hasEnded(service *v1.Service) bool {
	if listed := c.services.now().versionOf(service); listed != nil {
		return !assign.Wants(listed) && !isOlder(listed, service)
	}
	if deleted, known := c.states.wasDeleted(service); known {
		return deleted
	}
	return canLeave(service)
}

// canLeave reports whether the API server can have deleted a Service whose last version is this one.
func canLeave(last *v1.Service) bool { return !assign.Wants(last) || !helpers.HasLBFinalizer(last) }

// isOlder reports whether a version of a Service was written before another. The informer gets such a version only from
// a restored etcd.
func isOlder(version, than *v1.Service) bool {
	order, err := resourceversion.CompareResourceVersion(version.ResourceVersion, than.ResourceVersion)
	return err == nil && order < 0
}

// awaitHandler returns, once, the wait for ServiceHandler to say how a Service has left the cache; else nil.
func (c *Controller) awaitHandler(r *reconcile) wait {
	service := r.state.service
	_, known := c.states.wasDeleted(service)
	listed := c.services.now().versionOf(service) != nil
	if known || listed || r.pending.awaitedHandler {
		return nil
	}
	r.pending.awaitedHandler = true
	return func(ctx context.Context) { r.pending.err = poll.Sleep(ctx, handlerLag) }
}

// spare ends the removal for a Service that has not ended. What a lost one has in the cloud stays, as after a restart.
func (c *Controller) spare(ctx context.Context, state *serviceState) {
	state.memory.End(false)
	if c.services.now().wants(state.service) {
		return
	}
	klog.FromContext(ctx).Info("The Service is gone, but was not seen to end, as after a restore of etcd. Its objects in the cloud are kept")
	c.forget(state)
}
