package loadbalancer_test

import (
	"slices"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/spec"
)

func addPort(port int32) func(*v1.Service) {
	return func(s *v1.Service) { s.Spec.Ports = append(s.Spec.Ports, tcp(port)) }
}

// wantListeners checks the port numbers of all listeners in the cloud.
func (f *fixture) wantListeners(want ...int) {
	f.t.Helper()
	var got []int
	for _, b := range f.cloud.LoadBalancers() {
		for _, l := range b.Listeners {
			got = append(got, l.Port)
		}
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		f.t.Errorf("got listeners on %v, want %v", got, want)
	}
}

// missingProtections are the ways in which a Service comes to lack a protection. Each edit leaves its port 80 serving.
var missingProtections = map[string]struct {
	conf []string
	edit func(*fixture)
	// cause is part of the message that reports the refusal.
	cause string
}{
	"ovn without managed groups": {[]string{"lb-provider=ovn"}, func(w *fixture) { w.change("web", fromOffice) }, "manage-security-groups is disabled"},
	"a rule for a private network": {ovnWithGroups, func(w *fixture) {
		w.openNodePorts("10.200.0.0/16")
		w.change("web", fromOffice)
	}, "allows 10.200.0.0/16"},
	"a misspelled annotation":       {nil, func(w *fixture) { w.change("web", annotate("internal", "true")) }, "loadbalancer.openstack.org/internal"},
	"another provider's annotation": {nil, func(w *fixture) { w.change("web", withKey(internalOnAWS, "true")) }, internalOnAWS},
}

func TestProtection_OnlyServingPortsAreRepaired(t *testing.T) {
	damages := map[string]func(*fixture){
		"load balancer deleted": func(w *fixture) { w.cloud.DeleteLoadBalancer(w.balancer("web").ID) },
		"listener deleted":      func(w *fixture) { w.cloud.DeleteLoadBalancerPart(w.balancer("web").Listeners[0].ID) },
		"in ERROR": func(w *fixture) {
			w.cloud.SetLoadBalancerStatus(w.balancer("web").ID, "ERROR")
			w.cloud.SetLoadBalancerOperatingStatus(w.balancer("web").ID, "OFFLINE")
		},
	}
	for name, c := range missingProtections {
		for damage, apply := range damages {
			t.Run(name+"/"+damage, func(t *testing.T) {
				life(t, 1, c.conf, nil, func(t *testing.T, w *fixture, p *process) {
					address := w.shows("web")
					c.edit(w)
					pass(2 * time.Minute)
					w.change("web", addPort(1433))
					pass(2 * time.Minute)
					w.wantListeners(80, 81)
					w.wantCondition("web", "False Refused", "not opening TCP/1433")
					w.wantCondition("web", "False Refused", c.cause)

					p.end()
					apply(w)
					defer w.start().end()
					pass(20 * time.Minute)
					w.wantListeners(80, 81)
					if _, public, _ := w.listenerAt(80); public != address || w.balancer("web").ProvisioningStatus != "ACTIVE" {
						t.Errorf("got the address %q on a load balancer in %s, want %s", public, w.balancer("web").ProvisioningStatus, address)
					}
				}, tcp(80), tcp(81))
			})
		}
	}
}

func TestProtection_RangesAndPortInOneEdit(t *testing.T) {
	life(t, 1, []string{"lb-provider=ovn"}, nil, func(_ *testing.T, w *fixture, _ *process) {
		w.change("web", func(s *v1.Service) { fromOffice(s); addPort(1433)(s) })
		pass(3 * time.Minute)
		w.wantListeners(80)
		w.change("web", func(s *v1.Service) { s.Spec.LoadBalancerSourceRanges = nil })
		pass(time.Minute)
		w.wantListeners(80, 1433)
		w.wantCondition("web", "True Served", "")
	})
}

func TestProtection_NewServiceIsRefused(t *testing.T) {
	for name, c := range map[string]struct {
		conf   []string
		groups bool
		change func(*v1.Service)
		port   int32
		cause  string
	}{
		"internal, on ovn": {[]string{"lb-provider=ovn"}, true, func(s *v1.Service) {
			internal(s)
			s.Spec.LoadBalancerSourceRanges = []string{"10.0.7.0/24"}
		}, 1433, "cannot be enforced"},
		"a cloud without security groups": {nil, false, fromOffice, 80, "the cloud has no security groups"},
		"a peer port":                     {nil, true, fromOffice, 1025, "instead of 1025"},
		"TLS to members with PROXY":       {nil, true, annotate("tls-secrets", "web", "tls-to-members", "true", "proxy-protocol", "v2"), 443, "plain text"},
		"internal-lb in a class":          {[]string{`[LoadBalancerClass "private"]`, "internal-lb=true"}, true, annotate("class", "private"), 80, `[LoadBalancerClass "private"] internal-lb`},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 1, configured(c.conf...))
				w.cloud.SetExtension("security-group", c.groups)
				w.issue("web", year)
				p := w.start()
				defer p.end()
				w.service("web", c.change, tcp(c.port))
				pass(3 * time.Minute)
				p.refusedFor(c.cause)
				w.wantCondition("web", "False Invalid", c.cause)
			})
		})
	}
}

func TestPeerPorts_OtherPortsAreServed(t *testing.T) {
	life(t, 1, nil, fromOffice, func(_ *testing.T, w *fixture, _ *process) {
		pass(10 * time.Minute)
		w.wantListeners(8025)
		w.wantCondition("web", "False Refused", "not opening TCP/1025")
	}, tcp(1025), tcp(8025))
}

// A second listener gets the peer port 1026.
func TestPeerPorts_NewListenerDoesNotOpenServingPort(t *testing.T) {
	for name, add := range map[string]func(*fixture){
		"own port":     func(w *fixture) { w.change("web", addPort(80)) },
		"guest's port": func(w *fixture) { w.share("guest", nil, tcp(80)) },
	} {
		t.Run(name, func(t *testing.T) {
			life(t, 1, nil, fromOffice, func(_ *testing.T, w *fixture, _ *process) {
				w.wantCondition("web", "True Served", "")
				add(w)
				pass(3 * time.Minute)
				w.wantListeners(1026)
			}, tcp(1026))
		})
	}
}

// The listener on 1026 is created beside the one on 80, so its own port is its peer port.
func TestPeerPorts_RangesAddedAfterPortChanged(t *testing.T) {
	life(t, 1, nil, nil, func(t *testing.T, w *fixture, p *process) {
		w.change("web", firstPortAt(1026))
		pass(3 * time.Minute)
		w.change("web", fromOffice)
		pass(3 * time.Minute)
		if l, _, _ := w.listenerAt(1026); l.PeerPort != 1026 || !p.heard(spec.SourceRangesNotEnforced) {
			t.Errorf("got the peer port %d and the events %q, want 1026 and a warning", l.PeerPort, p.said())
		}
	})
}

// The listener on 80 still exists when those on 443 and 1027 would be added, so the last one would get the peer port 1027.
func TestPeerPorts_PortsChangeWhileBalancerStarts(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 1)
		p := w.start()
		w.service("web", fromOffice, tcp(80))
		pass(5 * time.Second)
		p.end()
		w.change("web", func(s *v1.Service) {
			firstPortAt(443)(s)
			addPort(1027)(s)
		})
		defer w.start().end()
		pass(10 * time.Minute)
		w.wantListeners(443)
		w.wantCondition("web", "False Refused", "not opening TCP/1027")
	})
}

func TestTLSToMembers_KeptWhenProxyProtocolIsAdded(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 1)
		w.issue("web", year)
		defer w.start().end()
		w.service("web", annotate("tls-secrets", "web", "tls-to-members", "true"), tcp(443))
		w.settle(3 * time.Minute)
		w.change("web", annotate("proxy-protocol", "v2"))
		pass(3 * time.Minute)
		if pools := w.balancer("web").Pools; len(pools) != 1 || pools[0].Attributes["tls_enabled"] != true {
			t.Errorf("the members get plain text: %+v", pools)
		}
		w.wantCondition("web", "False Invalid", "plain text")
		w.cloud.DeleteLoadBalancer(w.balancer("web").ID)
		pass(5 * time.Minute)
		w.wantListeners()
	})
}

func TestProtection_MigratedServiceKeepsServing(t *testing.T) {
	for name, change := range map[string]func(*v1.Service){
		"a misspelled annotation": annotate("internal", "true"),
		"misspelled ranges":       annotate("source-ranges", "192.0.2.0/24"),
		"a misspelled secret":     annotate("tls-secret", "web"),
		"internal elsewhere":      withKey(internalOnAWS, "true"),
		"ranges elsewhere":        withKey("service.beta.kubernetes.io/ovh-loadbalancer-allowed-sources", "192.0.2.0/24"),
	} {
		for _, annotated := range []bool{true, false} {
			t.Run(name, func(t *testing.T) {
				inBubble(t, func(t *testing.T) {
					w := newFixture(t, 1)
					id, address := w.upstreamBalancer(annotated)
					w.change("web", change)
					p := w.start()
					defer p.end()
					pass(5 * time.Minute)
					if w.balancer("web").ID != id || w.shows("web") != address || !p.heard("UnknownAnnotation") {
						t.Errorf("got %s at %s, want %s at %s with a warning", w.balancer("web").ID, w.shows("web"), id, address)
					}
					previews, err := p.controller.Plan(t.Context())
					if err != nil || previews[0].Err != nil || previews[0].RecreationErr == nil {
						t.Errorf("got %+v and %v, want only an error for a new Service", previews, err)
					}
					w.cloud.DeleteLoadBalancer(id)
					pass(5 * time.Minute)
					w.wantListeners(80, 443)
				})
			})
		}
	}
}

func TestPlan_RecreationOfWorkingServices(t *testing.T) {
	life(t, 1, ovnWithGroups, fromOffice, func(t *testing.T, w *fixture, p *process) {
		w.share("guest", fromOffice, tcp(81))
		w.service("db", internal, tcp(1433))
		w.settle(3 * time.Minute)
		refused := func() []string {
			previews, err := p.controller.Plan(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			var names []string
			for _, preview := range lists.Pointers(previews) {
				if preview.RecreationErr != nil {
					names = append(names, preview.Service.Name)
				}
			}
			return names
		}
		if got := refused(); len(got) > 0 {
			t.Errorf("got %v, want none", got)
		}
		w.openNodePorts("0.0.0.0/0")
		pass(15 * time.Minute)
		if got := refused(); !slices.Equal(got, []string{"guest", "web"}) {
			t.Errorf("with open NodePorts: got %v, want guest and web", got)
		}
	})
}

func TestUnknownKey_ReplacesTheRightOne(t *testing.T) {
	const internalKey, rangesKey = "service.beta.kubernetes.io/openstack-internal-load-balancer", "service.beta.kubernetes.io/load-balancer-source-ranges"
	for key, value := range map[string]string{internalKey: "true", rangesKey: "192.0.2.0/24", spec.Prefix + "tls-secrets": "web"} {
		t.Run(key, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 1)
				w.issue("web", year)
				p := w.start()
				w.service("web", func(s *v1.Service) { s.Annotations[key] = value }, tcp(443))
				w.settle(3 * time.Minute)
				p.end()
				w.change("web", func(s *v1.Service) {
					delete(s.Annotations, key)
					s.Annotations[key[:len(key)-1]] = value
				})
				w.cloud.ResetCalls()
				defer w.start().end()
				pass(5 * time.Minute)
				w.readOnly()
				w.cloud.DeleteLoadBalancer(w.balancer("web").ID)
				pass(5 * time.Minute)
				if _, public, exists := w.listenerAt(443); public != "" || exists != (key == internalKey) {
					t.Errorf("after the load balancer was deleted: the listener exists: %t, at the public address %q", exists, public)
				}
			})
		})
	}
}

func TestUnknownKey_KeepsFloatingIP(t *testing.T) {
	life(t, 1, nil, annotate("keep-floating-ip", "true"), func(t *testing.T, w *fixture, _ *process) {
		address := w.shows("web")
		w.delete("web")
		pass(3 * time.Minute)
		if ips := w.cloud.FloatingIPs(); len(ips) != 1 || ips[0].Address != address {
			t.Errorf("got the floating IPs %+v, want %s", ips, address)
		}
	})
}

func TestUnknownKey_InConfigSparesOtherServices(t *testing.T) {
	life(t, 1, nil, nil, func(t *testing.T, w *fixture, p *process) {
		p.end()
		w.conf = "restricted=all"
		p = w.start()
		defer p.end()
		w.cloud.DeleteLoadBalancer(w.balancer("web").ID)
		w.service("db", internal, tcp(1433))
		w.service("new", nil, tcp(443))
		pass(5 * time.Minute)
		w.wantListeners(80, 1433)
		w.wantCondition("new", "False Invalid", "[LoadBalancer] restricted")
		w.wantCondition("web", "True Served", "")
		if !p.heard("UnknownConfigKey") {
			t.Error("no warning")
		}
	})
}

func TestProtection_RangesApplyWhileAllPortsAreRefused(t *testing.T) {
	life(t, 1, nil, nil, func(_ *testing.T, w *fixture, _ *process) {
		w.change("web", func(s *v1.Service) { firstPortAt(1030)(s); fromOffice(s) })
		pass(3 * time.Minute)
		w.wantListeners(80)
		w.checkAllowed(80, "192.0.2.0/24")
	})
}

func TestPeerPorts_LostListenerIsNotNew(t *testing.T) {
	life(t, 1, nil, fromOffice, func(_ *testing.T, w *fixture, _ *process) {
		l, _, _ := w.listenerAt(443)
		w.cloud.DeleteLoadBalancerPart(l.DefaultPoolID)
		w.cloud.DeleteLoadBalancerPart(l.ID)
		pass(10 * time.Minute)
		w.wantListeners(443, 1030)
	}, tcp(443), tcp(1030))
}

func TestProtection_ListenerMissingAtUpgrade(t *testing.T) {
	life(t, 1, []string{"lb-provider=ovn"}, nil, func(_ *testing.T, w *fixture, p *process) {
		p.end()
		w.change("web", fromOffice)
		l, _, _ := w.listenerAt(81)
		w.cloud.DeleteLoadBalancerPart(l.ID)
		defer w.start().end()
		pass(10 * time.Minute)
		w.wantListeners(80, 81)
	}, tcp(80), tcp(81))
}

func TestProtection_RestoredServiceKeepsListenerAtPublicVIP(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixtureOnExternalNetwork(t)
		p := w.start()
		w.service("web", nil, tcp(1025), tcp(8025))
		w.settle(3 * time.Minute)
		p.end()
		w.lose("web")
		w.service("web", fromOffice, tcp(1025), tcp(8025))
		defer w.start().end()
		pass(10 * time.Minute)
		w.wantListeners(1025, 8025)
	})
}

// A floating IP leads to all listeners, also to those of a guest whose source ranges the nodes do not enforce.
func TestProtection_FloatingIPWaitsForGuestsRanges(t *testing.T) {
	for conf, want := range map[string]int{"allow-unenforced-ranges=false": 0, "allow-unenforced-ranges=true": 1} {
		life(t, 1, append([]string{conf}, ovnWithGroups...), internal, func(t *testing.T, w *fixture, _ *process) {
			w.openNodePorts("0.0.0.0/0")
			w.share("db", nil, tcp(1433))
			w.settle(3 * time.Minute)
			w.change("db", fromOffice)
			pass(3 * time.Minute)
			w.change("web", becomeExternal)
			pass(3 * time.Minute)
			if got := len(w.cloud.FloatingIPs()); got != want {
				t.Errorf("%s: got %d floating IPs, want %d", conf, got, want)
			}
			w.change("db", withSourceRanges())
			pass(6 * time.Minute)
			w.wantCondition("web", "True Served", "")
		})
	}
}

// A Service that still waits for its floating IP does not count as serving, even after one of its listeners is deleted.
func TestProtection_UnpublishedPortStaysRefused(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 1, configured("lb-provider=ovn"))
		w.cloud.SetQuota(w.cloud.ProjectID(), "floatingip", 0)
		defer w.start().end()
		w.service("web", nil, tcp(80), tcp(81))
		pass(3 * time.Minute)
		w.change("web", func(s *v1.Service) { s.Spec.Ports = s.Spec.Ports[:1]; fromOffice(s) })
		pass(3 * time.Minute)
		w.cloud.SetQuota(w.cloud.ProjectID(), "floatingip", -1)
		pass(15 * time.Minute)
		if ips := w.cloud.FloatingIPs(); len(ips) > 0 {
			t.Errorf("the Service is open to all clients at %s", ips[0].Address)
		}
	})
}
