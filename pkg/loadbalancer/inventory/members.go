package inventory

import (
	"context"
	"maps"
	"time"

	"k8s.io/klog/v2"

	"underlay/internal/lists"
	"underlay/internal/poll"
	"underlay/pkg/loadbalancer/tree"
)

// When one call changes several members, the ovn provider reports the load balancer as ACTIVE after the first member,
// and then processes the others one at a time (ovn_octavia_provider/helper.py, _get_current_operating_statuses). The
// code in this file therefore tracks the provisioning status of the members themselves.

const (
	// stallTimeout is how long AwaitParts keeps waiting while no member leaves its PENDING state.
	stallTimeout = 30 * time.Second
	// maxMemberPollInterval is the longest time between two polls of PENDING members, in case nextPollDelay
	// overestimates how long they need.
	maxMemberPollInterval = 20 * time.Second
	// deletionTimeout is how long an accepted deletion of a member is assumed to be in progress.
	deletionTimeout = 10 * time.Minute
)

// DeletingMembers records that the ovn provider has accepted the deletion of members. The cache reports them as
// PENDING_DELETE until they are gone, because ovn resets them to ACTIVE whenever it adds another member.
func (i *Inventory) DeletingMembers(balancerID string, ids ...string) {
	i.mu.Lock()
	defer i.mu.Unlock()
	e := i.entry(balancerID)
	maps.DeleteFunc(e.deletingMembers, func(_ string, since time.Time) bool { return time.Since(since) >= deletionTimeout })
	if e.deletingMembers == nil {
		e.deletingMembers = map[string]time.Time{}
	}
	for _, id := range ids {
		e.deletingMembers[id] = time.Now()
	}
}

// markMembersPendingDelete changes freshly read members from ACTIVE to PENDING_DELETE if DeletingMembers has recorded
// their deletion.
func (i *Inventory) markMembersPendingDelete(balancerID string, members []tree.Member) {
	i.mu.Lock()
	defer i.mu.Unlock()
	deleting := i.entry(balancerID).deletingMembers
	for _, m := range lists.Pointers(members) {
		if m.Provisioning == tree.Active && time.Since(deleting[m.ID]) < deletionTimeout {
			m.Provisioning = tree.PendingDelete
		}
	}
}

// AwaitParts waits for the PENDING child resources of an ACTIVE load balancer. It polls until no member is PENDING, and
// gives up if stallTimeout passes without any member finishing. If no member is PENDING at the start, it just waits one
// poll interval. began is when the caller started waiting. The members of a single new load balancer are polled at once.
func (i *Inventory) AwaitParts(ctx context.Context, b *tree.Balancer, began time.Time) {
	progress := memberProgress{began: began, measuredFrom: time.Now(), lastFinished: time.Now()}
	for _, pool := range b.AllPools() {
		progress.pending += countPending(pool.Members)
	}
	delay := progress.nextPollDelay(time.Now())
	i.mu.Lock()
	if progress.pending > 0 && i.isOnlyNewBalancer(b.ID) {
		delay = 0
	}
	i.mu.Unlock()
	for ; poll.Sleep(ctx, delay) == nil && progress.pending > 0; delay = progress.nextPollDelay(time.Now()) {
		pools, err := i.cloud.StatusMembers(ctx, b.ID)
		if err != nil {
			klog.FromContext(ctx).V(2).Info("Cannot read the status of the load balancer; reading its parts instead", "err", err)
			return
		}
		pending := 0
		for _, members := range pools {
			i.markMembersPendingDelete(b.ID, members)
			pending += countPending(members)
		}
		progress.update(pending, time.Now())
		if pending == 0 || time.Since(progress.lastFinished) >= stallTimeout {
			// Make the caller fetch the load balancer's new updated_at before it reads the child resources. Fetching it
			// afterwards would invalidate them and cause a second read.
			i.Invalidate()
			return
		}
	}
}

func countPending(members []tree.Member) int {
	return len(lists.Filter(members, func(m tree.Member) bool { return m.Provisioning.Pending() }))
}

// memberProgress estimates when the last pending member finishes.
type memberProgress struct {
	// pending is the number of members that are still PENDING, and finished the number that have left that state.
	// began is when the caller started waiting.
	pending, finished int
	began             time.Time
	// measuredFrom is the last time at which all members were still pending. lastFinished is when a poll last found fewer
	// pending members.
	measuredFrom, lastFinished time.Time
}

func (p *memberProgress) update(pending int, now time.Time) {
	switch {
	case pending < p.pending:
		p.finished += p.pending - pending
		p.pending, p.lastFinished = pending, now
	case p.finished == 0:
		p.measuredFrom = now
	}
}

// nextPollDelay returns the time until the next poll. The delay grows as the wait gets longer, but is limited so that a
// poll happens shortly before the last member is expected to finish.
func (p *memberProgress) nextPollDelay(now time.Time) time.Duration {
	age := now.Sub(p.began)
	if p.finished == 0 {
		return min(timestampResolution+age/2, poll.MaxInterval)
	}
	perMember := now.Sub(p.measuredFrom) / time.Duration(p.finished+1)
	remaining := perMember * time.Duration(p.pending) * 9 / 10
	stalled := now.Sub(p.lastFinished)
	return max(min(remaining, 3*age, maxMemberPollInterval), min(stalled/2, poll.MaxInterval), timestampResolution)
}
