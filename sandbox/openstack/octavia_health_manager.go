package openstack

import "time"

// The failovers of Octavia's health manager: health_check in octavia/controller/healthmanager/health_manager.py,
// and get_stale_amphora in octavia/db/repositories.py.

const (
	// lbHeartbeatTimeout is the default of heartbeat_timeout.
	lbHeartbeatTimeout = time.Minute
	// lbHealthCheckInterval is the default of health_check_interval.
	lbHealthCheckInterval = 3 * time.Second
)

type healthManager struct {
	// started is zero while the health manager does not run.
	started time.Time
	// settled is the time of the last call of settle, and so of the last change by the API or by a test.
	settled time.Time
}

// StartHealthManager lets Octavia fail over each amphora whose last heartbeat is 60 seconds old. It checks every 3
// seconds, and waits while the load balancer is PENDING. It skips an amphora that is in ERROR: after a failed
// failover, and after adding or removing members has failed.
//
// Heartbeats end with KillAmphora and StopAmphoraHeartbeats, and when they get too large (see HeartbeatFits). They are
// ignored if the amphora has another number of listeners than the API shows, for example after a POST of a listener has failed.
func (c *Cloud) StartHealthManager() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.octavia.settle()
	if c.octavia.manager.started.IsZero() {
		c.octavia.manager.started = time.Now()
	}
}

// nextCheck returns the time of the first check that is not before t.
func (m healthManager) nextCheck(t time.Time) time.Time {
	return m.started.Add((t.Sub(m.started) + lbHealthCheckInterval - 1).Truncate(lbHealthCheckInterval))
}

// watchHeartbeats begins the failover that is due by now, for a load balancer that has not changed after since.
func (o *octavia) watchHeartbeats(b *loadBalancer, since, now time.Time) {
	if o.manager.started.IsZero() || b.provider == providerOVN || !b.live {
		return
	}
	if b.heartbeatsAccepted() {
		b.staleAt = time.Time{}
		return
	}
	if b.staleAt.IsZero() {
		b.staleAt = since.Add(lbHeartbeatTimeout)
	}
	at := o.manager.nextCheck(since.Add(max(0, b.staleAt.Sub(since))))
	if !b.traffic.unallocated && !at.After(now) {
		_ = o.beginFailover(b, at) // a PENDING load balancer refuses, and is checked again when its change ends
	}
}

// heartbeatsAccepted follows _update_health in octavia/amphorae/drivers/health/heartbeat_udp.py.
func (b *loadBalancer) heartbeatsAccepted() bool {
	if b.heartbeatsLost() {
		return false
	}
	if b.locked() || !b.values.on("admin_state_up") {
		return true
	}
	missing := 0
	for _, l := range b.listeners {
		if l.values.on("admin_state_up") {
			missing++
		}
	}
	for _, l := range b.servedListeners {
		if l.served.on("admin_state_up") {
			missing--
		}
	}
	return missing == 0
}
