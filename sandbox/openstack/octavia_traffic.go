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
	serves := !b.dead && len(b.servedListeners) > 0 && b.operating() != lbOffline
	if serves && !t.idle && b.provider != providerOVN {
		t.connections += int(passed / lbHeartbeat)
	}
	return t.connections
}

func lbStatistics(connections int) any {
	return map[string]any{"stats": map[string]int{
		"bytes_in": 100 * connections, "bytes_out": 1000 * connections, "active_connections": 0, "total_connections": connections, "request_errors": 0,
	}}
}
