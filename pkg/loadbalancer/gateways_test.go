package loadbalancer_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/testing/kubetest"
	simulator "underlay/sandbox/openstack"
)

// lowest is an external network whose id sorts before all others.
func (f *fixture) lowest() simulator.Network {
	return f.cloud.AddNetwork(simulator.NetworkSpec{
		ID: "00000000-0000-4000-8000-000000000001", Name: "other", External: true, Subnets: []string{"198.51.100.0/24"},
	})
}

// shows is the first address of a Service.
func (f *fixture) shows(name string) string {
	f.t.Helper()
	f.settle(time.Minute)
	return f.get(name).Status.LoadBalancer.Ingress[0].IP
}

// Of several external networks, the one that a router connects to the load balancer is used.
func TestFloatingIP_RouterGatewayNetwork(t *testing.T) {
	for name, test := range map[string]struct {
		arrange func(w *fixture)
		change  func(*v1.Service)
		want    string // the beginning of the address
		writes  int    // floating IPs that were asked for
	}{
		"the router of the nodes": {func(w *fixture) { w.lowest() }, nil, "203.0.113.", 1},
		"the router on the subnet of a class": {func(w *fixture) {
			w.lowest()
			partner := w.cloud.AddNetwork(simulator.NetworkSpec{Name: "partner", External: true, Subnets: []string{"192.0.2.0/24"}})
			dmz := w.cloud.AddNetwork(simulator.NetworkSpec{Name: "dmz", Subnets: []string{"10.99.0.0/24"}})
			w.cloud.AddRouter(simulator.RouterSpec{Name: "dmz", SubnetIDs: dmz.SubnetIDs, ExternalNetworkID: partner.ID})
			w.conf += "[LoadBalancerClass \"dmz\"]\nsubnet-id=" + dmz.SubnetIDs[0] + "\n"
		}, annotate("class", "dmz"), "192.0.2.", 1},
		"a router that the credentials may not read": {func(w *fixture) {
			w.lowest()
			w.cloud.AddFault(simulator.Fault{Match: "GET /v2.0/routers*", Times: 1000, Kind: simulator.FailBefore, Status: http.StatusForbidden})
		}, nil, "203.0.113.", 2},
		"the network of the chosen subnet": {func(w *fixture) {
			w.lowest()
			w.conf += "floating-subnet-id=" + w.cloud.External.SubnetIDs[0] + "\n"
		}, nil, "203.0.113.", 1},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 2)
				test.arrange(w)
				p := w.start()
				w.service("web", test.change)
				if got := w.shows("web"); !strings.HasPrefix(got, test.want) {
					t.Errorf("got %s, want %s…", got, test.want)
				}
				if got := w.cloud.Count("POST /v2.0/floatingips"); got != test.writes {
					t.Errorf("%d floating IPs were asked for, want %d", got, test.writes)
				}
				w.cloud.ResetCalls()
				w.service("api", test.change)
				w.settle(time.Minute)
				if got := w.cloud.Count("GET /v2.0/routers*"); got > 0 {
					t.Errorf("the routers were read again for another Service: %d calls", got)
				}
				p.end()
			})
		})
	}
}

// Without a router that leads out, a Service shows the address that it has, and one event says
// how it gets a floating IP. It gets one as soon as there is a router.
func TestFloatingIP_NoRouter(t *testing.T) {
	for name, arrange := range map[string]func(w *fixture){
		"one external network":      func(*fixture) {},
		"several external networks": func(w *fixture) { w.lowest() },
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 2)
				arrange(w)
				router := w.cloud.Routers()[0].ID
				w.cloud.DetachSubnet(router, w.cloud.Nodes.SubnetIDs[0])
				p := w.start()
				w.service("web", nil)
				if got, want := w.shows("web"), w.balancer("web").VIPAddress; got != want {
					t.Errorf("the Service shows %s, want %s", got, want)
				}
				pass(50 * time.Minute)
				events := slices.DeleteFunc(p.said(), func(e string) bool { return !strings.Contains(e, "NoFloatingNetwork") })
				if len(events) != 1 || !strings.Contains(events[0], "connect the subnet to a router") {
					t.Errorf("got events %q, want one", events)
				}
				if got := w.told(); len(got) > 0 {
					t.Errorf("the Service is served, and there are warnings: %q", got)
				}
				if got, most := w.cloud.Count("POST /v2.0/floatingips"), len(w.cloud.Networks())-1; got > most {
					t.Errorf("%d floating IPs were asked for in vain, want at most %d", got, most)
				}
				w.cloud.AttachSubnet(router, w.cloud.Nodes.SubnetIDs[0])
				pass(30 * time.Minute)
				if got := w.shows("web"); !strings.HasPrefix(got, "203.0.113.") {
					t.Errorf("with a router the Service still shows %s", got)
				}
				p.end()
			})
		})
	}
}

// onExternal joins a node that is on the external network itself.
func (f *fixture) onExternal() {
	f.t.Helper()
	s := f.cloud.AddServer(simulator.ServerSpec{Name: nodeName(0), Networks: []simulator.NIC{{NetworkID: f.cloud.External.ID}}})
	kubetest.Create(f.t, f.kube.CoreV1().Nodes(), kubetest.Node(s))
}

// On an external network every address is public: the load balancer has the one that the Service
// asks for, and no floating IP.
func TestFloatingIP_NodesOnExternalNetwork(t *testing.T) {
	for name, conf := range map[string]bool{"found": false, "named in cloud.conf": true} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 0)
				w.onExternal()
				if conf {
					w.conf += "floating-network-id=" + w.cloud.External.ID + "\n"
				}
				p := w.start()
				w.service("web", nil)
				if got, want := w.shows("web"), w.balancer("web").VIPAddress; got != want {
					t.Errorf("the Service shows %s, want %s", got, want)
				}
				if !conf {
					w.service("asked", func(s *v1.Service) { s.Spec.LoadBalancerIP = "203.0.113.77" })
					if got := w.shows("asked"); got != "203.0.113.77" {
						t.Errorf("the Service shows %s, want the address that it asks for", got)
					}
				}
				if got := w.told(); len(got) > 0 || p.heard("NoFloatingNetwork") {
					t.Errorf("the addresses are public, and there are warnings: %q", got)
				}
				p.end()
			})
		})
	}
}

// A floating IP stands for one address of a port that has several.
func TestFloatingIP_PortWithTwoAddresses(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		p := w.start()
		port := w.cloud.AddPort(simulator.PortSpec{NetworkID: w.cloud.Nodes.ID, FixedIPs: []string{"10.0.3.1", "10.0.3.2"}})
		other := w.cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.cloud.External.ID, PortID: port, FixedIP: "10.0.3.2", Description: "mine"})
		w.service("web", func(s *v1.Service) { annotate("port-id", port)(s) })
		got := w.shows("web")
		if !strings.HasPrefix(got, "203.0.113.") || got == other.Address {
			t.Errorf("got %s, want a floating IP for the load balancer's own address, not %s", got, other.Address)
		}
		p.end()
	})
}

// ovn ignores floating IPs on ports of the user's: the Service says so, and gets none.
func TestFloatingIP_UserPortOnOVN(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2, configured("lb-provider=ovn"))
		p := w.start()
		port := w.cloud.AddPort(simulator.PortSpec{NetworkID: w.cloud.Nodes.ID, FixedIPs: []string{"10.0.3.1"}})
		w.service("web", func(s *v1.Service) { annotate("port-id", port)(s) })
		if got := w.shows("web"); got != "10.0.3.1" || len(w.cloud.FloatingIPs()) > 0 {
			t.Errorf("got %s and floating IPs %+v, want the port's address", got, w.cloud.FloatingIPs())
		}
		if !p.heard("SettingNotSupported") {
			t.Error("no event says why there is no floating IP")
		}
		free := w.cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.cloud.External.ID})
		second := w.cloud.AddPort(simulator.PortSpec{NetworkID: w.cloud.Nodes.ID, FixedIPs: []string{"10.0.3.2"}})
		w.service("asked", func(s *v1.Service) {
			annotate("port-id", second)(s)
			s.Spec.LoadBalancerIP = free.Address
		})
		pass(time.Minute)
		if got := strings.Join(w.told(), "\n"); !strings.Contains(got, "the provider ovn ignores floating IPs") {
			t.Errorf("got events %q, want the reason why %s cannot be", got, free.Address)
		}
		p.end()
	})
}

// ovn gives each address a port of its own, and Octavia tells only the first: the floating IP
// goes on that of the IPv4 address.
func TestIPv6FirstOnOVN(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 0, configured("lb-provider=ovn"))
		dual(w)
		p := w.start()
		w.service("web", func(s *v1.Service) { s.Spec.IPFamilies = []v1.IPFamily{v1.IPv6Protocol, v1.IPv4Protocol} })
		w.settle(2 * time.Minute)
		ips := w.cloud.FloatingIPs()
		if len(ips) != 1 || ips[0].FixedIP != w.balancer("web").AdditionalVIPs[0].Address || w.get("web").Status.LoadBalancer.Ingress[1].IP != ips[0].Address {
			t.Fatalf("status %+v, floating IPs %+v, want one for the IPv4 address", w.get("web").Status, ips)
		}
		w.cloud.ResetCalls()
		w.change("web", touch)
		pass(20 * time.Minute)
		w.readOnly()
		p.end()
		p = w.start()
		pass(20 * time.Minute)
		w.readOnly()
		w.delete("web")
		w.settle(time.Minute)
		if got := w.cloud.FloatingIPs(); len(got) > 0 {
			t.Errorf("left: %+v", got)
		}
		p.end()
	})
}
