package apply

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"underlay/internal/batch"
	"underlay/internal/cloud"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/inventory"
	"underlay/pkg/loadbalancer/plan"
)

// maxConcurrentPortWrites limits how many ports are updated at the same time. Port updates are slow in Neutron, so
// additional calls would only queue up there and delay the calls of the route controller.
const maxConcurrentPortWrites = 8

// maxRemovalDelay is how long the removal of a member waits for an update of its substitute's port.
const maxRemovalDelay = 5 * time.Second

// ErrRemovalFirst means that an update of a substitute's port was given up, so that members can be removed first.
var ErrRemovalFirst = errors.New("Neutron is slow, so members are removed before their substitutes are added") //nolint:staticcheck // starts with a proper noun

// portWriter combines the pending changes of one Neutron port into one write. Such changes often coincide, because
// every Service has a security group on the port of every node. The zero value is ready to use.
type portWriter struct {
	start   sync.Once
	batches *batch.Keyed[string, portChange]
}

// portChange is the change that one Service requests to the security groups of a port.
type portChange struct {
	plan.SetPortGroups
	// addedGroupID is the resolved ID of the security group that SetPortGroups.Add refers to.
	addedGroupID string
	// canceled is closed when the caller no longer waits for the result.
	canceled <-chan struct{}
}

// parallelPortSteps returns the next SetPortGroups steps if they can run in parallel. That is the case if the step just
// completed was a SetPortGroups step of the same kind (one that adds a group, or one that only removes groups). The
// first port is thus updated alone, which tests whether Neutron accepts the change.
func (r *jobRun) parallelPortSteps() []step.Step {
	done := len(r.result.Done)
	if done == 0 {
		return nil
	}
	last, ok := r.Steps[done-1].(plan.SetPortGroups)
	if !ok {
		return nil
	}
	end := done
	for ; end < len(r.Steps); end++ {
		if next, ok := r.Steps[end].(plan.SetPortGroups); !ok || (next.Add == nil) != (last.Add == nil) {
			break
		}
	}
	return r.Steps[done:end]
}

// applyPortSteps applies SetPortGroups steps concurrently, and records their results in order.
func (r *jobRun) applyPortSteps(ctx context.Context, steps []step.Step) {
	errs := make([]error, len(steps))
	var writing sync.WaitGroup
	for i, s := range steps {
		writing.Go(func() { errs[i] = r.applyWithGuard(ctx, s, false) })
	}
	writing.Wait()
	for i, s := range steps {
		r.recordStepResult(ctx, s, errs[i])
	}
}

// setPortGroups updates the security groups of a port. The update is batched with the changes that other Services
// request for the same port.
func (r *jobRun) setPortGroups(ctx context.Context, s plan.SetPortGroups) error {
	r.ports.start.Do(func() { r.ports.batches = batch.NewKeyed(r.commitPortBatch, batch.Parallel(maxConcurrentPortWrites)) })
	if s.BeforeJoining && plan.DelaysRemoval(r.Steps) {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, maxRemovalDelay, ErrRemovalFirst)
		defer cancel()
	}
	change := portChange{SetPortGroups: s, canceled: ctx.Done()}
	if s.Add != nil {
		change.addedGroupID = r.groupID(*s.Add)
	}
	return r.ports.batches.Do(ctx, s.PortID, change)
}

// commitPortBatch writes one batch of changes to a port. The write is canceled once all callers of setPortGroups have
// stopped waiting for it, so that a process that is shutting down sends no more requests.
func (a *Applier) commitPortBatch(ctx context.Context, portID string, changes []portChange) []error {
	// Use a high priority, because adding new pods to a pool might have to wait for this write.
	ctx, cancel := context.WithCancel(cloud.WithPriority(ctx, cloud.Urgent, nil))
	defer cancel()
	go func() {
		for _, change := range changes {
			select {
			case <-change.canceled:
			case <-ctx.Done():
			}
		}
		cancel()
	}()
	return a.writePortOrBisect(ctx, portID, changes)
}

// writePortOrBisect writes the changes to a port and returns an error for each change. If Neutron rejects the batch, each
// half is retried, so that one Service's rejected security group does not block the groups of other Services.
func (a *Applier) writePortOrBisect(ctx context.Context, portID string, changes []portChange) []error {
	err := a.writePort(ctx, portID, changes)
	contentRejected := errors.Is(err, cloud.ErrInvalid) || errors.Is(err, cloud.ErrQuota)
	if !contentRejected || len(changes) == 1 {
		return slices.Repeat([]error{err}, len(changes))
	}
	half := len(changes) / 2
	return append(a.writePortOrBisect(ctx, portID, changes[:half]), a.writePortOrBisect(ctx, portID, changes[half:])...)
}

// writePort applies changes to the port's latest known state, with one call. On a 404 it returns ErrOutdated, so that
// the caller reads the cloud again. A 404 does not prove that the port is gone: Neutron also returns it if one of the
// security groups is (neutron/db/securitygroups_db.py, _get_security_groups_on_port).
func (a *Applier) writePort(ctx context.Context, portID string, changes []portChange) error {
	listed, err := a.Inventory.Ports(ctx, inventory.AnyAge, []string{portID}, nil)
	if err != nil {
		return err
	}
	newest := slices.MaxFunc(changes, func(x, y portChange) int { return x.Revision - y.Revision })
	groups, revision := newest.GroupIDs, newest.Revision
	if len(listed) > 0 && listed[0].Revision > revision {
		groups, revision = listed[0].SecurityGroupIDs, listed[0].Revision
	}
	for _, change := range changes {
		change.GroupIDs = groups
		groups = change.Groups(change.addedGroupID)
	}
	err = a.Cloud.SetPortGroups(ctx, portID, revision, groups)
	if errors.Is(err, cloud.ErrNotFound) {
		return fmt.Errorf("port %s or one of its security groups no longer exists: %w", portID, ErrOutdated)
	}
	return err
}
