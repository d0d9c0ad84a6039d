package loadbalancer

import (
	"testing"

	"underlay/pkg/loadbalancer/tree"
)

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
