package loadbalancer_test

import (
	"fmt"
	"maps"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/loadbalancer/spec"
	simulator "underlay/sandbox/openstack"
)

// adoptedLife runs a test three minutes after the adoption of the Service web, whose load balancer prepare may change.
func adoptedLife(t *testing.T, prepare func(w *fixture, b simulator.LoadBalancerState), test func(t *testing.T, w *fixture, p *process)) {
	t.Helper()
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		id, _ := w.upstreamBalancer(true)
		if prepare != nil {
			prepare(w, w.cloud.LoadBalancer(id))
		}
		p := w.start()
		defer p.end()
		pass(3 * time.Minute)
		test(t, w, p)
	})
}

// tuneByHand changes port 80.
func tuneByHand(w *fixture, b simulator.LoadBalancerState) {
	w.cloud.EditLoadBalancer(b.Listeners[0].ID, simulator.Attributes{"connection_limit": 77, "allowed_cidrs": []string{"198.51.100.0/24"}})
	w.cloud.EditLoadBalancer(b.Pools[0].ID, simulator.Attributes{"lb_algorithm": "LEAST_CONNECTIONS"})
}

const (
	plainPort = "TCP ROUND_ROBIN -1 [0.0.0.0/0]"
	tunedPort = "TCP LEAST_CONNECTIONS 77 [198.51.100.0/24]"
)

// wantPort checks the pool's protocol and method, and the listener's limit and clients.
func (f *fixture) wantPort(service string, port int, want string) {
	f.t.Helper()
	b, got := f.balancer(service), "no pool"
	for _, l := range b.Listeners {
		for _, pool := range b.Pools {
			if l.Port == port && pool.ID == l.DefaultPoolID {
				got = fmt.Sprint(pool.Protocol, " ", pool.Algorithm, " ", l.ConnectionLimit, " ", l.AllowedCIDRs)
			}
		}
	}
	if got != want {
		f.t.Errorf("port %d: got %s, want %s", port, got, want)
	}
}

func TestAdopted_NotesAreTold(t *testing.T) {
	adoptedLife(t, tuneByHand, func(t *testing.T, w *fixture, p *process) {
		events := p.said()
		if got := containing(events, "connection-limit=77 (TCP/80); lb-method=LEAST_CONNECTIONS (TCP/80)"); len(got) != 1 {
			t.Errorf("got %q, want one event with the settings", events)
		}
		if got := containing(containing(events, "Warning ManualSettingKept"), "198.51.100.0/24"); len(got) != 1 {
			t.Errorf("got %q, want a warning with the ranges", events)
		}
		w.wantCondition("web", "True Served", "")
	})
}

func TestAdopted_RepairedWithItsNotes(t *testing.T) {
	for name, damage := range map[string]func(w *fixture, b simulator.LoadBalancerState){
		"deleted":          func(w *fixture, b simulator.LoadBalancerState) { w.cloud.DeleteLoadBalancer(b.ID) },
		"listener deleted": func(w *fixture, b simulator.LoadBalancerState) { w.cloud.DeleteLoadBalancerPart(b.Listeners[0].ID) },
		"dead": func(w *fixture, b simulator.LoadBalancerState) {
			w.cloud.SetLoadBalancerStatus(b.ID, "ERROR")
			w.cloud.SetLoadBalancerOperatingStatus(b.ID, "OFFLINE")
		},
		"changed later": func(w *fixture, b simulator.LoadBalancerState) {
			for _, l := range b.Listeners {
				w.cloud.EditLoadBalancer(l.ID, simulator.Attributes{"connection_limit": 5, "allowed_cidrs": []string{"0.0.0.0/0"}})
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			adoptedLife(t, tuneByHand, func(t *testing.T, w *fixture, p *process) {
				p.end()
				damage(w, w.balancer("web"))
				defer w.start().end()
				pass(20 * time.Minute)
				w.wantPort("web", 80, tunedPort)
				w.wantPort("web", 443, plainPort)
			})
		})
	}
}

func TestAdopted_SavedCopyUndoesEdit(t *testing.T) {
	adoptedLife(t, tuneByHand, func(t *testing.T, w *fixture, _ *process) {
		saved := w.get("web")
		w.change("web", annotate("proxy-protocol", "true", "tags", "team"))
		w.change("web", fromOffice)
		pass(3 * time.Minute)
		w.wantPort("web", 80, "PROXY LEAST_CONNECTIONS 77 [192.0.2.0/24]")
		w.change("web", func(s *v1.Service) { s.Annotations, s.Spec = saved.Annotations, saved.Spec })
		pass(3 * time.Minute)
		w.wantPort("web", 80, tunedPort)
		w.wantPort("web", 443, plainPort)
		if tags := w.balancer("web").Tags; len(containing(tags, "team")) > 0 {
			t.Errorf("got the tags %q", tags)
		}
	})
}

func TestAdopted_CopyHasNoNotes(t *testing.T) {
	adoptedLife(t, tuneByHand, func(t *testing.T, w *fixture, _ *process) {
		original := w.get("web")
		w.service("copy", func(s *v1.Service) {
			s.Annotations = maps.Clone(original.Annotations)
			s.Spec.Ports[0].NodePort = 31080
		})
		w.settle(3 * time.Minute)
		w.wantPort("copy", 80, plainPort)
	})
}

// 0.3.0 recorded which settings were named, and the settings of a listener while it was replaced.
func TestAdopted_RecordOfEarlierRelease(t *testing.T) {
	prepare := func(w *fixture, b simulator.LoadBalancerState) {
		tuneByHand(w, b)
		w.cloud.DeleteLoadBalancerPart(b.Listeners[1].ID)
		w.change("web", func(s *v1.Service) {
			s.Annotations[spec.LoadBalancerSettings] = fmt.Sprintf(`{"adopted":%q,"port.80.connection-limit":"named",`+
				`"replaced-listener.TCP/443":"{\"cidrs\":[\"192.0.2.0/24\"],\"limit\":9,\"timeouts\":[null,null,null,null]}"}`, b.ID)
		})
	}
	adoptedLife(t, prepare, func(t *testing.T, w *fixture, _ *process) {
		w.wantPort("web", 80, "TCP LEAST_CONNECTIONS -1 [198.51.100.0/24]")
		w.wantPort("web", 443, "TCP ROUND_ROBIN 9 [192.0.2.0/24]")
	})
}

func TestAdopted_KeptAddressReturns(t *testing.T) {
	keep := annotate("keep-floatingip", "true")
	for name, awayAndBack := range map[string]func(*fixture){
		"installed again": func(w *fixture) {
			w.delete("web")
			pass(3 * time.Minute)
			w.service("web", keep)
		},
		"internal for a while": func(w *fixture) {
			w.change("web", internal)
			pass(3 * time.Minute)
			w.change("web", becomeExternal)
		},
	} {
		t.Run(name, func(t *testing.T) {
			adoptedLife(t, func(w *fixture, _ simulator.LoadBalancerState) { w.change("web", keep) }, func(t *testing.T, w *fixture, _ *process) {
				address := w.shows("web")
				awayAndBack(w)
				pass(3 * time.Minute)
				if got := w.shows("web"); got != address {
					t.Errorf("the Service shows %s, want %s", got, address)
				}
			})
		})
	}
}

func TestAdopted_DrainsWhileTagWaits(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		first, _ := w.upstreamService("other", true)
		w.cloud.FailLoadBalancerChange(first)
		p := w.start()
		defer p.end()
		pass(time.Minute)
		w.upstreamService("web", true)
		pass(time.Minute)
		if !p.heard("LoadBalancerAdoptionPaused") {
			t.Fatal("the adoption is not paused")
		}
		w.changeNode(0, drain)
		pass(time.Minute)
		w.wantWeights("drained", 0, 1)
		w.changeNode(0, func(n *v1.Node) { n.Spec.Taints = nil })
		pass(time.Minute)
		w.wantWeights("back", 1, 1)
	})
}
