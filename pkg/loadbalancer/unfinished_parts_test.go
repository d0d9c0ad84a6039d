package loadbalancer_test

import (
	"testing"
	"time"

	simulator "underlay/sandbox/openstack"
)

// pendingParts counts what Octavia is still at work on in a load balancer.
func pendingParts(b simulator.LoadBalancerState) int {
	pending := map[bool]int{}
	for _, l := range b.Listeners {
		pending[l.ProvisioningStatus != "ACTIVE"]++
	}
	for _, p := range b.Pools {
		for _, m := range p.Members {
			pending[m.ProvisioningStatus != "ACTIVE"]++
		}
	}
	return pending[true]
}

// The provider ovn omits a floating IP from ports that it creates later, so all parts have to exist first.
func TestFloatingIP_AfterOVNParts(t *testing.T) {
	for _, recreated := range []bool{false, true} {
		inBubble(t, func(t *testing.T) {
			w := newFixture(t, 2, configured("lb-provider=ovn"))
			p := w.start()
			w.service("web", nil, tcp(80), udp(53))
			if recreated {
				w.settle(5 * time.Minute)
				w.cloud.DeleteLoadBalancer(w.balancer("web").ID)
				w.change("web", touch)
			}
			reached := func() bool {
				all, ips := w.cloud.LoadBalancers(), w.cloud.FloatingIPs()
				return len(all) == 1 && len(ips) == 1 && ips[0].PortID == all[0].VIPPortID
			}
			early := false
			for range 120 {
				pass(time.Second)
				early = early || len(w.cloud.LoadBalancers()) == 1 && w.cloud.LoadBalancers()[0].ProvisioningStatus == "ACTIVE" && pendingParts(w.cloud.LoadBalancers()[0]) > 0
				if reached() {
					break
				}
			}
			if !reached() || !early {
				t.Fatalf("recreated %v: the floating IP came: %v; the load balancer was ACTIVE before its parts: %v", recreated, reached(), early)
			}
			if pending := pendingParts(w.balancer("web")); pending > 0 {
				t.Errorf("recreated %v: %d parts were pending when the floating IP came", recreated, pending)
			}
			w.settle(5 * time.Minute)
			p.end()
		})
	}
}
