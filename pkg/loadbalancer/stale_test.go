package loadbalancer_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	simulator "underlay/sandbox/openstack"
)

// The framework's node sync collects its Services before it begins with the first, and comes to the last one with an
// outdated copy.
func TestStaleService_OldCopy(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
		before := w.get("web")
		w.change("web", func(s *v1.Service) { s.Spec.Ports = []v1.ServicePort{tcp(8080)} })
		pass(time.Minute)
		if err := p.controller.UpdateLoadBalancer(t.Context(), clusterName, before, nil); err != nil {
			t.Error(err)
		}
		if wrong := w.flaw("web"); wrong != "" {
			t.Error(wrong)
		}
	})
}

// A queued repair uses the Service's current state.
func TestStaleService_LateRepair(t *testing.T) {
	const stuck = 16 // as many as are repaired at the same time
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		p := w.start()
		name := func(i int) string { return fmt.Sprintf("web-%02d", i) }
		for i := range stuck + 1 {
			w.service(name(i), nil)
		}
		w.settle(3 * time.Minute)
		for i := range stuck + 1 {
			b := w.balancer(name(i))
			w.cloud.DeleteLoadBalancerPart(b.Pools[0].Members[0].ID)
			if i < stuck {
				w.cloud.SetLoadBalancerStatus(b.ID, "PENDING_UPDATE")
			}
		}
		pass(7 * time.Minute)
		w.change(name(stuck), func(s *v1.Service) { s.Spec.Ports = []v1.ServicePort{tcp(8080)} })
		pass(time.Minute)
		for i := range stuck {
			w.cloud.SetLoadBalancerStatus(w.balancer(name(i)).ID, "ACTIVE")
		}
		for range 30 {
			pass(time.Second)
			if wrong := w.flaw(name(stuck)); wrong != "" {
				t.Fatal(wrong)
			}
		}
		p.end()
	})
}

// A node begins to drain while its load balancers are changed because another came.
func TestDrain_BesideOtherChange(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
		w.cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{Create: 75 * time.Second, Update: 30 * time.Second, Delete: 5 * time.Second})
		w.join(2)
		pass(3 * time.Second)
		w.changeNode(0, func(n *v1.Node) {
			n.Spec.Taints = []v1.Taint{{Key: "ToBeDeletedByClusterAutoscaler", Effect: v1.TaintEffectNoSchedule}}
		})
		pass(90 * time.Second)
		w.wantWeights("a minute and a half after it began", 0, 1, 1)
	})
}

// A load balancer that is stuck in Octavia does not block the repair of others.
func TestStuck_OthersProceed(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
		w.service("api", nil)
		w.settle(time.Minute)
		stuck := w.balancer("api")
		w.cloud.DeleteLoadBalancerPart(stuck.Pools[0].Members[0].ID)
		w.cloud.SetLoadBalancerStatus(stuck.ID, "PENDING_UPDATE")
		pass(7 * time.Minute)
		w.changeNode(0, func(n *v1.Node) {
			n.Spec.Taints = []v1.Taint{{Key: "ToBeDeletedByClusterAutoscaler", Effect: v1.TaintEffectNoSchedule}}
		})
		pass(20 * time.Second)
		w.wantWeights("beside a load balancer that is stuck", 0, 1)
	})
}

// The framework has one worker for the changes of all nodes, which waits for the
// slowest load balancer.
func TestStuck_NodesJoin(t *testing.T) {
	for name, busy := range map[string]func(w *fixture){
		"stuck": func(w *fixture) {
			w.service("api", nil)
			w.settle(time.Minute)
			w.cloud.SetLoadBalancerStatus(w.balancer("api").ID, "PENDING_UPDATE")
		},
		"being made": func(w *fixture) {
			w.cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{Create: 75 * time.Second, Update: 2 * time.Second, Delete: 5 * time.Second})
			w.service("api", nil)
			pass(5 * time.Second)
		},
	} {
		t.Run(name, func(t *testing.T) {
			life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
				busy(w)
				w.join(2)
				pass(10 * time.Second)
				w.join(3)
				pass(20 * time.Second)
				if got := len(w.balancer("web").Pools[0].Members); got != 4 {
					t.Errorf("web has %d members, want 4", got)
				}
				pass(time.Minute)
				w.cloud.SetLoadBalancerStatus(w.balancer("api").ID, "ACTIVE")
				pass(30 * time.Second)
				if wrong := w.flaw("api"); wrong != "" {
					t.Error(wrong)
				}
			})
		})
	}
}

// A load balancer that is stuck is waited for once, then the Service says so.
func TestStuck_Reported(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
		w.cloud.SetLoadBalancerStatus(w.balancer("web").ID, "PENDING_UPDATE")
		pass(10 * time.Second)
		began := time.Now()
		_, err := p.controller.EnsureLoadBalancer(t.Context(), clusterName, w.get("web"), nil)
		if err == nil || strings.Count(err.Error(), "it is still being changed after") != 1 {
			t.Errorf("got %v, want it said once that the load balancer is being changed", err)
		}
		if took := time.Since(began); took > 21*time.Minute {
			t.Errorf("said after %v", took)
		}
	})
}
