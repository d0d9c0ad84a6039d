package apply

import (
	"context"
	"errors"
	"slices"

	"k8s.io/klog/v2"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
)

// ovnMembersByPool holds the last known members of an ovn load balancer by pool ID, so that only the changed members
// need to be written. A batch update is slow with ovn: it takes a second or more per member, changed or not, and
// removes members last (ovn_octavia_provider/driver.py, member_batch_update).
type ovnMembersByPool map[string][]tree.Member

// newOVNMembersByPool returns the members of b by pool ID. The result is empty if b is nil or its provider is not ovn.
func newOVNMembersByPool(b *tree.Balancer) ovnMembersByPool {
	pools := ovnMembersByPool{}
	if b != nil && b.Provider == tree.OVN {
		for _, pool := range b.AllPools() {
			pools[pool.ID] = pool.Members
		}
	}
	return pools
}

// stayingIfActive returns the members that stay in the pool, or nil unless all of them are ACTIVE. Any other might be
// missing in OVN, and only a batch update restores it there.
func (p ovnMembersByPool) stayingIfActive(s *plan.SetMembers) []tree.Member {
	staying := lists.Filter(p[s.Pool.ID], matchesAnyMember(s.Members))
	if slices.ContainsFunc(staying, func(m tree.Member) bool { return m.Provisioning != tree.Active }) {
		return nil
	}
	return staying
}

// isSmallChange reports whether so few members change that individual calls are faster than a batch update. A call
// takes about twice as long as one member of a batch.
func (p ovnMembersByPool) isSmallChange(s *plan.SetMembers) bool {
	staying := len(p.stayingIfActive(s))
	added, removed := len(s.Members)-staying, len(p[s.Pool.ID])-staying
	return staying > 0 && added+removed+len(s.Changed) <= staying-len(s.Changed)
}

// canRemoveFirst reports whether the obsolete members should be removed by individual calls before any member is added.
// A member that stays must be able to serve meanwhile, and the calls must remove them sooner than a batch update would.
func (p ovnMembersByPool) canRemoveFirst(s *plan.SetMembers) bool {
	staying := p.stayingIfActive(s)
	anyServes := slices.ContainsFunc(staying, func(m tree.Member) bool { return !m.Disabled && m.Operating != tree.Unhealthy })
	removed := len(p[s.Pool.ID]) - len(staying)
	isFaster := removed > 0 && removed <= len(s.Members)
	return !s.AddFirst && anyServes && isFaster
}

func (p ovnMembersByPool) obsoleteMemberIDs(s *plan.SetMembers) []string {
	removed := slices.DeleteFunc(slices.Clone(p[s.Pool.ID]), matchesAnyMember(s.Members))
	return lists.Map(removed, func(m tree.Member) string { return m.ID })
}

type memberRef struct{ pool, id string }

// ovnMemberChange updates a pool of an ovn load balancer one member at a time. Connections fail for as long as a
// deleted node is a member of a pool, so removals come first. Before it adds any member, it removes the obsolete
// members of its own pool and of the pools in the SetMembers steps that directly follow.
//
// If canRemoveFirst is false for a step, its obsolete members are removed after its new ones are added. If many members
// are left to add after the removals, a batch update adds them.
type ovnMemberChange struct {
	memberChangeBase
	removals []memberRef
	// remaining adds and updates members after the removals, and then removes the obsolete members that are left.
	remaining *serialMemberChange
}

func newOVNMemberChange(change memberChangeBase) *ovnMemberChange {
	c, r := &ovnMemberChange{memberChangeBase: change}, change.run
	seen := map[string]bool{}
	for _, next := range r.Steps[len(r.result.Done):] {
		s, ok := next.(plan.SetMembers)
		if !ok || seen[s.Pool.ID] {
			break
		}
		seen[s.Pool.ID] = true
		if !r.ovnMembers.canRemoveFirst(&s) {
			continue
		}
		for _, id := range r.ovnMembers.obsoleteMemberIDs(&s) {
			c.removals = append(c.removals, memberRef{pool: s.Pool.ID, id: id})
		}
	}
	return c
}

func (c *ovnMemberChange) next(ctx context.Context) (done bool, err error) {
	if len(c.removals) == 0 && c.remaining == nil && !c.run.ovnMembers.isSmallChange(c.step) {
		return c.continueWithBatch(ctx)
	}
	done, err = c.writeNextMember(ctx)
	denied := errors.Is(err, cloud.ErrDenied)
	// If the cloud denies or rejects calls for single members, fall back to a batch update. Do not fall back after a
	// quota error.
	batchMayWork := denied || isContentRejected(err) && !errors.Is(err, cloud.ErrQuota)
	if !batchMayWork {
		return done, err
	}
	cause := err
	done, err = c.continueWithBatch(ctx)
	if denied && err == nil {
		c.run.logMemberWriteDeniedOnce.Do(func() {
			klog.FromContext(ctx).Error(cause, "Not allowed to write single members, so each change of a node rewrites all members, "+
				"which is slow with the provider ovn; use the access rules in manifests/examples/access-rules.json")
		})
	}
	return done, err
}

// continueWithBatch writes the rest of the step with a batch update.
func (c *ovnMemberChange) continueWithBatch(ctx context.Context) (done bool, err error) {
	r := c.run
	r.memberChange, err = r.beginFullMemberChange(ctx, c.pool, c.step)
	return r.memberChange == nil, err
}

func (c *ovnMemberChange) writeNextMember(ctx context.Context) (done bool, err error) {
	for len(c.removals) > 0 {
		m := c.removals[0]
		c.removals = c.removals[1:]
		// Ignore an error in another pool, because the step for that pool retries the removal and reports the error.
		if err := c.removeMember(ctx, m); err == nil || m.pool == c.pool {
			return false, err
		}
	}
	if c.remaining == nil {
		c.remaining = newSerialMemberChange(c.memberChangeBase, c.run.ovnMembers[c.pool])
		delete(c.run.ovnMembers, c.pool)
	}
	if len(c.remaining.toWrite) > 0 && c.run.isPreempted() {
		c.run.stopped, c.run.result.Preempted = true, true
		return false, nil
	}
	return c.remaining.next(ctx)
}

func (c *ovnMemberChange) removeMember(ctx context.Context, m memberRef) error {
	r := c.run
	err := r.recordChange(cloud.IgnoreNotFound(r.Cloud.DeleteMember(ctx, m.pool, m.id)))
	r.Inventory.Wrote(r.targetBalancerID, m.pool)
	if err == nil {
		r.Inventory.DeletingMembers(r.targetBalancerID, m.id)
		r.ovnMembers[m.pool] = lists.Filter(r.ovnMembers[m.pool], func(other tree.Member) bool { return other.ID != m.id })
	}
	return err
}
