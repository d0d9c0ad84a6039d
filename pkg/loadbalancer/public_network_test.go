package loadbalancer_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/skip"
	"underlay/pkg/loadbalancer/spec"
	simulator "underlay/sandbox/openstack"
)

// The only node is on a network that the provider shares, and that is not external.
func TestSharedNetwork_PublicAddresses(t *testing.T) {
	skip.Slow(t)
	const public, direct = "198.51.100.0/24", "198.51.100."
	provider := strings.Repeat("f", 32)
	for name, c := range map[string]struct {
		cidr                          string
		router, noQuota, namesNetwork bool
		change                        func(*v1.Service)
		address, warning              string
	}{
		"public":                       {cidr: public, address: direct},
		"no quota for floating IPs":    {cidr: public, noQuota: true, address: direct},
		"with floating-network-id":     {cidr: public, namesNetwork: true, address: direct},
		"static address":               {cidr: public, change: func(s *v1.Service) { s.Spec.LoadBalancerIP = direct + "77" }, address: direct + "77"},
		"internal":                     {cidr: public, change: internal, address: direct, warning: "OnExternalNetwork"},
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
				if c.noQuota {
					w.cloud.SetQuota("", "floatingip", 0)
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
