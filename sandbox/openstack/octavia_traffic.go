package openstack

import "time"

// An amphora that serves has one short connection for each heartbeat, from the first read of its load balancer's
// statistics on. The provider ovn reports no statistics.

// lbTraffic is what a load balancer's clients have done.
type lbTraffic struct {
	idle        bool
	connections int
	// counted is the time up to which connections has them; zero before the first read.
	counted time.Time
	// open is the number of open connections in the last heartbeat.
	open int
	// silent is set while the amphora's heartbeats are lost.
	silent bool
	// unallocated is set while the amphora's own status is not ALLOCATED.
	unallocated bool
}

// active returns active_connections, which counts only ALLOCATED amphorae (octavia/common/stats.py).
func (t *lbTraffic) active() int {
	if t.unallocated {
		return 0
	}
	return t.open
}

// StopAmphoraHeartbeats freezes the statistics of a load balancer until a failover succeeds. The amphora keeps
// forwarding. Use StartHealthManager or FailOverLoadBalancer for the health manager's reaction.
func (c *Cloud) StopAmphoraHeartbeats(loadBalancerID string) {
	c.breakAmphora(loadBalancerID, func(b *loadBalancer) {
		b.countConnections()
		b.traffic.silent = true
	})
}

// SetLoadBalancerOpenConnections sets the number of connections that are open but transfer nothing.
// An amphora that is dead or has lost its heartbeats keeps showing its last number. Once a failover has begun,
// or adding or removing members has failed, the statistics show 0 even if the amphora still forwards.
func (c *Cloud) SetLoadBalancerOpenConnections(id string, connections int) {
	lbReported(c, id, func(b *loadBalancer) {
		if !b.heartbeatsLost() && b.provider != providerOVN {
			b.traffic.open = connections
		}
	})
}

// SetLoadBalancerIdle takes the clients of a load balancer away, or brings them back. The statistics of an idle one
// stand still, like those of a dead one.
func (c *Cloud) SetLoadBalancerIdle(id string, idle bool) {
	lbReported(c, id, func(b *loadBalancer) {
		b.countConnections()
		b.traffic.idle = idle
	})
}

// countConnections returns the connections up to now. It takes the present state for all the time since its last call.
func (b *loadBalancer) countConnections() int {
	t := &b.traffic
	if t.counted.IsZero() {
		t.counted = time.Now()
	}
	passed := time.Since(t.counted).Truncate(lbHeartbeat)
	t.counted = t.counted.Add(passed)
	serves := !b.heartbeatsLost() && len(b.servedListeners) > 0 && b.operating() != lbOffline
	if serves && !t.idle && b.provider != providerOVN {
		t.connections += int(passed / lbHeartbeat)
	}
	return t.connections
}

func lbStatistics(connections, active int) any {
	return map[string]any{"stats": map[string]int{
		"bytes_in": 100 * connections, "bytes_out": 1000 * connections, "active_connections": active, "total_connections": connections, "request_errors": 0,
	}}
}
