package loadbalancer_test

import (
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	simulator "underlay/sandbox/openstack"
)

func drain(n *v1.Node) {
	n.Spec.Taints = []v1.Taint{{Key: "ToBeDeletedByClusterAutoscaler", Effect: v1.TaintEffectNoSchedule}}
}

// wantMembers checks each member of each pool of web.
func (f *fixture) wantMembers(when, what string, want int, of func(simulator.MemberState) int) {
	f.t.Helper()
	for _, pool := range f.balancer("web").Pools {
		for _, m := range pool.Members {
			if got := of(m); got != want {
				f.t.Errorf("%s: member %s:%d has %s %d, want %d", when, m.Address, m.Port, what, got, want)
			}
		}
	}
}

func monitorPort(m simulator.MemberState) int { return m.MonitorPort }

// A new leader corrects weights and monitor ports that changed while no process ran.
func TestRestart_Members(t *testing.T) {
	cluster := func(s *v1.Service) {
		s.Spec.ExternalTrafficPolicy, s.Spec.HealthCheckNodePort = v1.ServiceExternalTrafficPolicyCluster, 0
	}
	draining := func(w *fixture) { w.changeNode(0, drain) }
	drained := func(w *fixture, when string) {
		for i, pool := range w.balancer("web").Pools {
			for _, m := range pool.Members {
				if want := map[string]int{nodeName(0): 0, nodeName(1): 1}[m.Name]; m.Weight != want {
					w.t.Errorf("%s: pool %d: %s has weight %d, want %d", when, i, m.Name, m.Weight, want)
				}
			}
		}
	}
	for name, c := range map[string]struct {
		before func(*v1.Service)
		change func(w *fixture)
		check  func(w *fixture, when string)
	}{
		"a node drains": {nil, draining, drained},
		"the policy becomes Local": {
			nil, func(w *fixture) { w.change("web", local) },
			func(w *fixture, when string) { w.wantMembers(when, "monitor port", 32000, monitorPort) },
		},
		"the policy becomes Cluster": {
			local, func(w *fixture) { w.change("web", cluster) },
			func(w *fixture, when string) { w.wantMembers(when, "monitor port", 0, monitorPort) },
		},
	} {
		t.Run(name, func(t *testing.T) {
			life(t, 2, []string{"create-monitor=true"}, c.before, func(t *testing.T, w *fixture, p *process) {
				p.end()
				p = w.start()
				pass(10 * time.Second)
				c.change(w)
				pass(20 * time.Second)
				c.check(w, "after the restart")
				p.end()
			}, tcp(80), tcp(443))
		})
		t.Run(name+" while nobody leads", func(t *testing.T) {
			life(t, 2, []string{"create-monitor=true"}, c.before, func(t *testing.T, w *fixture, p *process) {
				p.end()
				c.change(w)
				p = w.start()
				pass(30 * time.Second)
				c.check(w, "at the restart")
				p.end()
			}, tcp(80), tcp(443))
		})
	}
}

// What a change of the monitors leaves as it was is known still.
func TestRestart_DrainAfterMonitorChange(t *testing.T) {
	life(t, 2, []string{"create-monitor=true"}, nil, func(t *testing.T, w *fixture, p *process) {
		w.change("web", annotate("health-monitor-delay", "20", "health-monitor-timeout", "7"))
		pass(30 * time.Second)
		w.changeNode(0, drain)
		pass(20 * time.Second)
		w.wantWeights("after the monitors were changed", 0, 1)
		w.cloud.ResetCalls()
		w.change("web", touch)
		pass(10 * time.Second)
		w.budget(4)
	}, tcp(80), tcp(443))
}
