package kept

import (
	"testing"

	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/spec/internal/port"
	"underlay/pkg/loadbalancer/tree"
)

func TestProbesStaleHealthCheckPort(t *testing.T) {
	const current, previous, other = 32000, 32001, 32002
	var last stored.Settings
	last.HealthCheckNodePort.Set(stored.NumberOf(previous))
	merger := NewMerger(Input{LastApplied: &last})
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
		if got := merger.probesStaleHealthCheckPort(&port.Port{HealthCheckNodePort: current}, pool); got != tc.want {
			t.Errorf("%s: got %t, want %t", name, got, tc.want)
		}
	}
}
