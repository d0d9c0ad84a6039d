package loadbalancer_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/testing/skip"
	simulator "underlay/sandbox/openstack"
)

func (f *fixture) creates() int { return f.cloud.Count("POST /v2/lbaas/loadbalancers") }

// wantReplaced fails unless one new load balancer serves the Services at all addresses of the old one.
func (f *fixture) wantReplaced(old simulator.LoadBalancerState, address string, names ...string) simulator.LoadBalancerState {
	f.t.Helper()
	f.wantServedAt(address, names...)
	all := f.cloud.LoadBalancers()
	if len(all) != 1 || all[0].ID == old.ID || all[0].VIPAddress != old.VIPAddress {
		f.t.Fatalf("got %d load balancers, want a new one at %s: %+v\n%s", len(all), old.VIPAddress, f.get(names[0]).Status.Conditions, strings.Join(f.writes(), "\n"))
	}
	f.wantCondition(names[0], "True Served", "")
	return all[0]
}

func TestReplace_OnRequest(t *testing.T) {
	for name, tt := range map[string]struct {
		conf   []string
		change func(*v1.Service)
		guest  bool
	}{
		"public":              {},
		"internal":            {change: internal},
		"shared":              {guest: true},
		"shared and internal": {change: internal, guest: true},
		"with monitors":       {conf: []string{"manage-security-groups=true"}, change: local},
		"repairs are off":     {conf: []string{"disable-auto-replace=true"}},
	} {
		t.Run(name, func(t *testing.T) {
			life(t, 2, tt.conf, tt.change, func(t *testing.T, w *fixture, p *process) {
				names := []string{"web"}
				if tt.guest {
					w.share("api", tt.change, tcp(81))
					w.settle(time.Minute)
					names = append(names, "api")
				}
				old, address := w.balancer("web"), w.shows("web")
				large := w.cloud.AddLoadBalancerFlavor("large", "amphora")
				w.change("web", annotate("flavor-id", large))
				pass(3 * time.Minute)
				if w.wantCondition("web", "False SettingIsFixed", prefix+"replace"); w.balancer("web").ID != old.ID {
					t.Fatal("the load balancer was replaced without a request")
				}
				p.said()
				w.change("web", annotate("replace", "1"))
				pass(10 * time.Second)
				w.wantCondition("web", "False Provisioning", "is being replaced")
				pass(4 * time.Minute)
				if b := w.wantReplaced(old, address, names...); b.FlavorID != large {
					t.Errorf("got the flavor %q", b.FlavorID)
				}
				if events := strings.Join(p.said(), "\n"); strings.Contains(events, "Warning") || !strings.Contains(events, "LoadBalancerReplaced") {
					t.Errorf("want no warning, and the replacement, in:\n%s", events)
				}
			})
		})
	}
}

func TestReplace_OncePerValue(t *testing.T) {
	life(t, 2, nil, annotate("replace", "1"), func(t *testing.T, w *fixture, p *process) {
		defer func() { p.end() }()
		want := func(when string, replaced bool, change func()) {
			t.Helper()
			before := w.creates()
			p.end()
			change()
			p = w.start()
			if pass(4 * time.Minute); (w.creates() > before) != replaced || w.creates() > before+2 {
				t.Errorf("%s: got %d creates", when, w.creates()-before)
			}
		}
		apply := func(annotations map[string]string) func() {
			return func() { w.change("web", func(s *v1.Service) { s.Annotations = annotations }) }
		}
		want("a new Service has the annotation", false, func() {})
		want("another value", true, apply(map[string]string{prefix + "replace": "2"}))
		want("the manifest is applied again", false, apply(map[string]string{prefix + "replace": "2"}))
		want("the tags are removed", false, func() { w.cloud.EditLoadBalancer(w.balancer("web").ID, simulator.Attributes{"tags": []string{}}) })
		want("the annotation is removed", false, apply(nil))
	})
}

func TestReplace_ChangesProvider(t *testing.T) {
	life(t, 2, []string{"manage-security-groups=true"}, restrictClients, func(t *testing.T, w *fixture, _ *process) {
		for _, provider := range []string{"ovn", "amphora"} {
			old, address := w.balancer("web"), w.shows("web")
			w.change("web", annotate("lb-provider", provider, "replace", provider))
			for began := time.Now(); w.cloud.FloatingIPs()[0].PortID == old.VIPPortID && time.Since(began) < 3*time.Minute; {
				pass(10 * time.Millisecond)
			}
			allowed := slices.ContainsFunc(w.cloud.SecurityGroups(), func(g simulator.SecurityGroupState) bool {
				return strings.HasPrefix(g.Name, "lb-sg-") && strings.Contains(fmt.Sprint(g.Rules), "192.0.2.0/24")
			})
			if provider == "ovn" && !allowed {
				t.Error("the floating IP moved before the nodes allowed the clients")
			}
			pass(4 * time.Minute)
			if b := w.wantReplaced(old, address, "web"); b.Provider != provider {
				t.Errorf("got the provider %s, want %s", b.Provider, provider)
			}
		}
	})
}

func TestReplace_FailedRequestChangesNothing(t *testing.T) {
	skip.Slow(t)
	edit := func(pairs ...string) func(*fixture) {
		return func(w *fixture) { w.change("web", annotate(pairs...)) }
	}
	toOVN := edit("lb-provider", "ovn")
	toIsolatedSubnet := func(w *fixture) {
		isolated := w.cloud.AddNetwork(simulator.NetworkSpec{Name: "isolated", Subnets: []string{"10.5.0.0/24"}}).SubnetIDs[0]
		w.service("first", annotate("subnet-id", isolated)) // Neutron refuses its floating IP
		pass(time.Minute)
		w.delete("first")
		pass(time.Minute)
		w.change("web", annotate("subnet-id", isolated))
	}
	for name, tt := range map[string]struct {
		change  func(*v1.Service)
		arrange func(*fixture)
		why     string
	}{
		"no amphora starts":        {arrange: func(w *fixture) { w.cloud.FailLoadBalancerCreates(1000) }, why: "went to ERROR"},
		"the same, internal":       {change: internal, arrange: func(w *fixture) { w.cloud.FailLoadBalancerCreates(1000) }, why: "went to ERROR"},
		"an unknown flavor":        {arrange: edit("flavor-id", clusterUID), why: "flavor"},
		"a misspelled flavor":      {arrange: edit("flavor-id", "large"), why: "flavor-id"},
		"no quota":                 {arrange: func(w *fixture) { w.cloud.SetLoadBalancerQuota("", "load_balancer", 1) }, why: "Raise the quota"},
		"no quota for members":     {arrange: func(w *fixture) { w.cloud.SetLoadBalancerQuota("", "member", 3) }, why: "Raise the quota"},
		"ovn lacks a protocol":     {change: annotate("proxy-protocol", "true"), arrange: toOVN, why: "proxy-protocol"},
		"ovn lacks the ranges":     {change: restrictClients, arrange: toOVN, why: "cannot be enforced"},
		"ovn gets no monitor":      {change: local, arrange: toOVN, why: "enable-health-monitor"},
		"another internal address": {change: internal, arrange: edit("load-balancer-ip", "10.0.9.9"), why: "address would change"},
		"another internal subnet": {change: internal, why: "would change", arrange: func(w *fixture) {
			_, front := w.routedFront()
			w.change("web", annotate("subnet-id", front))
		}},
		"another VIP port": {why: "VIP port would change", arrange: func(w *fixture) {
			w.change("web", annotate("port-id", w.cloud.AddPort(simulator.PortSpec{Name: "mine", NetworkID: w.cloud.Nodes.ID})))
		}},
		"the nodes no longer see the clients": {change: annotate("lb-provider", "ovn"), why: "no longer restrict its clients", arrange: func(w *fixture) {
			w.openNodePorts("10.0.0.0/16")
			w.change("web", annotate("lb-provider", "amphora"))
		}},
		"a listener made by hand": {why: "port TCP/6443", arrange: func(w *fixture) {
			w.cloud.AddListener(w.balancer("web").ID, simulator.Attributes{"protocol": "TCP", "protocol_port": 6443})
		}},
		"an L7 policy": {change: annotate("x-forwarded-for", "true"), why: "L7 policies of port TCP/80", arrange: func(w *fixture) {
			b := w.balancer("web")
			l := b.Listeners[0]
			w.cloud.DeleteLoadBalancerPart(l.ID)
			w.cloud.AddListener(b.ID, simulator.Attributes{
				"name": l.Name, "tags": l.Tags, "protocol": l.Protocol, "protocol_port": l.Port, "default_pool_id": l.DefaultPoolID,
				"l7policies": []simulator.Attributes{{"action": "REJECT"}},
			})
		}},
		"a subnet without a router": {why: "would not get the floating IP", arrange: toIsolatedSubnet},
		"the same, with a named network": {why: "would not get the floating IP", arrange: func(w *fixture) {
			w.change("web", annotate("floating-network-id", w.cloud.External.ID))
			toIsolatedSubnet(w)
		}},
		"client certificates": {why: "requires a client certificate", arrange: func(w *fixture) {
			w.cloud.EditLoadBalancer(w.balancer("web").Listeners[0].ID, simulator.Attributes{"client_authentication": "MANDATORY"})
		}},
		"the nodes allow only their subnet": {why: "do not allow TCP/30080 from 0.0.0.0/0", arrange: func(w *fixture) {
			w.openNodePorts("10.0.0.0/16")
			toOVN(w)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			life(t, 2, nil, tt.change, func(t *testing.T, w *fixture, _ *process) {
				id, address := w.balancer("web").ID, w.shows("web")
				tt.arrange(w)
				ports := len(w.cloud.Ports())
				w.change("web", annotate("replace", "1"))
				pass(10 * time.Minute)
				w.wantCondition("web", "False LoadBalancerNotReplaced", tt.why)
				w.change("web", func(s *v1.Service) { delete(s.Annotations, prefix+"replace") })
				pass(2 * time.Minute)
				if w.balancer("web").ID != id || w.shows("web") != address || len(w.cloud.Ports()) != ports {
					t.Errorf("want the old load balancer and no other port, after:\n%s", strings.Join(w.writes(), "\n"))
				}
			})
		})
	}
}

func TestReplace_FailedRequestAllowsRepair(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, _ *process) {
		old, address := w.balancer("web"), w.shows("web")
		w.change("web", annotate("flavor-id", clusterUID, "replace", "1"))
		w.failFailover(old.ID)
		pass(15 * time.Minute)
		w.wantServedAt(address, "web")
		if pass(5 * time.Minute); w.balancer("web").VIPAddress != old.VIPAddress {
			t.Error("the private address has changed")
		}
	})
}

func TestReplace_FollowsPodsMeanwhile(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		w.pods("web", "10.244.0.2")
		w.service("web", withoutNodePorts)
		defer w.start().end()
		w.settle(time.Minute)
		w.cloud.SetLoadBalancerPace(stockPace)
		old, address := w.balancer("web"), w.shows("web")
		w.change("web", annotate("replace", "1"))
		for i := range 20 {
			pod := fmt.Sprint("10.244.1.", i+2)
			w.pods("web", pod)
			pass(15 * time.Second)
			if members := w.cloud.ServedLoadBalancer(w.get("web").Annotations[idKey]).Pools[0].Members; len(members) != 1 || members[0].Address != pod {
				t.Fatalf("got the members %+v, want %s", members, pod)
			}
		}
		w.wantReplaced(old, address, "web")
	})
}

// The renewal is the write that fails.
func TestRepair_ServesRenewedCertificate(t *testing.T) {
	tlsLife(t, func(t *testing.T, w *fixture, _ *process) {
		old, address, before := w.balancer("shop"), w.shows("shop"), w.refs("shop")
		w.cloud.SetLoadBalancerPace(stockPace)
		w.cloud.StopAmphoraAgent(old.ID)
		w.issue("web", year)
		pass(17 * time.Minute)
		w.wantReplaced(old, address, "shop")
		if w.consistent("shop"); w.refs("shop")[0] == before[0] {
			t.Error("the old certificate is served")
		}
	})
}

func TestReplace_WithoutTags(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		w.cloud.SetOctaviaVersion("2.4")
		w.service("web", nil)
		defer w.start().end()
		w.settle(time.Minute)
		old, address := w.balancer("web"), w.shows("web")
		w.change("web", annotate("replace", "1"))
		pass(10 * time.Minute)
		if w.wantReplaced(old, address, "web"); w.creates() != 3 {
			t.Errorf("got %d creates, want the first and two more", w.creates())
		}
	})
}

// Octavia loses the request for the first replacement, and an administrator resets that load balancer much later.
func TestReplace_StuckCreate(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, _ *process) {
		w.share("api", nil, tcp(81))
		w.settle(time.Minute)
		old, address := w.balancer("web"), w.shows("web")
		w.change("web", annotate("replace", "1"))
		pass(10 * time.Second)
		stuck := slices.DeleteFunc(w.cloud.LoadBalancers(), func(b simulator.LoadBalancerState) bool { return b.ID == old.ID })[0]
		w.cloud.SetLoadBalancerStatus(stuck.ID, "PENDING_CREATE")
		pass(18 * time.Minute)
		if w.wantServedAt(address, "web", "api"); w.exists(old.ID) {
			t.Error("no second attempt was made")
		}
		w.cloud.SetLoadBalancerStatus(stuck.ID, "ERROR")
		pass(2 * time.Minute)
		w.wantReplaced(old, address, "web", "api")
	})
}

func TestReplace_Preview(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
		w.cloud.SetLoadBalancerQuota("", "load_balancer", 1) // the request stays open
		w.change("web", annotate("lb-provider", "ovn", "replace", "1"))
		pass(10 * time.Second)
		previews, err := p.controller.Plan(t.Context())
		if err != nil || len(previews[0].Steps) != 4 {
			t.Fatalf("got %+v (%v)", previews, err)
		}
		for i, want := range []string{"the provider changes from amphora to ovn", "move floating IP " + w.shows("web"), "delete load balancer", "restores the private address"} {
			if got := previews[0].Steps[i].String(); !strings.Contains(got, want) {
				t.Errorf("got %q, want %q", got, want)
			}
		}
	})
}

func TestReplace_PrivateAddressTaken(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
		old, address := w.balancer("web"), w.shows("web")
		w.change("web", annotate("replace", "1"))
		for began := time.Now(); w.exists(old.ID) && time.Since(began) < 3*time.Minute; {
			pass(10 * time.Millisecond)
		}
		w.cloud.AddPort(simulator.PortSpec{NetworkID: w.cloud.Nodes.ID, FixedIPs: []string{old.VIPAddress}})
		pass(15 * time.Minute)
		w.wantServedAt(address, "web")
		w.cloud.ResetCalls()
		if pass(15 * time.Minute); !p.heard("LoadBalancerAddressChanged") || len(w.writes()) > 0 {
			t.Errorf("want a warning and no further attempt, got %q", w.writes())
		}
	})
}

func TestReplace_KeepsVIPWhileAnotherAmphoraStarts(t *testing.T) {
	life(t, 2, nil, internal, func(t *testing.T, w *fixture, _ *process) {
		old, address := w.balancer("web"), w.shows("web")
		w.change("web", annotate("replace", "1"))
		// Unless web waits, the amphora of api gets its port while the VIP of web is free.
		pass(18 * time.Second)
		w.service("api", internal)
		w.within(40*time.Second, "the deletion begins", func() bool { return w.cloud.LoadBalancer(old.ID).ProvisioningStatus != "ACTIVE" })
		if w.balancer("api").ProvisioningStatus == "PENDING_CREATE" {
			t.Error("the load balancer is deleted while another one is in PENDING_CREATE")
		}
		pass(2 * time.Minute)
		w.wantServedAt(address, "web")
	})
}

// replacementGuide is the section of the manual that messages name in place of the command that requests a replacement.
const replacementGuide = "docs/how-to/update-a-load-balancer.md#change-the-flavor-zone-or-provider"

func TestRepair_WaitsForAPerson(t *testing.T) {
	outdate := func(w *fixture, id string) { w.cloud.StopAmphoraAgent(id); w.join(2) }
	for name, tt := range map[string]struct {
		conf   []string
		change func(*v1.Service)
		damage func(w *fixture, id string)
		next   string
	}{
		"repairs are off":       {conf: []string{"disable-auto-replace=true"}, damage: (*fixture).failFailover, next: "disable-auto-replace"},
		"internal with traffic": {change: internal, damage: outdate, next: "see docs/how-to/update-a-load-balancer.md#change-the-flavor-zone-or-provider"},
		"repairs are off, and no member is left": {conf: []string{"disable-auto-replace=true"}, next: "run `kubectl annotate service --overwrite -n shop web", damage: func(w *fixture, id string) {
			w.cloud.SetLoadBalancerIdle(id, true)
			w.cloud.SetLoadBalancerStatus(id, "ERROR")
			w.join(2)
			w.leave(0)
			w.leave(1)
		}},
		"internal with quiet connections": {change: internal, next: "cannot move", damage: func(w *fixture, id string) {
			w.cloud.SetLoadBalancerIdle(id, true)
			w.cloud.SetLoadBalancerOpenConnections(id, 3)
			w.cloud.SetLoadBalancerStatus(id, "ERROR")
			w.join(2)
		}},
		"internal without statistics": {change: internal, next: "the credential lacks the access rule", damage: func(w *fixture, id string) {
			w.cloud.AddFault(simulator.Fault{Match: "GET /v2/lbaas/loadbalancers/*/stats", Kind: simulator.FailBefore, Status: http.StatusForbidden})
			w.failFailover(id)
		}},
		"no quota": {next: "Raise the quota", damage: func(w *fixture, id string) {
			w.cloud.SetLoadBalancerQuota("", "load_balancer", 1)
			w.failFailover(id)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			life(t, 2, tt.conf, tt.change, func(t *testing.T, w *fixture, p *process) {
				old, address := w.balancer("web"), w.shows("web")
				w.cloud.SetLoadBalancerPace(stockPace)
				tt.damage(w, old.ID)
				pass(20 * time.Minute)
				w.wantCondition("web", "False Failed", tt.next)
				if w.balancer("web").ID != old.ID || len(containing(slices.Concat(p.said(), w.told()), tt.next)) == 0 {
					t.Errorf("want the load balancer kept, and a warning with %q", tt.next)
				}
				if message := readyMessage(w.get("web")); strings.Contains(message, "kubectl") != strings.Contains(tt.next, "kubectl") {
					t.Errorf("got %q, want a command only for a Service that is down", message)
				}
				w.cloud.SetLoadBalancerQuota("", "load_balancer", 2)
				w.change("web", annotate("replace", "1"))
				pass(5 * time.Minute)
				w.wantReplaced(old, address, "web")
			})
		})
	}
}

// lastWrite lets the process die after a number of writes.
type lastWrite struct{ killer }

func (k *lastWrite) RoundTrip(r *http.Request) (*http.Response, error) {
	if !k.isDead() && (r.Method == http.MethodGet || strings.HasSuffix(r.URL.Path, "/tokens")) {
		return k.next.RoundTrip(r)
	}
	return k.killer.RoundTrip(r)
}

// The process dies after each write of a replacement. The next one finishes it, or finds the Services deleted.
func TestReplace_KilledAfterEveryWrite(t *testing.T) {
	skip.Slow(t)
	for name, tt := range map[string]struct {
		change func(*v1.Service)
		names  []string
	}{
		"public":              {nil, []string{"web"}},
		"dual-stack":          {fourAndSix, []string{"web"}},
		"shared":              {nil, []string{"web", "api"}},
		"shared and internal": {internal, []string{"web", "api"}},
	} {
		for n, died := 2, true; died && n < 100 && !t.Failed(); n++ {
			writes, deleted := n/2, n%2 == 1
			t.Run(fmt.Sprintf("%s, %d writes, deleted=%t", name, writes, deleted), func(t *testing.T) {
				onGlobalIPv6(t, nil, func(t *testing.T, w *fixture, p *process) {
					w.service("web", tt.change)
					if w.settle(2 * time.Minute); len(tt.names) > 1 {
						w.share("api", tt.change, tcp(81))
						w.settle(time.Minute)
					}
					p.end()
					old, address, shown := w.balancer("web"), w.shows("web"), w.get("web").Status.LoadBalancer.String()
					w.change("web", annotate("replace", "1"))
					k := &lastWrite{killer{dead: make(chan struct{})}}
					k.left.Store(int64(writes))
					w.through = func(next http.RoundTripper) http.RoundTripper { k.next = next; return k }
					p, w.through = w.start(), nil
					select {
					case <-k.dead:
					case <-time.After(4 * time.Minute):
						died = false
					}
					p.end()
					for _, name := range tt.names {
						if deleted {
							w.delete(name)
						}
					}
					defer w.start().end()
					pass(4 * time.Minute)
					if deleted {
						if balancers, ips := len(w.cloud.LoadBalancers()), len(w.cloud.FloatingIPs()); balancers+ips > 0 || w.get("web") != nil {
							t.Errorf("%d load balancers and %d floating IPs are left", balancers, ips)
						}
						return
					}
					if w.wantReplaced(old, address, tt.names...); w.get("web").Status.LoadBalancer.String() != shown {
						t.Errorf("got %s, want %s", &w.get("web").Status.LoadBalancer, shown)
					}
				})
			})
		}
	}
}
