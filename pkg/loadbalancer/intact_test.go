package loadbalancer_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/testing/skip"
	simulator "underlay/sandbox/openstack"
)

// takeDown puts a load balancer into ERROR, in which it serves nothing.
func (f *fixture) takeDown(id string) {
	f.cloud.SetLoadBalancerOperatingStatus(id, "OFFLINE")
	f.cloud.SetLoadBalancerStatus(id, "ERROR")
}

// wantAmphoraKept fails if a load balancer was deleted or failed over.
func (f *fixture) wantAmphoraKept(id string) {
	f.t.Helper()
	if b := f.cloud.ServedLoadBalancer(id); b.ProvisioningStatus != "ERROR" || len(b.Listeners) == 0 {
		f.t.Fatalf("want load balancer %s to serve on in ERROR, got %q after:\n%s", id, b.ProvisioningStatus, strings.Join(f.writes(), "\n"))
	}
}

func (f *fixture) allowClients(b simulator.LoadBalancerState, cidrs ...string) {
	for _, l := range b.Listeners {
		f.cloud.EditLoadBalancer(l.ID, simulator.Attributes{"allowed_cidrs": append([]string{}, cidrs...)})
	}
}

func restrictClients(s *v1.Service) { s.Spec.LoadBalancerSourceRanges = []string{"192.0.2.0/24"} }

func TestAdoption_FailedTagKeepsAmphora(t *testing.T) {
	skip.Slow(t)
	for name, tt := range map[string]struct {
		options []fixtureOption
		before  func(*fixture, simulator.LoadBalancerState)
	}{
		"plain":                 {},
		"a failover is allowed": {options: []fixtureOption{asAdmin}},
		"no amphora starts":     {before: func(w *fixture, _ simulator.LoadBalancerState) { w.cloud.FailLoadBalancerCreates(1000) }},
		"it would get a monitor": {
			options: []fixtureOption{configured("manage-security-groups=true")},
			before:  func(w *fixture, _ simulator.LoadBalancerState) { w.change("web", local) },
		},
		"it was edited by hand": {before: func(w *fixture, b simulator.LoadBalancerState) {
			w.cloud.EditLoadBalancer(b.Listeners[0].ID, simulator.Attributes{"tags": []string{}})
			w.cloud.EditLoadBalancer(b.Pools[0].ID, simulator.Attributes{"session_persistence": map[string]any{"type": "SOURCE_IP"}})
			w.cloud.EditLoadBalancer(b.Pools[0].Members[0].ID, simulator.Attributes{"name": "first", "weight": 5})
		}},
		"its listeners have no source ranges": {before: func(w *fixture, b simulator.LoadBalancerState) {
			w.allowClients(b)
		}},
		"its source ranges are written in another way": {before: func(w *fixture, b simulator.LoadBalancerState) {
			w.change("web", restrictClients)
			w.allowClients(b, "192.0.2.0/24", "192.0.2.7/32")
		}},
		"the members of one port are down": {before: func(w *fixture, b simulator.LoadBalancerState) {
			for _, m := range b.Pools[0].Members {
				w.cloud.SetMemberOperatingStatus(m.ID, "ERROR")
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 2, tt.options...)
				id, address := w.upstreamBalancer(true)
				if tt.before != nil {
					tt.before(w, w.cloud.LoadBalancer(id))
				}
				w.cloud.StopAmphoraAgent(id)
				for range 2 {
					p := w.start()
					pass(time.Hour)
					previews, err := p.controller.Plan(t.Context())
					p.end()
					w.wantAmphoraKept(id)
					if len(containing(p.said(), "Underlay keeps it")) == 0 || w.shows("web") != address {
						t.Errorf("want a warning, and the address %s", address)
					}
					if err != nil || len(previews[0].Steps) > 0 || previews[0].Err == nil {
						t.Errorf("the dry run: got %+v (%v), want the reason and no step", previews, err)
					}
				}
			})
		})
	}
}

func (f *fixture) countAdopted() (n int) {
	for _, b := range f.cloud.LoadBalancers() {
		if slices.Contains(b.Tags, "underlay_cluster_"+clusterUID) {
			n++
		}
	}
	return n
}

func TestAdoption_StopsAtFirstFailure(t *testing.T) {
	skip.Slow(t)
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2, configured("manage-security-groups=true"))
		w.cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{Update: 2 * time.Second, Unreachable: 10 * time.Minute})
		for i := range 5 {
			id, _ := w.upstreamService(fmt.Sprint("web-", i), i%2 == 0)
			w.allowClients(w.cloud.LoadBalancer(id))
			w.cloud.EditLoadBalancer(w.cloud.LoadBalancer(id).Listeners[0].ID, simulator.Attributes{"tags": []string{}})
			w.cloud.StopAmphoraAgent(id)
		}
		var events []string
		for _, lifetime := range []time.Duration{time.Minute, time.Hour, time.Hour} {
			p := w.start()
			pass(lifetime)
			p.end()
			events = p.said()
		}
		if got := containing(w.writes(), "/lbaas/"); len(got) != 1 {
			t.Errorf("want one tag, got:\n%s", strings.Join(got, "\n"))
		}
		if got := containing(events, " LoadBalancerAdoptionPaused "); len(got) < 4 {
			t.Errorf("want a warning on each of the other Services, got %q", got)
		}
	})
}

func TestAdoption_ServesWhilePaused(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		failed, _ := w.upstreamBalancer(true)
		w.cloud.FailLoadBalancerChange(failed)
		p := w.start()
		defer p.end()
		pass(time.Minute)
		id, _ := w.upstreamService("api", true)
		pass(time.Minute)
		w.change("api", annotate("enable-health-monitor", "true"))
		pass(time.Minute)
		if w.cloud.LoadBalancer(id).Pools[0].Monitor == nil {
			t.Error("the load balancer has no monitor")
		}
		w.change("api", func(s *v1.Service) { s.Spec.Ports = []v1.ServicePort{tcp(8080)} })
		pass(time.Minute)
		if wrong := w.partFlaw(w.get("api"), w.cloud.LoadBalancer(id)); wrong != "" || w.countAdopted() != 1 {
			t.Errorf("want the new port without the tag: %s", wrong)
		}
		w.cloud.SetLoadBalancerStatus(failed, "ACTIVE")
		pass(3 * time.Minute)
		if w.countAdopted() != 2 {
			t.Error("after the repair, the second load balancer has no tag")
		}
	})
}

func TestAdoption_TakesTurnsWithoutPause(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		for i := range 20 {
			w.upstreamService(fmt.Sprint("web-", i), true)
		}
		p := w.start()
		defer p.end()
		pass(2 * time.Minute)
		if got, events := w.countAdopted(), p.said(); got != 20 || len(events) > 0 {
			t.Errorf("got %d of 20 tags, and the events %q", got, events)
		}
	})
}

func TestRepair_RecreatesOnlyForALack(t *testing.T) {
	skip.Slow(t)
	for name, change := range map[string]func(*fixture){
		"a node joins":     func(w *fixture) { w.join(2) },
		"a node leaves":    func(w *fixture) { w.leave(1) },
		"another port":     func(w *fixture) { w.change("web", func(s *v1.Service) { s.Spec.Ports = []v1.ServicePort{tcp(81)} }) },
		"source ranges":    func(w *fixture) { w.change("web", restrictClients) },
		"a timeout":        func(w *fixture) { w.change("web", annotate("timeout-client-data", "90000")) },
		"the protocol":     func(w *fixture) { w.change("web", annotate("proxy-protocol", "true")) },
		"the Local policy": func(w *fixture) { w.change("web", local) },
		"it stops serving": func(w *fixture) { w.takeDown(w.balancer("web").ID); pass(5 * time.Minute) },
	} {
		t.Run(name, func(t *testing.T) {
			life(t, 2, nil, nil, func(t *testing.T, w *fixture, _ *process) {
				id, address := w.balancer("web").ID, w.shows("web")
				w.cloud.SetLoadBalancerStatus(id, "ERROR")
				pass(time.Hour)
				w.wantAmphoraKept(id)
				change(w)
				pass(3 * time.Minute)
				if wrong := w.flaw("web"); wrong != "" || w.shows("web") != address {
					t.Errorf("want a new load balancer at %s: %s", address, wrong)
				}
			})
		})
	}
}

func TestRepair_KeptBalancerFollowsExposure(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, _ *process) {
		b := w.balancer("web")
		w.cloud.SetLoadBalancerStatus(b.ID, "ERROR")
		for _, internal := range []bool{true, false} {
			w.change("web", func(s *v1.Service) {
				s.Annotations["service.beta.kubernetes.io/openstack-internal-load-balancer"] = fmt.Sprint(internal)
			})
			pass(2 * time.Minute)
			w.wantAmphoraKept(b.ID)
			public := slices.ContainsFunc(w.cloud.FloatingIPs(), func(f simulator.FloatingIPState) bool { return f.PortID == b.VIPPortID })
			if public == internal {
				t.Errorf("internal is %v, and a floating IP is attached: %v", internal, public)
			}
		}
	})
}

// The agent has stopped, and a write leaves parts in ERROR under an ACTIVE load balancer.
func TestRepair_FailedPartsCostTheAmphoraOnlyForALack(t *testing.T) {
	skip.Slow(t)
	failListener := func(w *fixture) { w.cloud.SetLoadBalancerStatus(w.balancer("web").Listeners[0].ID, "ERROR") }
	for name, tt := range map[string]struct {
		write         func(*fixture)
		restart, kept bool
	}{
		"a node drains":                 {write: func(w *fixture) { w.changeNode(0, drain) }, kept: true},
		"another's write":               {write: failListener, kept: true},
		"another's write and a restart": {write: failListener, restart: true, kept: true},
		"a timeout":                     {write: func(w *fixture) { w.change("web", annotate("timeout-client-data", "90000")) }},
		"source ranges":                 {write: func(w *fixture) { w.change("web", restrictClients) }},
		"source ranges and a restart":   {write: func(w *fixture) { w.change("web", restrictClients) }, restart: true},
		"a node leaves and a restart":   {write: func(w *fixture) { w.leave(1) }, restart: true},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 2)
				w.service("web", nil, tcp(80), tcp(443))
				p := w.start()
				defer func() { p.end() }()
				pass(2 * time.Minute)
				id := w.balancer("web").ID
				w.cloud.StopAmphoraAgent(id)
				tt.write(w)
				pass(30 * time.Second)
				if tt.restart {
					p.end()
					p = w.start()
				}
				pass(time.Hour)
				if kept := w.balancer("web").ID == id; kept != tt.kept {
					t.Fatalf("the load balancer was kept: got %v, want %v", kept, tt.kept)
				}
				if tt.kept {
					events := strings.Join(p.said(), "\n")
					if !strings.Contains(events, "Underlay keeps it") || !strings.Contains(events, replacementGuide) {
						t.Errorf("want warnings with the next step, got %q", events)
					}
					w.join(2)
					pass(time.Hour)
				}
				if wrong := w.flaw("web"); wrong != "" {
					t.Error(wrong)
				}
			})
		})
	}
}
