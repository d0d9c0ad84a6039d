package inventory

import (
	"context"
	"errors"
	"fmt"
	"time"

	"k8s.io/klog/v2"

	"underlay/internal/cloud"
	"underlay/internal/poll"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/tree"
)

// Work is the kind of operation that a load balancer is busy with. The poller learns how long each kind takes in this
// cloud.
type Work = poll.OperationKind

// These are the operations that a caller can wait for.
const (
	Create   Work = "create"
	Change   Work = "change"
	Delete   Work = "delete"
	Failover Work = "failover"
	// UrgentChange is a Change whose end must be noticed within seconds, even if many changes are in progress.
	UrgentChange Work = "urgent change"
	// Unknown is an operation whose start time is unknown, for example because another process started it.
	Unknown Work = ""
)

func (i *Inventory) newPoller() *poll.Poller[tree.Balancer] {
	return poll.New(poll.Source[tree.Balancer]{
		Name:   "load balancer",
		Read:   i.readStatuses,
		Queued: Change,
		Urgent: UrgentChange,
		Prompt: Create,
		Retried: func(ctx context.Context, err error) {
			klog.FromContext(ctx).V(2).Info("Polling load balancers failed; will retry", "err", err)
		},
		Typical: func(kind Work, b tree.Balancer, gone bool) bool {
			if kind == Delete {
				return gone
			}
			return b.Provisioning == tree.Active
		},
	})
}

// Await waits until a load balancer is no longer in a PENDING state, and returns its provisioning status. It returns
// tree.Deleted if the load balancer no longer exists. All callers share one poller.
func (i *Inventory) Await(ctx context.Context, id string, kind Work) (tree.Provisioning, error) {
	return i.AwaitSince(ctx, id, kind, time.Now())
}

// AwaitSince is like Await, for an operation that started at the earlier time began.
func (i *Inventory) AwaitSince(ctx context.Context, id string, kind Work, began time.Time) (tree.Provisioning, error) {
	if createdAt, creating := i.creatingSince(id); creating && (kind == Create || kind == Unknown) {
		kind, began = Create, createdAt
	}
	polled, err := i.poller.AwaitSince(ctx, id, kind, began, func(b tree.Balancer) bool { return !b.Provisioning.Pending() })
	switch {
	case errors.Is(err, cloud.ErrNotFound):
		i.balancers.Remove(id)
		i.mu.Lock()
		i.entry(id).deleted = kind == Delete
		i.mu.Unlock()
		return tree.Deleted, nil
	case polled.Provisioning == "": // No poll has succeeded, so the status is unknown.
		i.balancers.Invalidate()
	default:
		i.recordPollResult(&polled, kind)
	}
	return polled.Provisioning, err
}

// creatingSince returns when this process created a load balancer, and whether that was last seen in PENDING_CREATE.
// A wait for the creation counts from that time, even if the caller has done other work since or has waited before.
func (i *Inventory) creatingSince(id string) (createdAt time.Time, creating bool) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if e := i.entries[id]; e != nil {
		return e.firstSeen, e.creating
	}
	return time.Time{}, false
}

// recordPollResult copies the polled provisioning status, operating status and updated_at of a load balancer into the
// cached list. kind is the operation that the caller waited for.
func (i *Inventory) recordPollResult(polled *tree.Balancer, kind Work) {
	if !i.recordUpdatedAt(polled, time.Time{}) {
		i.balancers.Invalidate() // The poll result is older than the cached list, or Octavia's clock was set back.
		return
	}
	if kind == Create && polled.Provisioning == tree.Active {
		i.mu.Lock()
		i.entry(polled.ID).firstActiveAt = polled.UpdatedAt
		i.mu.Unlock()
	}
	i.balancers.edit(polled.ID, func(b *tree.Balancer) {
		if b.UpdatedAt <= polled.UpdatedAt {
			b.Provisioning = polled.Provisioning
			b.Operating = polled.Operating
			b.UpdatedAt = polled.UpdatedAt
		}
	})
}

// readStatuses reads the statuses of the load balancers with one list call, and passes each to report. A single load
// balancer, or one in another project, is read by ID.
func (i *Inventory) readStatuses(ctx context.Context, ids []string, report func(string, tree.Balancer, error)) error {
	listed := map[string]tree.Balancer{}
	if len(ids) > 1 {
		all, err := i.cloud.LoadBalancers(ctx, cloudapi.BalancerQuery{StatusOnly: true})
		if err != nil {
			return err
		}
		for _, b := range all {
			listed[b.ID] = b
		}
	}
	// Neutron detaches the floating IPs of a deleted VIP port. They are invalidated before any waiter continues, so that
	// all waiters of this poll share the next list.
	var gone []string
	defer func() {
		if len(gone) > 0 {
			i.FloatingIPs.Invalidate()
		}
		for _, id := range gone {
			report(id, tree.Balancer{}, fmt.Errorf("load balancer %s: %w", id, cloud.ErrNotFound))
		}
	}()
	for _, id := range ids {
		b, found := listed[id]
		if !found && (len(ids) == 1 || i.inOtherProject(id)) {
			one, err := i.cloud.LoadBalancers(ctx, cloudapi.BalancerQuery{ID: id, StatusOnly: true})
			if err != nil {
				return err
			}
			if found = len(one) > 0; found {
				b = one[0]
			}
		}
		if !found || b.Provisioning == tree.Deleted {
			gone = append(gone, id)
			continue
		}
		report(id, b, nil)
	}
	return nil
}
