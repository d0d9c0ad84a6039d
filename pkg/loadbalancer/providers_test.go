package loadbalancer_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
)

// The drivers of VMware NSX and A10 accept monitor_port and ignore it. A monitor for /healthz then asks the application,
// not kube-proxy. So a provider that is not known to honor the port gets no monitor that nobody asked for.
func TestProviders_NoUnaskedMonitor(t *testing.T) {
	for name, prepare := range map[string]func(w *fixture){
		"new Service": func(w *fixture) { w.service("web", local) },
		"taken over, with managed groups": func(w *fixture) {
			w.conf += "manage-security-groups=true\n"
			w.upstreamBalancer(true)
			w.change("web", local)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 2, configured("lb-provider=vmwareedge", "provider-requires-serial-api-calls=true", "create-monitor=false"))
				w.through = renaming("amphora", "vmwareedge")
				prepare(w)
				p := w.start()
				defer p.end()
				pass(10 * time.Minute)
				for _, pool := range w.balancer("web").Pools {
					if m := pool.Monitor; m != nil {
						t.Errorf("pool %s got the monitor %s %s %s, which depends on monitor_port %d", pool.Name, m.Type, m.Path, m.Codes, pool.Members[0].MonitorPort)
					}
				}
			})
		})
	}
}

// The provider ovn binds a health check to the listener's port when the monitor or the listener is created, and not
// when a listener is given another pool. A10's driver fails on a monitor whose pool has no listener.
func TestProviders_MonitorAfterListener(t *testing.T) {
	for provider, change := range map[string]func(w *fixture){
		"ovn": func(w *fixture) { w.cloud.DeleteLoadBalancerPart(w.balancer("web").Pools[0].ID) },
		"a10": func(w *fixture) {
			w.change("web", func(s *v1.Service) { s.Spec.Ports = append(s.Spec.Ports, tcp(443)) })
		},
	} {
		t.Run(provider, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 2, configured("lb-provider="+provider, "create-monitor=true"))
				w.through = renaming("amphora", "a10")
				p := w.start()
				defer p.end()
				w.service("web", nil)
				w.settle(3 * time.Minute)
				w.cloud.ResetCalls()
				change(w)
				pass(10 * time.Minute)
				writes := w.writes()
				first := func(part string) int {
					return slices.IndexFunc(writes, func(call string) bool { return strings.Contains(call, part) })
				}
				if monitor := first("/healthmonitors"); monitor < 0 || monitor < first("/listeners") {
					t.Errorf("got writes:\n%s", strings.Join(writes, "\n"))
				}
			})
		})
	}
}

// After 2026.1 the provider ovn also has the method SOURCE_IP. A pool that has it, as cloud.conf asks, keeps it.
func TestProviders_OVNKeepsSourceIP(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2, configured("lb-provider=ovn", "lb-method=SOURCE_IP"))
		p := w.start()
		w.service("web", nil)
		w.settle(3 * time.Minute)
		p.end()
		w.cloud.ResetCalls()
		w.through = rewriting(nil, func(_ *http.Request, body string) string {
			return strings.ReplaceAll(body, "SOURCE_IP_PORT", "SOURCE_IP")
		})
		p = w.start()
		defer p.end()
		pass(time.Minute)
		if writes := w.writes(); len(writes) > 0 {
			t.Errorf("got %s", writes[0])
		}
	})
}

// The drivers of A10 and VMware NSX ignore or refuse the weight 0.
func TestProviders_DrainedNodeLeaves(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2, configured("lb-provider=a10"))
		w.through = renaming("amphora", "a10")
		p := w.start()
		defer p.end()
		w.service("web", nil)
		w.settle(time.Minute)
		w.changeNode(0, drain)
		pass(time.Minute)
		if got := w.balancer("web").Pools[0].Members; len(got) != 1 || got[0].Name != nodeName(1) {
			t.Errorf("got %+v, want only the other node", got)
		}
	})
}

func TestOVN_IgnoredFlavorAndZoneAreAdvice(t *testing.T) {
	ignored := annotate("flavor-id", "11111111-2222-4333-8444-555555555555", "availability-zone", "east")
	life(t, 2, []string{"lb-provider=ovn"}, ignored, func(_ *testing.T, w *fixture, _ *process) {
		pass(2 * time.Minute)
		w.wantCondition("web", "True Served", "")
	})
}

func TestOVN_MonitorEndsWarningAboutLocalPolicy(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newOVNFixture(t)
		w.upstreamLocalService(true, local)
		p := w.start()
		defer p.end()
		pass(2 * time.Minute)
		if len(containing(p.said(), "enable-health-monitor")) == 0 {
			t.Error("no warning names the annotation")
		}
		w.change("web", annotate("enable-health-monitor", "true"))
		pass(90 * time.Minute)
		p.noWarning()
	})
}
