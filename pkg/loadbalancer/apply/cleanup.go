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
	// cleanUpAttempts limits how often a clean-up step is tried on an object that is in use or changing: a security
	// group stays in use until Octavia has deleted its ports. cleanUpPause is the time between attempts.
	cleanUpAttempts = 10
	cleanUpPause    = 2 * time.Second
)

// CleanUp applies one step on what a cluster left behind, and returns when Octavia has finished it. An
// object that is deleted already is no error.
//
// balancerID is the load balancer that the step belongs to, or "". Before each attempt, current gets
// that load balancer as it is when Octavia is not changing it, nil if there is none. It returns the step
// to apply, nil if that is done already.
func (a *Applier) CleanUp(ctx context.Context, balancerID string, current func(*tree.Balancer) (step.Step, error)) error {
	for attempt := 1; ; attempt++ {
		err := a.tryCleanUp(ctx, balancerID, current)
		// A port that has changed is tried again; a load balancer that went to ERROR is not.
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
	b, err := a.settledBalancer(ctx, balancerID)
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

// settledBalancer reads a load balancer, without its parts, when it is not PENDING; nil if there is none.
// It waits until ctx ends at most.
func (a *Applier) settledBalancer(ctx context.Context, id string) (*tree.Balancer, error) {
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
		// The poller reads statuses only, so the load balancer is read again for its tags.
		if _, err := a.Inventory.Await(ctx, id, inventory.Unknown); err != nil {
			return nil, fmt.Errorf("the load balancer is %s: %w", found[0].Provisioning, err)
		}
	}
}
