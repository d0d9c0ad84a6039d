package replace

import (
	"slices"
	"testing"

	"underlay/pkg/loadbalancer/tree"
)

// Between the deletion of a load balancer and the call that creates the next, Neutron could give its address to another.
func TestBuildLimiter_ProtectsFreedAddress(t *testing.T) {
	var woken []string
	l := newCreateLimiter(func(service string) { woken = append(woken, service) })
	kind := balancerKind{zone: "az1"}
	l.recordSuccess(kind)
	l.reserveFreedAddress("shop/web")
	if l.allow("shop/api", kind, nil, true) {
		t.Error("a load balancer at any address is allowed")
	}
	if !l.allow("shop/db", kind, nil, false) || !l.allow("shop/web", kind, nil, true) {
		t.Error("a load balancer that cannot take the address has to wait")
	}
	l.recordCreateCall("shop/web")
	if !slices.Equal(woken, []string{"shop/api"}) || !l.allow("shop/api", kind, nil, true) {
		t.Errorf("the wait does not end; woken: %v", woken)
	}
}

func TestReplacementKind_SubnetOfUnmovedVIP(t *testing.T) {
	old := &tree.Balancer{VIP: tree.VIP{PortID: "port", NetworkID: "network", SubnetID: "old"}}
	for name, c := range map[string]struct {
		vip  tree.VIP
		want string
	}{
		"same port":     {tree.VIP{PortID: "port"}, "old"},
		"other port":    {tree.VIP{PortID: "other"}, ""},
		"same network":  {tree.VIP{NetworkID: "network"}, "old"},
		"other network": {tree.VIP{NetworkID: "other"}, ""},
		"named subnet":  {tree.VIP{PortID: "port", SubnetID: "new"}, "new"},
	} {
		rs := replacementSpec{old: old, balancer: tree.Balancer{VIP: c.vip}}
		if got := rs.kind().subnet; got != c.want {
			t.Errorf("%s: got the subnet %q, want %q", name, got, c.want)
		}
	}
}
