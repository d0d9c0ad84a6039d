package loadbalancer_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	simulator "underlay/sandbox/openstack"
)

// withLateRequest is a Service that was taken over with one floating IP in use, and another in spec.loadBalancerIP.
func withLateRequest(t *testing.T, test func(t *testing.T, w *fixture, p *process, used, asked string)) {
	t.Helper()
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		_, used := w.upstreamBalancer(true)
		asked := w.cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.cloud.External.ID, Description: "mine"}).Address
		w.change("web", func(s *v1.Service) { s.Spec.LoadBalancerIP = asked })
		p := w.start()
		defer p.end()
		pass(2 * time.Minute)
		test(t, w, p, used, asked)
	})
}

func TestLateAddress_StaysWithoutEffect(t *testing.T) {
	for name, meanwhile := range map[string]func(w *fixture){
		"a restart": func(*fixture) {},
		"a new port": func(w *fixture) {
			w.change("web", func(s *v1.Service) { s.Spec.Ports = append(s.Spec.Ports, tcp(81)) })
		},
		"a replaced manifest":     func(w *fixture) { w.change("web", func(s *v1.Service) { s.Annotations = nil }) },
		"a deleted load balancer": func(w *fixture) { w.cloud.DeleteLoadBalancer(w.balancer("web").ID) },
	} {
		t.Run(name, func(t *testing.T) {
			withLateRequest(t, func(t *testing.T, w *fixture, p *process, used, asked string) {
				p.end()
				meanwhile(w)
				p = w.start()
				defer p.end()
				pass(5 * time.Minute)
				if got := w.floatingIP("web").Address; got != used || w.shows("web") != used {
					t.Errorf("the VIP has %s and the Service shows %s, want %s", got, w.shows("web"), used)
				}
				want := "requests " + asked + ", but the Service was migrated with " + used
				if events := strings.Join(p.said(), "\n"); !strings.Contains(events, want) {
					t.Errorf("no event has %q:\n%s", want, events)
				}
			})
		})
	}
}

func TestLateAddress_MovesOnRequest(t *testing.T) {
	for name, move := range map[string]func(w *fixture, asked string) (want string){
		"the annotation": func(w *fixture, asked string) string {
			w.change("web", annotate("load-balancer-ip", asked))
			return asked
		},
		"another value": func(w *fixture, _ string) string {
			third := w.cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.cloud.External.ID}).Address
			w.change("web", func(s *v1.Service) { s.Spec.LoadBalancerIP = third })
			return third
		},
		"the same value again": func(w *fixture, asked string) string {
			w.change("web", func(s *v1.Service) { s.Spec.LoadBalancerIP = "" })
			pass(time.Minute)
			w.change("web", func(s *v1.Service) { s.Spec.LoadBalancerIP = asked })
			return asked
		},
	} {
		t.Run(name, func(t *testing.T) {
			withLateRequest(t, func(t *testing.T, w *fixture, _ *process, used, asked string) {
				want := move(w, asked)
				pass(2 * time.Minute)
				if got := w.shows("web"); got != want {
					t.Errorf("the Service shows %s, want %s", got, want)
				}
				if !slices.ContainsFunc(w.cloud.FloatingIPs(), func(ip simulator.FloatingIPState) bool { return ip.Address == used }) {
					t.Errorf("%s is not in the project any more", used)
				}
			})
		})
	}
}

// A node has left while no controller ran, and the Service has no annotation.
func TestAdoption_StaleMember(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 3)
		id, address := w.upstreamBalancer(false)
		w.leave(2)
		defer w.start().end()
		pass(2 * time.Minute)
		if got := w.shows("web"); got != address || w.balancer("web").ID != id {
			t.Errorf("got %s on load balancer %s, want %s on %s", got, w.balancer("web").ID, address, id)
		}
	})
}

// The cluster gets its own --cluster-name together with the move. Annotation, status and members all prove the owner.
func TestAdoption_NewClusterName(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		id, _ := w.upstreamBalancer(true)
		const old = "kube_service_kubernetes_shop_web"
		b, renamed := w.cloud.LoadBalancer(id), strings.NewReplacer(clusterName, "kubernetes").Replace
		w.cloud.EditLoadBalancer(id, simulator.Attributes{"name": old, "description": renamed(b.Description), "tags": []string{old}})
		for i, l := range b.Listeners {
			w.cloud.EditLoadBalancer(l.ID, simulator.Attributes{"name": renamed(l.Name), "tags": []string{old}})
			w.cloud.EditLoadBalancer(b.Pools[i].ID, simulator.Attributes{"name": renamed(b.Pools[i].Name)})
		}
		client, _ := w.client()
		ip := w.cloud.FloatingIPs()[0]
		if _, err := client.UpdateFloatingIP(t.Context(), ip.ID, nil, new(renamed(ip.Description))); err != nil {
			t.Fatal(err)
		}
		p := w.start()
		defer p.end()
		pass(5 * time.Minute)
		if tags := w.cloud.LoadBalancer(id).Tags; !slices.Contains(tags, "underlay_cluster_"+clusterUID) {
			t.Errorf("not adopted: tags %v, events %q", tags, p.said())
		}
		w.change("web", func(s *v1.Service) { s.Annotations = nil }) // kubectl replace
		pass(5 * time.Minute)
		if w.cloud.LoadBalancer(id).ID == "" {
			t.Error("the working load balancer was deleted")
		}
		w.change("web", internal)
		pass(2 * time.Minute)
		if got := w.cloud.FloatingIPs(); len(got) > 0 || w.shows("web") != b.VIPAddress {
			t.Errorf("the internal Service shows %s beside %+v, want %s and no floating IP", w.shows("web"), got, b.VIPAddress)
		}
	})
}

// An administrator may attach a floating IP of one project to a port of another. The other controller finds it by port or
// address, without a project.
func TestAdoption_FloatingIPOfAnotherProject(t *testing.T) {
	for name, named := range map[string]bool{"in loadBalancerIP": true, "attached by hand": false} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 2, asAdmin)
				id, _ := w.upstreamBalancer(true)
				client, _ := w.client()
				if err := client.DeleteFloatingIP(t.Context(), w.cloud.FloatingIPs()[0].ID); err != nil {
					t.Fatal(err)
				}
				keeper := w.cloud.AddUser(simulator.UserSpec{Name: "keeper", Password: "of-addresses", ProjectName: "addresses", Roles: []string{"member"}})
				ip := w.cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.cloud.External.ID, PortID: w.cloud.LoadBalancer(id).VIPPortID, ProjectID: keeper.ProjectID})
				w.change("web", func(s *v1.Service) {
					s.Annotations[addressKey] = ip.Address
					if named {
						s.Spec.LoadBalancerIP = ip.Address
					}
				})
				s := w.get("web")
				s.Status.LoadBalancer.Ingress[0].IP = ip.Address
				if err := w.kube.Tracker().Update(v1.SchemeGroupVersion.WithResource("services"), s, "shop"); err != nil {
					t.Fatal(err)
				}
				p := w.start()
				defer p.end()
				pass(10 * time.Minute)
				if got := w.get("web").Status.LoadBalancer.Ingress; len(got) != 1 || got[0].IP != ip.Address {
					t.Errorf("the Service shows %+v, want %s", got, ip.Address)
				}
				if n := w.cloud.Count("POST /v2.0/floatingips"); n > 0 {
					t.Errorf("%d requests for another floating IP", n)
				}
			})
		})
	}
}
