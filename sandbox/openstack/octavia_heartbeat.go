package openstack

import "slices"

// An amphora reports all its listeners, pools and members in one UDP datagram, and ignores the error if that is too
// large (health_daemon.py and health_sender.py in octavia/amphorae/backends/health_daemon).

// maxDatagram is the largest payload of a UDP datagram over IPv4.
const maxDatagram = 65507

// The bytes that each part adds to a heartbeat, which is compressed JSON with an HMAC. They are fitted to messages of 1
// to 600 listeners with traffic whose members are all UP, and are within 1% of those.
const (
	heartbeatBaseBytes     = 250
	heartbeatListenerBytes = 54
	heartbeatPoolBytes     = 46
	heartbeatMemberBytes   = 22.4
)

// HeartbeatFits reports whether the heartbeat for what a load balancer serves fits into a UDP datagram. While it does
// not, the amphora keeps forwarding, but its operating statuses and statistics do not change. After StartHealthManager,
// Octavia also fails over that amphora and each of its successors.
func (c *Cloud) HeartbeatFits(loadBalancerID string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.octavia.settle()
	b, found := lbFind[*loadBalancer](c.octavia, loadBalancerID)
	return !found || !b.oversized()
}

func (b *loadBalancer) oversized() bool { return b.lastReport != nil }

// heartbeatsLost reports whether no heartbeat of the amphora reaches Octavia.
func (b *loadBalancer) heartbeatsLost() bool { return b.dead || b.traffic.silent || b.oversized() }

// heartbeatBytes returns the size of a heartbeat for the configuration that the API shows. A pool appears once for each
// enabled listener that uses it, with all its members, including those that are disabled or have the weight 0.
func (b *loadBalancer) heartbeatBytes() int {
	bytes := float64(heartbeatBaseBytes)
	for _, l := range b.listeners {
		if !b.values.on("admin_state_up") || !l.values.on("admin_state_up") {
			continue
		}
		bytes += heartbeatListenerBytes
		for _, p := range l.pools() {
			if p.values.on("admin_state_up") {
				bytes += heartbeatPoolBytes + heartbeatMemberBytes*float64(len(p.members))
			}
		}
	}
	return int(bytes)
}

// pools returns the default pool of a listener and the pools of its policies, each once.
func (l *lbListener) pools() []*lbPool {
	var pools []*lbPool
	if l.pool != nil {
		pools = append(pools, l.pool)
	}
	for _, policy := range l.policies {
		if policy.pool != nil && !slices.Contains(pools, policy.pool) {
			pools = append(pools, policy.pool)
		}
	}
	return pools
}

// checkHeartbeatSize freezes or releases the operating statuses. Call it just before a configuration takes effect.
func (b *loadBalancer) checkHeartbeatSize() {
	oversized := b.provider != providerOVN && b.heartbeatBytes() > maxDatagram
	if oversized == b.oversized() {
		return
	}
	if !b.traffic.counted.IsZero() {
		b.countConnections()
	}
	if !oversized {
		b.lastReport = nil
		return
	}
	report := map[string]string{}
	for _, v := range b.parts() {
		if v.base().served != nil {
			report[v.base().ID] = v.operating()
		}
	}
	b.lastReport = report
}

// lastReported returns the operating status of a part in the last heartbeat that fitted, or OFFLINE if the part is newer.
func (b *loadBalancer) lastReported(id string) string {
	if status, found := b.lastReport[id]; found {
		return status
	}
	return lbOffline
}
