package loadbalancer_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/testing/skip"
	simulator "underlay/sandbox/openstack"
)

// A served Service with invalid settings stays as it is, except that its members follow the nodes: otherwise replacing
// the nodes one by one would leave it without members.
func TestInvalidService_FollowsNodes(t *testing.T) {
	skip.Large(t)
	for name, spoil := range map[string]func(*v1.Service){
		"a class that is gone":    annotate("class", "gold"),
		"a protocol that is none": annotate("port.80.protocol", "gopher"),
		"a secret that is none":   annotate("port.80.protocol", "terminated-https", "port.80.default-tls-container-ref", "web"),
	} {
		for _, restart := range []bool{false, true} {
			title := name
			if restart {
				title += ", then a restart"
			}
			t.Run(title, func(t *testing.T) {
				life(t, 3, []string{"manage-security-groups=true"}, nil, func(t *testing.T, w *fixture, p *process) {
					w.change("web", spoil)
					pass(time.Minute)
					if restart {
						p.end()
						p = w.start()
						pass(10 * time.Second)
					}
					w.join(3)
					w.leave(0)
					w.changeNode(1, drain)
					pass(30 * time.Second)
					if wrong := w.flaw("web") + w.groupFlaw("web"); wrong != "" {
						t.Error(wrong)
					}
					for _, m := range w.balancer("web").Pools[0].Members {
						if want := map[string]int{nodeName(1): 0, nodeName(2): 1, nodeName(3): 1}[m.Name]; m.Weight != want {
							t.Errorf("%s has weight %d, want %d", m.Name, m.Weight, want)
						}
					}
					if _, err := p.controller.EnsureLoadBalancer(t.Context(), clusterName, w.get("web"), nil); err == nil {
						t.Error("the Service is not refused any more")
					}
					p.end()
				})
			})
		}
	}
}

func TestRefusedSourceRanges_MembersFollowNodes(t *testing.T) {
	skip.Large(t)
	life(t, 2, []string{"manage-security-groups=true"}, nil, func(t *testing.T, w *fixture, p *process) {
		w.cloud.AddFault(simulator.Fault{Match: "PUT /v2/lbaas/listeners/*", Times: 1000, Kind: simulator.FailBefore, Status: 400})
		w.change("web", func(s *v1.Service) { s.Spec.LoadBalancerSourceRanges = []string{"192.0.2.0/24"} })
		pass(time.Minute)
		w.join(2)
		pass(30 * time.Second)
		if got := len(w.balancer("web").Pools[0].Members); got != 3 {
			t.Errorf("got %d members, want 3", got)
		}
		if _, err := p.controller.EnsureLoadBalancer(t.Context(), clusterName, w.get("web"), nil); err == nil {
			t.Error("the source ranges are not refused")
		}
	})
}

// If the selector is invalid, it is unknown which nodes serve the Service.
func TestInvalidService_BadSelectorKeepsMembers(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
		w.change("web", annotate("node-selector", "zone=a=b"))
		pass(time.Second)
		w.join(2)
		pass(10 * time.Minute)
		if got := w.writes(); len(got) > 0 {
			t.Errorf("got writes:\n%s", strings.Join(got, "\n"))
		}
	})
}

// Nothing is asked of the cloud for a Service that was never served and cannot be.
func TestInvalidService_NewMakesNoCalls(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
		pass(time.Minute) // The next resync reads the new load balancer of the other Service again.
		w.cloud.ResetCalls()
		w.service("api", annotate("class", "gold"))
		pass(2 * time.Minute)
		w.budget(3 * resync)
	})
}

// A full quota blocks a new port, but not member updates of the existing one.
func TestInvalidService_OtherPortsFollowNodes(t *testing.T) {
	for resource, conf := range map[string][]string{"security_group_rule": {"manage-security-groups=true"}, "listener": nil} {
		t.Run(resource, func(t *testing.T) {
			life(t, 2, conf, nil, func(t *testing.T, w *fixture, p *process) {
				w.cloud.SetQuota(w.cloud.ProjectID(), "security_group_rule", 1)
				w.cloud.SetLoadBalancerQuota("", "listener", 1)
				w.change("web", func(s *v1.Service) {
					s.Spec.Ports, s.Spec.LoadBalancerSourceRanges = []v1.ServicePort{tcp(79), tcp(80)}, []string{"192.0.2.0/24"}
				})
				pass(time.Minute)
				for _, l := range w.balancer("web").Listeners {
					if l.Port == 80 && !slices.Equal(l.AllowedCIDRs, []string{"192.0.2.0/24"}) {
						t.Errorf("port 80 is open to %v", l.AllowedCIDRs)
					}
				}
				p.end()
				w.join(2)
				w.join(3)
				w.leave(0)
				w.leave(1)
				again := w.start()
				pass(30 * time.Second)
				again.end()
				var got []string
				for _, pool := range w.balancer("web").Pools {
					for _, m := range pool.Members {
						if m.Port == 30080 {
							got = append(got, m.Name)
						}
					}
				}
				slices.Sort(got)
				if want := []string{nodeName(2), nodeName(3)}; !slices.Equal(got, want) {
					t.Errorf("port 80 is served by %v, want %v", got, want)
				}
			})
		})
	}
}

// Nodes that are given another role serve a Service that asks for it, or not any more.
func TestNodes_Relabelled(t *testing.T) {
	label := func(n *v1.Node) { n.Labels = map[string]string{"role": "edge"} }
	life(t, 3, nil, annotate("node-selector", "role=edge"), func(t *testing.T, w *fixture, p *process) {
		w.changeNode(0, label)
		pass(20 * time.Second)
		w.changeNode(1, label)
		w.changeNode(0, func(n *v1.Node) { n.Labels = nil })
		pass(20 * time.Second)
		if members := w.balancer("web").Pools[0].Members; len(members) != 1 || members[0].Name != nodeName(1) {
			t.Errorf("got members %+v, want %s alone", members, nodeName(1))
		}
		w.cloud.ResetCalls()
		w.changeNode(2, func(n *v1.Node) { n.Labels = map[string]string{"rack": "7"} })
		pass(20 * time.Second)
		w.budget(0)
	})
}
