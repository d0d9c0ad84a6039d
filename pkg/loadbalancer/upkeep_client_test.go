package loadbalancer_test

import (
	"math"
	"net/http"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	simulator "underlay/sandbox/openstack"
)

const (
	// upkeepRate is the number of new connections a second.
	upkeepRate = 10
	// upkeepWriteEffect is longer than the simulated cloud takes to apply a write, unless it is a batch for ovn.
	upkeepWriteEffect = 4 * time.Second
)

// upkeepClient opens new connections at a steady rate, and keeps one open through each member that has served it.
// It does not retry, and neither does the load balancer.
type upkeepClient struct {
	balancerID, groupID string
	// members and monitor are what the load balancer serves.
	members []*upkeepMember
	monitor *simulator.MonitorState
	// Writes can change what is served until poolChanges, and the nodes' security groups until portsChange.
	poolChanges, portsChange time.Time
	// answers is what the simulator has been told about the health checks of each address.
	answers map[string]bool
	counts  upkeepCounts
}

type upkeepCounts struct {
	lost         float64
	cut, writes  int
	outage, late time.Duration
}

type upkeepMember struct {
	simulator.MemberState
	// down is the monitor's verdict, and disputed the time for which the node has behaved otherwise.
	down     bool
	disputed time.Duration
	// everAnswered is false for a new member, which is down after its first failed check.
	everAnswered bool
	// connected is the node of the open connection, or nil.
	connected *upkeepNode
}

func (n upkeepCounts) result() upkeepResult {
	roundUp := func(value float64) int { return int(math.Ceil(value - 1e-6)) }
	return upkeepResult{roundUp(n.lost), n.cut, roundUp(n.outage.Seconds()), roundUp(n.late.Seconds()), n.writes}
}

// accepts reports whether a node serves a new connection.
func (c *upkeepCluster) accepts(n *upkeepNode) bool {
	return n.forwards && n.hasGroup && (!c.row.local || n.pods.serving)
}

// canKeepConnection reports whether an open connection through a node lasts if the load balancer leaves it alone.
func (c *upkeepCluster) canKeepConnection(n *upkeepNode) bool {
	return n.forwards && (!c.row.local || n.pods.running)
}

// passesChecks reports whether a node answers the monitor. With the policy Local, an amphora asks kube-proxy.
func (c *upkeepCluster) passesChecks(n *upkeepNode) bool {
	return c.accepts(n) && (!c.row.local || c.row.ovn || n.pods.healthy)
}

// weightOf returns a member's share of new connections. The provider ovn ignores weights.
func (c *upkeepCluster) weightOf(m *upkeepMember) int {
	switch {
	case m.down || !m.AdminStateUp:
		return 0
	case c.row.ovn:
		return 1
	default:
		return m.Weight
	}
}

// connectForOneSecond lets a second pass. While writes take effect, it looks at the cloud for each connection.
func (c *upkeepCluster) connectForOneSecond() {
	step := time.Second
	if now := time.Now(); now.Before(c.client.poolChanges) || now.Before(c.client.portsChange) {
		step /= upkeepRate
	}
	for range time.Second / step {
		pass(step)
		c.readCloud()
		c.checkMembers(step)
		c.openConnections(step)
	}
	c.answerMonitor()
	c.kube.ClearActions()
	c.process.said()
}

// readCloud counts the writes, and reads what they may have changed.
func (c *upkeepCluster) readCloud() {
	client, now := &c.client, time.Now()
	for _, call := range c.cloud.Calls() {
		switch until := now.Add(upkeepWriteEffect); {
		case call.Method == http.MethodGet:
		case call.Service == "network":
			client.portsChange = now.Add(time.Second)
		case call.Service == "load-balancer":
			client.counts.writes++
			if c.row.ovn && call.Method == http.MethodPut && strings.HasSuffix(call.Path, "/members") {
				until = until.Add(time.Duration(len(client.members)+len(c.workers())) * upkeepPace.Member)
			}
			if until.After(client.poolChanges) {
				client.poolChanges = until
			}
		}
	}
	c.cloud.ResetCalls()
	if client.balancerID == "" {
		return
	}
	if !now.After(client.portsChange) {
		c.readPorts()
	}
	if !now.After(client.poolChanges) {
		c.readPool()
	}
}

func (c *upkeepCluster) readPorts() {
	hasGroup := map[string]bool{}
	for _, port := range c.cloud.Ports() {
		hasGroup[port.ID] = slices.Contains(port.SecurityGroups, c.client.groupID)
	}
	for _, n := range c.machines {
		n.hasGroup = hasGroup[n.server.PortIDs[0]]
	}
}

func (c *upkeepCluster) readPool() {
	pools := c.cloud.ServedLoadBalancer(c.client.balancerID).Pools
	if len(pools) != 1 {
		c.t.Fatalf("the load balancer serves %d pools, want 1", len(pools))
	}
	former := map[string]*upkeepMember{}
	for _, m := range c.client.members {
		former[m.ID] = m
	}
	c.client.monitor = pools[0].Monitor
	c.client.members = lists.Map(pools[0].Members, func(state simulator.MemberState) *upkeepMember {
		m := former[state.ID]
		if m == nil {
			m = &upkeepMember{}
		}
		delete(former, state.ID)
		m.MemberState = state
		return m
	})
	for _, m := range former {
		c.cutConnection(m)
	}
}

// cutConnection ends the open connection through a member. It counts only if the node could have kept it.
func (c *upkeepCluster) cutConnection(m *upkeepMember) {
	if m.connected != nil && c.canKeepConnection(m.connected) {
		c.client.counts.cut++
	}
	m.connected = nil
}

// checkMembers runs the health checks, and ends the open connections that cannot last. The members' operating status is
// of no use here, because it follows the load balancer's own verdict by a heartbeat.
func (c *upkeepCluster) checkMembers(step time.Duration) {
	for _, m := range c.client.members {
		if c.client.monitor != nil {
			m.check(c.client.monitor, c.passesChecks(c.byAddress[m.Address]), step)
		}
		removedFromOVN := c.row.ovn && c.weightOf(m) == 0
		if n := m.connected; n != nil && (removedFromOVN || !n.hasGroup || !c.canKeepConnection(n)) {
			c.cutConnection(m)
		}
	}
}

func (m *upkeepMember) check(monitor *simulator.MonitorState, answers bool, step time.Duration) {
	m.everAnswered = m.everAnswered || answers
	if answers != m.down {
		m.disputed = 0
		return
	}
	seconds := monitor.Delay + monitor.Timeout
	if answers {
		seconds = monitor.MaxRetries * monitor.Delay
	} else if m.everAnswered {
		seconds = monitor.MaxRetriesDown*monitor.Delay + monitor.Timeout
	}
	if m.disputed += step; m.disputed > time.Duration(seconds)*time.Second {
		m.down, m.disputed = !answers, 0
	}
}

// openConnections spreads the new connections of one step over the members by their weights.
func (c *upkeepCluster) openConnections(step time.Duration) {
	counts, living, all := &c.client.counts, 0, 0
	for _, m := range c.client.members {
		weight, n := c.weightOf(m), c.byAddress[m.Address]
		all += weight
		switch {
		case weight == 0:
		case c.accepts(n):
			living += weight
			m.connected = n
		case !n.forwards && n.ready == v1.ConditionUnknown:
			counts.late = max(counts.late, time.Since(n.readyChanged))
		}
	}
	if living == 0 {
		counts.outage += step
	}
	counts.lost += upkeepRate * step.Seconds() * (1 - float64(living)/float64(max(all, 1)))
}

// answerMonitor lets the simulator show the results of the health checks to the controller.
func (c *upkeepCluster) answerMonitor() {
	if c.client.monitor == nil {
		return
	}
	for _, m := range c.client.members {
		answers := c.passesChecks(c.byAddress[m.Address])
		if told, found := c.client.answers[m.Address]; !found || told != answers {
			c.client.answers[m.Address] = answers
			c.cloud.SetBackendAnswers(m.Address, 0, answers)
		}
	}
}

// busyWorker returns the oldest worker that serves connections.
func (c *upkeepCluster) busyWorker() *upkeepNode {
	for _, n := range c.workers() {
		if slices.ContainsFunc(c.client.members, func(m *upkeepMember) bool { return m.connected == n && c.weightOf(m) > 0 }) {
			return n
		}
	}
	c.t.Fatal("no worker serves connections")
	return nil
}
