package apply

import (
	"context"
	"errors"
	"fmt"
	"time"

	"underlay/internal/cloud"
	"underlay/internal/poll"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/inventory"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
)

const (
	// cleanUpAttempts and cleanUpPause control the retries for a resource that is busy. For example, a security group
	// cannot be deleted until Octavia has deleted the ports that use it.
	cleanUpAttempts = 10
	cleanUpPause    = 2 * time.Second
)

// CleanUp applies one step to a resource that a deleted cluster left behind, and blocks until Octavia has finished it.
// It is not an error if the resource is already deleted.
//
// balancerID is the load balancer that the step changes, or "". Each attempt waits until that load balancer is not
// PENDING, and then calls the function current to get the step. current receives the load balancer, or nil if there is
// none. It returns a nil step if nothing is left to do.
func (a *Applier) CleanUp(ctx context.Context, balancerID string, current func(*tree.Balancer) (step.Step, error)) error {
	for attempt := 1; ; attempt++ {
		err := a.tryCleanUp(ctx, balancerID, current)
		// A concurrent change (ErrOutdated) is retried only if no load balancer is involved, as in a port update.
		retry := errors.Is(err, cloud.ErrBusy) || errors.Is(err, cloud.ErrAmbiguous) || errors.Is(err, ErrOutdated) && balancerID == ""
		if !retry || attempt == cleanUpAttempts {
			return err
		}
		if poll.Sleep(ctx, cleanUpPause) != nil {
			return cloud.Join(err, context.Cause(ctx))
		}
	}
}

func (a *Applier) tryCleanUp(ctx context.Context, balancerID string, current func(*tree.Balancer) (step.Step, error)) error {
	b, err := a.waitForIdleBalancer(ctx, balancerID)
	if err != nil {
		return err
	}
	s, err := current(b)
	if s == nil || err != nil {
		return err
	}
	result := a.Run(ctx, Job{Actual: &tree.Actual{Balancer: b}, Steps: []step.Step{s}})
	if result.Err != nil || b == nil {
		return cloud.IgnoreNotFound(result.Err)
	}
	if result.Status.Pending() {
		if result.Status, err = a.Inventory.Await(ctx, b.ID, inventory.Unknown); err != nil {
			return err
		}
	}
	switch _, deletes := s.(plan.DeleteLoadBalancer); {
	case result.Status == tree.Failed:
		return fmt.Errorf("load balancer %s went to ERROR", b.ID)
	case deletes && result.Status != tree.Deleted:
		return fmt.Errorf("load balancer %s still exists after its deletion", b.ID)
	}
	return nil
}

// waitForIdleBalancer waits until the load balancer is not in a PENDING state, or ctx ends. It returns the load
// balancer without its child resources, or nil if it does not exist.
func (a *Applier) waitForIdleBalancer(ctx context.Context, id string) (*tree.Balancer, error) {
	if id == "" {
		return nil, nil
	}
	for {
		found, err := a.Cloud.LoadBalancers(ctx, cloudapi.BalancerQuery{ID: id})
		switch {
		case err != nil:
			return nil, fmt.Errorf("read load balancer %s: %w", id, err)
		case len(found) == 0 || found[0].Provisioning == tree.Deleted:
			return nil, nil
		case !found[0].Provisioning.Pending():
			return &found[0], nil
		}
		// Await returns only the status, so the loop reads the load balancer again to get its current tags.
		if _, err := a.Inventory.Await(ctx, id, inventory.Unknown); err != nil {
			return nil, fmt.Errorf("the load balancer is %s: %w", found[0].Provisioning, err)
		}
	}
}
