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

// additiveOnlyMinorVersion is the minor version of the Octavia API that introduced the additive_only parameter.
const additiveOnlyMinorVersion = 11

// memberAdder is a cloud client that can add or update several members in one call without removing the other members.
type memberAdder interface {
	AddMembers(ctx context.Context, poolID string, members []tree.Member) error
}

// largePoolChange changes a pool whose members do not fit into one request. It writes the new and the changed members in
// additive batches, and then removes the obsolete ones.
type largePoolChange struct {
	// serial tracks the accepted and the obsolete members, and can remove the obsolete members one by one.
	serial *serialMemberChange
	adder  memberAdder
	// batches are the batches that still have to be written. A batch that Octavia rejects is split in two.
	batches [][]tree.Member
	// rejections counts the batches that Octavia rejected for a reason other than the request size.
	rejections int
	// tryBulkRemoval is true if it is worth trying to remove all obsolete members with one batch update.
	tryBulkRemoval bool
}

// newLargePoolChange selects how to update a pool whose members do not fit into one request: in additive batches if the
// cloud supports them, and otherwise one member at a time.
//
// With ovn it prefers one member at a time, because that provider rewrites all members for each batch. It still uses
// batches if a member is in ERROR, because only a batch repairs that member.
func newLargePoolChange(ctx context.Context, change memberChangeBase, current []tree.Member) (memberChange, error) {
	serial, provider := newSerialMemberChange(change, current), change.run.balancer.Provider
	adder, canAdd := change.run.Cloud.(memberAdder)
	needsRepair := slices.ContainsFunc(current, func(m tree.Member) bool { return m.Provisioning == tree.Failed })
	if !canAdd || provider == tree.OVN && !needsRepair {
		return serial, nil
	}
	version, err := change.run.Cloud.APIVersion(ctx)
	if err != nil {
		return nil, err
	}
	if !version.AtLeast(additiveOnlyMinorVersion) {
		return serial, nil
	}
	exists := matchesAnyMember(current)
	changed, added := lists.Filter(serial.toWrite, exists), slices.DeleteFunc(serial.toWrite, exists)
	serial.toWrite, serial.accepted = nil, append(serial.accepted, changed...)
	batches := lists.Filter([][]tree.Member{changed, added}, func(batch []tree.Member) bool { return len(batch) > 0 })
	return &largePoolChange{serial: serial, adder: adder, batches: batches, tryBulkRemoval: tree.IsAmphora(provider)}, nil
}

func (c *largePoolChange) next(ctx context.Context) (done bool, err error) {
	s := c.serial
	for len(c.batches) > 0 {
		batch := c.batches[0]
		err := s.run.recordChange(c.adder.AddMembers(ctx, s.pool, batch))
		mayRemoveFirst := len(s.toRemove) > 0 && (len(s.accepted) > 0 || len(batch) == 1)
		if errors.Is(err, cloud.ErrQuota) && mayRemoveFirst {
			return false, c.removeObsoleteMembers(ctx)
		}
		c.batches = c.batches[1:]
		if err == nil && s.existingIDs[batch[0].Target] == "" {
			s.accepted = append(s.accepted, batch...)
		}
		if !isContentRejected(err) {
			return false, err
		}
		c.splitRejectedBatch(batch, err)
	}
	// If Octavia accepted none of the desired members, keep the old members rather than empty the pool.
	if len(s.toRemove) > 0 && len(s.accepted) > 0 {
		return false, c.removeObsoleteMembers(ctx)
	}
	return true, s.rejectionError()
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

// removeObsoleteMembers tries to remove all obsolete members in one call, by sending the list of the remaining members.
// If that is not possible, it removes a single obsolete member.
func (c *largePoolChange) removeObsoleteMembers(ctx context.Context) error {
	s := c.serial
	if c.tryBulkRemoval && len(s.toRemove) > 1 && len(s.accepted) > 0 {
		err := s.run.recordChange(s.run.Cloud.SetMembers(ctx, s.pool, lists.Map(s.accepted, withoutOptionalFields)))
		if !isContentRejected(err) {
			s.toRemove = nil
			return err
		}
		c.tryBulkRemoval = false
	}
	return s.removeNextObsoleteMember(ctx)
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
