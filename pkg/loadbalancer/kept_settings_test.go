package loadbalancer_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"

	"underlay/internal/owner"
	simulator "underlay/sandbox/openstack"
)

func withThirdPort(s *v1.Service) { s.Spec.Ports = append(s.Spec.Ports, tcp(808)) }

// livedIn is a load balancer of the other controller for the Service web, with settings and parts made by hand.
func (f *fixture) livedIn() (id string) {
	id, _ = f.upstreamBalancer(true)
	b, edit := f.cloud.LoadBalancer(id), f.cloud.EditLoadBalancer
	f.change("web", annotate("x-forwarded-for", "true"))
	for i := range b.Listeners {
		edit(b.Listeners[i].ID, simulator.Attributes{"protocol": "HTTP", "insert_headers": map[string]string{"X-Forwarded-For": "true", "X-Forwarded-Proto": "true"}})
		edit(b.Pools[i].ID, simulator.Attributes{"protocol": "HTTP"})
	}
	edit(b.Listeners[0].ID, simulator.Attributes{"connection_limit": 77, "timeout_client_data": 600000, "allowed_cidrs": []string{"192.0.2.0/24"}})
	edit(b.Listeners[1].ID, simulator.Attributes{"allowed_cidrs": []string{}})
	edit(b.Pools[0].ID, simulator.Attributes{"lb_algorithm": "LEAST_CONNECTIONS", "session_persistence": map[string]any{"type": "HTTP_COOKIE"}})
	edit(b.Pools[0].Members[0].ID, simulator.Attributes{"weight": 5, "backup": true, "monitor_port": 10256})
	edit(b.Pools[0].Members[1].ID, simulator.Attributes{"weight": 0, "admin_state_up": false, "monitor_port": 10256})
	f.cloud.AddMonitor(b.Pools[0].ID, simulator.Attributes{"type": "HTTP", "url_path": "/livez", "delay": 20, "timeout": 10, "max_retries": 2})
	pool := f.cloud.AddPool(id, simulator.Attributes{"name": "ssh", "protocol": "TCP", "lb_algorithm": "ROUND_ROBIN"})
	f.cloud.AddListener(id, simulator.Attributes{"name": "ssh", "protocol": "TCP", "protocol_port": 22, "default_pool_id": pool})
	return id
}

// wantPartsKept compares the parts that a load balancer had with what they are now.
func (f *fixture) wantPartsKept(before simulator.LoadBalancerState, when string) {
	f.t.Helper()
	after := f.cloud.LoadBalancer(before.ID)
	after.Listeners = after.Listeners[:len(before.Listeners)]
	after.Pools = after.Pools[:len(before.Pools)]
	for i := range after.Pools {
		after.Pools[i].Members = after.Pools[i].Members[:len(before.Pools[i].Members)]
	}
	moves := cmp.FilterPath(func(p cmp.Path) bool {
		return slices.Contains([]string{".OperatingStatus", `["operating_status"]`, `["updated_at"]`, `["members"]`}, p.Last().String())
	}, cmp.Ignore())
	if diff := cmp.Diff(before.Listeners, after.Listeners, moves) + cmp.Diff(before.Pools, after.Pools, moves); diff != "" {
		f.t.Fatalf("%s (-before +after):\n%s", when, diff)
	}
}

func TestTakeover_ManualSettingsStay(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		before := w.cloud.LoadBalancer(w.livedIn())
		p := w.start()
		defer func() { p.end() }()
		pass(3 * time.Minute)
		w.wantPartsKept(before, "at the start")
		if got := w.writes(); len(got) != 1 {
			t.Errorf("got %q, want only the tag", got)
		}
		w.change("web", withThirdPort)
		w.join(2)
		pass(3 * time.Minute)
		w.wantPartsKept(before, "with another port and node")
		if b := w.cloud.LoadBalancer(before.ID); len(b.Listeners) != 4 || b.Pools[0].Members[2].MonitorPort != 10256 {
			t.Errorf("got %+v, want the port, and the node checked like the others", b)
		}
		for i := range 2 {
			w.changeNode(i, drain)
		}
		pass(time.Minute)
		if m := w.cloud.LoadBalancer(before.ID).Pools[0].Members[0]; m.Weight != 0 {
			t.Errorf("got %+v, want it drained", m)
		}
		p.end()
		for i := range 2 {
			w.changeNode(i, func(n *v1.Node) { n.Spec.Taints = nil })
		}
		w.change("web", func(s *v1.Service) { delete(s.Annotations, settingKey("load-balancer-settings")) })
		p = w.start()
		pass(3 * time.Minute)
		w.wantPartsKept(before, "after a drain and a restart")
	})
}

func TestTakeover_NamedThenUndone(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		id, _ := w.upstreamBalancer(true)
		before, plain := w.cloud.LoadBalancer(id), w.get("web")
		w.change("web", annotate("timeout-client-data", "7", "port.80.lb-method", "LEAST_CONNECTIONS", "enable-health-monitor", "true"))
		w.change("web", func(s *v1.Service) {
			s.Spec.SessionAffinity = v1.ServiceAffinityClientIP
			s.Spec.LoadBalancerSourceRanges = []string{"192.0.2.0/24"}
		})
		p := w.start()
		pass(3 * time.Minute)
		p.end()
		if got := w.cloud.LoadBalancer(id).Pools[1]; got.Persistence != "SOURCE_IP" || got.Algorithm != "ROUND_ROBIN" || got.Monitor == nil {
			t.Errorf("got %+v, want affinity and a monitor, with the same method", got)
		}
		w.change("web", func(s *v1.Service) {
			record := settingKey("load-balancer-settings")
			plain.Annotations[record] = s.Annotations[record]
			s.Annotations = plain.Annotations
			s.Spec = plain.Spec
		})
		p = w.start()
		defer p.end()
		pass(3 * time.Minute)
		w.wantPartsKept(before, "after the settings were removed")
	})
}

func TestTakeover_UnreadableValues(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		id, _ := w.upstreamBalancer(true)
		values := []string{"proxy-protocol", "True", "x-forwarded-for", "true\n", "keep-floatingip", "yes", "timeout-client-data", "600s", "health-monitor-delay", "10s", "flavor-id", "small"}
		w.change("web", annotate(values...))
		w.change("web", func(s *v1.Service) { s.Spec.LoadBalancerIP = "auto" })
		before := w.cloud.LoadBalancer(id)
		p := w.start()
		defer p.end()
		pass(time.Minute)
		w.change("web", withThirdPort)
		pass(time.Minute)
		w.wantPartsKept(before, "with another port")
		if b := w.cloud.LoadBalancer(id); len(b.Listeners) != 3 || b.Pools[2].Protocol != "TCP" {
			t.Errorf("got %+v, want a third port like the others", b.Pools)
		}
		events := strings.Join(p.said(), "\n")
		for pair := range slices.Chunk(values, 2) {
			if !strings.Contains(events, "Warning SettingHeldBack "+prefix+pair[0]) {
				t.Errorf("no warning about %s in:\n%s", pair[0], events)
			}
		}
		w.delete("web")
		w.settle(3 * time.Minute)
		if got := w.cloud.FloatingIPs(); len(got) != 1 {
			t.Errorf("got %+v, want the floating IP kept", got)
		}
	})
}

func TestTakeover_UnreadableInternal(t *testing.T) {
	for _, value := range []string{"True", "0.0.0.0/0", "true "} {
		inBubble(t, func(t *testing.T) {
			w := newFixture(t, 2)
			id, address := w.upstreamBalancer(true)
			w.change("web", func(s *v1.Service) { write(s, "service.beta.kubernetes.io/openstack-internal-load-balancer", value) })
			w.change("web", withThirdPort)
			p := w.start()
			defer p.end()
			pass(2 * time.Minute)
			if events := strings.Join(p.said(), "\n"); !strings.Contains(events, "is currently public at "+address) {
				t.Errorf("%q: got %s", value, events)
			}
			if len(w.cloud.LoadBalancer(id).Listeners) != 2 || w.floatingIP("web").Address != address {
				t.Errorf("%q: got the writes %q", value, w.writes())
			}
		})
	}
}

func TestTakeover_NoUnaskedMonitor(t *testing.T) {
	for name, prepare := range map[string]func(*fixture){
		"defaults":       func(*fixture) {},
		"managed groups": func(w *fixture) { w.conf += "manage-security-groups=true\n" },
		"no tags":        func(w *fixture) { w.cloud.SetOctaviaVersion("2.4") },
	} {
		inBubble(t, func(t *testing.T) {
			w := newFixture(t, 2)
			id, _ := w.upstreamBalancer(true)
			w.change("web", local)
			prepare(w)
			p := w.start()
			defer p.end()
			pass(2 * time.Minute)
			w.change("web", withThirdPort)
			pass(2 * time.Minute)
			pools := w.cloud.LoadBalancer(id).Pools
			monitored := slices.ContainsFunc(pools, func(p simulator.PoolState) bool { return p.Monitor != nil })
			if len(pools) != 3 || monitored || !p.heard("UnwatchedTraffic") {
				t.Errorf("%s: got %+v, want three pools without a monitor, and a warning", name, pools)
			}
			if tags := w.cloud.LoadBalancer(id).Tags; slices.Contains(tags, owner.UnwatchedTag) {
				t.Errorf("%s: got the tags %v, want no %s", name, tags, owner.UnwatchedTag)
			}
		})
	}
}

// docs/reference/load-balancers.md#drift-and-automatic-repair: Underlay does not revert admin_state_up.
func TestMembers_DisabledStaysDisabled(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		p := w.start()
		defer p.end()
		w.service("web", nil)
		w.settle(time.Minute)
		id := w.balancer("web").Pools[0].Members[0].ID
		w.cloud.EditLoadBalancer(id, simulator.Attributes{"admin_state_up": false})
		pass(3 * time.Minute)
		w.join(2)
		pass(time.Minute)
		for _, m := range w.balancer("web").Pools[0].Members {
			if m.ID == id && m.AdminStateUp {
				t.Errorf("member %s is enabled again after another node joined", m.Address)
			}
		}
	})
}

// The process ends after the setting was written, and before its reconcile is complete.
func TestTakeover_UndoneAfterCrash(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		id, _ := w.upstreamBalancer(true)
		before := w.cloud.LoadBalancer(id)
		p := w.start()
		pass(time.Minute)
		w.change("web", annotate("connection-limit", "7"))
		p.endAfter("PUT /v2/lbaas/listeners/*")
		w.change("web", func(s *v1.Service) { delete(s.Annotations, prefix+"connection-limit") })
		defer w.start().end()
		pass(time.Minute)
		w.wantPartsKept(before, "after the setting was removed")
	})
}

func TestTakeover_ReplacedListenerStaysClosed(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		id, _ := w.upstreamBalancer(true)
		b := w.cloud.LoadBalancer(id)
		for i := range b.Listeners {
			w.cloud.EditLoadBalancer(b.Listeners[i].ID, simulator.Attributes{"connection_limit": 77, "allowed_cidrs": []string{"192.0.2.0/24"}})
			w.cloud.EditLoadBalancer(b.Pools[i].ID, simulator.Attributes{"lb_algorithm": "LEAST_CONNECTIONS"})
		}
		p := w.start()
		pass(time.Minute)
		w.change("web", annotate("x-forwarded-for", "true"))
		p.endAfter("DELETE /v2/lbaas/listeners/*")
		defer w.start().end()
		pass(3 * time.Minute)
		b = w.cloud.LoadBalancer(id)
		for i := range 2 {
			l := b.Listeners[i]
			got := fmt.Sprintln(l.Protocol, l.ConnectionLimit, l.AllowedCIDRs, b.Pools[i].Algorithm)
			if want := "HTTP 77 [192.0.2.0/24] LEAST_CONNECTIONS\n"; got != want {
				t.Errorf("port %d: got %q, want %q", l.Port, got, want)
			}
		}
	})
}

// endAfter ends the process as soon as it has made such a call.
func (p *process) endAfter(call string) {
	p.w.t.Helper()
	defer p.end()
	for range 600 {
		pass(100 * time.Millisecond)
		if p.w.cloud.Count(call) > 0 {
			return
		}
	}
	p.w.t.Fatalf("no call %s within a minute", call)
}
