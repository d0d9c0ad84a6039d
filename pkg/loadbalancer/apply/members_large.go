package apply

import (
	"context"
	"errors"
	"slices"

	"k8s.io/utils/ptr"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/tree"
)

// additiveSince is the minor version of Octavia's API that brought additive_only.
const additiveSince = 11

// memberAdder is a cloud that can write some members of a pool in one call, and leave the others.
type memberAdder interface {
	AddMembers(ctx context.Context, poolID string, members []tree.Member) error
}

// largePoolChange changes a pool whose members do not fit into one request. It writes the new and the changed members in
// additive batches, and then removes the obsolete ones.
type largePoolChange struct {
	// single has the members to remove, and removes them one by one.
	single *oneByOne
	adder  memberAdder
	// batches are yet to be written. One that Octavia refuses is split.
	batches [][]tree.Member
	// refusals counts those for another reason than the size.
	refusals int
	// mayList: a request that only lists the members to keep may be small enough.
	mayList bool
}

// newLargePoolChange returns the change for a pool that has, or is to get, too many members for one request. The provider
// ovn rewrites all members for each additive batch, so it gets those only to repair a member: see ovnPools.
func newLargePoolChange(ctx context.Context, change poolChange, current []tree.Member) (memberChange, error) {
	single, provider := newOneByOne(change, current), change.run.balancer.Provider
	adder, canAdd := change.run.Cloud.(memberAdder)
	needsRepair := slices.ContainsFunc(current, func(m tree.Member) bool { return m.Provisioning == tree.Failed })
	if !canAdd || provider == tree.OVN && !needsRepair {
		return single, nil
	}
	version, err := change.run.Cloud.APIVersion(ctx)
	if err != nil {
		return nil, err
	}
	if !version.AtLeast(additiveSince) {
		return single, nil
	}
	exists := among(current)
	changed, added := lists.Filter(single.write, exists), slices.DeleteFunc(single.write, exists)
	single.write, single.accepted = nil, append(single.accepted, changed...)
	batches := lists.Filter([][]tree.Member{changed, added}, func(batch []tree.Member) bool { return len(batch) > 0 })
	return &largePoolChange{single: single, adder: adder, batches: batches, mayList: tree.IsAmphora(provider)}, nil
}

func (c *largePoolChange) next(ctx context.Context) (done bool, err error) {
	s := c.single
	for len(c.batches) > 0 {
		batch := c.batches[0]
		err := s.run.changed(c.adder.AddMembers(ctx, s.pool, batch))
		mayRemoveFirst := len(s.remove) > 0 && (len(s.accepted) > 0 || len(batch) == 1)
		if errors.Is(err, cloud.ErrQuota) && mayRemoveFirst {
			return false, c.remove(ctx)
		}
		c.batches = c.batches[1:]
		if err == nil && s.ids[batch[0].Target] == "" {
			s.accepted = append(s.accepted, batch...)
		}
		if !refused(err) {
			return false, err
		}
		c.split(batch, err)
	}
	if len(s.remove) > 0 && len(s.accepted) > 0 { // if none is accepted, the previous members stay
		return false, c.remove(ctx)
	}
	return true, s.outcome()
}

// split queues the halves of a batch that Octavia has refused, or gives the batch up.
func (c *largePoolChange) split(batch []tree.Member, refusal error) {
	tooLarge := errors.Is(refusal, cloud.ErrTooLarge)
	if !tooLarge {
		c.refusals++
	}
	if len(batch) > 1 && (tooLarge || c.refusals <= memberTries) {
		c.batches = append(halves(batch), c.batches...)
	} else {
		c.single.refusal = refusal
	}
}

// remove removes all obsolete members if Octavia accepts the list of the others, and else one of them.
func (c *largePoolChange) remove(ctx context.Context) error {
	s := c.single
	if c.mayList && len(s.remove) > 1 && len(s.accepted) > 0 {
		err := s.run.changed(s.run.Cloud.SetMembers(ctx, s.pool, lists.Map(s.accepted, abbreviated)))
		if !refused(err) {
			s.remove = nil
			return err
		}
		c.mayList = false
	}
	return s.removeOne(ctx)
}

// abbreviated returns an existing member without what a batch may leave out: Octavia keeps the name and the subnet, and
// sets the rest to its defaults (octavia/api/v2/controllers/member.py, put).
func abbreviated(m tree.Member) tree.Member {
	m.Name, m.DrainedFrom, m.SubnetID = "", 0, nil
	if ptr.Deref(m.Weight, 1) == 1 {
		m.Weight = nil
	}
	if ptr.Deref(m.MonitorPort, 0) == 0 {
		m.MonitorPort = nil
	}
	return m
}
