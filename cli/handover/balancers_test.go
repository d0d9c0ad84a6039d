package handover_test

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/cli/explain"
	"underlay/cli/handover"
	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/skip"
	"underlay/pkg/loadbalancer"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/spec"
	simulator "underlay/sandbox/openstack"
)

// withWeb runs a test in which both clusters run, and the old one serves web on port 80 at the address.
func withWeb(t *testing.T, newName string, test func(w *fixture, address string)) {
	t.Helper()
	withClusters(t, newName, func(w *fixture) {
		w.old.start()
		w.next.start()
		w.old.serve("web", 80)
		test(w, w.old.address("web"))
	})
}

func TestBalancer_OldClusterLetsGo(t *testing.T) {
	skip.Slow(t)
	for _, name := range []string{"blue", "green"} {
		withWeb(t, name, func(w *fixture, address string) {
			w.old.serve("guest", 81, "load-balancer-id", w.old.balancerID("web"))
			w.next.serve("web", 80, "load-balancer-id", w.old.balancerID("web")) // a copy
			w.next.serve("guest", 81)
			backup := []*v1.Service{w.old.service("web"), w.old.service("guest")}
			defer w.request(address, 80)()
			defer w.request(address, 81)()
			w.move(command{from: w.old}, "it replaces load balancer "+w.next.balancerID("web"), w.next.address("guest")+" as kept")
			for _, then := range []func(){
				func() {}, w.old.join, w.next.join, func() { w.old.restore(backup...) }, func() { w.old.forget("web", "guest") },
				func() { w.old.restore(backup...) }, func() { w.old.stop(); w.old.cleanUp() },
			} {
				then()
				pass(15 * time.Second) // less than the new cluster needs to repair a write of the old one
				w.next.wantServed("web", address)
				w.next.wantServed("guest", address)
				w.wantLeft(1, 1)
				pass(time.Minute)
				w.wantQuiet()
			}
			if got := w.old.address("web") + w.old.address("guest"); got != "" {
				w.Errorf("the old Services show %s", got)
			}
		})
	}
}

func TestBalancer_ReleasedWithTheNewService(t *testing.T) {
	withWeb(t, "green", func(w *fixture, address string) {
		w.next.serve("web", 80)
		w.old.lose()
		w.refuse(from("blue"), "add --from "+w.old.uid)
		w.move(from(w.old.uid))
		w.next.wantServed("web", address)
		w.cloud.DeleteLoadBalancer(w.next.balancerID("web"))
		pass(3 * time.Minute)
		w.next.wantServed("web", address)
		w.next.forget("web")
		w.wantLeft(0, 0)
	})
}

func TestBalancer_KilledAfterEachWrite(t *testing.T) {
	skip.Slow(t)
	for writes, killed := 1, true; killed; writes++ {
		withWeb(t, "blue", func(w *fixture, address string) {
			w.old.serve("guest", 81, "load-balancer-id", w.old.balancerID("web"))
			w.next.serve("web", 80)
			w.next.serve("guest", 81, "load-balancer-id", w.next.balancerID("web"))
			stop := w.request(address, 81)
			killed = w.run(command{from: w.old, killAfter: writes}).err != nil
			w.old.join()
			pass(time.Duration(writes%2) * 2 * time.Minute)
			w.move(command{from: w.old})
			stop()
			w.next.wantServed("web", address)
			w.next.wantServed("guest", address)
			w.wantLeft(1, 1)
			w.next.forget("web", "guest")
			w.wantLeft(0, 0)
			if !killed && writes < 8 {
				w.Errorf("it made only %d writes", writes)
			}
		})
	}
}

func TestBalancer_OldServiceDeletedMidway(t *testing.T) {
	for writes := 1; writes <= 4; writes++ {
		withWeb(t, "green", func(w *fixture, address string) {
			w.next.serve("web", 80)
			w.run(command{from: w.old, killAfter: writes})
			w.old.forget("web")
			w.old.cleanUp()
			w.move(command{from: w.old}) // after the first write only the address is left
			pass(time.Minute)
			w.next.wantServed("web", address)
			w.wantLeft(1, 1)
		})
	}
}

func TestBalancer_AheadOfItsService(t *testing.T) {
	withWeb(t, "green", func(w *fixture, address string) {
		defer w.request(address, 80)()
		w.refuse(command{from: w.old}, "has no Service shop/web", "name service/shop/web")
		ahead := w.only(command{from: w.old}, "svc/web")
		w.move(ahead, "keeps its old members")
		w.wantQuiet()
		project, err := readProject(w.Context(), w.client(w.cloud.Transport()))
		w.check(err)
		objects := assign.Objects{Balancers: project.Balancers, FloatingIPs: project.FloatingIPs}
		if orphans := assign.Orphans(owner.Cluster{Name: "green", UID: w.next.uid}, nil, objects); len(orphans) > 0 {
			w.Errorf("got the orphans %v", orphans)
		}
		w.next.serve("web", 80)
		w.next.wantServed("web", address)
		w.move(ahead)
		w.wantLeft(1, 1)
	})
}

func TestBalancer_OnwardAndBack(t *testing.T) {
	withWeb(t, "green", func(w *fixture, address string) {
		w.next.serve("web", 80)
		w.move(command{from: w.old})
		more := func(s *v1.Service) { s.Spec.Ports = append(s.Spec.Ports, v1.ServicePort{Name: "more", Port: 443}) }
		w.next.edit("web", more)
		red := w.newCluster("red")
		red.start()
		defer red.stop()
		red.serve("web", 80)
		red.edit("web", more)
		pass(time.Minute)
		if o := w.run(command{from: w.old, to: red}); len(o.All) > 0 {
			w.Errorf("from a cluster that no longer has it: %s", o)
		}
		w.move(command{from: w.next, to: red}, "tag listener", "tag pool")
		red.wantServed("web", address)
		w.move(command{from: red, to: w.old}, "port TCP/443 is closed")
		w.old.wantServed("web", address)
		w.wantLeft(1, 1)
		pass(time.Minute)
		w.wantQuiet()
		w.old.forget("web")
		w.wantLeft(0, 0)
	})
}

func TestBalancer_ClustersThatMayNotReadTheirUID(t *testing.T) {
	forbidden := apierrors.NewForbidden(v1.Resource("namespaces"), "kube-system", errors.New("no right"))
	withClusters(t, "blue", func(w *fixture) {
		w.old.uidErr = forbidden
		w.old.start()
		w.next.start()
		w.old.serve("web", 80)
		w.next.serve("web", 80)
		address, backup := w.old.address("web"), w.old.service("web")
		w.move(command{from: w.old})
		w.next.stop()
		w.old.restore(backup)
		w.next.wantServed("web", address)
		w.old.stop()
		w.next.uidErr = forbidden
		w.next.restore()
		w.next.wantServed("web", address)
		w.wantLeft(1, 1)
	})
	withClusters(t, "green", func(w *fixture) {
		w.next.uidErr = forbidden
		w.old.start()
		w.next.start()
		w.old.serve("web", 80)
		w.next.serve("web", 80)
		w.move(command{from: w.old})
		w.next.forget("web")
		w.wantLeft(0, 0)
	})
}

func TestBalancer_CertificateStaysWhileServed(t *testing.T) {
	withClusters(t, "green", func(w *fixture) {
		w.old.issue()
		w.old.start()
		w.next.start()
		w.old.serve("web", 443, "tls-secrets", "tls")
		w.next.serve("web", 443, "tls-secrets", "tls")
		address := w.old.address("web")
		w.refuse(command{from: w.old}, "no Secret tls")
		w.next.issue()
		w.next.stop()
		if o := w.run(command{from: w.old}); o.err == nil || !strings.Contains(o.err.Error(), "controller manager runs") {
			w.Fatalf("without a controller manager: %s", o)
		}
		w.old.forget("web")
		if stored, err := w.client(w.cloud.Transport()).StoredCertificates(w.Context(), ""); err != nil || len(stored) != 1 {
			w.Errorf("got the certificates %v (%v), want the one that is served", stored, err)
		}
		w.next.start()
		w.move(command{from: w.old})
		w.next.wantServed("web", address)
	})
}

// unmarked adds a load balancer as openstack-cloud-controller-manager makes it, and returns its address.
func (fx *fixture) unmarked(name, partName string, tags ...string) string {
	b := fx.cloud.AddLoadBalancer(simulator.Attributes{
		"name": name, "description": "Kubernetes external service shop/web from cluster blue", "tags": tags, "vip_subnet_id": fx.cloud.Nodes.SubnetIDs[0],
	})
	pool := fx.cloud.AddPool(b.ID, simulator.Attributes{"name": "pool_" + partName, "protocol": "TCP", "lb_algorithm": "ROUND_ROBIN"})
	fx.cloud.AddListener(b.ID, simulator.Attributes{"name": "listener_" + partName, "protocol": "TCP", "protocol_port": 80, "tags": tags, "default_pool_id": pool})
	fx.cloud.AddMember(pool, simulator.Attributes{"address": fx.old.servers[0].Addresses[0], "protocol_port": 30080})
	return fx.cloud.AddFloatingIP(simulator.FloatingIPSpec{
		NetworkID: fx.cloud.External.ID, PortID: b.VIPPortID, Description: owner.FloatingIPPrefix + "shop/web from cluster blue",
	}).Address
}

func TestBalancer_OfAnotherControllerManager(t *testing.T) {
	const name, legacy = "kube_service_blue_shop_web", "a5d8c5c1e8f1e4a399a5600000000000"
	for _, parts := range [][]string{{name, "0_" + name, name}, {legacy, legacy + "_0", "team"}} {
		withClusters(t, "blue", func(w *fixture) {
			address := w.unmarked(parts[0], parts[1], parts[2])
			w.next.start()
			w.next.serve("web", 80)
			w.refuse(from("blue"), "server "+w.old.servers[0].ID, "not Underlay", "--old-credentials-revoked")
			running := command{from: w.old}
			running.From, running.OldKubectl.Context = []string{"blue"}, "old"
			w.refuse(running, "not Underlay", "run: underlay migrate --context old")
			c := from("blue")
			if c.Revoked = parts[0] == legacy; !c.Revoked {
				w.old.lose()
			}
			w.move(c)
			w.old.cleanUp()
			w.next.wantServed("web", address)
			w.next.forget("web")
			w.wantLeft(0, 0)
		})
	}
}

// dropBalancer stops the cluster and deletes the load balancer of its Service web. The floating IP remains.
func (c *cluster) dropBalancer() {
	c.stop()
	c.cloud.DeleteLoadBalancer(c.balancerID("web"))
}

// breakPathToPods gives the new cluster's Service web a ready pod that no connection reaches.
func breakPathToPods(s *handover.State) {
	s.New.Endpoints["shop/web-1"] = &discovery.EndpointSlice{
		ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Labels: map[string]string{discovery.LabelServiceName: "web"}},
		Endpoints:  []discovery.Endpoint{{Addresses: []string{"10.244.0.5"}}},
	}
	s.Survey = &explain.Survey{Services: []explain.ServiceSurvey{{
		Service: s.New.Services["shop/web"], Outages: []explain.Hop{{Hop: "pods", State: explain.Broken}},
	}}}
}

func TestBalancer_Refusals(t *testing.T) {
	share := func(w *fixture) {
		w.old.serve("guest", 81, "load-balancer-id", w.old.balancerID("web"))
		w.next.serve("web", 80)
	}
	edited := func(edit func(*handover.State)) func(*fixture, *command) {
		return func(w *fixture, c *command) { w.next.serve("web", 80); c.edit = edit }
	}
	// previewing makes the new cluster plan one step. It has no resources, so those in the state are the old cluster's.
	previewing := func(planned func(*handover.State) step.Step) func(*fixture, *command) {
		return func(w *fixture, c *command) {
			w.next.stop()
			edited(func(s *handover.State) { s.Previews["shop/web"] = loadbalancer.Preview{Steps: []step.Step{planned(s)}} })(w, c)
		}
	}
	for want, prepare := range map[string]func(w *fixture, c *command){
		"is internal in only one": func(w *fixture, _ *command) { w.next.serve("web", 80, internalKey, "true") },
		"asks for another address": func(w *fixture, _ *command) {
			w.next.serve("web", 80, "load-balancer-ip", w.cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.cloud.External.ID}).Address)
		},
		"could not serve":           func(w *fixture, _ *command) { w.next.serve("web", 80, "class", "any") },
		"has no Service shop/guest": func(w *fixture, _ *command) { share(w) },
		"must move with it":         func(w *fixture, c *command) { share(w); *c = w.only(*c, "service/shop/web") },
		"in ERROR": func(w *fixture, _ *command) {
			w.old.stop()
			w.cloud.SetLoadBalancerStatus(w.old.balancerID("web"), "ERROR")
		},
		"is deleting Service": func(w *fixture, _ *command) { w.old.stop(); w.old.forget("web") },
		"add --from red": func(w *fixture, _ *command) {
			w.cloud.AddListener(w.old.balancerID("web"), simulator.Attributes{"protocol": "TCP", "protocol_port": 82, "tags": []string{"kube_service_red_shop_api"}})
		},
		"for the same Service": func(w *fixture, c *command) {
			w.old.stop()
			w.unmarked("kube_service_blue_shop_web", "0_kube_service_blue_shop_web", "team")
			c.From = []string{"blue"}
		},
		"no cluster created it": func(w *fixture, _ *command) {
			w.old.serve("guest", 81, "load-balancer-id", w.cloud.AddLoadBalancer(simulator.Attributes{"name": "mine", "vip_subnet_id": w.cloud.Nodes.SubnetIDs[0]}).ID)
		},
		"none here": func(w *fixture, _ *command) {
			w.next.serve("web", 80)
			kubetest.Create(w.T, w.old.kube.DiscoveryV1().EndpointSlices("shop"), &discovery.EndpointSlice{
				ObjectMeta:  metav1.ObjectMeta{Namespace: "shop", Name: "web-1", Labels: map[string]string{discovery.LabelServiceName: "web"}},
				AddressType: discovery.AddressTypeIPv4, Endpoints: []discovery.Endpoint{{Addresses: []string{"10.244.0.5"}}},
			})
		},
		"see no such load balancer": func(w *fixture, _ *command) {
			w.old.stop()
			w.cloud.DeleteLoadBalancer(w.old.balancerID("web"))
			for _, f := range w.cloud.FloatingIPs() {
				w.check(w.client(w.cloud.Transport()).DeleteFloatingIP(w.Context(), f.ID))
			}
		},
		"To see that move, run: underlay migrate --context new": func(w *fixture, c *command) {
			c.NewKubectl.Context = "new"
			w.next.serve("web", 80)
			w.next.stop()
			w.cloud.EditLoadBalancer(w.next.balancerID("web"), simulator.Attributes{"tags": []string{"kube_service_blue_shop_web"}, "description": "Kubernetes external service shop/web from cluster blue"})
		},
		"it is shared": func(w *fixture, c *command) { share(w); *c = w.only(*c, "service/web", "service/guest") },
		"needs tags": edited(func(s *handover.State) {
			for _, b := range s.Balancers {
				b.Tags = nil
			}
		}),
		"no preview":                  edited(func(s *handover.State) { s.PreviewErr = errors.New("no preview") }),
		"would: delete load balancer": previewing(func(s *handover.State) step.Step { return plan.DeleteLoadBalancer{ID: s.Balancers[0].ID} }),
		"This cluster would":          previewing(func(s *handover.State) step.Step { return plan.DeleteFloatingIP{ID: s.FloatingIPs[0].ID} }),
		"is broken in this cluster":   edited(breakPathToPods),
		"run: underlay explain":       func(w *fixture, c *command) { w.old.dropBalancer(); edited(breakPathToPods)(w, c) },
		"Both clusters need one project": func(w *fixture, _ *command) {
			w.old.stop()
			w.cloud.SetLoadBalancerStatus(w.old.balancerID("web"), "PENDING_DELETE")
		},
		"would take this back": func(w *fixture, c *command) {
			w.cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.cloud.External.ID, Description: owner.FloatingIPPrefix + "shop/api from cluster blue"})
			c.From = []string{"blue"}
			*c = w.only(*c, "service/api")
		},
		"missing: [service/shop/mail]": func(w *fixture, c *command) { w.old.dropBalancer(); *c = w.only(*c, "service/mail") },
		"missing: [service/shop/api]":  func(w *fixture, c *command) { *c = w.only(*c, "service/api") },
		"is this one":                  func(w *fixture, c *command) { c.from = w.next },
	} {
		t.Run(want, func(t *testing.T) {
			withWeb(t, "blue", func(w *fixture, _ string) {
				c := command{from: w.old}
				prepare(w, &c)
				w.refuse(c, want)
			})
		})
	}
}

func TestBalancer_InternalStaysInternal(t *testing.T) {
	withClusters(t, "green", func(w *fixture) {
		w.old.start()
		w.next.start()
		w.old.serve("db", 5432, internalKey, "true")
		w.next.serve("db", 5432)
		address := w.old.address("db")
		w.refuse(command{from: w.old}, "is internal in only one")
		w.next.edit("db", func(s *v1.Service) {
			s.Annotations[internalKey], s.Spec.LoadBalancerSourceRanges = "true", []string{"10.0.0.0/8"}
		})
		w.move(command{from: w.old}, "other source ranges: 10.0.0.0/8")
		pass(time.Minute)
		if w.next.wantServed("db", address); w.old.address("db") != "" {
			w.Error("the old Service still shows the address")
		}
		w.wantLeft(1, 0)
	})
}

func TestBalancer_ChangedAfterThePlan(t *testing.T) {
	const changed = "has changed since it was read"
	for name, tt := range map[string]struct {
		after  string // the step that precedes the change
		change func(w *fixture, id string)
		want   string
	}{
		"another Service shares it": {want: changed, change: func(w *fixture, id string) { w.old.serve("guest", 81, "load-balancer-id", id) }},
		"it fails":                  {want: "is in ERROR", change: func(w *fixture, id string) { w.old.stop(); w.cloud.SetLoadBalancerStatus(id, "ERROR") }},
		"another cluster takes it": {after: "wait until it serves", want: changed, change: func(w *fixture, id string) {
			w.next.stop()
			w.cloud.EditLoadBalancer(id, simulator.Attributes{"tags": []string{owner.Cluster{UID: otherClusterID}.Tag()}})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			withWeb(t, "green", func(w *fixture, _ string) {
				w.next.serve("web", 80)
				id := w.old.balancerID("web")
				w.wantWords(w.run(command{from: w.old}.after(tt.after, func() { tt.change(w, id) })), tt.want)
			})
		})
	}
}

// The floating IP is on the load balancer that moves, and another is on the one that it replaces.
func TestAddress_OfOthersIsNotMarked(t *testing.T) {
	for name, description := range map[string]string{
		"a user's":          "the shop's address",
		"a third cluster's": owner.Cluster{Name: "red", UID: otherClusterID}.FloatingIPDescription(owner.Service{Namespace: "shop", Name: "web"}),
	} {
		t.Run(name, func(t *testing.T) {
			withWeb(t, "green", func(w *fixture, _ string) {
				w.next.serve("web", 80)
				o := w.run(command{from: w.old, dry: true, edit: func(s *handover.State) {
					for _, f := range pointers(s.FloatingIPs) {
						f.Description = description
					}
				}})
				if w.wantWords(o, "take the load balancer"); strings.Contains(o.String(), "mark floating IP") {
					w.Errorf("got %s", o)
				}
			})
		})
	}
}

// The old cluster has an unattached floating IP for the Service, which must not replace the Service's address.
func TestAddress_OnlyReserved(t *testing.T) {
	for name, prepare := range map[string]func(*fixture){
		"a load balancer moves too": func(w *fixture) {
			kept := owner.Cluster{Name: "blue", UID: w.old.uid}.KeptFloatingIPDescription(owner.Service{Namespace: "shop", Name: "web"})
			w.cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.cloud.External.ID, Description: kept})
			w.next.serve("web", 80)
		},
		"the Service requests another": func(w *fixture) {
			w.old.dropBalancer()
			w.next.serve("web", 80, "load-balancer-ip", w.cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.cloud.External.ID}).Address)
		},
		"the Service is internal": func(w *fixture) { w.old.dropBalancer(); w.next.serve("web", 80, internalKey, "true") },
	} {
		t.Run(name, func(t *testing.T) {
			withWeb(t, "green", func(w *fixture, _ string) {
				prepare(w)
				o := w.run(command{from: w.old, dry: true})
				if w.wantWords(o, "serves nothing yet"); strings.Contains(o.String(), "with load-balancer-ip") {
					w.Errorf("got %s", o)
				}
			})
		})
	}
}

func TestBalancer_GuestKeepsFormerID(t *testing.T) {
	skip.Slow(t)
	withWeb(t, "green", func(w *fixture, address string) {
		first := w.old.balancerID("web")
		w.old.serve("guest", 81, "load-balancer-id", first)
		w.cloud.DeleteLoadBalancer(first)
		pass(5 * time.Minute)
		w.old.wantServed("guest", address)
		w.next.serve("web", 80)
		w.next.serve("guest", 81, "load-balancer-id", first) // the same manifest
		defer w.request(address, 81)()
		w.move(command{from: w.old})
		w.next.wantServed("web", address)
		w.next.wantServed("guest", address)
		w.wantLeft(1, 1)
		if got := w.next.service("guest").Annotations[spec.LoadBalancerID]; got != first {
			w.Errorf("got the annotation %s, want %s as in the manifest", got, first)
		}
	})
}

// An interrupted handover does not move a second load balancer that the old Service has got meanwhile.
func TestBalancer_ReplacedInTheOldCluster(t *testing.T) {
	skip.Slow(t)
	for _, writes := range []int{2, 3} { // before and after the load balancer changes its cluster
		withWeb(t, "green", func(w *fixture, address string) {
			w.next.serve("web", 80)
			w.run(command{from: w.old, killAfter: writes})
			w.old.stop()
			old, web := owner.Cluster{Name: "blue", UID: w.old.uid}, owner.Service{Namespace: "shop", Name: "web"}
			second := w.cloud.AddLoadBalancer(simulator.Attributes{"name": old.BalancerName(web), "tags": []string{old.Tag()}, "vip_subnet_id": w.cloud.Nodes.SubnetIDs[0]})
			w.run(command{from: w.old})
			if got := w.cloud.LoadBalancer(second.ID).Tags; !slices.Equal(got, second.Tags) {
				w.Errorf("the second load balancer has moved, and has the tags %v", got)
			}
			w.cloud.DeleteLoadBalancer(second.ID)
			w.run(command{from: w.old})
			w.next.wantServed("web", address)
		})
	}
}

// Whatever a Service has, its address stays through a killed command and through all that the old cluster does then.
func TestBalancer_Kinds(t *testing.T) {
	skip.Large(t)
	for name, annotations := range map[string]func(*fixture) []string{
		"a kept address": func(*fixture) []string { return []string{"keep-floatingip", "true"} },
		"a user's address": func(w *fixture) []string {
			return []string{"load-balancer-ip", w.cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.cloud.External.ID}).Address}
		},
		"a user's port": func(w *fixture) []string {
			return []string{"port-id", w.cloud.AddPort(simulator.PortSpec{NetworkID: w.cloud.Nodes.ID})}
		},
		"a fixed VIP": func(w *fixture) []string {
			return []string{internalKey, "true", "load-balancer-ip", netip.MustParseAddr(w.next.servers[1].Addresses[0]).Next().Next().String()}
		},
		"a host name": func(*fixture) []string { return []string{"proxy-protocol", "true", "hostname", "shop.example"} },
		"OVN":         func(*fixture) []string { return []string{"lb-provider", "ovn"} },
		"TLS": func(w *fixture) []string {
			w.old.issue()
			w.next.issue()
			return []string{"tls-secrets", "tls"}
		},
	} {
		for _, writes := range []int{1, 3} { // before and after the load balancer changes its cluster
			t.Run(fmt.Sprint(name, writes), func(t *testing.T) {
				withClusters(t, "blue", func(w *fixture) {
					asked := annotations(w)
					w.old.start()
					w.next.start()
					w.old.serve("web", 80, slices.Clone(asked)...)
					w.next.serve("web", 80, asked...)
					backup := w.old.service("web")
					address := cmp.Or(w.old.address("web"), backup.Annotations[spec.LoadBalancerAddress])
					defer w.request(address, 80)()
					w.run(command{from: w.old, killAfter: writes})
					w.old.restore(backup)
					w.move(command{from: w.old})
					w.old.restore(backup)
					w.old.forget("web")
					w.old.stop()
					w.old.cleanUp()
					if pass(time.Minute); len(w.cloud.LoadBalancers()) != 1 || w.next.balancerID("web") != spec.BalancerID(backup) {
						w.Errorf("got the load balancers %+v", w.cloud.LoadBalancers())
					}
					w.wantQuiet()
				})
			})
		}
	}
}

func TestBalancer_OVNNeedsOneRouter(t *testing.T) {
	withClusters(t, "green", func(w *fixture) {
		apart := w.cloud.AddNetwork(simulator.NetworkSpec{Name: "apart", Subnets: []string{"10.1.0.0/16"}})
		router := w.cloud.AddRouter(simulator.RouterSpec{Name: "apart", SubnetIDs: apart.SubnetIDs, ExternalNetworkID: w.cloud.External.ID})
		w.old.start()
		w.next.start()
		w.old.serve("web", 80, "lb-provider", "ovn", "subnet-id", apart.SubnetIDs[0], internalKey, "true")
		w.next.serve("web", 80, internalKey, "true")
		w.refuse(command{from: w.old}, "Connect both networks")
		w.cloud.DetachSubnet(router, apart.SubnetIDs[0])
		w.cloud.AttachSubnet(w.cloud.RouterID, apart.SubnetIDs[0])
		w.move(command{from: w.old}, "keep that network")
	})
}

func TestAddress_KeptAfterItsService(t *testing.T) {
	skip.Slow(t)
	for _, writes := range []int{1, 2, 3, 4} {
		for _, exists := range []bool{true, false} {
			withClusters(t, "green", func(w *fixture) {
				name := strings.Repeat("w", 63)
				w.old.start()
				w.next.start()
				w.old.serve(name, 80, "keep-floatingip", "true")
				address := w.old.address(name)
				w.old.forget(name)
				if exists {
					w.next.serve(name, 80)
				}
				c := w.only(from(w.old.uid), "service/"+name)
				c.killAfter = writes
				w.run(c)
				pass(time.Minute)
				c.killAfter = 0
				w.move(c)
				w.old.serve(name, 80)
				if !exists {
					w.next.serve(name, 80)
				}
				w.next.wantServed(name, address)
				w.wantLeft(2, 2)
				if got := fmt.Sprint(w.cloud.FloatingIPs()); !strings.Contains(got, owner.KeptPrefix) || (spec.AskedAddress(w.next.service(name)) != "") != exists {
					w.Errorf("got %s", got)
				}
			})
		}
	}
}
