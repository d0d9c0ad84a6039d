package loadbalancer

import (
	"context"
	"slices"
	"sync"

	"underlay/pkg/loadbalancer/spec"
)

// balancerLocks has a FIFO lock for each load balancer, so that the Services that share one reconcile one at a time.
// Octavia accepts one change at a time, and each Service's plan must account for the other Services' writes. Between
// jobs, a Service releases the lock while it waits for a PENDING load balancer. The zero value is ready to use.
type balancerLocks struct {
	mu         sync.Mutex
	byBalancer map[string][]*lockRequest
}

// lockRequest represents a Service that holds or waits for a load balancer's lock.
type lockRequest struct {
	service, balancer string
	// acquired is closed when the Service gets the lock.
	acquired chan struct{}
}

func (l *lockRequest) balancerID() string {
	if l == nil {
		return ""
	}
	return l.balancer
}

// enqueue requests the load balancer's lock for a Service. It returns the new request and the requests ahead of it.
func (l *balancerLocks) enqueue(service, balancer string) (req *lockRequest, ahead []*lockRequest) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.byBalancer == nil {
		l.byBalancer = map[string][]*lockRequest{}
	}
	req = &lockRequest{service: service, balancer: balancer, acquired: make(chan struct{})}
	ahead = slices.Clone(l.byBalancer[balancer])
	if len(ahead) == 0 {
		close(req.acquired)
	}
	l.byBalancer[balancer] = append(l.byBalancer[balancer], req)
	return req, ahead
}

func (l *balancerLocks) release(req *lockRequest) {
	l.mu.Lock()
	defer l.mu.Unlock()
	at := slices.Index(l.byBalancer[req.balancer], req)
	rest := slices.Delete(l.byBalancer[req.balancer], at, at+1)
	l.byBalancer[req.balancer] = rest
	switch {
	case len(rest) == 0:
		delete(l.byBalancer, req.balancer)
	case at == 0:
		close(rest[0].acquired)
	}
}

// lockBalancer requests the lock of a load balancer. It returns a function that waits for the lock, or nil if there is
// no need to wait. A reconcile holds at most one lock, so lockBalancer does nothing if r already has one.
func (c *Controller) lockBalancer(r *reconcile, id string) waitFunc {
	if r.lock != nil || id == "" {
		return nil
	}
	var ahead []*lockRequest
	r.lock, ahead = c.locks.enqueue(keyOf(r.state.service()), id)
	if len(ahead) == 0 {
		return nil
	}
	priority := r.request.priority
	if spec.UsesPodMembers(r.state.service()) {
		priority = min(priority, priorityService) // pods may change during the wait, and their members must be updated quickly
	}
	// Raise the priority of the Services ahead, so that this Service does not wait behind less urgent work.
	for _, other := range ahead {
		c.queue.raisePriority(other.service, priority)
	}
	return c.cancelOnEdit(r.state, func(ctx context.Context) {
		select {
		case <-r.lock.acquired:
		case <-ctx.Done():
			c.unlockBalancer(r)
		}
	})
}

func (c *Controller) unlockBalancer(r *reconcile) {
	if r.lock != nil {
		c.locks.release(r.lock)
		r.lock = nil
	}
}
