package loadbalancer_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"

	"underlay/pkg/loadbalancer/tree"
	simulator "underlay/sandbox/openstack"
)

// A floating IP is recognized under another --cluster-name.
func TestFloatingIP_OtherClusterName(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		ip := w.cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.cloud.External.ID, Description: "Floating IP for Kubernetes external service shop/web from cluster green [underlay_cluster_" + clusterUID + "]"})
		p := w.start()
		w.service("web", nil)
		w.settle(time.Minute)
		if got := w.get("web").Status.LoadBalancer.Ingress[0].IP; got != ip.Address {
			t.Errorf("got %s, want %s, which was made for the Service", got, ip.Address)
		}
		w.delete("web")
		w.settle(time.Minute)
		if got := w.cloud.FloatingIPs(); len(got) > 0 {
			t.Errorf("left: %+v", got)
		}
		p.end()
	})
}

// Tools that delete a cluster know its floating IPs and security groups by how their descriptions
// begin and end.
func TestFloatingIP_Description(t *testing.T) {
	life(t, 2, []string{"manage-security-groups=true"}, nil, func(t *testing.T, w *fixture, _ *process) {
		got := []string{w.cloud.FloatingIPs()[0].Description}
		for _, g := range w.groupsOfServices() {
			got = append(got, g.Description)
		}
		want := []string{
			"Floating IP for Kubernetes external service shop/web [" + ownTag + "] from cluster " + clusterName,
			"Security Group for shop/web [" + ownTag + "] Service LoadBalancer in cluster " + clusterName,
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
	})
}

// What release 0.1.0 described in other words is used, left as it is, and deleted with the Service.
func TestFloatingIP_Format1Description(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2, configured("manage-security-groups=true"))
		end := "Kubernetes external service shop/web from cluster " + clusterName + " [" + ownTag + "]"
		w.cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.cloud.External.ID, Description: "Floating IP for " + end})
		client, _ := w.client()
		if _, err := client.CreateSecurityGroup(t.Context(), "lb-sg-5d8c5c1e-8f1e-4a39-9a56-000000000001-shop-web", "Security group for "+end, false); err != nil {
			t.Fatal(err)
		}
		p := w.start()
		defer p.end()
		w.service("web", nil)
		w.settle(5 * time.Minute)
		pass(15 * time.Minute)
		addresses, groups := w.cloud.FloatingIPs(), w.groupsOfServices()
		if len(addresses) != 1 || addresses[0].PortID != w.balancer("web").VIPPortID || addresses[0].Description != "Floating IP for "+end {
			t.Errorf("got floating IPs %+v", addresses)
		}
		if len(groups) != 1 || groups[0].Description != "Security group for "+end {
			t.Errorf("got security groups %+v", groups)
		}
		w.delete("web")
		w.settle(5 * time.Minute)
		if left := len(w.cloud.FloatingIPs()) + len(w.groupsOfServices()); left > 0 {
			t.Errorf("%d floating IPs and groups are left", left)
		}
	})
}

// groupsOfServices are the security groups that Services got.
func (f *fixture) groupsOfServices() []simulator.SecurityGroupState {
	return slices.DeleteFunc(f.cloud.SecurityGroups(), func(g simulator.SecurityGroupState) bool { return !strings.HasPrefix(g.Name, "lb-sg-") })
}

// Somebody puts another floating IP in the place of the Service's own, which is not released: it may be lost forever,
// and somebody may still ask for it.
func TestFloatingIP_SwappedManually(t *testing.T) {
	for name, touched := range map[string]bool{"seen by the resync": false, "seen when the Service changes": true} {
		t.Run(name, func(t *testing.T) {
			life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
				client, _ := w.client()
				port, old := w.balancer("web").VIPPortID, w.cloud.FloatingIPs()[0]
				another := w.cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.cloud.External.ID, Description: "mine"})
				for _, step := range []struct{ id, port string }{{old.ID, ""}, {another.ID, port}} {
					if _, err := client.UpdateFloatingIP(t.Context(), step.id, &tree.VIP{PortID: step.port}, nil); err != nil {
						t.Fatal(err)
					}
				}
				if touched {
					w.change("web", touch)
				}
				for _, after := range []time.Duration{7 * time.Minute, 20 * time.Minute} {
					pass(after)
					if got := w.get("web").Status.LoadBalancer.Ingress[0].IP; got != another.Address {
						t.Errorf("the Service shows %s, want %s", got, another.Address)
					}
					if got := w.cloud.FloatingIPs(); len(got) != 2 {
						t.Errorf("got %+v, want both", got)
					}
				}
			})
		})
	}
}

// TestFloatingIP_OtherExternalNetwork: Neutron puts it on the VIP only where the VIP's
// router leads to its network. Until then the Service keeps the address that it has.
func TestFloatingIP_OtherExternalNetwork(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
		before := w.get("web").Status.LoadBalancer.Ingress[0].IP
		other := w.cloud.AddNetwork(simulator.NetworkSpec{Name: "other", External: true, Subnets: []string{"198.51.100.0/24"}})
		far := w.cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: other.ID, Description: "mine"})
		w.change("web", func(s *v1.Service) { s.Spec.LoadBalancerIP = far.Address })
		for range 60 {
			pass(10 * time.Second)
			if !slices.ContainsFunc(w.cloud.FloatingIPs(), func(f simulator.FloatingIPState) bool { return f.Address == before && f.PortID != "" }) {
				t.Fatalf("%s was taken off for an address that cannot be: %+v", before, w.cloud.FloatingIPs())
			}
		}
		w.change("web", func(s *v1.Service) { s.Spec.LoadBalancerIP = "" })
		pass(10 * time.Minute)
		if flaw := w.flaw("web"); flaw != "" {
			t.Error(flaw)
		}
	})
}
