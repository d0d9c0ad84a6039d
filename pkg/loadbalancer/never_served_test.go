package loadbalancer_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	simulator "underlay/sandbox/openstack"
)

// newFixtureWithFullZone returns a cloud in which load balancers start only in the zone east.
func newFixtureWithFullZone(t *testing.T) *fixture {
	w := newFixture(t, 2)
	w.cloud.AddLoadBalancerZone("east")
	w.cloud.SetZoneBootFault("", simulator.BootWithoutHost)
	return w
}

func anyContains(messages []string, text string) bool {
	return slices.ContainsFunc(messages, func(m string) bool { return strings.Contains(m, text) })
}

// A replacement of a load balancer with clients would be refused for each of these changes.
func TestNeverStarted_RecreatedLikeNewService(t *testing.T) {
	for name, correct := range map[string]func(*fixture) (change func(*v1.Service), vip string){
		"another address": func(*fixture) (func(*v1.Service), string) {
			return annotate("load-balancer-ip", "10.0.7.7"), "10.0.7.7"
		},
		"a VIP port": func(w *fixture) (func(*v1.Service), string) {
			port := w.cloud.AddPort(simulator.PortSpec{NetworkID: w.cloud.Nodes.ID})
			w.cloud.SetPortFixedIPs(port, "10.0.8.8")
			return annotate("port-id", port), "10.0.8.8"
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixtureWithFullZone(t)
				p := w.start()
				defer p.end()
				w.service("web", internal)
				pass(2 * time.Minute)
				change, vip := correct(w)
				w.change("web", func(s *v1.Service) {
					change(s)
					annotate("availability-zone", "east")(s)
				})
				w.settle(2 * time.Minute)
				if got := w.balancer("web").VIPAddress; got != vip {
					t.Errorf("got address %s, want %s", got, vip)
				}
			})
		})
	}
}

// The failed load balancer's provider does not support a setting that the corrected provider does.
func TestNeverStarted_SettingsAreValidatedForNewProvider(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2, configured("lb-provider=ovn"))
		w.cloud.FailLoadBalancerCreates(1000)
		p := w.start()
		defer p.end()
		w.service("web", nil)
		pass(2 * time.Minute)
		w.cloud.FailLoadBalancerCreates(0)
		w.change("web", annotate("lb-provider", "amphora", "proxy-protocol", "v2"))
		w.settle(2 * time.Minute)
		w.wantCondition("web", "True Served", "")
	})
}

func TestNeverStarted_KeepsFloatingIP(t *testing.T) {
	for name, reachable := range map[string]bool{"the new settings allow it": true, "the new settings would lose it": false} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixtureWithFullZone(t)
				port := w.cloud.AddPort(simulator.PortSpec{NetworkID: w.cloud.Nodes.ID})
				ip := w.cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.cloud.External.ID, PortID: port})
				p := w.start()
				defer p.end()
				w.service("web", annotate("port-id", port))
				pass(2 * time.Minute)
				if !reachable {
					port = w.cloud.AddPort(simulator.PortSpec{NetworkID: w.cloud.Nodes.ID})
				}
				w.change("web", annotate("availability-zone", "east", "port-id", port))
				pass(2 * time.Minute)
				if reachable {
					w.wantServedAt(ip.Address, "web")
				} else if events := p.said(); len(w.get("web").Status.LoadBalancer.Ingress) > 0 || !anyContains(events, "its VIP port would change") {
					t.Errorf("got status %v and events %q, want no other address, and a warning", w.get("web").Status.LoadBalancer, events)
				}
			})
		})
	}
}

// failWithListeners puts the load balancer of web into ERROR, and gives its listeners and members this status.
func failWithListeners(w *fixture, status string) {
	b := w.balancer("web")
	for _, l := range b.Listeners {
		w.cloud.SetLoadBalancerStatus(l.ID, status)
	}
	for _, pool := range b.Pools {
		for _, m := range pool.Members {
			w.cloud.SetLoadBalancerStatus(m.ID, status)
		}
	}
	w.cloud.SetLoadBalancerStatus(b.ID, "ERROR")
	w.cloud.SetLoadBalancerOperatingStatus(b.ID, "OFFLINE")
}

// serveAndStop creates the Service web, and stops the controller when the Service has its address.
func serveAndStop(w *fixture) {
	p := w.start()
	w.service("web", nil)
	w.settle(time.Minute)
	p.end()
}

// forgetAddress removes the status and the annotations of web, as a restore from its manifest does.
func forgetAddress(w *fixture) {
	s := w.get("web")
	s.Status, s.Annotations = v1.ServiceStatus{}, nil
	if err := w.kube.Tracker().Update(v1.SchemeGroupVersion.WithResource("services"), s, "shop"); err != nil {
		w.t.Fatal(err)
	}
}

func TestNeverStarted_KeptWithManualChanges(t *testing.T) {
	for name, edit := range map[string]simulator.Attributes{
		"a listener of its own": {"name": "manual", "tags": []string{}, "protocol_port": 22},
		"a disabled listener":   {"admin_state_up": false},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 2)
				serveAndStop(w)
				old := w.balancer("web")
				w.cloud.EditLoadBalancer(old.Listeners[0].ID, edit)
				forgetAddress(w)
				failWithListeners(w, "ERROR")
				p := w.start()
				defer p.end()
				pass(5 * time.Minute)
				if w.balancer("web").ID != old.ID {
					t.Error("the load balancer was recreated without the manual change")
				}
			})
		})
	}
}

func TestNeverStarted_OthersKeepTheirSettings(t *testing.T) {
	for name, prepare := range map[string]func(*fixture){
		"the Service has had an address": func(w *fixture) {
			serveAndStop(w)
			failWithListeners(w, "PENDING_CREATE")
		},
		"the Service has lost its status": func(w *fixture) {
			serveAndStop(w)
			forgetAddress(w)
			failWithListeners(w, "ACTIVE")
		},
		"upstream created it": func(w *fixture) {
			w.upstreamBalancer(false)
			forgetAddress(w)
			failWithListeners(w, "ERROR")
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 2)
				w.cloud.AddLoadBalancerZone("east")
				prepare(w)
				old := w.balancer("web")
				w.conf += "availability-zone=east\n"
				p := w.start()
				defer p.end()
				pass(5 * time.Minute)
				if b := w.balancer("web"); b.ID == old.ID || b.AvailabilityZone != old.AvailabilityZone {
					t.Errorf("got load balancer %s in zone %q, want a successor of %s in zone %q", b.ID, b.AvailabilityZone, old.ID, old.AvailabilityZone)
				}
			})
		})
	}
}

// The Service has no address in its status, but its floating IP is already attached.
func TestNeverStarted_KeepsAllocatedFloatingIP(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		w.cloud.AddLoadBalancerZone("east")
		serveAndStop(w)
		address := w.floatingIP("web").Address
		forgetAddress(w)
		failWithListeners(w, "ERROR")
		w.conf += "availability-zone=east\n"
		p := w.start()
		defer p.end()
		w.settle(5 * time.Minute)
		if w.wantServedAt(address, "web"); w.balancer("web").AvailabilityZone != "east" {
			t.Errorf("got zone %q, want east", w.balancer("web").AvailabilityZone)
		}
	})
}

// The first load balancers of many Services fail, and then Octavia works again.
func TestNeverStarted_ManyRecoverTogether(t *testing.T) {
	const services = 20
	for name, change := range map[string]func(w *fixture, i int) func(*v1.Service){
		"fixed address": func(_ *fixture, i int) func(*v1.Service) {
			return func(s *v1.Service) { internal(s); s.Spec.LoadBalancerIP = fmt.Sprint("10.0.7.", i+1) }
		},
		"port-id": func(w *fixture, _ int) func(*v1.Service) {
			return annotate("port-id", w.cloud.AddPort(simulator.PortSpec{NetworkID: w.cloud.Nodes.ID}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 2)
				w.conf += "network-id=" + w.cloud.Nodes.ID + "\n"
				w.cloud.FailLoadBalancerCreates(services)
				defer w.start().end()
				var names []string
				for i := range services {
					names = append(names, fmt.Sprint("web", i))
					w.service(names[i], change(w, i))
				}
				w.within(5*time.Minute, "all Services have an address", func() bool {
					return !slices.ContainsFunc(names, func(name string) bool { return len(w.get(name).Status.LoadBalancer.Ingress) == 0 })
				})
			})
		})
	}
}

// The plain port of the Service does not need Barbican.
func TestNeverStarted_RecreatedWhileBarbicanHangs(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		w.issue("web", year)
		w.cloud.FailLoadBalancerCreates(1)
		p := w.start()
		w.service("shop", secured("web"), tcp(80), tcp(443))
		pass(10 * time.Second)
		w.cloud.AddFault(simulator.Fault{Match: "GET /v1/secrets*", Kind: simulator.Hang})
		w.within(10*time.Minute, "the Service has an address", func() bool { return len(w.get("shop").Status.LoadBalancer.Ingress) > 0 })
		p.end()
		pass(10 * time.Minute) // a request outlasts its caller
	})
}

func TestNeverStarted_PortMovedToOtherSubnet(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		network := w.cloud.AddNetwork(simulator.NetworkSpec{Name: "vips", Subnets: []string{"10.8.0.0/24", "10.9.0.0/24"}})
		port := w.cloud.AddPort(simulator.PortSpec{NetworkID: network.ID})
		w.cloud.SetPortFixedIPs(port, "10.8.0.8")
		w.cloud.FailLoadBalancerCreates(1000)
		defer w.start().end()
		w.service("web", func(s *v1.Service) { internal(s); annotate("port-id", port)(s) })
		pass(2 * time.Minute)
		w.cloud.FailLoadBalancerCreates(0)
		w.cloud.SetPortFixedIPs(port, "10.9.0.9")
		before := w.creates()
		w.change("web", annotate("replace", "1"))
		w.within(time.Minute, "the Service has an address", func() bool { return len(w.get("web").Status.LoadBalancer.Ingress) > 0 })
		if got := w.creates() - before; got != 1 {
			t.Errorf("got %d requests to create a load balancer, want 1", got)
		}
	})
}
