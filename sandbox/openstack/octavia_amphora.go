package openstack

import (
	"slices"
	"time"
)

// What carries a load balancer's traffic. Octavia's API stores a change before its worker hands it
// to the amphora, so after a change that failed the API shows a configuration that nobody serves.

// KillAmphora ends the amphora of a load balancer. Nothing is served then, though only its statistics
// show that, and every change fails as FailLoadBalancerChange describes. Only a failover or
// another load balancer helps; see StartHealthManager.
func (c *Cloud) KillAmphora(loadBalancerID string) {
	c.breakAmphora(loadBalancerID, func(b *loadBalancer) { b.unreachable, b.dead = true, true })
}

// StopAmphoraAgent cuts Octavia off from the amphora of a load balancer, as an expired certificate
// does. The amphora serves on, and the API shows no difference. Every change fails until a failover,
// as FailLoadBalancerChange describes: also one of tags alone, for which Octavia sends the whole
// configuration too (get_update_load_balancer_flow in octavia/controller/worker/v2/flows).
func (c *Cloud) StopAmphoraAgent(loadBalancerID string) {
	c.breakAmphora(loadBalancerID, func(b *loadBalancer) { b.unreachable = true })
}

func (c *Cloud) breakAmphora(loadBalancerID string, damage func(*loadBalancer)) {
	adminChange(c, "break amphora", func(o *octavia) (*loadBalancer, error) {
		b, found := lbFind[*loadBalancer](o, loadBalancerID)
		if !found || b.provider == providerOVN {
			return nil, lbMissing("Amphora of load balancer", loadBalancerID)
		}
		damage(b)
		return b, nil
	})
}

// ServedLoadBalancer is like LoadBalancer, but with the listeners and pools that really serve: those
// of the last change that succeeded, and none without a working amphora. A listener without a
// default certificate has no others either, and so no TLS. After BootWithoutNodes the pools have no members.
func (c *Cloud) ServedLoadBalancer(id string) LoadBalancerState {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.octavia.settle()
	b, found := lbFind[*loadBalancer](c.octavia, id)
	if !found {
		return LoadBalancerState{}
	}
	state := c.octavia.state(b.asServed())
	for i, l := range state.Listeners {
		if l.TLSContainerRef == "" {
			state.Listeners[i].SNIContainerRefs = nil
		}
	}
	return state
}

// asServed is a copy of the load balancer as serve has last seen it.
func (b *loadBalancer) asServed() *loadBalancer {
	copied := *b
	copied.listeners, copied.pools, copied.lastReport = nil, nil, nil
	if b.dead {
		return &copied
	}
	pools := map[*lbPool]*lbPool{}
	for _, p := range b.servedPools {
		pool := &lbPool{lbObjectBase: p.asServed(), lb: &copied}
		for _, m := range p.servedMembers {
			member := *m
			member.lbObjectBase, member.pool = m.asServed(), pool
			pool.members = append(pool.members, &member)
		}
		if b.isolated {
			pool.members = nil
		}
		if m := p.servedMonitor; m != nil {
			pool.monitor = &lbMonitor{lbObjectBase: m.asServed(), pool: pool}
		}
		pools[p], copied.pools = pool, append(copied.pools, pool)
	}
	for _, l := range b.servedListeners {
		copied.listeners = append(copied.listeners, &lbListener{lbObjectBase: l.asServed(), lb: &copied, pool: pools[l.servedPool], peerPort: l.peerPort})
	}
	return &copied
}

func (b *lbObjectBase) asServed() lbObjectBase {
	copied := *b
	copied.values = b.served
	return copied
}

// takes reports whether what carries a load balancer would accept its configuration. The driver
// does not call an amphora for a load balancer without listeners.
func (o *octavia) takes(b *loadBalancer) bool {
	return b.provider == providerOVN || len(b.listeners) == 0 || !b.unreachable && !o.haproxyRefuses(b)
}

// serve puts the configuration that the API shows into effect.
func (o *octavia) serve(b *loadBalancer, at time.Time) {
	b.checkHeartbeatSize()
	for _, v := range b.parts() {
		v.base().served = v.base().values
	}
	b.servedListeners = slices.DeleteFunc(slices.Clone(b.listeners), func(l *lbListener) bool { return l.providerUnaware })
	b.servedPools = b.pools
	for _, l := range b.listeners {
		l.servedPool = l.pool
	}
	for _, p := range b.pools {
		p.servedMembers = slices.DeleteFunc(slices.Clone(p.members), func(m *lbMember) bool { return m.notInOVN })
		p.servedMonitor = p.monitor
		for _, m := range p.servedMembers {
			if p.monitor == nil {
				m.checkedSince, m.down = time.Time{}, false
			} else if m.checkedSince.IsZero() {
				m.checkedSince = at
			}
		}
	}
}

// serveNothing is a new amphora that has refused its first configuration.
func (b *loadBalancer) serveNothing() {
	b.servedListeners, b.servedPools, b.lastReport = nil, nil, nil
	for _, v := range b.parts() {
		v.base().served = nil
	}
}

// applyByHand puts a change into effect that did not come through the API.
func (o *octavia) applyByHand(b *loadBalancer) {
	if o.takes(b) {
		o.serve(b, time.Now())
	}
	o.plug(b)
}
