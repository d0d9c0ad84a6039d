package apply

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"underlay/internal/batch"
	"underlay/internal/cloud"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/inventory"
	"underlay/pkg/loadbalancer/plan"
)

// portWrites bounds how many ports are written at the same time. A port update is Neutron's slow call: more would only
// queue up there, ahead of the routes.
const portWrites = 8

// portWriter combines the waiting changes of one port into one write: every Service has a group on the port of every
// node. The zero value is ready to use.
type portWriter struct {
	start   sync.Once
	batches *batch.Keyed[string, portChange]
}

// portChange is what one Service wants of a port.
type portChange struct {
	plan.SetPortGroups
	// added is the id of the group that Add stands for.
	added string
	// withdrawn is closed when the Service no longer waits.
	withdrawn <-chan struct{}
}

// furtherPorts returns the next steps that do to other ports what the last step did to one. They depend on no other, and
// that one has shown that the cloud accepts such a write.
func (r *run) furtherPorts() []step.Step {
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

// applyPorts applies the steps of furtherPorts at the same time.
func (r *run) applyPorts(ctx context.Context, steps []step.Step) {
	errs := make([]error, len(steps))
	var writing sync.WaitGroup
	for i, s := range steps {
		writing.Go(func() { errs[i] = r.guarded(ctx, s, false) })
	}
	writing.Wait()
	for i, s := range steps {
		r.note(ctx, s, errs[i])
	}
}

// setPortGroups removes groups from a port and adds one, in one call with what other Services want of that port.
func (r *run) setPortGroups(ctx context.Context, s plan.SetPortGroups) error {
	r.ports.start.Do(func() { r.ports.batches = batch.NewKeyed(r.commitPort, batch.Parallel(portWrites)) })
	change := portChange{SetPortGroups: s, withdrawn: ctx.Done()}
	if s.Add != nil {
		change.added = r.groupID(*s.Add)
	}
	return r.ports.batches.Do(ctx, s.PortID, change)
}

// commitPort writes one batch. It gives up when no Service waits any more, so that a process that stops sends nothing.
func (a *Applier) commitPort(ctx context.Context, portID string, changes []portChange) []error {
	ctx, cancel := context.WithCancel(cloud.WithPriority(ctx, cloud.Urgent, nil)) // a change of pods may wait for it
	defer cancel()
	go func() {
		for _, change := range changes {
			select {
			case <-change.withdrawn:
			case <-ctx.Done():
			}
		}
		cancel()
	}()
	return a.writeInParts(ctx, portID, changes)
}

// writeInParts returns the error of each change. It halves what Neutron refuses, so that the group of one Service keeps
// no other from the port.
func (a *Applier) writeInParts(ctx context.Context, portID string, changes []portChange) []error {
	err := a.writePort(ctx, portID, changes)
	contentRefused := errors.Is(err, cloud.ErrInvalid) || errors.Is(err, cloud.ErrQuota)
	if !contentRefused || len(changes) == 1 {
		return slices.Repeat([]error{err}, len(changes))
	}
	half := len(changes) / 2
	return append(a.writeInParts(ctx, portID, changes[:half]), a.writeInParts(ctx, portID, changes[half:])...)
}

// writePort applies changes to the port's latest known state, with one call. A 404 means that either the port or a group
// in the list is gone, since Neutron looks up the groups first; reading the cloud again shows which
// (neutron/db/securitygroups_db.py, _get_security_groups_on_port).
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
		groups = change.Groups(change.added)
	}
	err = a.Cloud.SetPortGroups(ctx, portID, revision, groups)
	if errors.Is(err, cloud.ErrNotFound) {
		return fmt.Errorf("port %s or one of its security groups no longer exists: %w", portID, ErrOutdated)
	}
	return err
}
