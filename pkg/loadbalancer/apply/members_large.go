package apply

import (
	"context"
	"errors"
	"slices"
	"time"

	"k8s.io/utils/ptr"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/tree"
)

const (
	// additiveOnlyMinorVersion is the minor version of the Octavia API that introduced the additive_only parameter.
	additiveOnlyMinorVersion = 11
	// maxDeletionTime is how long one step keeps deleting drained members one by one. Deleting hundreds takes many
	// minutes, and the load balancer accepts no other change meanwhile.
	maxDeletionTime = 10 * time.Second
	// minServingMembers is how many new members are added ahead of the removals, even to a full amphora, if no other
	// member would serve. The excess lasts for one write, because so few members can replace all others at once.
	minServingMembers = 100
)

// largePoolChange changes a pool whose members do not fit into one request. It writes the new and the changed members in
// additive batches, and then removes the obsolete ones.
type largePoolChange struct {
	// serial tracks the accepted and the obsolete members, and can remove the obsolete members one by one.
	serial *serialMemberChange
	// batches are the batches that still have to be written. A batch that Octavia rejects is split in two.
	batches [][]tree.Member
	// afterRemoval are the new members for which the amphora has room only when the obsolete ones are gone.
	afterRemoval []tree.Member
	// combined is true until the first attempt to write the batches of the new and the changed members together.
	combined bool
	// rejections counts the batches that Octavia rejected for a reason other than the request size.
	rejections int
	// isAmphora is true if the provider has weights, and removes many members quickly with one batch update.
	isAmphora bool
	// removesSingly is true once the obsolete members have to be deleted one by one. drains are the batches that still
	// have to be written before that, and deletingSince is the time of the first deletion.
	removesSingly bool
	drains        [][]tree.Member
	deletingSince time.Time
	// drainedAny is true if this step has drained obsolete members.
	drainedAny bool
}

// newLargePoolChange selects how to update a pool whose members do not fit into one request: in additive batches if the
// cloud supports them, and otherwise one member at a time. It returns a nil memberChange on an error, or if a shorter
// form of the request has completed the update.
//
// With ovn it prefers one member at a time, because that provider rewrites all members for each batch. It still uses
// batches if a member is in ERROR, because only a batch repairs that member.
func newLargePoolChange(ctx context.Context, change memberChangeBase, current []tree.Member) (memberChange, error) {
	serial, provider := newSerialMemberChange(change, current), change.run.balancer.Provider
	needsRepair := slices.ContainsFunc(current, func(m tree.Member) bool { return m.Provisioning == tree.Failed })
	if provider == tree.OVN && !needsRepair {
		return serial, nil
	}
	version, err := change.run.Cloud.APIVersion(ctx)
	if err != nil {
		return nil, err
	}
	if !version.AtLeast(additiveOnlyMinorVersion) {
		return serial, nil
	}
	c := &largePoolChange{serial: serial, isAmphora: tree.IsAmphora(provider)}
	if c.isAmphora && len(serial.toWrite) > 0 && len(serial.toRemove) > 0 {
		if err := c.replaceAllMembers(ctx, serial.toWrite); !isContentRejected(err) {
			return nil, err
		}
	}
	exists := matchesAnyMember(current)
	changed, added := lists.Filter(serial.toWrite, exists), slices.DeleteFunc(serial.toWrite, exists)
	serial.toWrite, serial.accepted = nil, append(serial.accepted, changed...)
	anyServes := slices.ContainsFunc(serial.accepted, hasWeight)
	if c.isAmphora {
		// A drained member still counts toward the heartbeat, and Octavia fails over an amphora that cannot send it.
		room := max(c.roomInAmphora(current), len(added)-len(serial.toRemove), 0)
		if !anyServes {
			room = max(room, minServingMembers)
		}
		room = min(room, len(added))
		added, c.afterRemoval = added[:room], added[room:]
	}
	c.batches = nonEmpty(changed, added)
	if !anyServes {
		slices.Reverse(c.batches) // the changes drain every member, so the new ones have to serve first
	}
	c.combined = len(c.batches) > 1
	return c, nil
}

// roomInAmphora returns how many more members the load balancer can have. current are the members of the step's pool.
func (c *largePoolChange) roomInAmphora(current []tree.Member) int {
	b := c.serial.run.balancer
	room := tree.HeartbeatCapacity(len(b.Listeners)) - len(current)
	for _, pool := range b.AllPools() {
		if pool.ID != c.serial.pool {
			room -= len(pool.Members)
		}
	}
	return room
}

func (c *largePoolChange) next(ctx context.Context) (done bool, err error) {
	s := c.serial
	if c.combined {
		c.combined = false
		all := slices.Concat(c.batches...)
		if err := s.run.recordChange(s.run.Cloud.AddMembers(ctx, s.pool, all)); !isContentRejected(err) {
			c.batches = nil
			c.acceptNewMembers(all)
			return false, err
		}
	}
	if len(c.batches) == 0 && len(s.toRemove) == 0 {
		c.batches, c.afterRemoval = nonEmpty(c.afterRemoval), nil
	}
	for len(c.batches) > 0 {
		batch := c.batches[0]
		err := s.run.recordChange(s.run.Cloud.AddMembers(ctx, s.pool, batch))
		mayRemoveFirst := len(s.toRemove) > 0 && (len(s.accepted) > 0 || len(batch) == 1)
		if errors.Is(err, cloud.ErrQuota) && mayRemoveFirst {
			return c.removeObsoleteMembers(ctx)
		}
		c.batches = c.batches[1:]
		if err == nil {
			c.acceptNewMembers(batch)
		}
		if !isContentRejected(err) {
			return false, err
		}
		c.splitRejectedBatch(batch, err)
	}
	// If Octavia accepted none of the desired members, keep the old members rather than empty the pool.
	if len(s.toRemove) > 0 && len(s.accepted) > 0 {
		return c.removeObsoleteMembers(ctx)
	}
	return true, s.rejectionError()
}

func (c *largePoolChange) acceptNewMembers(written []tree.Member) {
	s := c.serial
	s.accepted = append(s.accepted, lists.Filter(written, func(m tree.Member) bool { return s.existingIDs[m.Target] == "" })...)
}

// splitRejectedBatch queues the two halves of a batch that Octavia rejected. If the batch has only one member or too many
// batches were rejected, it drops the batch and records the error.
func (c *largePoolChange) splitRejectedBatch(batch []tree.Member, rejection error) {
	tooLarge := errors.Is(rejection, cloud.ErrTooLarge)
	if !tooLarge {
		c.rejections++
	}
	if len(batch) > 1 && (tooLarge || c.rejections <= maxBatchAttempts) {
		c.batches = append(splitInHalf(batch), c.batches...)
	} else {
		c.serial.rejection = rejection
	}
}

// removeObsoleteMembers makes one write towards the removal of the obsolete members. It tries to remove all of them at
// once, by sending the list of the remaining members. If that list is too large, it drains them and deletes them one by
// one. After maxDeletionTime it ends the step as unfinished.
func (c *largePoolChange) removeObsoleteMembers(ctx context.Context) (done bool, err error) {
	s, r := c.serial, c.serial.run
	if !c.isAmphora || len(s.toRemove) == 1 || len(s.accepted) == 0 {
		return false, s.removeNextObsoleteMember(ctx)
	}
	if !c.removesSingly {
		if err := c.replaceAllMembers(ctx, nil); !isContentRejected(err) {
			s.toRemove = nil
			return false, err
		}
		c.removesSingly = true
		c.drains = nonEmpty(lists.Map(lists.Filter(s.toRemove, hasWeight), drained))
	}
	for len(c.drains) > 0 {
		batch := c.drains[0]
		c.drains = c.drains[1:]
		err := r.recordChange(r.Cloud.AddMembers(ctx, s.pool, batch))
		if errors.Is(err, cloud.ErrTooLarge) {
			c.drains = append(splitInHalf(batch), c.drains...)
		} else if !isContentRejected(err) {
			c.drainedAny = true
			return false, err
		}
	}
	if c.deletingSince.IsZero() {
		c.deletingSince = time.Now()
	}
	// After a drain, the Service's other pools probably have the same members to drain, which is more urgent.
	if c.drainedAny || time.Since(c.deletingSince) >= maxDeletionTime {
		r.result.Unfinished = append(r.result.Unfinished, *s.step)
		return true, s.rejectionError()
	}
	return false, s.removeNextObsoleteMember(ctx)
}

// replaceAllMembers makes the accepted members and toWrite the only members of the pool. The request is about a third
// of the usual size, because it omits most fields of the accepted members.
func (c *largePoolChange) replaceAllMembers(ctx context.Context, toWrite []tree.Member) error {
	s := c.serial
	return s.run.recordChange(s.run.Cloud.SetMembers(ctx, s.pool, append(lists.Map(s.accepted, withoutOptionalFields), toWrite...)))
}

func nonEmpty(batches ...[]tree.Member) [][]tree.Member {
	return lists.Filter(batches, func(batch []tree.Member) bool { return len(batch) > 0 })
}

func hasWeight(m tree.Member) bool { return ptr.Deref(m.Weight, 1) > 0 }

// drained returns the update that gives an existing member weight 0. The previous weight is stored in the member's name,
// if it has one, in case the node comes back before the member is deleted.
func drained(m tree.Member) tree.Member {
	if m.Name != "" {
		m.DrainedFrom = ptr.Deref(m.Weight, 1)
	}
	m.Weight, m.SubnetID = new(0), nil
	return m
}

// withoutOptionalFields drops fields from an existing member to keep a batch update small. It always drops the name and
// the subnet, which Octavia preserves if they are omitted. It drops the weight and the monitor port only if they have
// the default value, because Octavia resets them to it (octavia/api/v2/controllers/member.py, put).
func withoutOptionalFields(m tree.Member) tree.Member {
	m.Name, m.DrainedFrom, m.SubnetID = "", 0, nil
	if ptr.Deref(m.Weight, 1) == 1 {
		m.Weight = nil
	}
	if ptr.Deref(m.MonitorPort, 0) == 0 {
		m.MonitorPort = nil
	}
	return m
}
