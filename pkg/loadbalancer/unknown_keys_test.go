package loadbalancer_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"

	"underlay/pkg/loadbalancer/spec"
	simulator "underlay/sandbox/openstack"
)

const (
	internalAnnotation = "service.beta.kubernetes.io/openstack-internal-load-balancer"
	internalOnAWS      = "service.beta.kubernetes.io/aws-load-balancer-internal"
)

func withKey(key, value string) func(*v1.Service) {
	return func(s *v1.Service) { s.Annotations[key] = value }
}

func TestUnknownKey_InClassAffectsOnlyItsServices(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 1, configured(`[LoadBalancerClass "private"]`, "internal-lb=true", `[LoadBalancerClass "other"]`, "tags=a"))
		defer w.start().end()
		w.service("web", nil)
		w.service("db", annotate("class", "private"), tcp(81))
		w.service("api", annotate("class", "other"), tcp(82))
		pass(3 * time.Minute)
		w.wantListeners(80, 82)
		w.wantCondition("db", "False Invalid", internalAnnotation)

		w.change("db", internal)
		pass(3 * time.Minute)
		if _, public, exists := w.listenerAt(81); public != "" || !exists {
			t.Errorf("the listener exists: %t, at the public address %q", exists, public)
		}
	})
}

func TestUnknownKey_LostFloatingIPIsReplaced(t *testing.T) {
	keys := map[string]func(*fixture){
		"annotation":       func(w *fixture) { w.change("web", annotate("internal", "true")) },
		"another provider": func(w *fixture) { w.change("web", withKey(internalOnAWS, "true")) },
		"cloud.conf":       func(w *fixture) { w.conf = "interal-lb=true" },
	}
	damages := map[string]func(*fixture){
		"only the address": func(*fixture) {},
		"load balancer":    func(w *fixture) { w.cloud.DeleteLoadBalancer(w.balancer("web").ID) },
		"full quota":       func(w *fixture) { w.cloud.SetQuota(w.cloud.ProjectID(), "floatingip", 0) },
		"settings": func(w *fixture) {
			w.change("web", func(s *v1.Service) { delete(s.Annotations, spec.LoadBalancerSettings) })
		},
	}
	for key, add := range keys {
		for damage, apply := range damages {
			for _, hostname := range []string{"", "www.example.com"} {
				t.Run(key+"/"+damage+"/"+hostname, func(t *testing.T) {
					life(t, 1, nil, annotate("hostname", hostname), func(t *testing.T, w *fixture, p *process) {
						p.end()
						add(w)
						p = w.start()
						pass(2 * time.Minute)
						p.end()
						if err := w.cloud.Run(t, "openstack floating ip delete "+w.cloud.FloatingIPs()[0].Address); err != nil {
							t.Fatal(err)
						}
						apply(w)
						p = w.start()
						pass(3 * time.Minute)
						p.end()
						w.cloud.SetQuota(w.cloud.ProjectID(), "floatingip", -1)
						defer w.start().end()
						pass(3 * time.Minute)
						if _, public, _ := w.listenerAt(80); public == "" || w.get("web").Annotations[spec.LoadBalancerAddress] != public {
							t.Errorf("got the floating IP %q and the status %+v", public, w.get("web").Status)
						}
					})
				})
			}
		}
	}
}

// access describes who can reach the port: its floating IP, its allowed CIDRs and the rules for its NodePort.
func (f *fixture) access(port int) string {
	l, public, _ := f.listenerAt(port)
	var rules []string
	for _, group := range f.cloud.SecurityGroups() {
		for _, rule := range group.Rules {
			if rule.PortMin == int(tcp(int32(port)).NodePort) {
				rules = append(rules, rule.RemotePrefix)
			}
		}
	}
	return fmt.Sprint(public, slices.Sorted(slices.Values(l.AllowedCIDRs)), slices.Sorted(slices.Values(rules)))
}

func TestUnknownKey_ErasedSettingsOpenNothing(t *testing.T) {
	shareInternally := func(w *fixture) {
		w.change("web", internal)
		pass(time.Minute)
		w.share("api", internal, tcp(81))
		pass(time.Minute)
	}
	// Each layout returns the name and the port of the internal Service.
	layouts := map[string]func(*fixture) (string, int){
		"alone": func(w *fixture) (string, int) { w.change("web", internal); return "web", 80 },
		"host name": func(w *fixture) (string, int) {
			w.change("web", func(s *v1.Service) { internal(s); annotate("hostname", "db.example.com")(s) })
			return "web", 80
		},
		"owner": func(w *fixture) (string, int) {
			w.share("api", nil, tcp(81))
			pass(time.Minute)
			w.change("web", internal)
			return "web", 80
		},
		"guest of an owner that waits to become public": func(w *fixture) (string, int) {
			shareInternally(w)
			w.change("web", becomeExternal)
			return "api", 81
		},
		"guest beside a floating IP": func(w *fixture) (string, int) {
			shareInternally(w)
			w.cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.cloud.External.ID, PortID: w.balancer("web").VIPPortID})
			return "api", 81
		},
	}
	for provider, conf := range map[string][]string{"amphora": nil, "ovn": ovnWithGroups} {
		for layout, arrange := range layouts {
			for _, restart := range []bool{false, true} {
				t.Run(fmt.Sprintf("%s/%s/restart=%t", provider, layout, restart), func(t *testing.T) {
					life(t, 1, conf, nil, func(t *testing.T, w *fixture, p *process) {
						name, port := arrange(w)
						pass(3 * time.Minute)
						ready := meta.FindStatusCondition(w.get(name).Status.Conditions, "LoadBalancerReady")
						if restart {
							p.end()
						}
						w.cloud.ResetCalls()
						w.change(name, func(s *v1.Service) {
							becomeExternal(s)
							annotate("internal", "true")(s)
							delete(s.Annotations, spec.LoadBalancerSettings)
							delete(s.Annotations, spec.LoadBalancerAddress)
						})
						if restart {
							defer w.start().end()
						}
						pass(5 * time.Minute)
						w.readOnly()
						w.wantCondition(name, string(ready.Status)+" "+ready.Reason, "")

						w.cloud.DeleteLoadBalancer(w.balancer("web").ID)
						pass(10 * time.Minute)
						_, public, exists := w.listenerAt(port)
						access := w.access(port)
						open := strings.Contains(access, "0.0.0.0/0") && (public != "" || provider == "ovn")
						// An internal guest does not join a load balancer that comes back public.
						if open || !exists && name == "web" {
							t.Errorf("after the load balancer was recreated: the listener exists: %t, with the access %s", exists, access)
						}
					})
				})
			}
		}
	}
}

func TestUnknownKey_SettingsAndBalancerLost(t *testing.T) {
	life(t, 1, ovnWithGroups, internal, func(t *testing.T, w *fixture, p *process) {
		before := w.access(80)
		p.end()
		w.cloud.DeleteLoadBalancer(w.balancer("web").ID)
		w.change("web", func(s *v1.Service) { s.Annotations = map[string]string{prefix + "internal": "true"} })
		defer w.start().end()
		pass(5 * time.Minute)
		w.wantListeners(80)
		if after := w.access(80); after != before {
			t.Errorf("got %s, want %s", after, before)
		}
	})
}

func TestUnknownKey_PublicVIPStaysOpen(t *testing.T) {
	for _, erased := range []bool{false, true} {
		inBubble(t, func(t *testing.T) {
			w := newFixtureOnExternalNetwork(t)
			p := w.start()
			w.service("web", nil)
			w.settle(3 * time.Minute)
			p.end()
			w.change("web", func(s *v1.Service) {
				if s.Annotations[internalOnAWS] = "true"; erased {
					delete(s.Annotations, spec.LoadBalancerSettings)
				}
			})
			w.cloud.ResetCalls()
			defer w.start().end()
			pass(5 * time.Minute)
			w.readOnly()
			w.cloud.DeleteLoadBalancer(w.balancer("web").ID)
			pass(5 * time.Minute)
			w.wantListeners(80)
			w.checkAllowed(80, "0.0.0.0/0")
		})
	}
}

func TestOtherProviders_Remedies(t *testing.T) {
	for value, wantPublic := range map[string]bool{"true": false, "false": true} {
		inBubble(t, func(t *testing.T) {
			w := newFixture(t, 1)
			p := w.start()
			defer p.end()
			w.service("db", withKey("lb.stackit.cloud/internal-lb", "true"))
			pass(3 * time.Minute)
			p.refusedFor("lb.stackit.cloud/internal-lb")
			w.change("db", withKey(internalAnnotation, value))
			pass(3 * time.Minute)
			if _, public, exists := w.listenerAt(80); !exists || (public != "") != wantPublic {
				t.Errorf("%s: the listener exists: %t, at the public address %q", value, exists, public)
			}
			p.noWarning()
		})
	}
}

func TestOtherProviders_InternalServiceStaysInternal(t *testing.T) {
	life(t, 1, ovnWithGroups, func(s *v1.Service) { internal(s); withKey(internalOnAWS, "true")(s) }, func(t *testing.T, w *fixture, p *process) {
		w.change("web", becomeExternal)
		pass(3 * time.Minute)
		w.readOnly()
		if events := strings.Join(p.said(), "\n"); !strings.Contains(events, spec.UnknownAnnotation) || !strings.Contains(events, internalOnAWS) {
			t.Errorf("no warning names the annotation: %s", events)
		}
		w.change("web", withKey(internalAnnotation, "false"))
		pass(3 * time.Minute)
		if _, public, _ := w.listenerAt(80); public == "" {
			t.Error("the Service did not become public on request")
		}
	})
}

// On a cloud without floating IPs, internal-lb leaves the load balancers public.
func TestOtherProviders_InternalLBAtPublicVIP(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixtureOnExternalNetwork(t, "internal-lb=true")
		defer w.start().end()
		w.service("web", nil)
		w.service("db", withKey(internalOnAWS, "true"), tcp(81))
		w.service("api", internal, tcp(82))
		pass(3 * time.Minute)
		w.wantListeners(80, 82)
		w.wantCondition("db", "False Invalid", internalOnAWS)

		before := w.access(82)
		w.change("api", func(s *v1.Service) { becomeExternal(s); annotate("internal", "true")(s) })
		pass(3 * time.Minute)
		if after := w.access(82); after != before {
			t.Errorf("with a misspelled annotation: got %s, want %s", after, before)
		}
	})
}
