package openstack

import (
	"slices"
	"time"
)

// The provider ovn handles one member at a time, and reports the load balancer as ACTIVE after each. Every API call has
// its own queue, so the work of two calls can overlap. Source: ovn_octavia_provider 8.0.0, member_batch_update in
// driver.py and _get_current_operating_statuses in helper.py.

// ovnRequest is the provider's work on one member.
type ovnRequest struct {
	member *lbMember
	// action is the PENDING status that the API call gave the member.
	action string
	due    time.Time
}

// MembersWritten returns how many members Octavia's providers had to create, update or delete since ResetCalls. A batch
// counts all members of the pool, including those that do not change.
func (c *Cloud) MembersWritten() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.octavia.membersWritten
}

// writeMembers passes the members of the change that has just begun to the provider, in this order.
func (o *octavia) writeMembers(b *loadBalancer, members ...*lbMember) {
	o.membersWritten += len(members)
	if b.provider != providerOVN || o.pace.Member == 0 || b.change.fails {
		return
	}
	first := b.due.Add(o.pace.Parts + o.pace.Member)
	if b.Provisioning != lbPendingCreate {
		b.due = time.Now().Add(o.pace.Member)
		first = b.due
	}
	for i, m := range members {
		b.requests = append(b.requests, ovnRequest{member: m, action: m.Provisioning, due: first.Add(time.Duration(i) * o.pace.Member)})
		m.queued++
		m.notInOVN = m.notInOVN || m.Provisioning == lbPendingCreate
	}
	slices.SortStableFunc(b.requests, func(x, y ovnRequest) int { return x.due.Compare(y.due) })
}

// knownMembers returns the members that the provider has heard of, pool by pool.
func (b *loadBalancer) knownMembers() (all []*lbMember) {
	for _, p := range b.pools {
		all = append(all, p.members...)
	}
	return slices.DeleteFunc(all, func(m *lbMember) bool { return m.providerUnaware })
}

// handleRequests finishes the requests that are due by a time.
func (o *octavia) handleRequests(b *loadBalancer, until time.Time) {
	for len(b.requests) > 0 && !b.requests[0].due.After(until) {
		o.handleRequest(b, b.requests[0])
		b.requests = b.requests[1:]
	}
}

func (o *octavia) handleRequest(b *loadBalancer, r ovnRequest) {
	r.member.queued--
	switch r.action {
	case lbPendingDelete:
		o.drop(r.member)
	case lbPendingCreate:
		r.member.notInOVN = false
		for _, m := range b.knownMembers() {
			if !m.notInOVN { // also if its deletion is queued
				m.Provisioning, m.Updated = lbActive, r.due
			}
		}
	default:
		r.member.Provisioning, r.member.Updated = lbActive, r.due
	}
	if b.due.IsZero() && b.Provisioning != lbActive {
		return // SetLoadBalancerStatus has set it
	}
	for _, v := range slices.Concat([]lbRow{b}, lbRows(b.listeners), lbRows(b.pools)) {
		if base := v.base(); base.Provisioning == lbPendingUpdate || base.Provisioning == lbActive {
			base.Provisioning, base.Updated = lbActive, r.due
		}
	}
	o.serve(b, r.due)
}
