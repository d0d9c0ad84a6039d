package loadbalancer_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/loadbalancer/tree"
	simulator "underlay/sandbox/openstack"
)

// The last guest leaves for a load balancer of its own. The old one serves, so the address has to stay there until the
// new one does.
func TestAddress_MovesAfterBoot(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		p := w.start()
		defer p.end()
		w.service("web", nil)
		w.settle(time.Minute)
		w.share("api", nil, tcp(81))
		w.settle(time.Minute)
		w.delete("web")
		pass(5 * time.Minute)
		address := w.shows("api")
		w.cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{Create: 5 * time.Minute, Update: 2 * time.Second, Delete: 20 * time.Second})
		w.change("api", func(s *v1.Service) { delete(s.Annotations, idKey) })
		dark := 0
		for range 600 {
			pass(time.Second)
			for _, f := range w.cloud.FloatingIPs() {
				if f.PortID == "" {
					dark++
				}
				for _, b := range w.cloud.LoadBalancers() {
					if f.Address == address && f.PortID == b.VIPPortID && b.ProvisioningStatus == "PENDING_CREATE" {
						dark++
					}
				}
			}
		}
		if got := w.floatingIP("api").Address; got != address || len(w.cloud.LoadBalancers()) != 1 {
			t.Errorf("got %s and %d load balancers, want %s on one", got, len(w.cloud.LoadBalancers()), address)
		}
		if dark > 0 {
			t.Errorf("for %d s, %s led nowhere, or to a load balancer in PENDING_CREATE", dark, address)
		}
	})
}

// A Service is recreated to move from the internet to the intranet.
func TestAddress_KeptInAnotherSubnet(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 0)
		pool := w.cloud.AddNetwork(simulator.NetworkSpec{Name: "pool", External: true, Subnets: []string{"198.51.100.0/24", "172.20.0.0/24"}})
		w.cloud.Nodes = w.cloud.AddNetwork(simulator.NetworkSpec{Name: "inner", Subnets: []string{"10.8.0.0/24"}})
		w.cloud.AddRouter(simulator.RouterSpec{Name: "inner", SubnetIDs: w.cloud.Nodes.SubnetIDs, ExternalNetworkID: pool.ID})
		w.join(0)
		p := w.start()
		defer p.end()
		w.service("web", annotate("floating-subnet", "pool-0", "keep-floatingip", "true"))
		w.settle(time.Minute)
		w.delete("web")
		w.settle(time.Minute)
		w.service("web", annotate("floating-subnet", "pool-1"))
		if got := w.shows("web"); !strings.HasPrefix(got, "172.20.0.") {
			t.Errorf("the new Service asks for 172.20.0.0/24, and got %s", got)
		}
	})
}

func TestAddress_NeutronWithoutFloatingIPs(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		w.cloud.SetExtension("router", false)
		p := w.start()
		defer p.end()
		w.service("web", internal)
		if got, want := w.shows("web"), w.balancer("web").VIPAddress; got != want {
			t.Errorf("the Service shows %s, want %s", got, want)
		}
		w.delete("web")
		w.settle(time.Minute)
	})
}

// The floating IP must not lead to the listener of a Service that has left while no process ran.
func TestAddress_RestoredAfterGuestLeft(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
		w.share("api", nil, tcp(81))
		w.settle(time.Minute)
		p.end()
		ip := w.floatingIP("web")
		client, _ := w.client()
		if _, err := client.UpdateFloatingIP(t.Context(), ip.ID, &tree.VIP{}, nil); err != nil {
			t.Fatal(err)
		}
		w.change("api", func(s *v1.Service) { s.Spec.Type = v1.ServiceTypeNodePort })
		w.change("api", func(s *v1.Service) {
			s.Spec.Type = v1.ServiceTypeLoadBalancer
			s.Spec.LoadBalancerClass = new("example.org/other")
		})
		w.through = beforeFirstRequest(http.MethodPut, ip.ID, func() {
			if got := len(w.balancer("web").Listeners); got != 1 {
				t.Errorf("the floating IP is attached in front of %d listeners, want 1", got)
			}
		})
		defer w.start().end()
		pass(2 * time.Minute)
		if got := w.cloud.FloatingIPs(); len(got) != 1 || got[0].PortID != ip.PortID {
			t.Errorf("got %+v, want %+v", got, ip)
		}
	})
}
