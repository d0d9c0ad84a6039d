package spec

import (
	"testing"

	discovery "k8s.io/api/discovery/v1"

	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/internal/subset"
	"underlay/pkg/loadbalancer/tree"
)

func TestProbesStaleHealthCheckPort(t *testing.T) {
	const current, previous, other = 32000, 32001, 32002
	builder := &listenerBuilder{resolver: &resolver{}}
	builder.lastApplied.HealthCheckNodePort.Set(stored.NumberOf(previous))
	for name, tc := range map[string]struct {
		monitor string
		port    int
		want    bool
	}{
		"members' own port":                 {"monitor_0", 0, false},
		"current port":                      {"monitor_0", current, false},
		"other port":                        {"monitor_0", other, true},
		"operator's monitor, other port":    {"mine", other, false},
		"operator's monitor, previous port": {"mine", previous, true},
	} {
		pool := &tree.Pool{Monitor: &tree.Monitor{Name: tc.monitor, Type: "HTTP"}, Members: []tree.Member{{MonitorPort: &tc.port}}}
		if got := builder.probesStaleHealthCheckPort(&portIntent{healthCheckNodePort: current}, pool); got != tc.want {
			t.Errorf("%s: got %t, want %t", name, got, tc.want)
		}
	}
}

func TestNewPod_NotReadyServesOnlyWhileTerminating(t *testing.T) {
	for _, terminating := range []bool{false, true} {
		conditions := discovery.EndpointConditions{Ready: new(false), Serving: new(true), Terminating: &terminating}
		if _, got := newPod(&discovery.Endpoint{Addresses: []string{"10.244.0.5"}, Conditions: conditions}, 80); got != terminating {
			t.Errorf("terminating %t: got serves: %t", terminating, got)
		}
	}
}

// A node remains Ready for a while after its server has stopped.
func TestDrainLeavingBackends_FallbackSkipsStoppedNode(t *testing.T) {
	backends := drainLeavingBackends([]backend{
		{node: &node{state: nodeServing, notReady: true}}, {node: &node{state: nodeDraining}}, {node: &node{state: nodeDown}},
	})
	for i, want := range []subset.Role{subset.Serving, subset.Serving, subset.Drained} {
		if got := backends[i].role; got != want {
			t.Errorf("backend %d: got role %d, want %d", i, got, want)
		}
	}
}
