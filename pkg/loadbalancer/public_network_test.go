package loadbalancer_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"

	"underlay/internal/step"
	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/skip"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/spec"
	simulator "underlay/sandbox/openstack"
)

// The only node is on a network that the provider shares, and that is not external.
func TestSharedNetwork_PublicAddresses(t *testing.T) {
	skip.Slow(t)
	const public, direct = "198.51.100.0/24", "198.51.100."
	provider := strings.Repeat("f", 32)
	for name, c := range map[string]struct {
		cidr                 string
		router, namesNetwork bool
		change               func(*v1.Service)
		address, warning     string
	}{
		"public":                       {cidr: public, address: direct},
		"with floating-network-id":     {cidr: public, namesNetwork: true, address: direct},
		"static address":               {cidr: public, change: func(s *v1.Service) { s.Spec.LoadBalancerIP = direct + "77" }, address: direct + "77"},
		"internal":                     {cidr: public, change: internal, address: direct},
		"behind the provider's router": {cidr: public, router: true, address: "203.0.113."},
		"carrier-grade NAT":            {cidr: "100.64.0.0/24", address: "100.64.0.", warning: "NoFloatingNetwork"},
		"carrier-grade NAT, internal":  {cidr: "100.64.0.0/24", change: internal, address: "100.64.0."},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 0)
				shared := w.cloud.AddNetwork(simulator.NetworkSpec{Name: "shared", Subnets: []string{c.cidr}, Shared: true, ProjectID: provider})
				if c.router {
					w.cloud.AddRouter(simulator.RouterSpec{SubnetIDs: shared.SubnetIDs, ExternalNetworkID: w.cloud.External.ID, ProjectID: provider})
				}
				if c.namesNetwork {
					c.change = func(s *v1.Service) {
						s.Annotations = map[string]string{spec.Prefix + "floating-network-id": w.cloud.External.ID}
					}
				}
				server := w.cloud.AddServer(simulator.ServerSpec{Name: nodeName(0), Networks: []simulator.NIC{{NetworkID: shared.ID}}})
				kubetest.Create(t, w.kube.CoreV1().Nodes(), kubetest.Node(server))
				p := w.start()
				w.service("web", c.change)
				first := w.shows("web")
				pass(70 * time.Minute) // Neutron is asked again after an hour
				if got := w.shows("web"); got != first || !strings.HasPrefix(got, c.address) {
					t.Errorf("got %s and then %s, want %s", first, got, c.address)
				}
				if events := strings.Join(p.said(), "\n"); strings.Contains(events, "Warning") != (c.warning != "") || !strings.Contains(events, c.warning) {
					t.Errorf("want the warning %q, got:\n%s", c.warning, events)
				}
				w.cloud.AddFault(simulator.Fault{Match: "POST /v2.0/floatingips", Status: http.StatusServiceUnavailable})
				pass(time.Hour)
				if got := spec.ShownAddress(w.get("web")); got != first {
					t.Errorf("while Neutron fails: got the address %q, want %s", got, first)
				}
				p.end()
			})
		})
	}
}

// sharedNetwork is a cluster whose only node is on a subnet with public addresses that another project shares.
type sharedNetwork struct {
	*fixture
	network simulator.Network
}

const ofSharedNetwork, ofFloatingIPs = "198.51.100.", "203.0.113."

var networkTeam = strings.Repeat("f", 32)

func onSharedNetwork(t *testing.T, options ...fixtureOption) sharedNetwork {
	w := newFixture(t, 0, options...)
	shared := w.cloud.AddNetwork(simulator.NetworkSpec{Name: "corp", Subnets: []string{ofSharedNetwork + "0/24"}, Shared: true, ProjectID: networkTeam})
	server := w.cloud.AddServer(simulator.ServerSpec{Name: nodeName(0), Networks: []simulator.NIC{{NetworkID: shared.ID}}})
	kubetest.Create(t, w.kube.CoreV1().Nodes(), kubetest.Node(server))
	return sharedNetwork{w, shared}
}

// route connects the subnet to the external network, with a router that the project does not see.
func (w sharedNetwork) route() {
	w.cloud.AddRouter(simulator.RouterSpec{Name: "corp", SubnetIDs: w.network.SubnetIDs, ExternalNetworkID: w.cloud.External.ID, ProjectID: networkTeam})
}

// wantServed checks that the Service is ready at an address that begins with the text, and returns the address.
func (w sharedNetwork) wantServed(name, address string) string {
	w.t.Helper()
	status := w.get(name).Status
	if len(status.LoadBalancer.Ingress) != 1 || !strings.HasPrefix(status.LoadBalancer.Ingress[0].IP, address) || !meta.IsStatusConditionTrue(status.Conditions, "LoadBalancerReady") {
		w.t.Fatalf("%s: got %+v, want it ready at %s", name, status, address)
	}
	return status.LoadBalancer.Ingress[0].IP
}

// wantFailure checks that the Service is not ready, and why.
func (w sharedNetwork) wantFailure(name string, parts ...string) {
	w.t.Helper()
	ready := meta.FindStatusCondition(w.get(name).Status.Conditions, "LoadBalancerReady")
	for _, part := range parts {
		if ready == nil || ready.Status != "False" || !strings.Contains(ready.Message, part) {
			w.t.Fatalf("%s: got %+v, want a failure with %q", name, ready, part)
		}
	}
}

// A network team shares a subnet from the organization's own address block, behind their router.
func TestSharedNetwork_InternalServiceStaysReady(t *testing.T) {
	for name, c := range map[string]struct {
		change  func(*v1.Service)
		allowed string
	}{
		"without source ranges": {func(*v1.Service) {}, privateIPv4 + " " + ofSharedNetwork + "0/24"},
		"with source ranges":    {withSourceRanges(ofSharedNetwork + "0/24"), ofSharedNetwork + "0/24"},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := onSharedNetwork(t)
				w.route()
				p := w.start()
				defer p.end()
				w.service("web", nil)
				w.service("db", func(s *v1.Service) { internal(s); c.change(s) }, tcp(1433))
				pass(5 * time.Minute)
				w.wantServed("web", ofFloatingIPs)
				w.wantServed("db", ofSharedNetwork)
				w.checkAllowed(1433, c.allowed)
				p.noWarning()
			})
		})
	}
}

func TestSharedNetwork_FullQuotaIsReported(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := onSharedNetwork(t)
		w.route()
		w.cloud.SetQuota("", "floatingip", 0)
		defer w.start().end()
		w.service("web", nil)
		w.service("direct", annotate("floating-network-id", w.network.ID))
		pass(5 * time.Minute)
		w.wantServed("direct", ofSharedNetwork)
		w.wantFailure("web", "Quota exceeded", "set floating-network-id to "+w.network.ID)
		if got := w.get("web").Status.LoadBalancer.Ingress; len(got) > 0 {
			t.Errorf("it shows %v", got)
		}
		w.cloud.SetQuota("", "floatingip", -1)
		pass(30 * time.Minute)
		w.wantServed("web", ofFloatingIPs)
	})
}

// 0.5.0 published the VIP if there was no router or no quota, and stored nothing about it.
func TestSharedNetwork_PublishedAddressStays(t *testing.T) {
	skip.Slow(t)
	from050 := func(w sharedNetwork) {
		w.change("web", func(s *v1.Service) { s.Annotations[spec.LoadBalancerSettings] = "{}" })
	}
	for name, c := range map[string]struct {
		create func(w sharedNetwork) func(*v1.Service)
		// stopped happens while no controller runs.
		stopped func(w sharedNetwork)
	}{
		"restart":     {stopped: func(sharedNetwork) {}},
		"upgrade":     {stopped: from050},
		"replacement": {stopped: func(w sharedNetwork) { from050(w); w.change("web", annotate("replace", "1")) }},
		"recreation":  {stopped: func(w sharedNetwork) { from050(w); w.cloud.DeleteLoadBalancer(w.balancer("web").ID) }},
		"by network-id": {
			func(w sharedNetwork) func(*v1.Service) { return annotate("network-id", w.network.ID) },
			func(w sharedNetwork) { w.cloud.DeleteLoadBalancer(w.balancer("web").ID) },
		},
		"upgrade, subnets cannot be read": {
			func(w sharedNetwork) func(*v1.Service) { return annotate("floating-network-id", w.cloud.External.ID) },
			func(w sharedNetwork) {
				from050(w)
				w.cloud.AddFault(simulator.Fault{Match: "GET /v2.0/subnets", Kind: simulator.FailBefore, Status: 403})
			},
		},
		"floating-network-id is removed": {
			func(w sharedNetwork) func(*v1.Service) { return annotate("floating-network-id", w.network.ID) },
			func(w sharedNetwork) {
				w.change("web", func(s *v1.Service) { delete(s.Annotations, prefix+"floating-network-id") })
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := onSharedNetwork(t)
				p := w.start()
				var change func(*v1.Service)
				if c.create != nil {
					change = c.create(w)
				}
				w.service("web", change)
				pass(2 * time.Minute)
				address, first := w.wantServed("web", ofSharedNetwork), w.balancer("web").ID
				p.end()
				w.route()
				c.stopped(w)
				defer w.start().end()
				pass(2 * time.Hour) // Neutron's refusal counts for an hour
				if got := w.wantServed("web", ofSharedNetwork); got != address || len(w.cloud.FloatingIPs()) > 0 {
					t.Errorf("got %s and the floating IPs %v, want %s", got, w.cloud.FloatingIPs(), address)
				}
				if name == "replacement" && w.balancer("web").ID == first {
					t.Error("the load balancer was not replaced")
				}
			})
		})
	}
}

// A Service that shows its VIP gets a floating IP when it asks for one, also after a wait for quota and a restart.
func TestSharedNetwork_FloatingIPOnRequest(t *testing.T) {
	external := func(s *v1.Service) {
		delete(s.Annotations, "service.beta.kubernetes.io/openstack-internal-load-balancer")
	}
	direct := func(w sharedNetwork) { w.service("web", annotate("floating-network-id", w.network.ID)) }
	for name, c := range map[string]struct{ create, ask func(w sharedNetwork) }{
		"no longer internal": {
			func(w sharedNetwork) { w.service("web", internal) },
			func(w sharedNetwork) { w.change("web", external) },
		},
		"internal while a step failed": {
			func(w sharedNetwork) {
				w.service("web", nil)
				pass(2 * time.Minute)
				w.cloud.AddFault(simulator.Fault{Match: "POST /v2/lbaas/listeners", Kind: simulator.FailBefore, Status: 403})
				w.change("web", func(s *v1.Service) { internal(s); s.Spec.Ports = append(s.Spec.Ports, tcp(81)) })
			},
			func(w sharedNetwork) { w.cloud.ClearFaults(); w.change("web", external) },
		},
		"another network": {direct, func(w sharedNetwork) { w.change("web", annotate("floating-network-id", w.cloud.External.ID)) }},
		"an address": {direct, func(w sharedNetwork) {
			w.change("web", func(s *v1.Service) {
				delete(s.Annotations, prefix+"floating-network-id")
				s.Spec.LoadBalancerIP = w.cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.cloud.External.ID}).Address
			})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := onSharedNetwork(t)
				w.route()
				p := w.start()
				c.create(w)
				pass(2 * time.Minute)
				if got := w.get("web").Status.LoadBalancer.Ingress[0].IP; !strings.HasPrefix(got, ofSharedNetwork) {
					t.Fatalf("it shows %s, and not its VIP", got)
				}
				p.end()
				c.ask(w)
				w.cloud.SetQuota("", "floatingip", 0)
				p = w.start()
				pass(2 * time.Minute)
				previews, err := p.controller.Plan(t.Context())
				waits := err == nil && slices.ContainsFunc(previews[0].Steps, step.Is[plan.CreateFloatingIP])
				if waits != (len(w.cloud.FloatingIPs()) == 0) {
					t.Errorf("the dry run has %+v, %v", previews, err)
				}
				p.end()
				w.cloud.SetQuota("", "floatingip", -1)
				defer w.start().end()
				pass(2 * time.Minute)
				w.wantServed("web", ofFloatingIPs)
			})
		})
	}
}

// The nodes are on a private network, from which a router may or may not lead to the load balancer's subnet.
func TestSharedNetwork_MembersOnAnotherNetwork(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := sharedNetwork{fixture: newFixture(t, 1)}
		subnet := w.cloud.AddNetwork(simulator.NetworkSpec{Name: "corp", Subnets: []string{ofSharedNetwork + "0/24"}, Shared: true, ProjectID: networkTeam}).SubnetIDs[0]
		p := w.start()
		defer p.end()
		w.service("web", annotate("subnet-id", subnet))
		w.service("routed", annotate("subnet-id", subnet, "member-subnet-id", subnet))
		pass(2 * time.Minute)
		if got := w.balancer("web").Pools[0].Members[0].SubnetID; got != w.cloud.Nodes.SubnetIDs[0] {
			t.Errorf("the member is in subnet %s, and not in that of its node", got)
		}
		if p.heard("WrongMemberSubnet") {
			t.Errorf("got a warning without a failed health check: %q", p.said())
		}
		w.cloud.SetMemberOperatingStatus(w.balancer("routed").Pools[0].Members[0].ID, "ERROR")
		w.change("routed", annotate("timeout-client-data", "60000"))
		pass(30 * time.Minute)
		w.wantServed("routed", ofSharedNetwork)
		if !p.heard("WrongMemberSubnet") {
			t.Errorf("got no warning after a failed health check: %q", p.said())
		}
	})
}
