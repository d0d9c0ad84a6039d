package loadbalancer_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/testing/skip"
	"underlay/pkg/loadbalancer/cloudapi"
	simulator "underlay/sandbox/openstack"
)

func (f *fixture) shownIPv6(name string) string {
	f.t.Helper()
	ingress := f.get(name).Status.LoadBalancer.Ingress
	at := slices.IndexFunc(ingress, func(i v1.LoadBalancerIngress) bool { return strings.Contains(i.IP, ":") })
	if at < 0 {
		f.t.Fatalf("got no IPv6 address in %+v", f.get(name).Status)
	}
	return ingress[at].IP
}

func TestReplace_SLAACAddress(t *testing.T) {
	skip.Slow(t)
	inError := func(w *fixture, id string) { w.cloud.SetLoadBalancerStatus(id, "ERROR"); requestReplacement(w, id) }
	for name, tt := range map[string]struct {
		damage  func(w *fixture, id string)
		changes bool
	}{
		"a request":                      {damage: requestReplacement},
		"a request, in ERROR and in use": {damage: inError},
		"a request, dead":                {damage: func(w *fixture, id string) { w.failFailover(id); requestReplacement(w, id) }, changes: true},
		"a repair":                       {damage: (*fixture).failFailover, changes: true},
	} {
		for families, set := range map[string]func(*v1.Service){"dual-stack": fourAndSix, "IPv6": inFamilies(v1.IPv6Protocol)} {
			t.Run(name+", "+families, func(t *testing.T) {
				inBubble(t, func(t *testing.T) {
					w := newFixture(t, 0)
					w.automatic(2)
					w.service("web", set)
					p := w.start()
					defer p.end()
					w.settle(2 * time.Minute)
					before := w.shownIPv6("web")
					tt.damage(w, w.balancer("web").ID)
					pass(10 * time.Minute)
					after, events := w.shownIPv6("web"), slices.Concat(p.said(), []string{w.get("web").Status.Conditions[0].Message})
					warning := "the address " + before + " would change"
					if tt.changes {
						warning = "changed from " + before + " to " + after
					}
					if got := containing(containing(events, warning), "SLAAC"); len(got) == 0 || (after != before) != tt.changes {
						t.Errorf("got %s after %s, want %q in:\n%s", after, before, warning, strings.Join(events, "\n"))
					}
				})
			})
		}
	}
}

func TestReplace_FulfilledValueDoesNotTriggerAgain(t *testing.T) {
	skip.Slow(t)
	for name, tt := range map[string]struct {
		change func(*v1.Service)
		// forget removes one of the two places that remember the values.
		forget func(w *fixture)
	}{
		"the manifest is restored": {forget: func(w *fixture) {
			w.change("web", func(s *v1.Service) { delete(s.Annotations, prefix+"load-balancer-settings") })
		}},
		"the same, internal": {change: internal, forget: func(w *fixture) {
			w.change("web", func(s *v1.Service) { delete(s.Annotations, prefix+"load-balancer-settings") })
		}},
		"the tags are removed": {forget: func(w *fixture) {
			w.cloud.EditLoadBalancer(w.balancer("web").ID, simulator.Attributes{"tags": []string{}})
		}},
		"the load balancer is deleted": {forget: func(w *fixture) { w.cloud.DeleteLoadBalancer(w.balancer("web").ID) }},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 2)
				w.service("web", func(s *v1.Service) {
					if annotate("replace", "0")(s); tt.change != nil {
						tt.change(s)
					}
				})
				p := w.start()
				w.settle(time.Minute)
				for _, value := range []string{"1", "2"} {
					w.change("web", annotate("replace", value))
					pass(2 * time.Minute)
				}
				p.end()
				tt.forget(w)
				defer w.start().end()
				pass(2 * time.Minute)
				for _, value := range []string{"0", "1", "2", "3"} {
					w.cloud.ResetCalls()
					w.change("web", annotate("replace", value))
					if pass(2 * time.Minute); (w.creates() > 0) != (value == "3") {
						t.Errorf("the value %s: got %d creates", value, w.creates())
					}
				}
			})
		})
	}
}

func TestReplace_GuestKeepsEarlierID(t *testing.T) {
	skip.Slow(t)
	for name, change := range map[string]func(*v1.Service){"public": nil, "internal": internal} {
		t.Run(name, func(t *testing.T) {
			life(t, 2, nil, change, func(t *testing.T, w *fixture, _ *process) {
				w.share("api", change, tcp(81))
				w.settle(time.Minute)
				first, address := w.balancer("web"), w.shows("api")
				var ids []string
				for i := range 3 {
					ids = append(ids, w.balancer("web").ID)
					w.change("web", annotate("replace", fmt.Sprint(i)))
					pass(3 * time.Minute)
				}
				manifest := func(id string) func(*v1.Service) {
					return func(s *v1.Service) {
						if s.Annotations = map[string]string{idKey: id}; change != nil {
							change(s)
						}
					}
				}
				for _, id := range ids {
					w.change("api", manifest(id))
					pass(time.Minute)
					w.wantReplaced(first, address, "web", "api")
				}
				w.delete("api")
				pass(time.Minute)
				w.service("api", manifest(first.ID), tcp(81))
				pass(time.Minute)
				w.wantReplaced(first, address, "web", "api")
			})
		})
	}
}

func TestReplace_KeepsQoSPolicy(t *testing.T) {
	skip.Slow(t)
	for name, tt := range map[string]struct {
		options []fixtureOption
		change  func(*v1.Service)
		arrange func(*fixture)
		lost    bool
	}{
		"public":   {},
		"internal": {change: internal},
		"the first create after the deletion is refused": {change: internal, arrange: func(w *fixture) {
			w.cloud.AddFault(simulator.Fault{Match: "POST /v2/lbaas/loadbalancers", Nth: 2, Kind: simulator.FailBefore, Status: 403})
		}},
		"with the access rules": {options: []fixtureOption{withoutStatisticsRule}},
		"with the access rules of 0.5.0": {lost: true, options: []fixtureOption{withoutStatisticsRule, func(w *fixture, _ *simulator.Options) {
			w.rules = slices.DeleteFunc(w.rules, func(r simulator.AccessRule) bool { return strings.Contains(r.Path, "/qos/") })
		}}},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 2, tt.options...)
				w.service("web", tt.change)
				p := w.start()
				defer p.end()
				w.settle(time.Minute)
				old, address, policy := w.balancer("web"), w.shows("web"), w.cloud.AddQoSPolicy("")
				w.cloud.EditLoadBalancer(old.ID, simulator.Attributes{"vip_qos_policy_id": policy})
				if pass(time.Minute); tt.arrange != nil {
					tt.arrange(w)
				}
				w.change("web", annotate("replace", "1"))
				pass(5 * time.Minute)
				client, _ := w.client()
				got, err := client.LoadBalancers(t.Context(), cloudapi.BalancerQuery{ID: w.wantReplaced(old, address, "web").ID})
				if err != nil {
					t.Fatal(err)
				}
				warned := len(containing(p.said(), "does not have its QoS policy "+policy)) > 0
				if (got[0].VIPQoSPolicyID != policy) != tt.lost || warned != tt.lost {
					t.Errorf("got the policy %q, and a warning: %t", got[0].VIPQoSPolicyID, warned)
				}
			})
		})
	}
}

func TestReplace_KeepsUsersPort(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		port := w.cloud.AddPort(simulator.PortSpec{Name: "mine", NetworkID: w.cloud.Nodes.ID})
		w.service("web", annotate("port-id", port))
		defer w.start().end()
		w.settle(time.Minute)
		old, address := w.balancer("web"), w.shows("web")
		w.cloud.ResetCalls()
		w.change("web", annotate("replace", "1"))
		pass(3 * time.Minute)
		if b := w.wantReplaced(old, address, "web"); b.VIPPortID != port || w.cloud.Count("PUT /v2.0/floatingips/*") > 0 {
			t.Errorf("got the port %s, want the floating IP to stay on %s:\n%s", b.VIPPortID, port, strings.Join(w.writes(), "\n"))
		}
	})
}

// The owner has a floating IP, and its internal guest publishes the VIP.
func TestReplace_KeepsVIPOfGuest(t *testing.T) {
	life(t, 2, nil, internal, func(t *testing.T, w *fixture, _ *process) {
		w.share("api", internal, tcp(81))
		w.settle(time.Minute)
		old := w.balancer("web")
		w.cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.cloud.External.ID, PortID: old.VIPPortID})
		w.change("web", becomeExternal)
		pass(2 * time.Minute)
		if w.shows("web") == old.VIPAddress {
			t.Fatalf("the owner is not public: %+v", w.get("web").Status)
		}
		w.change("web", annotate("replace", "1"))
		for range 90 {
			pass(2 * time.Second)
			if b := w.inUse("web"); b.ID != "" && b.VIPAddress != old.VIPAddress {
				t.Fatalf("the load balancer moved from %s to %s", old.VIPAddress, b.VIPAddress)
			}
		}
	})
}

// The new load balancer has the guest's tag, and may have its port.
func TestReplace_GuestLeavesMeanwhile(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, _ *process) {
		w.share("api", nil, tcp(81))
		w.settle(time.Minute)
		old := w.balancer("web").ID
		w.change("web", annotate("replace", "1"))
		pass(5 * time.Second)
		w.delete("api")
		w.within(3*time.Minute, "the floating IP moves", func() bool { return w.inUse("web").ID != old })
		if tags := w.inUse("web").Tags; len(containing(tags, "_shop_api")) > 0 {
			t.Errorf("got the tags %q", tags)
		}
	})
}

func TestReplace_DiscardsNewOneWithFailedParts(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
		old, address := w.balancer("web"), w.shows("web")
		w.change("web", annotate("replace", "1"))
		pass(5 * time.Second)
		for _, b := range w.cloud.LoadBalancers() {
			if b.ID != old.ID {
				w.cloud.FailLoadBalancerChange(b.ID)
			}
		}
		pass(5 * time.Minute)
		if w.wantReplaced(old, address, "web"); len(containing(p.said(), "listeners, pools or members of the new load balancer went to ERROR")) == 0 {
			t.Error("the first attempt did not fail")
		}
	})
}

func TestReplace_WaitsForFirstLoadBalancer(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, _ *process) {
		w.cloud.SetLoadBalancerPace(stockPace)
		w.service("new", nil)
		pass(5 * time.Second)
		w.change("new", annotate("replace", "1"))
		if pass(time.Minute); w.creates() != 1 {
			t.Errorf("got %d creates before the first one has finished", w.creates())
		}
	})
}

// The owner is gone, and somebody has taken the load balancer over under a name of their own.
func TestRepair_RenamedSharedIsKept(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, _ *process) {
		w.share("api", nil, tcp(81))
		w.settle(time.Minute)
		id := w.balancer("web").ID
		w.delete("web")
		pass(time.Minute)
		w.cloud.EditLoadBalancer(id, simulator.Attributes{"name": "ours"})
		w.failFailover(id)
		if pass(10 * time.Minute); !w.exists(id) {
			t.Error("the load balancer was replaced")
		}
	})
}
