package loadbalancer

import (
	"context"
	"fmt"
	"sync"
	"time"

	"underlay/internal/lists"
	"underlay/internal/poll"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/internal/observe"
	"underlay/pkg/loadbalancer/inventory"
	"underlay/pkg/loadbalancer/tree"
)

const (
	// pendingTimeout is how long a reconcile waits for a PENDING load balancer before it fails.
	// pendingRecheckPeriod is how often the reconcile plans again during that wait, in case other steps can run.
	pendingTimeout       = 20 * time.Minute
	pendingRecheckPeriod = time.Minute
	// editPollPeriod is how often a waiting reconcile checks whether its Service was edited.
	editPollPeriod = 5 * time.Second
)

// waitFunc blocks until a reconcile can continue or ctx is canceled. A reconcile returns it to the queue, which calls
// it without holding a worker.
type waitFunc func(ctx context.Context)

// waitState tracks a reconcile's waits for earlier operations, such as a load balancer that was already PENDING.
type waitState struct {
	// since is when the reconcile began to wait for the pending load balancer. It is reset when a job starts.
	since time.Time
	// err is the error from the last wait, if that wait failed.
	err error
	// These flags make earlierCreateWaitFunc and deleteEventWaitFunc wait at most once per reconcile.
	awaitedCreate, awaitedDeleteEvent bool
}

// pendingTimeoutError means that a load balancer has stayed PENDING for longer than pendingTimeout.
type pendingTimeoutError struct{ id string }

func (e pendingTimeoutError) Error() string {
	return fmt.Sprintf("wait for load balancer %s: it is still being changed after %s", e.id, pendingTimeout)
}

// pendingBalancerID returns the ID of a load balancer that is PENDING or has PENDING child resources, if the reconcile
// must wait for it before running steps or finishing. Otherwise it returns "".
func pendingBalancerID(observed *observe.Observation, steps []step.Step) string {
	if observed.RemovesFloatingIPFirst(steps) {
		return ""
	}
	b := observed.Actual.Balancer
	target := observed.TargetBalancerID(steps)
	removed := len(steps) == 0 && observed.Desired.Gone
	for _, previous := range lists.Pointers(observed.Actual.Former) {
		mayFreeAddress := removed && previous.Provisioning == tree.PendingDelete
		if previous.ID == target || mayFreeAddress {
			b = previous
		}
	}
	switch {
	case b != nil && b.Provisioning.Pending():
		return b.ID
	case observed.Children.Pending > 0 && !observed.Desired.Gone:
		return observed.BalancerID()
	}
	return ""
}

// awaitOctavia releases the reconcile's lock, and makes it wait while the load balancer with this ID or its child
// resources are PENDING. It fails the reconcile after pendingTimeout.
func (c *Controller) awaitOctavia(r *reconcile, observed *observe.Observation, id string) iterationResult {
	pending := &r.pending
	switch {
	case pending.err != nil:
		return failedResult(pending.err)
	case pending.since.IsZero():
		pending.since = time.Now()
	case time.Since(pending.since) >= pendingTimeout:
		return failedResult(pendingTimeoutError{id})
	}
	c.unlockBalancer(r)
	if id == observed.BalancerID() && observed.Children.Pending > 0 {
		return waitResult(c.cancelOnEdit(r.state, func(ctx context.Context) {
			c.inventory.AwaitParts(ctx, observed.Actual.Balancer, pending.since)
		}))
	}
	return waitResult(c.cancelOnEdit(r.state, func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, pendingRecheckPeriod)
		defer cancel()
		_, err := c.inventory.AwaitSince(ctx, id, inventory.Unknown, pending.since)
		if ctx.Err() == nil {
			pending.err = err
			c.inventory.Invalidate() // other clients may have changed more than the status during the wait
		}
	}))
}

// cancelOnEdit returns a waitFunc that runs w, but returns early if the Service is edited. The edit can make the wait
// unnecessary.
func (c *Controller) cancelOnEdit(state *serviceState, w waitFunc) waitFunc {
	if !c.services.recentSnapshot().needsBalancer(state.service()) {
		return w
	}
	isEdited := state.newEditDetector()
	return func(ctx context.Context) {
		ctx, cancel := context.WithCancel(ctx)
		var watching sync.WaitGroup
		watching.Go(func() {
			for poll.Sleep(ctx, editPollPeriod) == nil {
				if isEdited(c.services.recentSnapshot()) {
					cancel()
				}
			}
		})
		w(ctx)
		cancel()
		watching.Wait()
	}
}
