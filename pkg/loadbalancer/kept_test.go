package loadbalancer_test

import (
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/testing/skip"
)

// A kept address is not released by the next Service with the same name.
func TestKeptFloatingIP_OutlivesNextService(t *testing.T) {
	for name, next := range map[string]func(*v1.Service){
		"an internal one": internal,
		"an external one": nil,
		"one that keeps":  annotate("keep-floatingip", "true"),
	} {
		t.Run(name, func(t *testing.T) {
			life(t, 2, nil, annotate("keep-floatingip", "true"), func(t *testing.T, w *fixture, p *process) {
				kept := w.cloud.FloatingIPs()[0]
				w.change("web", touch)
				pass(10 * time.Minute)
				w.delete("web")
				w.settle(time.Minute)
				w.service("web", next)
				w.settle(3 * time.Minute)
				pass(8 * time.Minute)
				w.delete("web")
				w.settle(time.Minute)
				left := w.cloud.FloatingIPs()
				if len(left) != 1 || left[0].ID != kept.ID {
					t.Errorf("got %+v, want %s alone", left, kept.Address)
				}
			})
		})
	}
}

// A Service that becomes internal keeps its address, and gets it back.
func TestKeptFloatingIP_Reused(t *testing.T) {
	life(t, 2, nil, annotate("keep-floatingip", "true"), func(t *testing.T, w *fixture, p *process) {
		kept := w.cloud.FloatingIPs()[0]
		w.change("web", internal)
		pass(time.Minute)
		if got := w.cloud.FloatingIPs(); len(got) != 1 || got[0].PortID != "" {
			t.Errorf("while it is internal: got %+v", got)
		}
		w.change("web", func(s *v1.Service) { s.Annotations = nil })
		pass(time.Minute)
		if got := w.cloud.FloatingIPs(); len(got) != 1 || got[0].ID != kept.ID || got[0].PortID != w.balancer("web").VIPPortID {
			t.Errorf("when it is external again: got %+v", got)
		}
	})
}

func TestKeptFloatingIP_Pinned(t *testing.T) {
	skip.Slow(t)
	withGuest := func(pause time.Duration) func(*fixture) {
		return func(w *fixture) {
			w.share("api", nil, tcp(81))
			w.settle(time.Minute)
			w.delete("web")
			pass(pause)
			w.delete("api")
		}
	}
	after := func(edit func(*v1.Service)) func(*fixture) {
		return func(w *fixture) {
			w.change("web", edit)
			pass(time.Minute)
			w.delete("web")
		}
	}
	for name, uninstall := range map[string]func(*fixture){
		"by the field": after(touch),
		"by the annotation": after(func(s *v1.Service) {
			s.Annotations[prefix+"load-balancer-ip"], s.Spec.LoadBalancerIP = s.Spec.LoadBalancerIP, ""
		}),
		"another type":     after(func(s *v1.Service) { s.Spec.Type = v1.ServiceTypeNodePort }),
		"internal":         after(internal),
		"with its guest":   withGuest(0),
		"before its guest": withGuest(3 * time.Minute),
	} {
		t.Run(name, func(t *testing.T) {
			test := func(t *testing.T, w *fixture, p *process) {
				t.Helper()
				address := w.shows("web")
				pin := func(s *v1.Service) { s.Spec.LoadBalancerIP = address }
				w.change("web", pin)
				uninstall(w)
				pass(2 * time.Minute)
				if !p.heard("FloatingIPKept") {
					t.Error("no event says that the address stays")
				}
				w.service("web", pin)
				pass(2 * time.Minute)
				if got := w.get("web").Annotations[addressKey]; got != address {
					t.Errorf("got the address %q, want %s", got, address)
				}
			}
			life(t, 2, nil, nil, test)
			adoptedLife(t, nil, test)
		})
	}
}

func TestKeptFloatingIP_ExplicitlyFalse(t *testing.T) {
	for keptBefore, want := range map[string]int{"false": 0, "true": 1} {
		life(t, 2, nil, annotate("keep-floatingip", keptBefore), func(t *testing.T, w *fixture, p *process) {
			w.delete("web")
			w.settle(time.Minute)
			w.service("web", nil)
			w.change("web", annotate("keep-floatingip", "false", "load-balancer-ip", w.shows("web")))
			w.delete("web")
			w.settle(time.Minute)
			if left, events := w.cloud.FloatingIPs(), containing(p.said(), "If you no longer need it"); len(left) != want || len(events) != want {
				t.Errorf("kept before: %s: got %+v and %q, want %d of each", keptBefore, left, events, want)
			}
		})
	}
}

func TestKeptFloatingIP_NoAdviceToReleaseThatOfOthers(t *testing.T) {
	life(t, 1, nil, nil, func(t *testing.T, w *fixture, p *process) {
		address := floating(ownNetwork, noPort)(w)
		w.change("web", annotate("keep-floatingip", "false", "load-balancer-ip", address))
		pass(time.Minute)
		w.delete("web")
		w.settle(time.Minute)
		if events := containing(p.said(), "FloatingIPKept"); len(events) != 1 || !strings.Contains(events[0], "openstack floating ip show "+address) {
			t.Errorf("got %q", events)
		}
	})
}
