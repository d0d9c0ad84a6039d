package loadbalancer

import (
	"context"
	"fmt"
	"sync"
	"time"

	"underlay/internal/lists"
	"underlay/internal/poll"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/inventory"
	"underlay/pkg/loadbalancer/tree"
)

const (
	// waitLimit is how long a load balancer may stay PENDING until the Service is told. After each waitSlice the
	// reconcile looks whether something else can be done.
	waitLimit = 20 * time.Minute
	waitSlice = time.Minute
	// editPeriod is how often a wait looks whether its Service was edited.
	editPeriod = 5 * time.Second
)

// wait returns when a reconcile can go on, or ctx ends. A reconcile returns it to the queue, which calls it without
// holding a worker.
type wait func(ctx context.Context)

// pending is what a reconcile knows of its waits for work that none of its jobs is waiting for.
type pending struct {
	// since is when the load balancer was first seen busy; zero while it is not.
	since time.Time
	// err is why the last wait could not read the cloud.
	err error
	// awaitedCreate and awaitedHandler: see earlierCreate and awaitHandler.
	awaitedCreate, awaitedHandler bool
}

// stuckError says that Octavia does not finish a change of a load balancer.
type stuckError struct{ id string }

func (e stuckError) Error() string {
	return fmt.Sprintf("wait for load balancer %s: it is still being changed after %s", e.id, waitLimit)
}

// busyBalancer returns the id of the load balancer that Octavia has to finish before the steps, or before the end of a
// reconcile without steps; "" for none. A floating IP is removed without a wait.
func (observed *observation) busyBalancer(steps []step.Step) string {
	if observed.closesFirst(steps) {
		return ""
	}
	b := observed.actual.Balancer
	target := observed.targetOf(steps)
	removed := len(steps) == 0 && observed.desired.Gone
	for _, former := range lists.Pointers(observed.actual.Former) {
		mayFreeAddress := removed && former.Provisioning == tree.PendingDelete
		if former.ID == target || mayFreeAddress {
			b = former
		}
	}
	switch {
	case b != nil && b.Provisioning.Pending():
		return b.ID
	case observed.parts.Pending > 0 && !observed.desired.Gone:
		return observed.balancerID()
	}
	return ""
}

// awaitOctavia ends a round with the wait for a load balancer that is PENDING, or has unfinished parts.
func (c *Controller) awaitOctavia(r *reconcile, observed *observation, id string) iterationResult {
	pending := &r.pending
	switch {
	case pending.err != nil:
		return failed(pending.err)
	case pending.since.IsZero():
		pending.since = time.Now()
	case time.Since(pending.since) >= waitLimit:
		return failed(stuckError{id})
	}
	c.unlockBalancer(r)
	if id == observed.balancerID() && observed.parts.Pending > 0 {
		return waitingFor(c.unlessEdited(r.state, func(ctx context.Context) {
			c.inventory.AwaitParts(ctx, observed.actual.Balancer, pending.since)
		}))
	}
	return waitingFor(c.unlessEdited(r.state, func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, waitSlice)
		defer cancel()
		_, err := c.inventory.AwaitSince(ctx, id, inventory.Unknown, pending.since)
		if ctx.Err() == nil {
			pending.err = err
			c.inventory.Invalidate() // others may have changed more than its status
		}
	}))
}

// unlessEdited returns a wait that also ends when the Service is edited: the next plan may not need the load balancer.
func (c *Controller) unlessEdited(state *serviceState, w wait) wait {
	if !c.services.recent().wants(state.service) {
		return w
	}
	isEdited := state.editCheck()
	return func(ctx context.Context) {
		ctx, cancel := context.WithCancel(ctx)
		var watching sync.WaitGroup
		watching.Go(func() {
			for poll.Sleep(ctx, editPeriod) == nil {
				if isEdited(c.services.recent()) {
					cancel()
				}
			}
		})
		w(ctx)
		cancel()
		watching.Wait()
	}
}
