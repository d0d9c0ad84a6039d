package openstack

import (
	"slices"
	"time"
)

// LoadBalancerPace is how long Octavia's workers take. Meanwhile a load balancer
// is PENDING and refuses every change.
type LoadBalancerPace struct {
	// Create is how long a new load balancer takes, or one that is failed over:
	// most of it is an amphora that boots. Update is any other change, Delete the
	// deletion of a whole load balancer.
	Create, Update, Delete time.Duration
	// Parts is how long after a new load balancer of the provider ovn its listeners, pools and
	// members are done: its driver reports each by itself.
	Parts time.Duration
	// Member is how long the provider ovn takes for each member of a call, one to two seconds in its release 8.0.0. It
	// replaces Update for changes of members, and follows Parts in a new load balancer. At zero, all members of a call
	// are done together.
	Member time.Duration
	// Unreachable is how much longer a change takes whose amphora is dead: ten minutes in a stock Octavia.
	Unreachable time.Duration
}

// DefaultLoadBalancerPace is the pace of a new cloud: short, and long enough for
// whoever does not wait to be refused.
func DefaultLoadBalancerPace() LoadBalancerPace {
	return LoadBalancerPace{Create: 500 * time.Millisecond, Update: 100 * time.Millisecond, Delete: 100 * time.Millisecond}
}

// SetLoadBalancerPace makes the changes that begin from now on take other times.
// At the zero value a change is done as soon as its call has been answered.
func (c *Cloud) SetLoadBalancerPace(pace LoadBalancerPace) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.octavia.settle()
	c.octavia.pace = pace
}

// wait lets a change take its time.
func (o *octavia) wait(b *loadBalancer, start time.Time, pace time.Duration, change lbChange) {
	if b.failing != nil && (b.failing == lbRow(b) || change.writes(b.failing)) {
		b.failing, change.fails = nil, true
	}
	if b.unreachable && !change.failover && b.Provisioning != lbPendingDelete {
		pace += o.pace.Unreachable
	}
	b.due, b.change = start.Add(pace), change
	if b.Provisioning != lbPendingCreate {
		b.Updated = start
	}
}

// settle does what is due by now. Everything that looks at load balancers, or at
// what they have in Neutron, calls it first.
func (o *octavia) settle() {
	now := time.Now()
	for _, b := range slices.Clone(o.balancers) {
		o.watchHeartbeats(b, o.manager.settled, now)
		for !b.due.IsZero() && !now.Before(b.due) {
			at := b.due
			o.handleRequests(b, at)
			o.finish(b)
			o.watchHeartbeats(b, at, now)
		}
		o.handleRequests(b, now)
		if len(o.backends) > 0 || b.isolated {
			o.check(b, now)
		}
	}
	o.manager.settled = now
}

// finish ends what a load balancer is pending for.
func (o *octavia) finish(b *loadBalancer) {
	at, change := b.due, b.change
	b.due = time.Time{}
	switch {
	case change.fails:
		o.revert(b, change, at)
	case b.Provisioning == lbPendingDelete:
		o.remove(b)
	case change.failover:
		o.finishFailover(b, at)
	case !o.takes(b):
		o.revert(b, change, at)
	case b.Provisioning == lbPendingCreate && b.provider == providerOVN && o.pace.Parts > 0:
		b.Provisioning, b.Updated, b.live = lbActive, at, true
		b.due = at.Add(o.pace.Parts) // its parts follow
	default:
		o.activate(b, at)
		o.serve(b, at)
	}
}

// activate ends a change that has succeeded. What it has not written stays in ERROR.
func (o *octavia) activate(b *loadBalancer, at time.Time) {
	for _, v := range b.parts() {
		if m, isMember := v.(*lbMember); isMember && m.queued > 0 {
			continue
		}
		switch base := v.base(); {
		case base.Provisioning == lbPendingDelete:
			o.drop(v)
		case base.Provisioning == lbPendingCreate && base.providerUnaware:
		case base.Provisioning == lbPendingCreate, base.Provisioning == lbPendingUpdate:
			base.Provisioning, base.Updated = lbActive, at
		}
	}
	b.live = true
	o.plug(b)
}

// finishFailover gives a load balancer a new amphora. All parts become ACTIVE even if that refuses
// the configuration, serves nothing and is itself in ERROR (AmpListenersUpdate in tasks/amphora_driver_tasks.py).
func (o *octavia) finishFailover(b *loadBalancer, at time.Time) {
	// allocate_vip in octavia/network/drivers/neutron/allowed_address_pairs.py rebuilds a VIP port that is missing.
	if _, there := o.cloud.neutron.ports.rows[b.vip.portID]; !there && (o.cloud.neutron.networks.rows[b.vip.networkID] == nil || o.createVIPPort(b) != nil) {
		b.Provisioning, b.Updated = lbError, at
		return
	}
	for _, v := range b.parts() {
		v.base().Provisioning = lbPendingUpdate
	}
	b.unreachable, b.dead, b.isolated = false, false, b.change.isolates
	b.staleAt = time.Time{}
	b.restartChecks()
	b.traffic.open, b.traffic.silent, b.traffic.unallocated = 0, false, false
	o.activate(b, at)
	if o.takes(b) {
		o.serve(b, at)
	} else {
		b.serveNothing()
		b.traffic.unallocated = true
	}
}

// drop takes one object away, with what belongs to it.
func (o *octavia) drop(v lbRow) {
	delete(o.rows, v.base().ID)
	switch v := v.(type) {
	case *lbListener:
		v.lb.listeners = lbWithout(v.lb.listeners, v)
		for _, p := range v.policies {
			o.drop(p)
		}
	case *lbPool:
		v.lb.pools = lbWithout(v.lb.pools, v)
		for _, l := range v.lb.listeners {
			if l.pool == v {
				l.pool = nil
			}
		}
		for _, part := range v.parts()[1:] {
			delete(o.rows, part.base().ID)
		}
	case *lbMember:
		v.pool.members = lbWithout(v.pool.members, v)
	case *lbMonitor:
		v.pool.monitor = nil
	case *lbPolicy:
		v.listener.policies = lbWithout(v.listener.policies, v)
		for _, r := range v.rules {
			delete(o.rows, r.ID)
		}
	}
}

func lbWithout[T comparable](rows []T, v T) []T {
	return slices.DeleteFunc(slices.Clone(rows), func(other T) bool { return other == v })
}

// remove takes a load balancer away with all that it has here and in Neutron.
// Its row stays, DELETED, for a week: GET does not see it, POST of a child does.
func (o *octavia) remove(b *loadBalancer) {
	o.unplug(b)
	b.requests = nil
	for _, v := range b.parts() {
		delete(o.rows, v.base().ID)
	}
	o.balancers = lbWithout(o.balancers, b)
	o.gone[b.ID] = b.ProjectID
}

// change begins a change of a part of a load balancer, which must be ACTIVE. The
// others are those whose configuration it changes as well.
func (o *octavia) change(b *loadBalancer, what lbRow, others ...lbRow) error {
	return o.beginChange(b, lbChange{what: what}, others)
}

func (o *octavia) beginChange(b *loadBalancer, change lbChange, others []lbRow) error {
	if b.Provisioning != lbActive {
		return lbImmutable("Load Balancer", b.ID)
	}
	b.Provisioning = lbPendingUpdate
	for _, v := range others {
		v.base().Provisioning, v.base().Updated = lbPendingUpdate, time.Now()
	}
	o.wait(b, time.Now(), o.pace.Update, change)
	return nil
}
