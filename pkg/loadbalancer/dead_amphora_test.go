package loadbalancer_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/testing/skip"
	"underlay/pkg/loadbalancer/spec"
	simulator "underlay/sandbox/openstack"
)

// failFailover is what Octavia leaves when it cannot replace a dead amphora: ERROR on the load balancer alone.
func (f *fixture) failFailover(id string) {
	f.cloud.KillAmphora(id)
	f.cloud.SetLoadBalancerStatus(id, "ERROR")
}

func (f *fixture) exists(balancerID string) bool { return f.cloud.LoadBalancer(balancerID).ID != "" }

// wantServedAt fails unless the Services show the address, and one working load balancer there has their ports alone.
func (f *fixture) wantServedAt(address string, names ...string) {
	f.t.Helper()
	var want, got []int
	id := spec.BalancerID(f.get(names[0]))
	for _, name := range names {
		s := f.get(name)
		if f.shows(name) != address || spec.BalancerID(s) != id {
			f.t.Errorf("%s shows %s on %s, want %s on %s: %+v", name, f.shows(name), spec.BalancerID(s), address, id, s.Status.Conditions)
		}
		for _, port := range s.Spec.Ports {
			want = append(want, int(port.Port))
		}
	}
	b := f.cloud.ServedLoadBalancer(id)
	for _, l := range b.Listeners {
		got = append(got, l.Port)
	}
	slices.Sort(want)
	slices.Sort(got)
	attached := slices.ContainsFunc(f.cloud.FloatingIPs(), func(ip simulator.FloatingIPState) bool { return ip.Address == address && ip.PortID == b.VIPPortID })
	if b.ProvisioningStatus != "ACTIVE" || !slices.Equal(got, want) || !attached && b.VIPAddress != address {
		f.t.Errorf("got a load balancer that is %s and serves %v, want %v at %s: %+v", b.ProvisioningStatus, got, want, address, f.get(names[0]).Status.Conditions)
	}
}

func TestRepair_DeadAmphoraComesBackAfterGrace(t *testing.T) {
	for name, tt := range map[string]struct {
		change func(*v1.Service)
		port   v1.ServicePort
		status int // of the call for statistics; 0 is success
	}{
		"public":                {port: tcp(80)},
		"internal":              {change: internal, port: tcp(80)},
		"UDP":                   {port: udp(53)},
		"statistics are denied": {port: tcp(80), status: http.StatusForbidden},
		"statistics fail":       {port: tcp(80), status: http.StatusInternalServerError},
	} {
		t.Run(name, func(t *testing.T) {
			life(t, 2, nil, tt.change, func(t *testing.T, w *fixture, p *process) {
				id, address := w.balancer("web").ID, w.shows("web")
				if tt.status != 0 {
					w.cloud.AddFault(simulator.Fault{Match: "GET /v2/lbaas/loadbalancers/*/stats", Kind: simulator.FailBefore, Status: tt.status})
				}
				w.failFailover(id)
				if pass(5 * time.Minute); !w.exists(id) {
					t.Fatal("the load balancer was deleted within the grace period")
				}
				pass(4 * time.Minute)
				w.wantServedAt(address, "web")
				if claims := containing(p.said(), "because it accepts"); len(claims) > 0 {
					t.Errorf("got %q of a dead amphora", claims)
				}
			}, tt.port)
		})
	}
}

// One amphora of a pair has survived.
func TestRepair_KeptWhileItHasTraffic(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
		id, address := w.balancer("web").ID, w.shows("web")
		w.cloud.SetLoadBalancerStatus(id, "ERROR")
		pass(20 * time.Minute)
		w.cloud.SetLoadBalancerIdle(id, true)
		pass(3 * time.Minute)
		w.cloud.SetLoadBalancerIdle(id, false)
		outage := w.cloud.Count("GET /v2/lbaas/loadbalancers/*/stats")
		w.cloud.AddFault(simulator.Fault{Match: "GET /v2/lbaas/loadbalancers/*/stats", Kind: simulator.FailBefore, Status: http.StatusInternalServerError})
		pass(10 * time.Minute)
		w.cloud.ClearFaults()
		pass(20 * time.Minute)
		w.wantAmphoraKept(id)
		if len(containing(p.said(), "keeps it, because it accepts connections")) == 0 || outage > 2*23 {
			t.Errorf("want the evidence in a warning, from at most two reads a minute; got %d in 23", outage)
		}
		w.cloud.KillAmphora(id)
		pass(9 * time.Minute)
		w.wantServedAt(address, "web")
	})
}

func TestRepair_DeadAmphoraIsNotReplacedByAMoreOpenOne(t *testing.T) {
	t.Run("manual ranges are carried over", func(t *testing.T) {
		inBubble(t, func(t *testing.T) {
			w := newFixture(t, 2)
			id, address := w.upstreamBalancer(true)
			w.allowClients(w.cloud.LoadBalancer(id), "192.0.2.0/24")
			defer w.start().end()
			pass(time.Minute)
			w.failFailover(id)
			pass(15 * time.Minute)
			w.wantServedAt(address, "web")
			if l, _, _ := w.listenerAt(80); !slices.Equal(l.AllowedCIDRs, []string{"192.0.2.0/24"}) {
				t.Errorf("the listener admits %v", l.AllowedCIDRs)
			}
		})
	})
	t.Run("a disabled listener stays so", func(t *testing.T) {
		life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
			b := w.balancer("web")
			w.cloud.EditLoadBalancer(b.Listeners[0].ID, simulator.Attributes{"admin_state_up": false})
			w.failFailover(b.ID)
			pass(15 * time.Minute)
			if events := p.said(); !w.exists(b.ID) || len(containing(events, "port TCP/80 is disabled")) == 0 {
				t.Errorf("want the load balancer kept, and the cause named")
			}
		})
	})
}

func TestRepair_SharedComesBackForAllServices(t *testing.T) {
	skip.Slow(t)
	both := []string{"web", "api"}
	for name, tt := range map[string]struct {
		change func(*v1.Service)
		damage func(w *fixture, id string)
		served []string
	}{
		"a failover has failed": {damage: (*fixture).failFailover, served: both},
		"it is internal":        {change: internal, damage: (*fixture).failFailover, served: both},
		"it is OFFLINE":         {damage: (*fixture).takeDown, served: both},
		"a node joins":          {damage: func(w *fixture, id string) { w.cloud.KillAmphora(id); w.join(2) }, served: both},
		"the guest is edited": {served: both, damage: func(w *fixture, id string) {
			w.cloud.KillAmphora(id)
			w.change("api", func(s *v1.Service) { s.Spec.Ports = []v1.ServicePort{tcp(82)} })
		}},
		"the guest is deleted":          {damage: func(w *fixture, id string) { w.failFailover(id); w.delete("api") }, served: both[:1]},
		"the guest's deletion shows it": {damage: func(w *fixture, id string) { w.cloud.KillAmphora(id); w.delete("api") }, served: both[:1]},
		"the owner is deleted":          {damage: func(w *fixture, id string) { w.failFailover(id); w.delete("web") }, served: both[1:]},
		"the owner is gone": {served: both[1:], damage: func(w *fixture, id string) {
			w.delete("web")
			pass(time.Minute)
			w.failFailover(id)
		}},
		"it lives, and all nodes are replaced": {served: both, damage: func(w *fixture, id string) {
			w.cloud.SetLoadBalancerStatus(id, "ERROR")
			w.join(2)
			w.leave(0)
			w.leave(1)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			life(t, 2, nil, tt.change, func(t *testing.T, w *fixture, _ *process) {
				w.share("api", tt.change, tcp(81))
				id, address := w.balancer("web").ID, w.shows("api")
				tt.damage(w, id)
				pass(30 * time.Minute)
				w.wantServedAt(address, tt.served...)
				if balancers, ips := len(w.cloud.LoadBalancers()), len(w.cloud.FloatingIPs()); balancers != 1 || ips > 1 || w.exists(id) {
					t.Errorf("got %d load balancers and %d floating IPs, want a new one and at most one", balancers, ips)
				}
			})
		})
	}
}

func TestRepair_SharedIsKept(t *testing.T) {
	skip.Slow(t)
	for name, tt := range map[string]struct {
		damage  func(w *fixture, id string)
		warning string
	}{
		"a guest waits for its next load balancer": {warning: "shop/api needs it until", damage: func(w *fixture, id string) {
			w.cloud.SetLoadBalancerStatus(id, "ERROR")
			w.change("api", func(s *v1.Service) { delete(s.Annotations, idKey); annotate("flavor-id", clusterUID)(s) })
		}},
		"it serves another cluster": {warning: "kube_service_green_shop_db, which is not a Service of this cluster", damage: func(w *fixture, id string) {
			w.cloud.AddListener(id, simulator.Attributes{"protocol": "TCP", "protocol_port": 5432, "tags": []string{"kube_service_green_shop_db"}})
			w.failFailover(id)
		}},
		"its owner is invalid": {warning: "Service shop/web would not work on a new load balancer", damage: func(w *fixture, id string) {
			w.change("web", annotate("class", "gold"))
			w.failFailover(id)
		}},
		"Octavia refuses another": {warning: "The last attempt failed", damage: func(w *fixture, id string) {
			w.cloud.AddFault(simulator.Fault{Match: "POST /v2/lbaas/loadbalancers", Kind: simulator.FailBefore, Status: http.StatusForbidden})
			w.failFailover(id)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
				w.share("api", nil, tcp(81))
				w.settle(time.Minute)
				id := w.balancer("web").ID
				tt.damage(w, id)
				pass(30 * time.Minute)
				if events := strings.Join(slices.Concat(p.said(), w.told()), "\n"); !w.exists(id) || !strings.Contains(events, tt.warning) {
					t.Errorf("the load balancer is kept: %t; want that, and %q in:\n%s", w.exists(id), tt.warning, events)
				}
			})
		})
	}
}

func TestRepair_OneBuildAtATime(t *testing.T) {
	skip.Slow(t)
	inBubble(t, func(t *testing.T) {
		const services = 4
		w := newFixture(t, 2)
		for i := range services {
			w.service(fmt.Sprint("web-", i), nil)
		}
		p := w.start()
		w.settle(3 * time.Minute)
		old := w.cloud.LoadBalancers()
		for _, b := range old {
			w.failFailover(b.ID)
		}
		w.cloud.FailLoadBalancerCreates(1000)
		w.cloud.SetLoadBalancerPace(stockPace)
		mostBuilds := func(d time.Duration) (most int) {
			for began := time.Now(); time.Since(began) < d; pass(5 * time.Second) {
				building := slices.DeleteFunc(w.cloud.LoadBalancers(), func(b simulator.LoadBalancerState) bool { return b.ProvisioningStatus != "PENDING_CREATE" })
				most = max(most, len(building))
			}
			return most
		}
		for _, restart := range []bool{false, true, false} {
			if got := mostBuilds(10 * time.Minute); got != 1 {
				t.Errorf("got %d builds at once while creates fail, want 1", got)
			}
			if restart {
				p.end()
				p = w.start()
			}
		}
		defer p.end()
		if slices.ContainsFunc(old, func(b simulator.LoadBalancerState) bool { return !w.exists(b.ID) }) {
			t.Error("a load balancer was deleted")
		}
		w.cloud.FailLoadBalancerCreates(0)
		if got := mostBuilds(12 * time.Minute); got < 2 {
			t.Errorf("got %d builds at once after one has worked", got)
		}
		for i := range services {
			if wrong := w.flaw(fmt.Sprint("web-", i)); wrong != "" {
				t.Errorf("web-%d: %s", i, wrong)
			}
		}
	})
}

// The load balancer is adopted, and its agent has stopped.
func TestRepair_AdviceIsSafe(t *testing.T) {
	skip.Slow(t)
	for name, tt := range map[string]struct {
		arrange func(w *fixture, b simulator.LoadBalancerState, address string)
		// against is in the warning in place of the advice; "" if that is given.
		against string
	}{
		"plain": {},
		"the Service has the ranges": {arrange: func(w *fixture, b simulator.LoadBalancerState, _ string) {
			w.change("web", restrictClients)
			w.allowClients(b, "192.0.2.0/24")
		}},
		"a listener is disabled": {against: "is disabled", arrange: func(w *fixture, b simulator.LoadBalancerState, _ string) {
			w.cloud.EditLoadBalancer(b.Listeners[0].ID, simulator.Attributes{"admin_state_up": false})
		}},
		"a listener was added by hand": {against: "port TCP/8443, which no Service owns", arrange: func(w *fixture, b simulator.LoadBalancerState, _ string) {
			w.cloud.AddListener(b.ID, simulator.Attributes{"protocol": "TCP", "protocol_port": 8443})
		}},
		"a guest is invalid": {against: "Service shop/api would not work on a new load balancer", arrange: func(w *fixture, b simulator.LoadBalancerState, address string) {
			w.upstreamGuest("api", b.ID, address)
			w.change("api", annotate("class", "gold"))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 2)
				id, address := w.upstreamBalancer(true)
				if tt.arrange != nil {
					tt.arrange(w, w.cloud.LoadBalancer(id), address)
				}
				w.cloud.StopAmphoraAgent(id)
				p := w.start()
				defer p.end()
				pass(10 * time.Minute)
				events := strings.Join(slices.Concat(p.said(), w.told()), "\n")
				if advised := strings.Contains(events, replacementGuide); advised != (tt.against == "") || !strings.Contains(events, tt.against) {
					t.Fatalf("want advice to replace it, or else %q, in:\n%s", tt.against, events)
				}
				if tt.against == "" {
					w.change("web", annotate("replace", id))
					pass(5 * time.Minute)
					w.wantServedAt(address, "web")
				}
			})
		})
	}
}

func TestReplace_KeepsManualRanges(t *testing.T) {
	skip.Slow(t)
	for _, port := range []int{80, 81} { // the owner's and the guest's
		t.Run(fmt.Sprint(port), func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 2)
				id, address := w.upstreamBalancer(true)
				w.upstreamGuest("api", id, address)
				restricted, _, _ := w.listenerAt(port)
				w.cloud.EditLoadBalancer(restricted.ID, simulator.Attributes{"allowed_cidrs": []string{"192.0.2.0/24"}})
				w.cloud.StopAmphoraAgent(id)
				defer w.start().end()
				pass(10 * time.Minute)
				w.change("web", annotate("replace", "1"))
				pass(5 * time.Minute)
				w.wantServedAt(address, "web", "api")
				if l, _, _ := w.listenerAt(port); !slices.Equal(l.AllowedCIDRs, []string{"192.0.2.0/24"}) {
					t.Errorf("after the replacement the listener admits %v", l.AllowedCIDRs)
				}
			})
		})
	}
}

func TestRepair_SharedOfAnyKindComesBack(t *testing.T) {
	skip.Slow(t)
	own := func(owner, guest func(*v1.Service)) func(*fixture) {
		return func(w *fixture) {
			w.service("web", owner)
			w.settle(3 * time.Minute)
			w.share("api", guest, tcp(81))
		}
	}
	adopted := func(w *fixture) {
		id, address := w.upstreamBalancer(true)
		w.upstreamGuest("api", id, address)
	}
	for name, tt := range map[string]struct {
		options []fixtureOption
		create  func(*fixture)
	}{
		"managed groups":       {[]fixtureOption{configured("manage-security-groups=true")}, own(local, restrictClients)},
		"source ranges":        {nil, own(restrictClients, restrictClients)},
		"a kept floating IP":   {nil, own(annotate("keep-floatingip", "true"), nil)},
		"deleted part by part": {[]fixtureOption{configured("cascade-delete=false")}, own(nil, nil)},
		"adopted":              {nil, adopted},
		"a named floating IP": {nil, func(w *fixture) {
			address := w.cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.cloud.External.ID}).Address
			own(func(s *v1.Service) { s.Spec.LoadBalancerIP = address }, nil)(w)
		}},
		"the user's port": {nil, func(w *fixture) {
			port := w.cloud.AddPort(simulator.PortSpec{Name: "mine", NetworkID: w.cloud.Nodes.ID})
			own(annotate("port-id", port), nil)(w)
		}},
		"access rules without statistics": {[]fixtureOption{withoutStatisticsRule}, own(nil, nil)},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 2, tt.options...)
				defer w.start().end()
				tt.create(w)
				pass(3 * time.Minute)
				address := w.shows("api")
				w.failFailover(w.balancer("web").ID)
				pass(20 * time.Minute)
				w.wantServedAt(address, "web", "api")
			})
		})
	}
}

// withoutStatisticsRule gives the credential the shipped access rules, as releases before the statistics had them.
func withoutStatisticsRule(w *fixture, _ *simulator.Options) {
	content, err := os.ReadFile("../../manifests/examples/access-rules.json")
	if err == nil {
		err = json.Unmarshal(content, &w.rules)
	}
	if err != nil {
		w.t.Fatal(err)
	}
	w.rules = slices.DeleteFunc(w.rules, func(r simulator.AccessRule) bool { return strings.HasSuffix(r.Path, "/stats") })
}
