package openstack

import (
	"cmp"
	"time"
)

// Health checks, as HAProxy makes them and an amphora's heartbeat reports them. HAProxy counts a
// new server as up until its first check fails, so a member that never answers is ONLINE at first.

// lbHeartbeat is the stock heartbeat_interval.
const lbHeartbeat = 10 * time.Second

// lbBackend is what a health monitor asks; port 0 is every port.
type lbBackend struct {
	address string
	port    int
}

// lbAnswers is whether a backend answers, and since when that is so.
type lbAnswers struct {
	answers bool
	since   time.Time
}

// SetBackendAnswers sets whether an address passes health checks at a port, with 0 at any, for the
// members that there are and those to come. The API shows it as late as it can with a real amphora,
// a heartbeat of 10 s after the checks: a new member is ONLINE for the monitor's delay and timeout,
// an older one for max_retries_down checks, and max_retries checks bring it back.
func (c *Cloud) SetBackendAnswers(address string, port int, answers bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.octavia.settle()
	at := lbBackend{address, port}
	if old, known := c.octavia.backends[at]; known && old.answers != answers || !known && !answers {
		c.octavia.backends[at] = lbAnswers{answers, time.Now()}
	}
}

// check brings up to date what the health monitors have found.
func (o *octavia) check(b *loadBalancer, now time.Time) {
	var changed []*lbMember
	for _, p := range b.servedPools {
		for _, m := range p.servedMembers {
			if !b.dead && p.servedMonitor != nil && o.foundDown(m, p.servedMonitor.served, now) != m.down {
				changed = append(changed, m)
			}
		}
	}
	if len(changed) > 0 {
		b.report(func() {
			for _, m := range changed {
				m.down = !m.down
			}
		})
	}
}

// restartChecks makes all members new, as they are for a new amphora.
func (b *loadBalancer) restartChecks() {
	for _, p := range b.pools {
		for _, m := range p.members {
			m.checkedSince, m.down = time.Time{}, false
		}
	}
}

// foundDown reports whether the health manager knows by now that a member is down.
func (o *octavia) foundDown(m *lbMember, monitor lbBody, now time.Time) bool {
	address := cmp.Or(m.served.text("monitor_address"), m.served.text("address"))
	backend, known := o.backends[lbBackend{address, cmp.Or(m.served.number("monitor_port"), m.served.number("protocol_port"))}]
	if m.pool.lb.isolated {
		backend = lbAnswers{since: m.checkedSince}
	} else if !known {
		if backend, known = o.backends[lbBackend{address, 0}]; !known {
			return false
		}
	}
	since, checks := backend.since, monitor.number("max_retries_down")
	switch {
	case backend.answers:
		checks = monitor.number("max_retries")
	case !since.After(m.checkedSince):
		since, checks = m.checkedSince, 1
	}
	if takes := time.Duration(checks*monitor.number("delay")+monitor.number("timeout")) * time.Second; now.Sub(since) < takes+lbHeartbeat {
		return m.down
	}
	return !backend.answers
}
