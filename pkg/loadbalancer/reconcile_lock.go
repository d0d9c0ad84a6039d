package loadbalancer

import (
	"context"
	"slices"
	"sync"

	"underlay/pkg/loadbalancer/spec"
)

// balancerLocks orders the Services that share a load balancer. Octavia takes one change at a time, and each Service has to plan
// from what the others have written. A Service gives up its turn when Octavia does not finish its change. The zero value
// is ready to use.
type balancerLocks struct {
	mu         sync.Mutex
	byBalancer map[string][]*lockRequest
}

// lockRequest is the place of one Service.
type lockRequest struct {
	service, balancer string
	// acquired is closed when no other Service is ahead.
	acquired chan struct{}
}

// balancerID is "" for nil.
func (t *lockRequest) balancerID() string {
	if t == nil {
		return ""
	}
	return t.balancer
}

// enqueue adds a Service after all others, and returns those too.
func (t *balancerLocks) enqueue(service, balancer string) (own *lockRequest, ahead []*lockRequest) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byBalancer == nil {
		t.byBalancer = map[string][]*lockRequest{}
	}
	own = &lockRequest{service: service, balancer: balancer, acquired: make(chan struct{})}
	ahead = slices.Clone(t.byBalancer[balancer])
	if len(ahead) == 0 {
		close(own.acquired)
	}
	t.byBalancer[balancer] = append(t.byBalancer[balancer], own)
	return own, ahead
}

func (t *balancerLocks) release(own *lockRequest) {
	t.mu.Lock()
	defer t.mu.Unlock()
	at := slices.Index(t.byBalancer[own.balancer], own)
	rest := slices.Delete(t.byBalancer[own.balancer], at, at+1)
	t.byBalancer[own.balancer] = rest
	switch {
	case len(rest) == 0:
		delete(t.byBalancer, own.balancer)
	case at == 0:
		close(rest[0].acquired)
	}
}

// lockBalancer gives a reconcile without a turn that of a load balancer ("": none). It returns the wait for the Services
// that are ahead; nil if there is none.
func (c *Controller) lockBalancer(r *reconcile, id string) wait {
	if r.lock != nil || id == "" {
		return nil
	}
	var ahead []*lockRequest
	r.lock, ahead = c.locks.enqueue(keyOf(r.state.service), id)
	if len(ahead) == 0 {
		return nil
	}
	priority := r.request.priority
	if spec.UsesPodMembers(r.state.service) {
		priority = min(priority, forService) // its pods may change while it waits
	}
	for _, other := range ahead {
		c.queue.raise(other.service, priority)
	}
	return c.unlessEdited(r.state, func(ctx context.Context) {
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
