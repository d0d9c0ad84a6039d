package loadbalancer

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	"k8s.io/cloud-provider/api"
	"k8s.io/klog/v2"

	"underlay/internal/cloud"
	"underlay/internal/poll"
	"underlay/pkg/loadbalancer/spec"
)

// podDebounce is how long pod changes are batched: Octavia applies one change to a load balancer at a time, and each
// takes seconds.
const podDebounce = 500 * time.Millisecond

// changedPods are the Services whose pods changed since the last call of take.
type changedPods struct {
	mu       sync.Mutex
	services map[string]bool // by "namespace/name"
	wake     chan struct{}   // holds one while there are any
}

func newChangedPods() *changedPods {
	return &changedPods{services: map[string]bool{}, wake: make(chan struct{}, 1)}
}

func (m *changedPods) take() map[string]bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	all := m.services
	m.services = map[string]bool{}
	return all
}

// EndpointsChanged schedules an update of a Service's members, if they are pods. It does not block.
func (c *Controller) EndpointsChanged(namespace, name string) {
	c.changedPods.mu.Lock()
	c.changedPods.services[namespace+"/"+name] = true
	c.changedPods.mu.Unlock()
	select {
	case c.changedPods.wake <- struct{}{}:
	default: // a wake-up is already pending
	}
}

// watchPodChanges updates the members of Services whose pods changed, until ctx ends.
func (c *Controller) watchPodChanges(ctx context.Context) {
	for {
		select {
		case <-c.changedPods.wake:
		case <-ctx.Done():
			return
		}
		if poll.Sleep(ctx, podDebounce) != nil {
			return
		}
		moved := c.changedPods.take()
		for _, service := range c.loadBalancerServices() {
			if !moved[service.Namespace+"/"+service.Name] || !spec.UsesPodMembers(service) {
				continue
			}
			c.repairing.Go(func() { c.syncPods(ctx, service) })
		}
	}
}

// syncPods updates the members of one Service after a change of its pods.
func (c *Controller) syncPods(ctx context.Context, service *v1.Service) {
	cluster, err := c.cluster(ctx, c.options.ClusterName)
	if err == nil {
		s := newServiceInfo(cluster, service, nil)
		if c.locks.Contended(s.key()) {
			return // that caller reads the current pods
		}
		err = c.updateServed(ctx, s)
	}
	if err != nil {
		c.gates.Synced(service.Namespace, service.Name, err)
	}
	switch {
	case err == nil || ctx.Err() != nil:
		return
	case errors.As(err, new(*api.RetryError)):
		return // it is in backoff
	case len(spec.Problems(err)) > 0 && !errors.As(err, new(*cloud.Error)):
		return // an event has told the user
	}
	klog.FromContext(ctx).Error(err, "Cannot update the members after a change of pods; starting a resync", "service", service.Namespace+"/"+service.Name)
	c.triggerResync()
}

// updateServed is update for a Service that may be a new one.
func (c *Controller) updateServed(ctx context.Context, s *serviceInfo) error {
	release, err := c.locks.Lock(ctx, s.key())
	if err != nil {
		return err
	}
	defer release()
	if _, known := c.states.actual(s); !known && !s.everServed() {
		return nil // the framework handles creation
	}
	return c.updateLocked(ctx, s)
}

// requeue reconciles a Service again later, after the others.
func (c *Controller) requeue(s *serviceInfo) {
	if spec.UsesPodMembers(s.service) {
		c.EndpointsChanged(s.owner.Namespace, s.owner.Name)
		return
	}
	c.triggerResync()
}

// refreshPods reads the current pods, where they are members.
func (c *Controller) refreshPods(ctx context.Context, s *serviceInfo) {
	s.endpoints, s.endpointsErr = nil, nil
	if c.options.Endpoints == nil || !spec.UsesPodMembers(s.service) {
		return
	}
	s.nodes = c.listNodes() // a pod may run on any node
	if s.endpoints, s.endpointsErr = c.options.Endpoints(ctx, s.service); s.endpointsErr != nil {
		s.endpointsErr = fmt.Errorf("find the pods, which are the members where a port has no NodePort: %w", s.endpointsErr)
	}
}

// podFingerprints are the fields of EndpointSlices that members depend on.
func podFingerprints(all []*discovery.EndpointSlice) []discovery.EndpointSlice {
	prints := make([]discovery.EndpointSlice, 0, len(all))
	for _, s := range all {
		prints = append(prints, discovery.EndpointSlice{AddressType: s.AddressType, Ports: s.Ports, Endpoints: s.Endpoints})
	}
	return prints
}
