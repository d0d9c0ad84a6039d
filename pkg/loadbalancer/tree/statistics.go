package tree

// Statistics are the counters of all listeners of a load balancer.
// API: https://docs.openstack.org/api-ref/load-balancer/v2/#get-load-balancer-statistics
type Statistics struct {
	// Connections, BytesIn and BytesOut are totals.
	Connections, BytesIn, BytesOut int64
	// Open is the number of active connections. Octavia does not count the connections of an amphora that it no longer
	// uses (octavia/common/stats.py, get_listener_stats).
	Open int64
}

// ShowTraffic reports whether the statistics indicate traffic: a client is connected, or a total has changed since the
// earlier statistics were read.
func (s Statistics) ShowTraffic(earlier Statistics) bool {
	earlier.Open = 0
	return s != earlier
}
