package loadbalancer_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/testing/skip"
	simulator "underlay/sandbox/openstack"
)

func TestInvalidGuest_DoesNotHoldUpRepair(t *testing.T) {
	skip.Slow(t)
	misspelled := annotate("class", "misspelled")
	badRanges := func(s *v1.Service) {
		s.Spec.LoadBalancerSourceRanges = nil
		s.Annotations["service.beta.kubernetes.io/load-balancer-source-ranges"] = "the office"
	}
	outdate := func(w *fixture, id string) { w.cloud.StopAmphoraAgent(id); w.join(2) }
	withRequest := func(w *fixture, id string) {
		w.failFailover(id)
		w.cloud.SetZoneBootFault("", simulator.BootWithoutHost)
		w.cloud.AddLoadBalancerZone("az2")
		w.change("web", annotate("availability-zone", "az2", "replace", "1"))
	}
	for name, tt := range map[string]struct {
		both, mistake func(*v1.Service)
		damage        func(w *fixture, id string)
		// served are the ports of the new load balancer; nil if the old one is kept.
		served []int
	}{
		"dead":                             {mistake: misspelled, damage: (*fixture).failFailover, served: []int{80, 81}},
		"dead and internal":                {both: internal, mistake: misspelled, damage: (*fixture).failFailover, served: []int{80, 81}},
		"dead, with a request":             {mistake: misspelled, damage: withRequest, served: []int{80, 81}},
		"dead, and the ranges are unknown": {mistake: badRanges, damage: (*fixture).failFailover, served: []int{80}},
		"dead, and the members are unknown": {mistake: misspelled, served: []int{80}, damage: func(w *fixture, id string) {
			w.changeNode(0, func(n *v1.Node) { // the class would choose between them
				n.Status.Addresses = append(n.Status.Addresses, v1.NodeAddress{Type: v1.NodeInternalIP, Address: "10.9.0.2"})
			})
			w.failFailover(id)
		}},
		"dead, and the protocol is another": {mistake: annotate("class", "misspelled", "proxy-protocol", "true"), damage: (*fixture).failFailover, served: []int{80}},
		"outdated, and the guest's write fails": {mistake: misspelled, served: []int{80, 81}, damage: func(w *fixture, id string) {
			w.cloud.StopAmphoraAgent(id)
			w.change("api", annotate("node-selector", "absent=true"))
			w.changeNode(0, func(n *v1.Node) { n.Labels = map[string]string{"absent": "true"} })
			pass(time.Second)
			w.join(2)
		}},
		"outdated":                           {mistake: misspelled, damage: outdate, served: []int{80, 81}},
		"outdated, and a port would be lost": {mistake: badRanges, damage: outdate},
		"healthy, with a request":            {mistake: misspelled, damage: requestReplacement},
	} {
		t.Run(name, func(t *testing.T) {
			life(t, 2, nil, tt.both, func(t *testing.T, w *fixture, _ *process) {
				valid := func(s *v1.Service) {
					if restrictClients(s); tt.both != nil {
						tt.both(s)
					}
				}
				w.share("api", valid, tcp(81))
				w.settle(time.Minute)
				old, address := w.balancer("web"), w.shows("web")
				w.change("api", tt.mistake)
				pass(time.Minute)
				tt.damage(w, old.ID)
				pass(16 * time.Minute)
				if tt.served == nil {
					if message := w.get("web").Status.Conditions[0].Message; !w.exists(old.ID) || !strings.Contains(message, "shop/api") {
						t.Errorf("want the load balancer kept, and the guest named in %q", message)
					}
					return
				}
				var ports []int
				for _, l := range w.inUse("web").Listeners {
					if ports = append(ports, l.Port); l.Port == 81 && !slices.Contains(l.AllowedCIDRs, "192.0.2.0/24") {
						t.Errorf("the guest's port allows %v", l.AllowedCIDRs)
					}
				}
				if slices.Sort(ports); w.exists(old.ID) || !slices.Equal(ports, tt.served) {
					t.Errorf("got the ports %v, want %v on a new load balancer: %+v", ports, tt.served, w.get("web").Status.Conditions)
				}
				w.change("api", func(s *v1.Service) { s.Annotations = map[string]string{idKey: old.ID}; valid(s) })
				pass(2 * time.Minute)
				w.wantReplaced(old, address, "web", "api")
			})
		})
	}
}

// The provider ovn would not enforce the guest's source ranges.
func TestInvalidGuest_OmittedOnOtherProvider(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, _ *process) {
		w.share("api", restrictClients, tcp(81))
		w.settle(time.Minute)
		w.change("api", annotate("class", "misspelled"))
		w.failFailover(w.balancer("web").ID)
		w.cloud.SetAmphoraBootFault(simulator.BootWithoutHost)
		w.change("web", annotate("lb-provider", "ovn", "replace", "1"))
		pass(7 * time.Minute)
		if b := w.inUse("web"); b.Provider != "ovn" || len(b.Listeners) != 1 || w.cloud.Count("POST /v2/lbaas/listeners") > 3 {
			t.Errorf("got %s with %d listeners after:\n%s", b.Provider, len(b.Listeners), strings.Join(w.writes(), "\n"))
		}
	})
}

// The owner is gone, and the guest that is first by name is invalid.
func TestInvalidGuest_DoesNotLead(t *testing.T) {
	life(t, 2, []string{"max-shared-lb=3"}, nil, func(t *testing.T, w *fixture, _ *process) {
		w.share("api", nil, tcp(81))
		w.share("db", nil, tcp(82))
		w.settle(2 * time.Minute)
		old := w.balancer("web").ID
		w.delete("web")
		w.change("api", annotate("class", "misspelled"))
		pass(time.Minute)
		w.failFailover(old)
		if pass(10 * time.Minute); w.exists(old) {
			t.Errorf("the load balancer is still dead: %+v", w.get("db").Status.Conditions)
		}
	})
}

// Octavia refuses the guest's listener on every new load balancer.
func TestRepair_GoesOnWithoutRefusedGuest(t *testing.T) {
	skip.Slow(t)
	for name, tt := range map[string]struct {
		damage   func(w *fixture, id string)
		replaced bool
	}{
		"the load balancer is dead": {(*fixture).failFailover, true},
		"the load balancer serves":  {requestReplacement, false},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 2)
				w.service("web", nil)
				p := w.start()
				w.settle(time.Minute)
				w.share("api", nil, tcp(81))
				w.settle(time.Minute)
				p.end()
				w.through = rewriting(func(_ *http.Request, body string) string {
					return strings.ReplaceAll(body, `"protocol_port":81`, `"protocol_port":-1`)
				}, nil)
				defer w.start().end()
				old := w.balancer("web")
				tt.damage(w, old.ID)
				pass(14 * time.Minute)
				if b := w.inUse("web"); (b.ID != old.ID) != tt.replaced || b.VIPAddress != old.VIPAddress {
					t.Errorf("got %s at %s after %s at %s: %+v", b.ID, b.VIPAddress, old.ID, old.VIPAddress, w.get("web").Status.Conditions)
				}
			})
		})
	}
}
