package loadbalancer_test

import (
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/component-base/metrics/legacyregistry"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer"
	"underlay/pkg/loadbalancer/tree"
	simulator "underlay/sandbox/openstack"
)

const addressChanged = "LoadBalancerAddressChanged"

// deleteFloatingIP deletes a floating IP, and lets another project take its address.
func (f *fixture) deleteFloatingIP(address string) {
	f.t.Helper()
	f.noError(f.cloud.Run(f.t, "openstack floating ip delete "+address))
	f.cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: f.cloud.External.ID, ProjectID: "another"})
}

// takeFloatingIP attaches a floating IP to the port of a node.
func (f *fixture) takeFloatingIP(address string) {
	f.t.Helper()
	client, _ := f.client()
	ip := lists.First(f.cloud.FloatingIPs(), func(ip simulator.FloatingIPState) bool { return ip.Address == address })
	_, err := client.UpdateFloatingIP(f.t.Context(), ip.ID, &tree.VIP{PortID: f.portOfNode(0)}, nil)
	f.noError(err)
}

// hasAddressChangeSeries reports whether the gauge of changed addresses has a series with these labels.
func (f *fixture) hasAddressChangeSeries(name, old, current string) bool {
	f.t.Helper()
	families, err := legacyregistry.DefaultGatherer.Gather()
	f.noError(err)
	for _, family := range families {
		for _, series := range family.GetMetric() {
			labels := series.GetLabel() // namespace, new_address, old_address, service
			if family.GetName() == "underlay_service_address_changed" && labels[1].GetValue() == current && labels[2].GetValue() == old && labels[3].GetValue() == name {
				return true
			}
		}
	}
	return false
}

// wantAddressChange checks that the condition, the metric and one Warning for each Service name the same change.
func (p *process) wantAddressChange(old, current, cause string, names ...string) {
	w := p.w
	w.t.Helper()
	warnings := containing(p.said(), "Warning "+addressChanged)
	if matching := containing(containing(warnings, "from "+old+" to "+current+","), cause); len(matching) != len(names) || len(warnings) != len(names) {
		w.t.Errorf("got the warnings %q, want %d about %s and %s with %q", warnings, len(names), old, current, cause)
	}
	for _, name := range names {
		got := loadbalancer.AddressChangesOf(w.get(name), time.Now())
		if len(got) != 1 || got[0].Old != old || got[0].New != current || !strings.Contains(got[0].Cause, cause) {
			w.t.Errorf("%s: got %v, want a change from %s to %s with %q", name, got, old, current, cause)
		}
		if !w.hasAddressChangeSeries(name, old, current) {
			w.t.Errorf("%s: the metric has no change from %s to %s", name, old, current)
		}
	}
}

func (p *process) wantNoAddressChange(name string) {
	p.w.t.Helper()
	if got := containing(p.said(), addressChanged); len(got) > 0 {
		p.w.t.Errorf("got %q, want no warning", got)
	}
	if got := meta.FindStatusCondition(p.w.get(name).Status.Conditions, addressChanged); got != nil {
		p.w.t.Errorf("got the condition %q, want none", got.Message)
	}
}

// setStatus writes addresses to the status of the Service web, as another controller does.
func (f *fixture) setStatus(addresses ...string) {
	f.t.Helper()
	s := f.get("web")
	s.Status.LoadBalancer.Ingress = nil
	for _, address := range addresses {
		s.Status.LoadBalancer.Ingress = append(s.Status.LoadBalancer.Ingress, v1.LoadBalancerIngress{IP: address})
	}
	f.noError(f.kube.Tracker().Update(v1.SchemeGroupVersion.WithResource("services"), s, "shop"))
}

func TestLostFloatingIP_IsReported(t *testing.T) {
	type situation struct {
		change func(*v1.Service)
		// meanwhile runs just before the floating IP is lost.
		meanwhile func(w *fixture)
		stopped   bool
	}
	for name, test := range map[string]situation{
		"at rest":                      {},
		"keep-floatingip":              {change: annotate("keep-floatingip", "true")},
		"a host name":                  {change: annotate("hostname", "web.example.com")},
		"a node joins":                 {meanwhile: func(w *fixture) { w.join(2) }},
		"the Service is edited":        {meanwhile: func(w *fixture) { w.change("web", addPort(443)) }},
		"during a replacement":         {meanwhile: func(w *fixture) { w.change("web", annotate("replace", "1")); pass(10 * time.Second) }},
		"with the load balancer":       {meanwhile: func(w *fixture) { w.cloud.DeleteLoadBalancer(w.balancer("web").ID) }},
		"the status is overwritten":    {meanwhile: func(w *fixture) { w.setStatus(otherAddress) }},
		"stopped":                      {stopped: true},
		"stopped, status cleared":      {stopped: true, meanwhile: func(w *fixture) { w.setStatus() }},
		"stopped, status overwritten":  {stopped: true, meanwhile: func(w *fixture) { w.setStatus(otherAddress) }},
		"stopped, annotations removed": {stopped: true, meanwhile: func(w *fixture) { w.change("web", func(s *v1.Service) { s.Annotations = nil }) }},
	} {
		for cause, lose := range map[string]func(*fixture, string){"was deleted": (*fixture).deleteFloatingIP, "is now attached to port": (*fixture).takeFloatingIP} {
			t.Run(name+"/"+cause, func(t *testing.T) {
				life(t, 2, nil, test.change, func(t *testing.T, w *fixture, p *process) {
					old := w.floatingIP("web").Address
					if test.stopped {
						p.end()
					}
					if test.meanwhile != nil {
						test.meanwhile(w)
					}
					lose(w, old)
					if test.stopped {
						p = w.start()
						defer p.end()
					}
					pass(10 * time.Minute)
					p.wantAddressChange(old, w.floatingIP("web").Address, cause, "web")
					w.wantCondition("web", "True Served", "")
				})
			})
		}
	}
}

func TestLostFloatingIP_SharedBalancer(t *testing.T) {
	for name, recreated := range map[string]bool{"kept": false, "recreated": true} {
		t.Run(name, func(t *testing.T) {
			life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
				w.share("api", nil, tcp(81))
				old := w.shows("api")
				if recreated {
					w.cloud.DeleteLoadBalancer(w.balancer("web").ID)
				}
				w.deleteFloatingIP(old)
				pass(5 * time.Minute)
				p.wantAddressChange(old, w.floatingIP("web").Address, "was deleted", "web", "api")
			})
		})
	}
}

// The Service has no address for longer than a change is reported, and the controller restarts meanwhile.
func TestLostFloatingIP_ReportedWhenNextAddressArrives(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
		old := w.shows("web")
		w.cloud.SetQuota(w.cloud.ProjectID(), "floatingip", 0)
		w.takeFloatingIP(old)
		pass(3 * time.Minute)
		if got := w.get("web").Status.LoadBalancer.Ingress; len(got) > 0 {
			t.Errorf("got the status %v, want no address", got)
		}
		p.end()
		w.change("web", func(s *v1.Service) { delete(s.Annotations, addressKey) })
		pass(25 * time.Hour)
		w.cloud.SetQuota(w.cloud.ProjectID(), "floatingip", -1)
		p = w.start()
		defer p.end()
		p.wantAddressChange(old, w.shows("web"), "is now attached to port", "web")
	})
}

func TestLostFloatingIP_ReportSurvivesRestarts(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
		old := w.shows("web")
		p.end()
		var refused atomic.Bool
		refused.Store(true)
		w.kube.PrependReactor("patch", "services", func(clienttesting.Action) (bool, runtime.Object, error) {
			return refused.Load(), nil, errors.New("the API server is down")
		})
		w.deleteFloatingIP(old)
		p = w.start()
		pass(2 * time.Minute)
		p.end() // the new floating IP exists, but was never published
		refused.Store(false)

		for range 2 {
			p = w.start()
			pass(time.Minute)
			p.wantAddressChange(old, w.floatingIP("web").Address, "was deleted", "web")
			p.end()
		}
	})
}

func TestLostFloatingIP_ReportEnds(t *testing.T) {
	for name, end := range map[string]func(w *fixture, old, current string){
		"after a day":                  func(*fixture, string, string) { pass(24 * time.Hour) },
		"the new address is requested": func(w *fixture, _, current string) { w.change("web", annotate("load-balancer-ip", current)) },
		"the old address is restored": func(w *fixture, old, _ string) {
			w.noError(w.cloud.Run(w.t, "openstack floating ip unset --port "+old))
			w.change("web", annotate("load-balancer-ip", old))
		},
		"the Service becomes internal": func(w *fixture, _, _ string) { w.change("web", internal) },
		"the Service changes its type": func(w *fixture, _, _ string) {
			w.change("web", func(s *v1.Service) { s.Spec.Type = v1.ServiceTypeNodePort })
		},
	} {
		t.Run(name, func(t *testing.T) {
			life(t, 1, nil, nil, func(t *testing.T, w *fixture, p *process) {
				old := w.shows("web")
				w.takeFloatingIP(old)
				pass(2 * time.Minute)
				current := w.shows("web")
				p.wantAddressChange(old, current, "", "web")
				end(w, old, current)
				pass(2 * time.Minute)
				p.wantNoAddressChange("web")
				if w.hasAddressChangeSeries("web", old, current) {
					t.Error("the metric still has the change")
				}
			})
		})
	}
}

func TestLostVIP_IsReported(t *testing.T) {
	life(t, 2, nil, internal, func(t *testing.T, w *fixture, p *process) {
		old := w.shows("web")
		w.cloud.DeleteLoadBalancer(w.balancer("web").ID)
		w.cloud.AddPort(simulator.PortSpec{NetworkID: w.cloud.Nodes.ID, FixedIPs: []string{old}})
		pass(10 * time.Minute)
		p.wantAddressChange(old, w.balancer("web").VIPAddress, old+" is in use", "web")
	})
}

func TestRequestedAddressChange_IsNotReported(t *testing.T) {
	for name, test := range map[string]struct {
		isGuest bool
		first   func(*v1.Service)
		edit    func(w *fixture) func(*v1.Service)
	}{
		"becomes internal": {edit: func(*fixture) func(*v1.Service) { return internal }},
		"becomes external": {first: internal, edit: func(*fixture) func(*v1.Service) { return becomeExternal }},
		"requests another address": {edit: func(w *fixture) func(*v1.Service) {
			return annotate("load-balancer-ip", w.cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.cloud.External.ID}).Address)
		}},
		"joins a load balancer": {edit: func(w *fixture) func(*v1.Service) { return annotate("load-balancer-id", w.balancer("web").ID) }},
		"leaves a load balancer": {isGuest: true, edit: func(*fixture) func(*v1.Service) {
			return func(s *v1.Service) { delete(s.Annotations, idKey) }
		}},
		"requests another VIP port, and is recreated": {first: internal, edit: func(w *fixture) func(*v1.Service) {
			port := w.cloud.AddPort(simulator.PortSpec{NetworkID: w.cloud.Nodes.ID})
			w.cloud.DeleteLoadBalancer(w.balancer("api").ID)
			return annotate("port-id", port)
		}},
	} {
		for _, stopped := range []bool{false, true} {
			t.Run(name, func(t *testing.T) {
				life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
					if test.isGuest {
						w.share("api", test.first, tcp(81))
					} else {
						w.service("api", test.first, tcp(81))
					}
					old := w.shows("api")
					if stopped {
						p.end()
					}
					w.change("api", test.edit(w))
					if stopped {
						p = w.start()
						defer p.end()
					}
					pass(5 * time.Minute)
					if w.shows("api") == old {
						t.Fatalf("the Service still has %s", old)
					}
					p.wantNoAddressChange("api")
				})
			})
		}
	}
}

func TestUnchangedAddress_IsNotReported(t *testing.T) {
	for name, disturb := range map[string]func(w *fixture){
		"the floating IP is detached":  func(w *fixture) { w.noError(w.cloud.Run(w.t, "openstack floating ip unset --port "+w.shows("web"))) },
		"the load balancer is deleted": func(w *fixture) { w.cloud.DeleteLoadBalancer(w.balancer("web").ID) },
		"the status is overwritten":    func(w *fixture) { w.setStatus(otherAddress) },
		"the annotation is outdated":   func(w *fixture) { w.change("web", annotate("load-balancer-address", "203.0.113.200")) },
	} {
		t.Run(name, func(t *testing.T) {
			life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
				old := w.shows("web")
				p.end()
				disturb(w)
				p = w.start()
				defer p.end()
				pass(5 * time.Minute)
				w.wantServedAt(old, "web")
				p.wantNoAddressChange("web")
			})
		})
	}
}

// The copy has the annotations of the original, and is allocated the address that the original has just lost.
func TestLostFloatingIP_AllocatedToCopy(t *testing.T) {
	for _, startup := range []time.Duration{5 * time.Second, 2 * time.Minute} { // before and after the original gets a new address
		life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
			old := w.shows("web")
			w.cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{Create: startup})
			w.noError(w.cloud.Run(t, "openstack floating ip delete "+old))
			w.applyInStaging(func(s *v1.Service) { s.Spec.Ports = []v1.ServicePort{tcp(443)} })
			pass(5 * time.Minute)
			if got := w.stagingShows(); got != old {
				t.Fatalf("the copy has %s, want %s", got, old)
			}
			if slices.ContainsFunc(w.balancer("web").Listeners, func(l simulator.ListenerState) bool { return l.Port == 443 }) {
				t.Error("the copy shares the load balancer of the original")
			}
			p.wantAddressChange(old, w.floatingIP("web").Address, "load balancer kube_service_blue_staging_web", "web")
		})
	}
}
