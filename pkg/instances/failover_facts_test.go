package instances

import (
	"context"
	"math"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/sharedread"
)

const (
	failoverGrace = 2 * time.Minute
	uuidOfOther   = "3f1c8a52-90ab-4c0d-8e11-ba9876543210"
)

// machinePair is a Node whose server is powered off, and another that has been running for an hour.
type machinePair struct {
	stoppedNode
	other       *v1.Node
	otherServer Server
}

func newMachinePair() *machinePair {
	now := time.Now()
	hourAgo := now.Add(-time.Hour)
	node := func(id string, status v1.ConditionStatus, since time.Time) *v1.Node {
		n := &v1.Node{ObjectMeta: named(id), Spec: v1.NodeSpec{ProviderID: "openstack:///" + id}}
		n.Status.Conditions = []v1.NodeCondition{{Type: v1.NodeReady, Status: status}}
		n.Status.Conditions[0].LastTransitionTime.Time = since
		return n
	}
	off := &Server{ID: uuidA, Status: statusShutoff, VMState: vmStopped, PowerState: powerShutdown, TaskState: new(""), Updated: now}
	return &machinePair{
		stoppedNode: stoppedNode{node: node(uuidA, v1.ConditionUnknown, now), server: off, stoppedAfterProcessStart: true},
		other:       node(uuidOfOther, v1.ConditionTrue, hourAgo),
		otherServer: Server{ID: uuidOfOther, Status: statusActive, Updated: hourAgo},
	}
}

func (m *machinePair) nodes() []*v1.Node     { return []*v1.Node{m.node, m.other} }
func (m *machinePair) servers() *serverIndex { return indexServers([]Server{*m.server, m.otherServer}) }

func TestFailoverFacts_OtherNode(t *testing.T) {
	const never = math.MaxInt64
	controlPlane := map[string]string{"node-role.kubernetes.io/control-plane": ""}
	later := func(m *machinePair) time.Time { return m.server.Updated.Add(time.Second) }
	for name, c := range map[string]struct {
		change func(*machinePair)
		want   failoverFacts
	}{
		"runs":            {func(*machinePair) {}, failoverFacts{2, 1, never}},
		"is not ready":    {func(m *machinePair) { m.other.Status.Conditions[0].Status = v1.ConditionFalse }, failoverFacts{2, 0, never}},
		"was ready later": {func(m *machinePair) { m.other.Status.Conditions[0].LastTransitionTime.Time = later(m) }, failoverFacts{2, 0, never}},
		"is stopping":     {func(m *machinePair) { m.otherServer.TaskState = new(taskPoweringOff) }, failoverFacts{2, 0, time.Hour}},
		"has failed over": {func(m *machinePair) {
			m.otherServer.Status, m.other.Spec.Taints = statusShutoff, withOutOfServiceTaint(m.other)
		}, failoverFacts{2, 0, never}},
		"was changed in Nova":     {func(m *machinePair) { m.otherServer.Updated = later(m) }, failoverFacts{2, 1, never}},
		"was changed unobserved":  {func(m *machinePair) { m.otherServer.Updated, m.stoppedAfterProcessStart = later(m), false }, failoverFacts{2, 0, never}},
		"is in the control plane": {func(m *machinePair) { m.other.Labels = controlPlane }, failoverFacts{1, 0, never}},
		"is there with this node": {func(m *machinePair) { m.other.Labels, m.node.Labels = controlPlane, controlPlane }, failoverFacts{2, 1, never}},
	} {
		m := newMachinePair()
		c.change(m)
		if got := m.facts(m.nodes(), m.servers(), m.server.Updated); got != c.want {
			t.Errorf("the other node %s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestFailover_GracePeriodRestarts(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*failover, *machinePair)
		due    bool
	}{
		"nothing happens": {func(*failover, *machinePair) {}, true},
		"the kubelet reports between two reads": {func(_ *failover, m *machinePair) {
			m.node.Status.Conditions[0].LastTransitionTime.Time = time.Now()
		}, false},
		"one read shows a task": {func(f *failover, m *machinePair) {
			busy := *m.server
			busy.TaskState = new("powering-on")
			f.gracePeriodExpired(m.node, &busy)
		}, false},
		"the Node has no provider ID": {func(_ *failover, m *machinePair) { m.node.Spec.ProviderID = "" }, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			f, m := &failover{gracePeriod: failoverGrace, timers: map[string]graceTimer{}}, newMachinePair()
			f.gracePeriodExpired(m.node, m.server)
			time.Sleep(failoverGrace)
			if c.change(f, m); f.gracePeriodExpired(m.node, m.server) != c.due {
				t.Errorf("%s: want due to be %t", name, c.due)
			}
		})
	}
}

// unreadableServers counts the reads that come right before a taint.
type unreadableServers struct {
	Cloud
	reads int
}

func (u *unreadableServers) Server(context.Context, string) (Server, error) {
	u.reads++
	return Server{}, context.DeadlineExceeded
}

// The rest of the cluster stops after the last list of servers, and just before the grace period ends.
func TestFailover_NotOnCachedList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, nova := newMachinePair(), &unreadableServers{}
		f := &failover{
			gracePeriod: failoverGrace, timers: map[string]graceTimer{}, cloud: nova, nodes: m.nodes,
			servers: sharedread.New(func(context.Context) (*serverIndex, error) { return m.servers(), nil }),
		}
		f.gracePeriodExpired(m.node, m.server)
		time.Sleep(failoverGrace - listCacheTTL/2)
		if _, err := f.servers.Get(t.Context(), 0); err != nil {
			t.Fatal(err)
		}
		time.Sleep(listCacheTTL / 2)
		m.otherServer.Status, m.otherServer.Updated = statusShutoff, time.Now()
		if err := f.observe(t.Context(), m.node, m.server); err != nil || nova.reads > 0 {
			t.Errorf("it was about to taint the Node: %v", err)
		}
	})
}
