package apply

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
)

// maxBatchAttempts limits how often one step retries with smaller batches of members.
const memberTries = 16

// memberChange replaces the members of one pool in several calls.
type memberChange interface {
	// next makes API calls until Octavia accepts a write. It must be called again until it returns done or an error.
	next(ctx context.Context) (done bool, err error)
}

// setMembers starts or continues replacing the members of a pool. If Octavia rejects some members, because a quota is
// reached or their subnet no longer exists, the other members are still added and obsolete members are still removed.
func (r *run) setMembers(ctx context.Context, pool string, s *plan.SetMembers) (err error) {
	if r.members == nil {
		r.members, err = r.beginMembers(ctx, pool, s)
	}
	if r.members == nil {
		return err
	}
	done, err := r.members.next(ctx)
	if done || err != nil {
		r.members = nil
	}
	return err
}

// beginMemberChange selects how to update the members of a pool. It returns nil if a single API call has already
// completed the update.
func (r *run) beginMembers(ctx context.Context, pool string, s *plan.SetMembers) (memberChange, error) {
	if r.ovn.isSmallChange(s) {
		return newSmallChange(poolChange{run: r, pool: pool, step: s}), nil
	}
	return r.beginAllMembers(ctx, pool, s)
}

// beginFullMemberChange tries to write all members in one call. If that is not possible, it returns a memberChange that
// writes them in several calls.
func (r *run) beginAllMembers(ctx context.Context, pool string, s *plan.SetMembers) (memberChange, error) {
	obsolete := r.ovn.obsolete(s)
	delete(r.ovn, pool)
	var refusal error
	if !r.Serial {
		refusal = r.changed(r.Cloud.SetMembers(ctx, pool, s.Members))
		if refusal == nil {
			r.Inventory.DeletingMembers(r.target, obsolete...)
		}
		if !refused(refusal) {
			return nil, refusal
		}
	}
	current, err := r.Cloud.Members(ctx, pool)
	if err != nil {
		return nil, err
	}
	change := poolChange{run: r, pool: pool, step: s}
	switch {
	case r.Serial:
		return newOneByOne(change, current), nil
	case errors.Is(refusal, cloud.ErrTooLarge):
		return newLargePoolChange(ctx, change, current)
	}
	change.refusal = refusal
	return newInBatches(change, current)
}

// memberChangeBase holds the state that is common to all implementations of memberChange.
type poolChange struct {
	run  *run
	pool string
	step *plan.SetMembers
	// accepted are the desired members that are in the pool so far. rejection is the error with which Octavia rejected
	// other members.
	accepted []tree.Member
	refusal  error
}

func (c *poolChange) outcome() error {
	if c.refusal == nil || len(c.accepted) == 0 {
		return c.refusal
	}
	return &PartialError{Key: c.step.Pool.Key, Accepted: len(c.accepted), Wanted: len(c.step.Members), Cause: c.refusal}
}

// PartialError means that Octavia accepted only some members of a pool. It wraps plan.ErrPartial.
type PartialError struct {
	Key              tree.Key
	Accepted, Wanted int
	Cause            error
}

func (e *PartialError) Error() string {
	return fmt.Sprintf("only %d of %d members serve port %s, because Octavia rejects the others: %s", e.Accepted, e.Wanted, e.Key, cloud.Text(e.Cause))
}

func (e *PartialError) Unwrap() []error { return []error{plan.ErrPartial, e.Cause} }

// isAmong returns a function that reports whether one of the members has the same address and port as its argument.
func among(members []tree.Member) func(tree.Member) bool {
	targets := sets.New(lists.Map(members, func(m tree.Member) tree.Target { return m.Target })...)
	return func(m tree.Member) bool { return targets.Has(m.Target) }
}

// isContentRejected reports whether the error may be caused by only a part of the request, so that a smaller request
// may be accepted.
func refused(err error) bool {
	return errors.Is(err, cloud.ErrQuota) || errors.Is(err, cloud.ErrInvalid) || errors.Is(err, cloud.ErrUnsupported)
}

// batchedChange adds members in smaller and smaller batches until Octavia accepts no more. Octavia checks the quota
// against the net number of members that a call adds (octavia/api/v2/controllers/member.py, put), so members removed in
// the same call free quota.
type inBatches struct {
	poolChange
	batches [][]tree.Member
	// maxBatchSize is the size of the largest batch that the quota may still allow. tries counts the API calls.
	room, tries int
	// outdated is true if existing members have to be removed or changed, even if no member can be added.
	outdated bool
}

func newInBatches(change poolChange, current []tree.Member) (memberChange, error) {
	stay := lists.Filter(change.step.Members, among(current))
	join := slices.DeleteFunc(slices.Clone(change.step.Members), among(current))
	if len(join) == 0 {
		return nil, change.refusal
	}
	drainingLast := func(a, b tree.Member) int { return ptr.Deref(b.Weight, 1) - ptr.Deref(a.Weight, 1) }
	slices.SortStableFunc(join, drainingLast)
	c := &inBatches{poolChange: change, batches: halves(join), room: len(join)}
	c.accepted = stay
	c.outdated = len(stay) < len(current) || len(change.step.Changed) > 0
	if errors.Is(c.refusal, cloud.ErrQuota) {
		c.room-- // Adding all new members at once has already exceeded the quota.
	}
	return c, nil
}

func (c *inBatches) next(ctx context.Context) (done bool, err error) {
	for len(c.batches) > 0 && c.room > 0 && c.tries < memberTries {
		batch := c.batches[0]
		c.batches = c.batches[1:]
		if len(batch) <= c.room {
			err := c.send(ctx, slices.Concat(c.accepted, batch))
			if !refused(err) {
				return false, err
			}
			c.refusal = err
			if errors.Is(err, cloud.ErrQuota) {
				c.room = len(batch) - 1
			}
		}
		c.batches = append(c.batches, halves(batch)...)
	}
	// If Octavia accepted none of the desired members, keep the old members rather than empty the pool.
	if c.outdated && len(c.accepted) > 0 {
		if err := c.send(ctx, c.accepted); err != nil {
			return false, err
		}
	}
	return true, c.outcome()
}

func (c *inBatches) send(ctx context.Context, members []tree.Member) error {
	c.tries++
	err := c.run.changed(c.run.Cloud.SetMembers(ctx, c.pool, members))
	if err == nil {
		c.accepted = members
		c.outdated = false
	}
	return err
}

// halves splits a rejected batch in two. It returns nil for a single member, which leaves nothing smaller to try.
func halves(members []tree.Member) [][]tree.Member {
	if len(members) < 2 {
		return nil
	}
	return [][]tree.Member{members[:(len(members)+1)/2], members[(len(members)+1)/2:]}
}

// serialChange writes each differing member in its own call. It adds members before it removes any, so that the pool is
// never empty, unless the quota forces it to remove a member first.
type oneByOne struct {
	poolChange
	// existingIDs contains the IDs of the members that the pool had before the change.
	ids           map[tree.Target]string
	write, remove []tree.Member
}

func newOneByOne(change poolChange, current []tree.Member) *oneByOne {
	c := &oneByOne{poolChange: change, ids: map[tree.Target]string{}}
	for _, m := range current {
		c.ids[m.Target] = m.ID
	}
	c.remove = slices.DeleteFunc(slices.Clone(current), among(c.step.Members))
	for _, m := range c.step.Members {
		if c.ids[m.Target] == "" || slices.Contains(c.step.Changed, m.Target) {
			c.write = append(c.write, m)
		} else {
			c.accepted = append(c.accepted, m)
		}
	}
	return c
}

func (c *oneByOne) next(ctx context.Context) (done bool, err error) {
	for len(c.write) > 0 {
		m := c.write[0]
		err := c.writeOne(ctx, m)
		if errors.Is(err, cloud.ErrQuota) && len(c.remove) > 0 {
			return false, c.removeOne(ctx)
		}
		c.write = c.write[1:]
		if err == nil {
			c.accepted = append(c.accepted, m)
		}
		if c.ids[m.Target] != "" || !refused(err) {
			return false, err
		}
		c.refusal = err
	}
	allRefused := len(c.accepted) == 0 && len(c.step.Members) > 0
	if len(c.remove) > 0 && !allRefused {
		return false, c.removeOne(ctx)
	}
	return true, c.outcome()
}

func (c *oneByOne) writeOne(ctx context.Context, m tree.Member) error {
	if id := c.ids[m.Target]; id != "" {
		return c.run.changed(c.run.Cloud.UpdateMember(ctx, c.pool, id, m))
	}
	return c.run.changed(c.run.Cloud.CreateMember(ctx, c.pool, m))
}

func (c *oneByOne) removeOne(ctx context.Context) error {
	id := c.remove[0].ID
	c.remove = c.remove[1:]
	return c.run.changed(cloud.IgnoreNotFound(c.run.Cloud.DeleteMember(ctx, c.pool, id)))
}
