package spec_test

import (
	"testing"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

func TestStaysPrivate_AdoptedPreferringIPv6(t *testing.T) {
	const adopted = `{"adopted":"lb"}`
	for name, c := range map[string]struct {
		family          v1.IPFamily
		settings, shown string
		want            bool
	}{
		"shows its VIP":         {v1.IPv6Protocol, adopted, "10.0.0.9", true},
		"had a floating IP":     {v1.IPv6Protocol, adopted, "203.0.113.9", false},
		"prefers IPv4":          {v1.IPv4Protocol, adopted, "10.0.0.9", false},
		"was created, not kept": {v1.IPv6Protocol, "{}", "10.0.0.9", false},
	} {
		s := web()
		s.Spec.IPFamilies = []v1.IPFamily{c.family}
		s.Annotations[spec.LoadBalancerSettings] = c.settings
		s.Status.LoadBalancer.Ingress = []v1.LoadBalancerIngress{{IP: c.shown}}
		intent, _ := spec.Read(input(s))
		actual := tree.Actual{Owned: true, Balancer: &tree.Balancer{ID: "lb", VIP: tree.VIP{Address: "10.0.0.9", PortID: "vip"}}}
		if got := intent.StaysPrivate(actual); (got != nil) != c.want {
			t.Errorf("%s: got %v, want a notice: %t", name, got, c.want)
		}
	}
}

func TestAddress_KnownOfSeveral(t *testing.T) {
	intent, _ := spec.Read(input(web()))
	actual := tree.Actual{
		Balancer:    &tree.Balancer{VIP: tree.VIP{Address: "10.0.0.9", PortID: "vip"}},
		FloatingIPs: []tree.FloatingIP{{Address: "198.51.100.9", PortID: "vip"}, {Address: "203.0.113.9", PortID: "vip"}},
	}
	if got := intent.Address(tree.Desired{KnownAddress: "203.0.113.9"}, actual); got != "203.0.113.9" {
		t.Errorf("got %s, want the address that the Service shows", got)
	}
}
