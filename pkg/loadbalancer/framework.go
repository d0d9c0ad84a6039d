package loadbalancer

import (
	"context"
	"errors"
	"fmt"
	"sync"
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
	// errStopping ends all waits when the process stops.
	errStopping = errors.New("the controller manager is stopping; the next leader will continue")
	// errUnfinished ends a call whose worker other Services need.
	errUnfinished = errors.New("OpenStack is still processing the change")
	// errWantedAgain ends a deletion that the Service has taken back.
	errWantedAgain = errors.New("the Service needs its load balancer again")
)

// EnsureLoadBalancer returns when the cloud has applied everything that the Service asks for, or with what it has not.
// With ImplementedElsewhere the framework reports nothing, and the Controller writes the status when there is one.
func (c *Controller) EnsureLoadBalancer(ctx context.Context, _ string, service *v1.Service, _ []*v1.Node) (_ *v1.LoadBalancerStatus, err error) {
	if service.Spec.LoadBalancerClass != nil {
		return nil, cloudprovider.ImplementedElsewhere
	}
	defer signals.Measure("loadbalancer_ensure")(&err)
	c.callers.enter()
	defer c.callers.leave()
	result := c.await(ctx, service, request{priority: c.priorityOf(service), admitted: true}, c.callers.crowded)
	switch {
	case errors.Is(result.err, errUnfinished):
		return nil, cloudprovider.ImplementedElsewhere
	case result.err != nil:
		return nil, cloud.ForEvent(fmt.Errorf("ensure load balancer of Service %s: %w", keyOf(service), result.err))
	case result.status == nil || result.service.UID != service.UID:
		return nil, cloudprovider.ImplementedElsewhere // the Service waits for the first nodes, or was deleted meanwhile
	}
	return result.status, nil
}

// UpdateLoadBalancer returns when the members follow the nodes. This blocks the framework's only node worker, so
// NodeHandler queues later node changes itself.
func (c *Controller) UpdateLoadBalancer(ctx context.Context, _ string, service *v1.Service, _ []*v1.Node) (err error) {
	if service.Spec.LoadBalancerClass != nil {
		return cloudprovider.ImplementedElsewhere
	}
	defer signals.Measure("loadbalancer_update")(&err)
	// The framework's first calls wait for further node changes, as NodeHandler does.
	if last := c.lastUpdate.Load(); last == nil || time.Since(*last) > debounce {
		if err := poll.Sleep(ctx, debounce); err != nil {
			return err
		}
	}
	result := c.await(ctx, service, request{priority: forAll}, nil)
	c.lastUpdate.Store(new(time.Now()))
	switch {
	case result.reported:
		return cloudprovider.ImplementedElsewhere
	case result.err != nil:
		return cloud.ForEvent(fmt.Errorf("update load balancer of Service %s: %w", keyOf(service), result.err))
	}
	return nil
}

// EnsureLoadBalancerDeleted returns nil when all cloud objects of the Service are deleted, except those that it is
// configured to keep. Nothing is deleted for a Service that was not seen to end.
func (c *Controller) EnsureLoadBalancerDeleted(ctx context.Context, _ string, service *v1.Service) (err error) {
	if service.Spec.LoadBalancerClass != nil && !c.mayHaveBalancer(service) {
		return cloudprovider.ImplementedElsewhere
	}
	defer signals.Measure("loadbalancer_delete")(&err)
	c.callers.enter()
	defer c.callers.leave()
	result := c.await(ctx, service, request{priority: forService, leaving: service}, c.callers.crowded)
	switch {
	case result.err != nil && !result.serving:
		return cloud.ForEvent(fmt.Errorf("delete load balancer of Service %s: %w", keyOf(service), result.err))
	case !assign.Wants(service) && c.services.now().wants(service):
		return errWantedAgain // after nil, the framework would take the finalizer and the status
	}
	return nil
}

// GetLoadBalancer reports whether the cloud may have anything of the Service, without a call. The framework asks before
// it deletes, and EnsureLoadBalancerDeleted finds out.
func (c *Controller) GetLoadBalancer(_ context.Context, _ string, service *v1.Service) (*v1.LoadBalancerStatus, bool, error) {
	if !c.mayHaveBalancer(service) {
		return nil, false, nil
	}
	return service.Status.LoadBalancer.DeepCopy(), true, nil
}

// mayHaveBalancer reports whether this controller may have served the Service. Controllers of other classes use the
// finalizer, too, but not our record of settings.
func (c *Controller) mayHaveBalancer(service *v1.Service) bool {
	if c.states.summary(keyOf(service)).service != nil || service.Annotations[spec.LoadBalancerSettings] != "" {
		return true
	}
	return service.Spec.LoadBalancerClass == nil && (helpers.HasLBFinalizer(service) || assign.Served(service))
}

// GetLoadBalancerName is the generated name.
func (c *Controller) GetLoadBalancerName(_ context.Context, clusterName string, service *v1.Service) string {
	return owner.Cluster{Name: clusterName}.BalancerName(spec.ServiceOf(service))
}

// priorityOf tells a Service that is new or edited from one that the framework only repeats, as after a start.
func (c *Controller) priorityOf(service *v1.Service) cloud.Priority {
	known := c.states.summary(keyOf(service)).service
	edited := known != nil && spec.Differs(known, service)
	if edited || len(service.Status.LoadBalancer.Ingress) == 0 {
		return forService
	}
	return forAll
}

// patience is how long a call of the framework waits for its result even if no other worker is free.
const patience = 30 * time.Second

// await is a call of the framework: it adds the Service, and waits for a reconcile that begins after that. A signal on
// crowded (nil: none) ends a long wait with errUnfinished. The reconcile then goes on, and reports by itself.
func (c *Controller) await(ctx context.Context, service *v1.Service, r request, crowded <-chan struct{}) result {
	c.started.CompareAndSwap(nil, new(time.Now()))
	done := c.queue.ask(ctx, keyOf(service), r)
	defer c.queue.withdraw(keyOf(service), done)
	long := time.After(patience)
	var giveWay <-chan struct{}
	for {
		select {
		case result := <-done:
			return result
		case <-long:
			giveWay = crowded
		case <-giveWay:
			return result{err: errUnfinished}
		case <-c.queue.stopped:
			return result{err: errStopping}
		case <-ctx.Done():
			return result{err: context.Cause(ctx)}
		}
	}
}

// callers counts the framework's workers that wait for a result. A new Service needs a free one for its finalizer.
type callers struct {
	// crowded has a signal while none is free.
	crowded chan struct{}

	mu   sync.Mutex
	free int
}

func newCallers(workers int) *callers {
	return &callers{crowded: make(chan struct{}, 1), free: workers}
}

func (c *callers) enter() { c.addFree(-1) }
func (c *callers) leave() { c.addFree(1) }

func (c *callers) addFree(n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.free += n
	select {
	case <-c.crowded:
	default:
	}
	if c.free <= 0 {
		c.crowded <- struct{}{}
	}
}
