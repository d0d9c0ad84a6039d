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

// missingMembers returns the members of the step that its pool does not have yet.
func (p ovnMembersByPool) missingMembers(s *plan.SetMembers) []newMember {
	missing := slices.DeleteFunc(slices.Clone(s.Members), matchesAnyMember(p[s.Pool.ID]))
	return lists.Map(missing, func(m tree.Member) newMember { return newMember{Member: m, pool: s.Pool.ID} })
}

type memberRef struct{ pool, id string }

type newMember struct {
	tree.Member
	pool string
}

// ovnMemberChange updates a pool of an ovn load balancer one member at a time. Connections fail for as long as a
// deleted node is a member of a pool, so removals come first. Before it adds any member, it removes the obsolete
// members of its own pool and of the pools in the SetMembers steps that directly follow.
//
// If canRemoveFirst is false for a step, its obsolete members are removed after its new ones are added. If many members
// are left to add after the removals, a batch update adds them, unless the pool follows pods (see beginOVNAdditions).
type ovnMemberChange struct {
	memberChangeBase
	removals []memberRef
	// additions are the new members that are created one by one after the removals, however many there are.
	additions []newMember
	// remaining adds and updates members after the removals, and then removes the obsolete members that are left.
	remaining *serialMemberChange
}

func newOVNMemberChange(change memberChangeBase) *ovnMemberChange {
	c, r := &ovnMemberChange{memberChangeBase: change}, change.run
	for _, s := range r.consecutiveMemberSteps() {
		if !r.ovnMembers.canRemoveFirst(&s) {
			continue
		}
		for _, id := range r.ovnMembers.obsoleteMemberIDs(&s) {
			c.removals = append(c.removals, memberRef{pool: s.Pool.ID, id: id})
		}
	}
	return c
}

// consecutiveMemberSteps returns the current SetMembers step and those that directly follow, until a pool repeats.
func (r *jobRun) consecutiveMemberSteps() (steps []plan.SetMembers) {
	seen := map[string]bool{}
	for _, next := range r.Steps[len(r.result.Done):] {
		s, ok := next.(plan.SetMembers)
		if !ok || seen[s.Pool.ID] {
			break
		}
		seen[s.Pool.ID] = true
		steps = append(steps, s)
	}
	return steps
}

// beginOVNAdditions starts to update a pool that follows pods. Each new member is created by its own call, because a
// member that a batch update adds might be unreachable: with distributed floating IPs, the replies of a node that has a
// floating IP bypass the load balancer, unless the provider centralizes that address. It does so only in member_create,
// and not in member_batch_update (ovn_octavia_provider/driver.py). A batch update can still remove or repair members
// afterwards.
//
// A port might have no member with a pod until its pool gets the new ones. The pools of the steps that directly follow
// therefore get their new members too, before this pool loses its obsolete ones.
func (r *jobRun) beginOVNAdditions(ctx context.Context, pool string, s plan.SetMembers) (memberChange, error) {
	current, known := r.ovnMembers[pool]
	if isNew := s.Pool.ID == ""; !known && !isNew { // an earlier step has changed the pool
		var err error
		if current, err = r.Cloud.Members(ctx, pool); err != nil {
			return nil, err
		}
	}
	r.ovnMembers[pool] = current
	exists := matchesAnyMember(current)
	s.Pool.ID = pool
	s.Changed = lists.Filter(s.Changed, func(t tree.Target) bool { return exists(tree.Member{Target: t}) })
	c := newOVNMemberChange(memberChangeBase{run: r, pool: pool, step: &s})
	c.additions = r.ovnMembers.missingMembers(&s)
	for _, next := range r.consecutiveMemberSteps()[1:] {
		if _, known := r.ovnMembers[next.Pool.ID]; known && next.AddFirst && next.Pool.ID != pool {
			c.additions = append(c.additions, r.ovnMembers.missingMembers(&next)...)
		}
	}
	return c, nil
}

func (c *ovnMemberChange) next(ctx context.Context) (done bool, err error) {
	if len(c.removals)+len(c.additions) == 0 && c.remaining == nil && !c.run.ovnMembers.isSmallChange(c.step) {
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
	if len(c.additions) > 0 {
		if c.stopIfPreempted() {
			return false, nil
		}
		return false, c.addNextMember(ctx)
	}
	if c.remaining == nil {
		c.remaining = newSerialMemberChange(c.memberChangeBase, c.run.ovnMembers[c.pool])
		delete(c.run.ovnMembers, c.pool)
	}
	if len(c.remaining.toWrite) > 0 && c.stopIfPreempted() {
		return false, nil
	}
	return c.remaining.next(ctx)
}

// stopIfPreempted ends the job if a node is waiting to be removed from the pools, and reports whether it did.
func (c *ovnMemberChange) stopIfPreempted() bool {
	if !c.run.isPreempted() {
		return false
	}
	c.run.stopped, c.run.result.Preempted = true, true
	return true
}

// addNextMember creates the first of the additions. Members that Octavia rejects are left to the rest of the change,
// which makes room in the quota or reports them. So is any error in another pool, whose step tries again.
func (c *ovnMemberChange) addNextMember(ctx context.Context) error {
	r, m := c.run, c.additions[0]
	c.additions = c.additions[1:]
	err := r.recordChange(r.Cloud.CreateMember(ctx, m.pool, m.Member))
	r.Inventory.Wrote(r.targetBalancerID, m.pool)
	switch {
	case err == nil:
		m.Provisioning = tree.Active // The job waits for Octavia before its next write.
		r.ovnMembers[m.pool] = append(slices.Clip(r.ovnMembers[m.pool]), m.Member)
	case errors.Is(err, cloud.ErrQuota), m.pool != c.pool:
		c.additions = nil
	case !isContentRejected(err):
		return err
	}
	return nil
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
