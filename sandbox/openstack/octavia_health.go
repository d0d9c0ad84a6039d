package openstack

import (
	"slices"
	"time"
)

// States of operation, as the health manager makes them of what an amphora
// reports (octavia/amphorae/drivers/health/heartbeat_udp.py). What is new is
// OFFLINE until its load balancer has been ACTIVE once.

// report changes what the health manager has found. It writes to the rows alone whose operating
// status is another one then (_update_status).
func (b *loadBalancer) report(change func()) {
	parts := b.parts()
	before := make([]string, len(parts))
	for i, part := range parts {
		before[i] = part.operating()
	}
	change()
	for i, part := range parts {
		if part.operating() != before[i] {
			part.base().Updated = time.Now()
		}
	}
}

// pending reports whether nobody has reported on a row yet.
func (b *lbObjectBase) pending() bool { return b.Provisioning == lbPendingCreate }

func (b *loadBalancer) operating() string {
	switch {
	case b.reported != "":
		return b.reported
	case b.oversized():
		return b.lastReported(b.ID)
	case !b.live || b.values["admin_state_up"] != true:
		return lbOffline
	}
	state := lbOnline
	for _, p := range b.pools {
		switch p.operating() {
		case lbError:
			return lbError
		case lbDegraded:
			state = lbDegraded
		}
	}
	return state
}

func (l *lbListener) operating() string {
	switch {
	case l.lb.oversized():
		return l.lb.lastReported(l.ID)
	case !l.lb.live || l.pending() || l.values["admin_state_up"] != true, l.served == nil && l.lb.dead:
		return lbOffline
	case l.served == nil: // the heartbeat lacks it
		return lbError
	}
	return lbOnline
}

// operating: a pool without members works; one that no listener uses is not there.
func (p *lbPool) operating() string {
	if p.lb.oversized() {
		return p.lb.lastReported(p.ID)
	}
	if !p.lb.live || p.pending() || p.served == nil || p.values["admin_state_up"] != true || !p.used() {
		return lbOffline
	}
	failed, serving := 0, 0
	for _, m := range p.members {
		switch m.operating() {
		case lbError:
			failed++
		case lbOnline, lbNoMonitor, lbDraining:
			serving++
		}
	}
	switch {
	case failed > 0 && serving == 0:
		return lbError
	case failed > 0:
		return lbDegraded
	}
	return lbOnline
}

func (p *lbPool) used() bool {
	return slices.ContainsFunc(p.lb.listeners, func(l *lbListener) bool {
		return l.pool == p || slices.ContainsFunc(l.policies, func(v *lbPolicy) bool { return v.pool == p })
	})
}

func (m *lbMember) operating() string {
	monitored := m.pool.monitor != nil && m.pool.monitor.values["admin_state_up"] == true
	switch {
	case m.reported != "":
		return m.reported
	case !monitored && m.values["admin_state_up"] == true:
		return lbNoMonitor
	case m.pool.lb.oversized():
		return m.pool.lb.lastReported(m.ID)
	case !m.pool.lb.live || m.pending() || m.served == nil || m.values["admin_state_up"] != true || !m.pool.used():
		return lbOffline
	case m.down:
		return lbError
	case m.values.number("weight") == 0:
		return lbDraining
	}
	return lbOnline
}

func (m *lbMonitor) operating() string {
	if m.pending() || m.values["admin_state_up"] != true {
		return lbOffline
	}
	return lbOnline
}

func (p *lbPolicy) operating() string {
	if p.pending() || p.values["admin_state_up"] != true {
		return lbOffline
	}
	return lbOnline
}

func (r *lbRule) operating() string {
	if r.pending() || r.values["admin_state_up"] != true {
		return lbOffline
	}
	return lbOnline
}
