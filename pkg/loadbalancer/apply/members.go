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
const maxBatchAttempts = 16

// memberChange replaces the members of one pool in several calls.
type memberChange interface {
	// next makes API calls until Octavia accepts a write. It must be called again until it returns done or an error.
	next(ctx context.Context) (done bool, err error)
}

// setMembers starts or continues replacing the members of a pool. If Octavia rejects some members, because a quota is
// reached or their subnet no longer exists, the other members are still added and obsolete members are still removed.
func (r *jobRun) setMembers(ctx context.Context, pool string, s *plan.SetMembers) (err error) {
	if r.memberChange == nil {
		r.memberChange, err = r.beginMemberChange(ctx, pool, s)
	}
	if r.memberChange == nil {
		return err
	}
	done, err := r.memberChange.next(ctx)
	if done || err != nil {
		r.memberChange = nil
	}
	return err
}

// beginMemberChange selects how to update the members of a pool. It returns a nil memberChange on an error, or if it
// has already completed the update with a single API call.
func (r *jobRun) beginMemberChange(ctx context.Context, pool string, s *plan.SetMembers) (memberChange, error) {
	if s.AddFirst && r.balancer != nil && r.balancer.Provider == tree.OVN {
		return r.beginOVNAdditions(ctx, pool, *s)
	}
	if r.ovnMembers.isSmallChange(s) || r.ovnMembers.canRemoveFirst(s) {
		return newOVNMemberChange(memberChangeBase{run: r, pool: pool, step: s}), nil
	}
	return r.beginFullMemberChange(ctx, pool, s)
}

// beginFullMemberChange tries to write all members in one call. If that is not possible, it returns a memberChange that
// writes them in several calls.
func (r *jobRun) beginFullMemberChange(ctx context.Context, pool string, s *plan.SetMembers) (memberChange, error) {
	obsolete := r.ovnMembers.obsoleteMemberIDs(s)
	delete(r.ovnMembers, pool)
	var rejection error
	if !r.Serial {
		rejection = r.recordChange(r.Cloud.SetMembers(ctx, pool, s.Members))
		if rejection == nil {
			r.Inventory.DeletingMembers(r.targetBalancerID, obsolete...)
		}
		if !isContentRejected(rejection) {
			return nil, rejection
		}
	}
	current, err := r.Cloud.Members(ctx, pool)
	if err != nil {
		return nil, err
	}
	change := memberChangeBase{run: r, pool: pool, step: s}
	switch {
	case r.Serial:
		return newSerialMemberChange(change, current), nil
	case errors.Is(rejection, cloud.ErrTooLarge):
		return newLargePoolChange(ctx, change, current)
	}
	change.rejection = rejection
	return newBatchedMemberChange(change, current)
}

// memberChangeBase holds the state that is common to all implementations of memberChange.
type memberChangeBase struct {
	run  *jobRun
	pool string
	step *plan.SetMembers
	// accepted are the desired members that are in the pool so far.
	accepted []tree.Member
	// rejection is the error with which Octavia rejected some of the desired members, or nil.
	rejection error
}

// rejectionError returns nil if Octavia rejected no member, a PartialError if it accepted some, and otherwise the
// rejection itself.
func (c *memberChangeBase) rejectionError() error {
	if c.rejection == nil || len(c.accepted) == 0 {
		return c.rejection
	}
	partial := &PartialError{Key: c.step.Pool.Key, Accepted: len(c.accepted), Wanted: len(c.step.Members), Cause: c.rejection}
	if errors.Is(c.rejection, cloud.ErrInvalid) {
		refused := slices.DeleteFunc(slices.Clone(c.step.Members), matchesAnyMember(c.accepted))
		partial.Invalid = lists.Map(refused, func(m tree.Member) string { return m.Address })
	}
	return partial
}

// PartialError means that Octavia accepted only some members of a pool. It wraps plan.ErrPartial.
type PartialError struct {
	Key              tree.Key
	Accepted, Wanted int
	Cause            error
	// Invalid has the addresses of the other members, if Octavia has rejected them for their own values and not for a quota.
	Invalid []string
}

func (e *PartialError) Error() string {
	return fmt.Sprintf("only %d of %d members serve port %s, because Octavia rejects the others: %s", e.Accepted, e.Wanted, e.Key, cloud.Text(e.Cause))
}

func (e *PartialError) Unwrap() []error { return []error{plan.ErrPartial, e.Cause} }

// matchesAnyMember returns a function that reports whether one of the members has the same address and port as its
// argument.
func matchesAnyMember(members []tree.Member) func(tree.Member) bool {
	targets := sets.New(lists.Map(members, func(m tree.Member) tree.Target { return m.Target })...)
	return func(m tree.Member) bool { return targets.Has(m.Target) }
}

// isContentRejected reports whether Octavia objected to something in the request body, such as one invalid member. A
// smaller request might then be accepted.
func isContentRejected(err error) bool {
	return errors.Is(err, cloud.ErrQuota) || errors.Is(err, cloud.ErrInvalid) || errors.Is(err, cloud.ErrUnsupported)
}

// batchedMemberChange adds as many members as possible after Octavia has rejected the full list. It tries smaller and
// smaller batches of new members.
//
// Each call also removes the obsolete members. That makes room for the batch, because Octavia counts only the added
// minus the removed members against the quota (octavia/api/v2/controllers/member.py, put).
type batchedMemberChange struct {
	memberChangeBase
	batches [][]tree.Member
	// maxBatchSize is the size of the largest batch that might still fit in the quota. tries counts the API calls.
	maxBatchSize, tries int
	// hasOutdatedMembers is true if existing members still have to be removed or updated.
	hasOutdatedMembers bool
}

func newBatchedMemberChange(change memberChangeBase, current []tree.Member) (memberChange, error) {
	existing := lists.Filter(change.step.Members, matchesAnyMember(current))
	toAdd := slices.DeleteFunc(slices.Clone(change.step.Members), matchesAnyMember(current))
	if len(toAdd) == 0 {
		return nil, change.rejection
	}
	drainingLast := func(a, b tree.Member) int { return ptr.Deref(b.Weight, 1) - ptr.Deref(a.Weight, 1) }
	slices.SortStableFunc(toAdd, drainingLast)
	c := &batchedMemberChange{memberChangeBase: change, batches: splitInHalf(toAdd), maxBatchSize: len(toAdd)}
	c.accepted = existing
	c.hasOutdatedMembers = len(existing) < len(current) || len(change.step.Changed) > 0
	if errors.Is(c.rejection, cloud.ErrQuota) {
		c.maxBatchSize-- // Adding all new members at once has already exceeded the quota.
	}
	return c, nil
}

func (c *batchedMemberChange) next(ctx context.Context) (done bool, err error) {
	for len(c.batches) > 0 && c.maxBatchSize > 0 && c.tries < maxBatchAttempts {
		batch := c.batches[0]
		c.batches = c.batches[1:]
		if len(batch) <= c.maxBatchSize {
			err := c.setPoolMembers(ctx, slices.Concat(c.accepted, batch))
			if !isContentRejected(err) {
				return false, err
			}
			c.rejection = err
			if errors.Is(err, cloud.ErrQuota) {
				c.maxBatchSize = len(batch) - 1
			}
		}
		c.batches = append(c.batches, splitInHalf(batch)...)
	}
	// If Octavia accepted none of the desired members, keep the old members rather than empty the pool.
	if c.hasOutdatedMembers && len(c.accepted) > 0 {
		if err := c.setPoolMembers(ctx, c.accepted); err != nil {
			return false, err
		}
	}
	return true, c.rejectionError()
}

func (c *batchedMemberChange) setPoolMembers(ctx context.Context, members []tree.Member) error {
	c.tries++
	err := c.run.recordChange(c.run.Cloud.SetMembers(ctx, c.pool, members))
	if err == nil {
		c.accepted = members
		c.hasOutdatedMembers = false
	}
	return err
}

// splitInHalf splits a rejected batch in two. It returns nil for a single member, which leaves nothing smaller to try.
func splitInHalf(members []tree.Member) [][]tree.Member {
	if len(members) < 2 {
		return nil
	}
	return [][]tree.Member{members[:(len(members)+1)/2], members[(len(members)+1)/2:]}
}

// serialMemberChange updates a pool with one API call per member. It adds the new members before it removes the
// obsolete ones, so that the pool is never empty. It removes an obsolete member earlier only if the quota is exceeded.
type serialMemberChange struct {
	memberChangeBase
	// existingIDs contains the IDs of the members that the pool had before the change.
	existingIDs       map[tree.Target]string
	toWrite, toRemove []tree.Member
}

func newSerialMemberChange(change memberChangeBase, current []tree.Member) *serialMemberChange {
	c := &serialMemberChange{memberChangeBase: change, existingIDs: map[tree.Target]string{}}
	for _, m := range current {
		c.existingIDs[m.Target] = m.ID
	}
	c.toRemove = slices.DeleteFunc(slices.Clone(current), matchesAnyMember(c.step.Members))
	for _, m := range c.step.Members {
		if _, exists := c.existingIDs[m.Target]; !exists || slices.Contains(c.step.Changed, m.Target) {
			c.toWrite = append(c.toWrite, m)
		} else {
			c.accepted = append(c.accepted, m)
		}
	}
	return c
}

func (c *serialMemberChange) next(ctx context.Context) (done bool, err error) {
	for len(c.toWrite) > 0 {
		m := c.toWrite[0]
		err := c.createOrUpdateMember(ctx, m)
		if errors.Is(err, cloud.ErrQuota) && len(c.toRemove) > 0 {
			return false, c.removeNextObsoleteMember(ctx)
		}
		c.toWrite = c.toWrite[1:]
		if err == nil {
			c.accepted = append(c.accepted, m)
		}
		if c.existingIDs[m.Target] != "" || !isContentRejected(err) {
			return false, err
		}
		c.rejection = err
	}
	allRejected := len(c.accepted) == 0 && len(c.step.Members) > 0
	if len(c.toRemove) > 0 && !allRejected {
		return false, c.removeNextObsoleteMember(ctx)
	}
	return true, c.rejectionError()
}

func (c *serialMemberChange) createOrUpdateMember(ctx context.Context, m tree.Member) error {
	if id := c.existingIDs[m.Target]; id != "" {
		return c.run.recordChange(c.run.Cloud.UpdateMember(ctx, c.pool, id, m))
	}
	return c.run.recordChange(c.run.Cloud.CreateMember(ctx, c.pool, m))
}

func (c *serialMemberChange) removeNextObsoleteMember(ctx context.Context) error {
	id := c.toRemove[0].ID
	c.toRemove = c.toRemove[1:]
	return c.run.recordChange(cloud.IgnoreNotFound(c.run.Cloud.DeleteMember(ctx, c.pool, id)))
}
