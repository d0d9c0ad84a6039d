package tree

// Statistics are the counters of all listeners of a load balancer.
// API: https://docs.openstack.org/api-ref/load-balancer/v2/#get-load-balancer-statistics
type Statistics struct {
	// Connections, BytesIn and BytesOut are totals.
	Connections, BytesIn, BytesOut int64
	// Open are the current connections. Octavia leaves out those of an amphora that it has given up
	// (octavia/common/stats.py, get_listener_stats).
	Open int64
}

// ShowTraffic reports whether a client is connected, or has been since the earlier statistics.
func (s Statistics) ShowTraffic(earlier Statistics) bool {
	earlier.Open = 0
	return s != earlier
}
