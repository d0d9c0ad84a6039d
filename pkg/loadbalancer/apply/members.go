package apply

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"k8s.io/utils/ptr"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
)

// memberTries limits how often one step retries with smaller batches of members.
const memberTries = 16

// memberChange replaces the members of one pool.
type memberChange struct {
	*run
	pool string
	step *plan.SetMembers
	// refused is why Octavia refuses some of them.
	refused error
}

// setMembers replaces the members of a pool. If Octavia refuses some, because a quota is reached or their subnet is
// gone, the others are still added and obsolete members are still removed.
func (r *run) setMembers(ctx context.Context, poolID string, s *plan.SetMembers) error {
	c := memberChange{run: r, pool: poolID, step: s}
	set := c.replaceAll
	if r.Serial {
		set = c.oneByOne
	}
	switch members, err := set(ctx); {
	case err != nil || c.refused == nil:
		return err
	case len(members) == 0:
		return c.refused
	default:
		return &PartialError{Key: s.Pool.Key, Accepted: len(members), Wanted: len(s.Members), Cause: c.refused}
	}
}

// PartialError means that Octavia accepts only some members of a pool. It is a plan.ErrPartial.
type PartialError struct {
	Key              tree.Key
	Accepted, Wanted int
	Cause            error
}

func (e *PartialError) Error() string {
	return fmt.Sprintf("%d of %d members serve port %s; Octavia refuses the others: %s", e.Accepted, e.Wanted, e.Key, cloud.Text(e.Cause))
}

func (e *PartialError) Unwrap() []error { return []error{plan.ErrPartial, e.Cause} }

func has(members []tree.Member, target tree.Target) bool {
	return slices.ContainsFunc(members, func(m tree.Member) bool { return m.Target == target })
}

// refused reports whether the error may be specific to a part of the request, so that a smaller one may be accepted.
func refused(err error) bool {
	return errors.Is(err, cloud.ErrQuota) || errors.Is(err, cloud.ErrInvalid) || errors.Is(err, cloud.ErrUnsupported)
}

// call makes one change as soon as the load balancer accepts changes.
func (c *memberChange) call(ctx context.Context, change func() error) error {
	if err := c.await(ctx); err != nil {
		return err
	}
	if c.ended {
		return ErrOutdated
	}
	return c.changed(change())
}

// replaceAll writes all members in one call or, where Octavia refuses that, as many as it accepts.
func (c *memberChange) replaceAll(ctx context.Context) ([]tree.Member, error) {
	send := func(members []tree.Member) error {
		return c.call(ctx, func() error { return c.Cloud.SetMembers(ctx, c.pool, members) })
	}
	why := send(c.step.Members)
	if !refused(why) {
		return c.step.Members, why
	}
	current, err := c.Cloud.Members(ctx, c.pool)
	if err != nil {
		return nil, err
	}
	stay := lists.Filter(c.step.Members, func(m tree.Member) bool { return has(current, m.Target) })
	join := lists.Filter(c.step.Members, func(m tree.Member) bool { return !has(current, m.Target) })
	if len(join) == 0 {
		return nil, why
	}
	c.refused = why
	taken, err := c.addInChunks(stay, join, send)
	if err != nil {
		return nil, err
	}
	if len(taken) == len(stay) && len(stay) > 0 && (len(stay) < len(current) || len(c.step.Changed) > 0) {
		return taken, send(taken)
	}
	return taken, nil // none accepted: the previous members stay
}

// addInChunks adds members in smaller and smaller batches until Octavia accepts no more. Octavia counts what a call
// adds less what it removes (octavia/api/v2/controllers/member.py, put), so members removed in the same call free
// quota.
func (c *memberChange) addInChunks(stay, join []tree.Member, send func([]tree.Member) error) ([]tree.Member, error) {
	slices.SortStableFunc(join, func(a, b tree.Member) int { return ptr.Deref(b.Weight, 1) - ptr.Deref(a.Weight, 1) }) // draining ones last
	taken, room := stay, len(join)
	if errors.Is(c.refused, cloud.ErrQuota) {
		room-- // the full set is known to be too large
	}
	lots := halves(join)
	for tries := 0; len(lots) > 0 && room > 0 && tries < memberTries; {
		lot := lots[0]
		lots = lots[1:]
		if len(lot) > room {
			lots = append(lots, halves(lot)...)
			continue
		}
		tries++
		with := slices.Concat(taken, lot)
		switch err := send(with); {
		case err == nil:
			taken = with
		case !refused(err):
			return nil, err
		default:
			c.refused = err
			lots = append(lots, halves(lot)...)
			if errors.Is(err, cloud.ErrQuota) {
				room = len(lot) - 1
			}
		}
	}
	return taken, nil
}

// halves splits a list in two; a single member has been tried already.
func halves(members []tree.Member) [][]tree.Member {
	if len(members) < 2 {
		return nil
	}
	return [][]tree.Member{members[:(len(members)+1)/2], members[(len(members)+1)/2:]}
}

// oneByOne updates each differing member in its own call, for providers without batch updates. It adds members first,
// so that the pool is never empty, unless the quota leaves no room.
func (c *memberChange) oneByOne(ctx context.Context) ([]tree.Member, error) {
	current, err := c.Cloud.Members(ctx, c.pool)
	if err != nil {
		return nil, err
	}
	var members []tree.Member
	leave := lists.Filter(current, func(old tree.Member) bool { return !has(c.step.Members, old.Target) })
	drop := func() error {
		old := leave[0]
		leave = leave[1:]
		return c.call(ctx, func() error { return cloud.IgnoreNotFound(c.Cloud.DeleteMember(ctx, c.pool, old.ID)) })
	}
	for _, m := range c.step.Members {
		at := slices.IndexFunc(current, func(old tree.Member) bool { return old.Target == m.Target })
		if at >= 0 && !slices.Contains(c.step.Changed, m.Target) {
			members = append(members, m)
			continue
		}
		change := func() error { return c.Cloud.CreateMember(ctx, c.pool, m) }
		if at >= 0 {
			change = func() error { return c.Cloud.UpdateMember(ctx, c.pool, current[at].ID, m) }
		}
		err := c.call(ctx, change)
		for errors.Is(err, cloud.ErrQuota) && len(leave) > 0 {
			if err := drop(); err != nil {
				return nil, err
			}
			err = c.call(ctx, change)
		}
		switch {
		case err == nil:
			members = append(members, m)
		case at < 0 && refused(err):
			c.refused = err
		default:
			return nil, err
		}
	}
	for len(leave) > 0 && (len(members) > 0 || len(c.step.Members) == 0) {
		if err := drop(); err != nil {
			return nil, err
		}
	}
	return members, nil
}
