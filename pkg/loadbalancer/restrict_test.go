package loadbalancer_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"

	"underlay/internal/testing/skip"
	simulator "underlay/sandbox/openstack"
)

func TestRestrictMembers_HandWrittenEndpoint(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2, configured("restrict=members"))
		defer w.start().end()
		database := w.cloud.Boot("database").Addresses[0]
		w.service("web", withoutNodePorts)
		w.pods("web", database)
		w.settle(2 * time.Minute)
		if members := w.balancer("web").Pools[0].Members; len(members) > 0 {
			t.Errorf("got members %v, want none: %s is a server", members, database)
		}
	})
}

const (
	settingsKey = prefix + "load-balancer-settings"
	exemptions  = "LoadBalancerExemptions"
)

// manualCertificate stores a certificate in Barbican as a person would, and returns its reference.
func (f *fixture) manualCertificate(name string) string {
	return simulator.Endpoint + f.cloud.AddSecret(name, []byte{0x30, 0x05, 0x02, 0x01, 0x03, 0x30, 0x00})
}

// noting writes entries of load-balancer-settings by hand, as notes of shop/web.
func noting(pairs ...string) func(*v1.Service) {
	return func(s *v1.Service) {
		entries := map[string]string{"noted": "shop/web"}
		for i := 0; i < len(pairs); i += 2 {
			entries[pairs[i]] = pairs[i+1]
		}
		text, _ := json.Marshal(entries)
		s.Annotations[settingsKey] = string(text)
	}
}

func (f *fixture) servesCertificate(ref string) bool {
	return slices.ContainsFunc(f.cloud.LoadBalancers(), func(b simulator.LoadBalancerState) bool {
		return slices.ContainsFunc(b.Listeners, func(l simulator.ListenerState) bool {
			return l.TLSContainerRef == ref || slices.Contains(l.SNIContainerRefs, ref)
		})
	})
}

func TestRestrict_NotedCertificateIsRefused(t *testing.T) {
	for _, entry := range []string{"manual.default-tls-container-ref@TCP/443", "manual.sni-container-refs@TCP/443"} {
		for _, running := range []bool{false, true} {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 1, configured("restrict=certificates"))
				ref := w.manualCertificate("of-others")
				if strings.Contains(entry, "sni") {
					w.conf += "default-tls-container-ref=" + w.manualCertificate("default") + "\n"
				}
				defer w.start().end()
				forge := func(s *v1.Service) {
					noting(entry, ref)(s)
					s.Spec.Ports = append(s.Spec.Ports, tcp(443))
				}
				if running {
					w.service("web", nil)
					pass(2 * time.Minute)
					w.change("web", forge)
				} else {
					w.service("web", forge)
				}
				pass(3 * time.Minute)
				if w.wantCondition("web", "False Invalid", "restrict=certificates"); w.servesCertificate(ref) {
					t.Errorf("%s: the certificate is served", entry)
				}
			})
		}
	}
}

func TestRestrict_AllowsSecretsAndDefault(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 1, configured("restrict=all"))
		byDefault := w.manualCertificate("default")
		w.conf += "default-tls-container-ref=" + byDefault + "\n"
		w.issue("web", year)
		defer w.start().end()
		w.service("web", secured("web"), tcp(443), tcp(444))
		pass(3 * time.Minute)
		w.wantCondition("web", "True Served", "")
		if got := w.get("web").Status.Conditions; len(got) != 1 || !w.servesCertificate(byDefault) {
			t.Errorf("got the conditions %+v", got)
		}
	})
}

// With a host name in the status, only the annotation load-balancer-address has the Service's address.
func TestRestrict_RecordedAddressIsNotAttached(t *testing.T) {
	for name, onServer := range map[string]bool{"kept for another namespace": false, "in use by a server": true} {
		life(t, 1, []string{"restrict=addresses"}, annotate("hostname", "web.example.org"), func(t *testing.T, w *fixture, p *process) {
			w.change("web", internal)
			pass(time.Minute)
			other := simulator.FloatingIPSpec{NetworkID: w.cloud.External.ID, Description: "Floating IP for Kubernetes external service bank/web from cluster " + clusterName}
			if onServer {
				other.Description, other.PortID = "", w.cloud.Boot("database").PortIDs[0]
			}
			ip := w.cloud.AddFloatingIP(other)
			p.end()
			w.change("web", func(s *v1.Service) {
				becomeExternal(s)
				noting("port-id", other.PortID)(s)
				s.Annotations[addressKey] = ip.Address
			})
			defer w.start().end()
			pass(3 * time.Minute)
			w.wantCondition("web", "True Served", "")
			if !slices.ContainsFunc(w.cloud.FloatingIPs(), func(f simulator.FloatingIPState) bool { return f.ID == ip.ID && f.PortID == other.PortID }) {
				t.Errorf("%s: got %+v", name, w.cloud.FloatingIPs())
			}
		})
	}
}

func TestRestrict_OwnKeptAddressReturns(t *testing.T) {
	manifest := annotate("keep-floatingip", "true", "hostname", "web.example.org")
	life(t, 1, []string{"restrict=all"}, manifest, func(t *testing.T, w *fixture, _ *process) {
		kept := w.get("web").Annotations[addressKey]
		w.delete("web")
		pass(2 * time.Minute)
		w.service("web", manifest)
		pass(2 * time.Minute)
		w.cloud.DeleteLoadBalancer(w.balancer("web").ID)
		pass(5 * time.Minute)
		if all := w.cloud.FloatingIPs(); len(all) != 1 || all[0].Address != kept || all[0].PortID != w.balancer("web").VIPPortID {
			t.Errorf("got %+v, want %s", all, kept)
		}
	})
}

// A lost load balancer is recreated in the subnet that load-balancer-settings records.
func TestRestrict_RecordedSubnet(t *testing.T) {
	for conf, moves := range map[string]bool{"": true, "restrict=cloud-ids": false} {
		life(t, 1, []string{conf}, annotate("hostname", "web.example.org"), func(t *testing.T, w *fixture, p *process) {
			private := w.cloud.AddNetwork(simulator.NetworkSpec{Name: "bank", Subnets: []string{"10.9.0.0/24"}}).SubnetIDs[0]
			p.end()
			w.cloud.DeleteLoadBalancer(w.balancer("web").ID)
			w.change("web", func(s *v1.Service) {
				noting("subnet-id", private)(s)
				s.Annotations[addressKey] = "10.9.0.9"
			})
			defer w.start().end()
			if pass(3 * time.Minute); (w.balancer("web").VIPSubnetID == private) != moves {
				t.Errorf("%q: got the address %s", conf, w.balancer("web").VIPAddress)
			}
		})
	}
}

func TestRestrict_NewValueOfRunningService(t *testing.T) {
	life(t, 1, []string{"restrict=all"}, nil, func(t *testing.T, w *fixture, _ *process) {
		w.change("web", annotate("flavor-id", w.cloud.AddLoadBalancerFlavor("large", "amphora"), "replace", "1"))
		pass(3 * time.Minute)
		w.wantCondition("web", "False Invalid", "restrict=cloud-ids")
		w.readOnly()

		// The subnet of a floating IP only matters when one is created.
		w.change("web", func(s *v1.Service) {
			s.Annotations = map[string]string{prefix + "floating-subnet-id": w.cloud.External.SubnetIDs[0]}
		})
		pass(time.Minute)
		w.change("web", internal)
		pass(time.Minute)
		w.change("web", becomeExternal)
		pass(time.Minute)
		if w.wantCondition("web", "False Failed", "restrict=cloud-ids"); len(w.cloud.FloatingIPs()) > 0 {
			t.Error("got a floating IP")
		}
	})
}

// A Service that is refused on a load balancer does not count as having what that one has.
func TestRestrict_ValuesOfSharedLoadBalancer(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 1)
		ref := w.manualCertificate("of-web")
		p := w.start()
		w.service("web", annotate("default-tls-container-ref", ref), tcp(443))
		w.settle(2 * time.Minute)
		w.share("api", nil, tcp(81))
		w.settle(time.Minute)
		p.end()
		w.conf += "restrict=certificates,cloud-ids\nmax-shared-lb=3\n"
		defer w.start().end()
		w.change("api", annotate("default-tls-container-ref", ref))
		w.share("db", func(s *v1.Service) {
			annotate("subnet-id", w.cloud.Nodes.SubnetIDs[0], "load-balancer-address", "192.0.2.1")(s)
		}, tcp(82))
		pass(2 * time.Minute)
		w.wantCondition("web", "True Served", "")
		w.wantCondition("api", "False Invalid", "restrict=certificates")
		w.wantCondition("db", "False Invalid", "restrict=cloud-ids")
	})
}

// restrictedSetUps create the Service web with something that restrict=all refuses to a new Service.
var restrictedSetUps = map[string]func(w *fixture){
	"annotated certificate": func(w *fixture) {
		w.service("web", annotate("default-tls-container-ref", w.manualCertificate("a"), "sni-container-refs", w.manualCertificate("b")), tcp(443))
	},
	"noted certificate, internal": func(w *fixture) {
		w.service("web", func(s *v1.Service) {
			noting("manual.default-tls-container-ref@TCP/443", w.manualCertificate("a"))(s)
			internal(s)
		}, tcp(80), tcp(443))
	},
	"cloud IDs": func(w *fixture) {
		w.cloud.AddLoadBalancerZone("east")
		w.service("web", annotate("flavor-id", strings.ToUpper(w.cloud.AddLoadBalancerFlavor("large", "amphora")), "availability-zone", "east",
			"subnet-id", w.cloud.Nodes.SubnetIDs[0], "member-subnet-id", w.cloud.Nodes.SubnetIDs[0], "network-id", w.cloud.Nodes.ID,
			"floating-network-id", w.cloud.External.ID, "floating-subnet", "*"))
	},
	"user's port": func(w *fixture) {
		w.service("web", annotate("port-id", w.cloud.AddPort(simulator.PortSpec{NetworkID: w.cloud.Nodes.ID})))
	},
	"another namespace's address, host name": func(w *fixture) {
		ip := w.cloud.AddFloatingIP(simulator.FloatingIPSpec{
			NetworkID: w.cloud.External.ID, Description: "Floating IP for Kubernetes external service bank/web from cluster " + clusterName,
		})
		w.service("web", func(s *v1.Service) {
			annotate("hostname", "web.example.org")(s)
			s.Spec.LoadBalancerIP = ip.Address
		})
	},
}

// restrictedValues describes what the Service web has of the things that restrict covers.
func (f *fixture) restrictedValues() string {
	b := f.balancer("web")
	all := []any{b.FlavorID, b.AvailabilityZone, b.VIPAddress}
	for _, l := range b.Listeners {
		all = append(all, l.Port, l.TLSContainerRef, l.SNIContainerRefs)
	}
	for _, ip := range f.cloud.FloatingIPs() {
		all = append(all, ip.Address, ip.PortID == b.VIPPortID)
	}
	return fmt.Sprintln(all...)
}

// awaitDeletion returns when the controller has begun to delete a load balancer.
func (f *fixture) awaitDeletion(id string) {
	f.t.Helper()
	for began := time.Now(); f.cloud.Count("DELETE /v2/lbaas/loadbalancers/"+id) == 0; pass(time.Second) {
		if time.Since(began) > 15*time.Minute {
			f.t.Fatalf("the load balancer stays: %+v", f.get("web").Status.Conditions)
		}
	}
}

// The process is restarted as soon as the old load balancer is being deleted, and starts again when that one is gone.
func TestRestrict_RunningServiceKeepsItsValues(t *testing.T) {
	skip.Slow(t)
	for how, replace := range map[string]func(*fixture, string){
		"on request": func(w *fixture, _ string) { w.change("web", annotate("replace", "1")) },
		"dead":       (*fixture).failFailover,
		"lost":       nil,
	} {
		for what, setUp := range restrictedSetUps {
			t.Run(what+", "+how, func(t *testing.T) {
				inBubble(t, func(t *testing.T) {
					w := newFixture(t, 1)
					p := w.start()
					setUp(w)
					pass(2 * time.Minute)
					p.end()
					old, want := w.balancer("web"), w.restrictedValues()
					w.conf += "restrict=all\n"
					w.cloud.ResetCalls()
					p = w.start()
					pass(time.Minute)
					w.wantCondition("web", "True Served", "")
					w.readOnly()

					if replace != nil {
						replace(w, old.ID)
						w.awaitDeletion(old.ID)
					}
					if p.end(); replace == nil {
						w.cloud.DeleteLoadBalancer(old.ID)
					}
					pass(10 * time.Second)
					defer w.start().end()
					pass(6 * time.Minute)
					w.wantCondition("web", "True Served", "")
					// Without a trial, nothing records the private address behind a floating IP.
					got := strings.Replace(w.restrictedValues(), w.balancer("web").VIPAddress, old.VIPAddress, 1)
					if got != want || w.exists(old.ID) {
						t.Errorf("got %swant %son a new load balancer", got, want)
					}
				})
			})
		}
	}
}

func TestRestrict_ExemptionEnds(t *testing.T) {
	for name, end := range map[string]func(*v1.Service){
		"the annotation is removed": func(s *v1.Service) { delete(s.Annotations, prefix+"network-id") },
		"the type changes":          func(s *v1.Service) { s.Spec.Type = v1.ServiceTypeNodePort },
	} {
		life(t, 1, []string{"restrict=all"}, nil, func(t *testing.T, w *fixture, _ *process) {
			network := w.cloud.Nodes.ID
			w.change("web", annotate("network-id", network))
			pass(time.Minute)
			if got := meta.FindStatusCondition(w.get("web").Status.Conditions, exemptions); got == nil || got.Message != `[{"name":"network-id","value":"`+network+`"}]` {
				t.Errorf("got the condition %+v", got)
			}
			w.change("web", end)
			pass(time.Minute)
			if got := meta.FindStatusCondition(w.get("web").Status.Conditions, exemptions); got != nil {
				t.Errorf("%s: got the condition %+v", name, got)
			}
		})
	}
}

func TestNotes_InvalidValueHasNoEffect(t *testing.T) {
	for entry, value := range map[string]string{
		"tls-ciphers": "AES128-SHA\n    log 192.0.2.1", "connection-limit": "-5", "tls-versions": "TLSv9", "protocol": "UDP",
		"sni-container-refs": "https://example.org/secret", "health-monitor-http-path": "/a b",
	} {
		inBubble(t, func(t *testing.T) {
			w := newFixture(t, 1)
			p := w.start()
			defer p.end()
			w.service("web", noting("manual.default-tls-container-ref@TCP/443", w.manualCertificate("a"), "manual."+entry+"@TCP/443,TCP/80", value), tcp(80), tcp(443))
			pass(time.Minute)
			w.wantCondition("web", "True Served", "")
			p.wantEventWith("of "+entry+" is invalid", "TCP/443")
		})
	}
}

// Octavia accepts values that no annotation does.
func TestNotes_UnusualValueSurvivesReplacement(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const path = "/health?a=1&b=2"
		w := newFixture(t, 1)
		id, _ := w.upstreamBalancer(true)
		w.cloud.AddMonitor(w.cloud.LoadBalancer(id).Pools[0].ID, simulator.Attributes{"type": "HTTP", "delay": 5, "timeout": 3, "max_retries": 1, "url_path": path})
		p := w.start()
		pass(2 * time.Minute)
		p.end()
		w.cloud.DeleteLoadBalancer(id)
		defer w.start().end()
		pass(3 * time.Minute)
		if !slices.ContainsFunc(w.balancer("web").Pools, func(p simulator.PoolState) bool { return p.Monitor != nil && p.Monitor.Path == path }) {
			t.Errorf("got the pools %+v", w.balancer("web").Pools)
		}
	})
}

func TestIsolation_CertificateWaitsForBarbican(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 1)
		w.issue("web", year)
		own, next := w.manualCertificate("own"), w.manualCertificate("next")
		defer w.start().end()
		w.service("web", secured("web"), tcp(443))
		w.service("api", annotate("port.8.default-tls-container-ref", own), tcp(8), tcp(9))
		w.settle(2 * time.Minute)
		foreign := w.refs("web")[0]
		w.cloud.AddFault(simulator.Fault{Match: "GET /v1/secrets", Status: http.StatusServiceUnavailable})
		w.applyInStaging(func(s *v1.Service) { s.Annotations = map[string]string{prefix + "default-tls-container-ref": foreign} })
		w.service("db", annotate("port.443.default-tls-container-ref", next), tcp(80), tcp(443))
		w.change("api", annotate("port.8.default-tls-container-ref", next))
		w.join(1)
		pass(4 * time.Minute)
		w.wantCondition("db", "False Refused", "port TCP/443 is not served until")
		if got := len(w.cloud.LoadBalancers()); got != 3 || len(w.balancer("db").Listeners) != 1 || w.get("db").Annotations[addressKey] == "" {
			t.Errorf("got %d load balancers, want none for staging/web, and port 80 of db", got)
		}
		if !w.servesCertificate(own) || len(w.balancer("api").Pools[0].Members) != 2 {
			t.Error("api has lost its certificate, or does not follow the nodes")
		}
		w.cloud.ClearFaults()
		pass(2 * time.Minute)
		w.wantCondition("db", "True Served", "")
		if w.wantCondition("api", "True Served", ""); len(w.cloud.LoadBalancers()) != 3 {
			t.Error("staging/web serves the key of Secret shop/web")
		}
	})
}
