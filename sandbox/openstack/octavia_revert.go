package openstack

import "time"

// What a change leaves that has failed: the reverts of the flows in
// octavia/controller/worker/v2/flows, by tasks/lifecycle_tasks.py and ListenersUpdate.revert in
// tasks/amphora_driver_tasks.py.

// lbChange is what a load balancer is pending for.
type lbChange struct {
	// what is the row that the worker works on: of a batch of members, the pool.
	what lbRow
	// batch: it is a PUT of the list of a pool's members.
	batch    bool
	failover bool
	// fails: a test has asked for that.
	fails bool
	// releasesVIP is set for a create whose failure deletes the VIP port.
	releasesVIP bool
	// isolates is set for a failover whose new amphora reaches no member.
	isolates bool
}

// writes reports whether the change is one of a row.
func (c lbChange) writes(v lbRow) bool {
	m, isMember := v.(*lbMember)
	return v == c.what || c.batch && isMember && lbRow(m.pool) == c.what
}

// FailLoadBalancerChange lets one change go wrong: the next of a listener, pool, member or monitor,
// or with the id of a load balancer the next of it or any part. What was served stays, and the API
// shows the new values. With the provider amphora, it leaves in ERROR:
//
//	a change of the load balancer    the load balancer and all listeners
//	a listener created or changed    all listeners
//	a listener deleted               that listener
//	a pool, a member or a monitor    that part, and the listeners of all other pools
//	a list of members                all members of that list; all listeners become ACTIVE
//
// In all but the first case the load balancer is ACTIVE. A part that was to be deleted stays, but
// for the members that a list leaves out. With ovn only what was written is in ERROR.
func (c *Cloud) FailLoadBalancerChange(id string) {
	adminChange(c, "fail a change of "+id, func(o *octavia) (lbRow, error) {
		v, found := o.rows[id]
		if !found {
			return nil, lbMissing("object", id)
		}
		v.balancer().failing = v
		return v, nil
	})
}

// revert ends a change that has failed.
func (o *octavia) revert(b *loadBalancer, change lbChange, at time.Time) {
	mark := func(status string, rows ...lbRow) {
		for _, v := range rows {
			v.base().Provisioning, v.base().Updated = status, at
		}
	}
	var listeners []lbRow // those that share a configuration
	if b.provider != providerOVN {
		listeners = lbRows(b.listeners)
	}
	if change.what == lbRow(b) {
		if !change.fails || b.Provisioning == lbPendingUpdate && !change.failover { // else it has not got as far as the listeners
			mark(lbError, listeners...)
		}
		mark(lbError, b)
		if change.releasesVIP {
			o.unplug(b)
		}
		return
	}
	deleting := change.what.base().Provisioning == lbPendingDelete
	updating := change.what.base().Provisioning == lbPendingUpdate
	var locked []lbRow // by the API, and released whatever happens
	for _, v := range b.parts() {
		if v.base().Provisioning == lbPendingUpdate {
			locked = append(locked, v)
		}
	}
	if _, isListener := change.what.(*lbListener); !isListener || !deleting {
		mark(lbError, listeners...)
	}
	mark(lbActive, locked...)
	if _, isMember := change.what.(*lbMember); change.batch || isMember && !updating {
		b.traffic.unallocated = true // AmphoraePostNetworkPlug.revert
	}
	if !change.batch {
		mark(lbError, change.what)
		return
	}
	mark(lbActive, listeners...)
	for _, m := range change.what.(*lbPool).members {
		if m.Provisioning == lbPendingDelete {
			o.drop(m) // the flow begins with that
		} else {
			mark(lbError, m)
		}
	}
}
