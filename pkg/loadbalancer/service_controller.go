package loadbalancer

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	v1 "k8s.io/api/core/v1"
	cloudprovider "k8s.io/cloud-provider"
	"k8s.io/cloud-provider/service/helpers"

	"underlay/internal/cloud"
	"underlay/internal/owner"
	"underlay/internal/poll"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/signals"
	"underlay/pkg/loadbalancer/spec"
)

var (
	// errStopping is returned to callers that are waiting for a result when the process stops.
	errStopping = errors.New("the controller manager is stopping; the next leader will continue")
	// errStillInProgress means that a call stopped waiting for its result, to free a service controller worker.
	errStillInProgress = errors.New("OpenStack is still processing the change")
	// errNeededAgain means that the Service changed back to type LoadBalancer during its cleanup.
	errNeededAgain = errors.New("the Service needs its load balancer again")
)

// serviceControllerAdapter implements cloudprovider.LoadBalancer. It turns each call from the service controller into a
// request in the queue, and waits for the result.
type serviceControllerAdapter struct {
	queue    *queue
	services *serviceLister
	states   *stateStore

	workers *workerCounter
	// startedAt is the time of the first call, or nil.
	startedAt atomic.Pointer[time.Time]
	// lastUpdateReturnedAt is when UpdateLoadBalancer last returned, or nil.
	lastUpdateReturnedAt atomic.Pointer[time.Time]
}

// firstCallTime returns when the service controller first called, or nil. No Service is reconciled while it is nil,
// because the service controller might not be running at all.
func (a *serviceControllerAdapter) firstCallTime() *time.Time { return a.startedAt.Load() }

// EnsureLoadBalancer reconciles the Service and waits for the result. The error describes the settings that could not
// be applied.
//
// If it stops waiting before there is a result, it returns ImplementedElsewhere, so that the service controller reports
// neither success nor failure. The Controller writes the Service's status itself when the reconcile ends.
func (a *serviceControllerAdapter) EnsureLoadBalancer(ctx context.Context, _ string, service *v1.Service, _ []*v1.Node) (_ *v1.LoadBalancerStatus, err error) {
	if service.Spec.LoadBalancerClass != nil {
		return nil, cloudprovider.ImplementedElsewhere
	}
	defer signals.Measure("loadbalancer_ensure")(&err)
	a.workers.markBusy()
	defer a.workers.markFree()
	result := a.enqueueAndWait(ctx, service, request{priority: a.priorityOf(service), hasFinalizer: true}, a.workers.allBusy)
	switch {
	case errors.Is(result.err, errStillInProgress):
		return nil, cloudprovider.ImplementedElsewhere
	case result.err != nil:
		return nil, cloud.ForEvent(result.err)
	case result.status == nil || result.service.UID != service.UID:
		return nil, cloudprovider.ImplementedElsewhere // the Service waits for the first nodes, or was deleted meanwhile
	}
	return result.status, nil
}

// UpdateLoadBalancer waits until the pool members match the nodes. The wait blocks the service controller's only worker
// for node changes. Further node changes are not delayed by that, because NodeHandler enqueues the Services directly.
func (a *serviceControllerAdapter) UpdateLoadBalancer(ctx context.Context, _ string, service *v1.Service, _ []*v1.Node) (err error) {
	if service.Spec.LoadBalancerClass != nil {
		return cloudprovider.ImplementedElsewhere
	}
	defer signals.Measure("loadbalancer_update")(&err)
	// Delay the first calls of a burst to batch node changes, as NodeHandler does.
	if last := a.lastUpdateReturnedAt.Load(); last == nil || time.Since(*last) > debounce {
		if err := poll.Sleep(ctx, debounce); err != nil {
			return err
		}
	}
	result := a.enqueueAndWait(ctx, service, request{priority: priorityBackground}, nil)
	a.lastUpdateReturnedAt.Store(new(time.Now()))
	switch {
	case result.alreadyReported:
		return cloudprovider.ImplementedElsewhere
	case result.err != nil:
		return cloud.ForEvent(result.err)
	}
	return nil
}

// EnsureLoadBalancerDeleted deletes the Service's cloud resources, except those that it is configured to retain, and
// waits for the result. It deletes nothing unless the controller has observed that the Service was deleted or no longer
// needs a load balancer.
func (a *serviceControllerAdapter) EnsureLoadBalancerDeleted(ctx context.Context, _ string, service *v1.Service) (err error) {
	if service.Spec.LoadBalancerClass != nil && !a.mayHaveBalancer(service) {
		return cloudprovider.ImplementedElsewhere
	}
	defer signals.Measure("loadbalancer_delete")(&err)
	a.workers.markBusy()
	defer a.workers.markFree()
	result := a.enqueueAndWait(ctx, service, request{priority: priorityService, serviceToCleanUp: service}, a.workers.allBusy)
	switch {
	case result.err != nil && !result.needsBalancer:
		return cloud.ForEvent(result.err)
	case !assign.Wants(service) && a.services.currentSnapshot().needsBalancer(service):
		return errNeededAgain // on nil, the service controller would remove the finalizer and clear the status
	}
	return nil
}

// GetLoadBalancer reports whether the Service might have cloud resources. It makes no API call: the service controller
// only uses it to decide whether to call EnsureLoadBalancerDeleted, which does read the cloud.
func (a *serviceControllerAdapter) GetLoadBalancer(_ context.Context, _ string, service *v1.Service) (*v1.LoadBalancerStatus, bool, error) {
	if !a.mayHaveBalancer(service) {
		return nil, false, nil
	}
	return service.Status.LoadBalancer.DeepCopy(), true, nil
}

// mayHaveBalancer reports whether this controller might have created resources for the Service. For a Service with a
// loadBalancerClass, it ignores the finalizer, which other controllers also use. It checks the load-balancer-settings
// annotation instead, which only this controller writes.
func (a *serviceControllerAdapter) mayHaveBalancer(service *v1.Service) bool {
	if a.states.summary(keyOf(service)).service != nil || service.Annotations[spec.LoadBalancerSettings] != "" {
		return true
	}
	return service.Spec.LoadBalancerClass == nil && (helpers.HasLBFinalizer(service) || assign.Served(service))
}

// GetLoadBalancerName returns kube_service_<cluster>_<namespace>_<name>.
func (a *serviceControllerAdapter) GetLoadBalancerName(_ context.Context, clusterName string, service *v1.Service) string {
	return owner.Cluster{Name: clusterName}.BalancerName(spec.ServiceOf(service))
}

// priorityOf returns priorityService for a new or edited Service, and priorityBackground for an unchanged Service, such
// as one that is synced after a restart.
func (a *serviceControllerAdapter) priorityOf(service *v1.Service) cloud.Priority {
	known := a.states.summary(keyOf(service)).service
	edited := known != nil && spec.Differs(known, service)
	if edited || len(service.Status.LoadBalancer.Ingress) == 0 {
		return priorityService
	}
	return priorityBackground
}

// minResultWait is how long a call from the service controller waits for its result even if all workers are busy.
const minResultWait = 30 * time.Second

// enqueueAndWait enqueues the Service and waits for the result.
//
// allBusy signals that the service controller has no free worker. Once minResultWait has passed, that signal ends the
// wait with errStillInProgress, and the reconcile finishes in the background. Pass nil to wait regardless of the
// workers.
func (a *serviceControllerAdapter) enqueueAndWait(ctx context.Context, service *v1.Service, r request, allBusy <-chan struct{}) taskResult {
	a.startedAt.CompareAndSwap(nil, new(time.Now()))
	done := a.queue.submit(ctx, keyOf(service), r)
	defer a.queue.removeWaiter(keyOf(service), done)
	minWaitOver := time.After(minResultWait)
	var yield <-chan struct{}
	for {
		select {
		case result := <-done:
			return result
		case <-minWaitOver:
			yield = allBusy
		case <-yield:
			return taskResult{err: errStillInProgress}
		case <-a.queue.stopped:
			return taskResult{err: errStopping}
		case <-ctx.Done():
			return taskResult{err: context.Cause(ctx)}
		}
	}
}

// workerCounter counts the service controller's workers that are not waiting in enqueueAndWait. One must stay free to
// add the finalizer to new Services, because a Service gets no load balancer without the finalizer.
type workerCounter struct {
	// allBusy holds a value while no worker is free.
	allBusy chan struct{}

	mu   sync.Mutex
	free int
}

func newWorkerCounter(workers int) *workerCounter {
	return &workerCounter{allBusy: make(chan struct{}, 1), free: workers}
}

func (c *workerCounter) markBusy() { c.adjustFreeCount(-1) }
func (c *workerCounter) markFree() { c.adjustFreeCount(1) }

func (c *workerCounter) adjustFreeCount(n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.free += n
	select {
	case <-c.allBusy:
	default:
	}
	if c.free <= 0 {
		c.allBusy <- struct{}{}
	}
}
