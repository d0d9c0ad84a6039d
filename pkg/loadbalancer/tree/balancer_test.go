package tree_test

import (
	"testing"

	"underlay/pkg/loadbalancer/tree"
)

// A floating IP stands for an IPv4 address, which need not be the first one.
func TestPublic_IPv4(t *testing.T) {
	four, six := tree.VIP{Address: "10.0.0.9"}, tree.VIP{Address: "fd00::9", PortID: "first"}
	own := tree.VIP{Address: "10.0.0.9", PortID: "second"}
	for name, tt := range map[string]struct {
		balancer      tree.Balancer
		address, port string
	}{
		"one port for both addresses":    {tree.Balancer{VIP: six, AdditionalVIPs: []tree.VIP{four}}, "10.0.0.9", "first"},
		"a port for each address":        {tree.Balancer{VIP: six, AdditionalVIPs: []tree.VIP{own}}, "10.0.0.9", "second"},
		"IPv6 alone, which has no other": {tree.Balancer{VIP: six}, "fd00::9", "first"},
	} {
		if got := tt.balancer.Public(); got.Address != tt.address || got.PortID != tt.port {
			t.Errorf("%s: got %+v, want %s on port %s", name, got, tt.address, tt.port)
		}
	}
}

// Before 2.25 the provider ovn ignores the listeners of a load balancer that is created with them.
func TestTreeCreate_NeedsNewOVN(t *testing.T) {
	for _, tt := range []struct {
		provider string
		minor    int
		want     bool
	}{{"amphora", 0, true}, {tree.OVN, 24, false}, {tree.OVN, 25, true}} {
		if got := (tree.Capabilities{Version: tree.Version{Major: 2, Minor: tt.minor}, Provider: tt.provider}).Has(tree.FullyPopulatedCreate); got != tt.want {
			t.Errorf("%s at 2.%d: got %v, want %v", tt.provider, tt.minor, got, tt.want)
		}
	}
}

func TestBehind_NeedsPortAndAddress(t *testing.T) {
	b := tree.Balancer{VIP: tree.VIP{Address: "10.0.0.9", PortID: "vip"}}
	for name, tt := range map[string]struct {
		ip   tree.FloatingIP
		want bool
	}{
		"attached to the VIP":         {tree.FloatingIP{PortID: "vip", FixedIP: "10.0.0.9"}, true},
		"the fixed IP is unknown":     {tree.FloatingIP{PortID: "vip"}, true},
		"another address of the port": {tree.FloatingIP{PortID: "vip", FixedIP: "10.0.0.10"}, false},
		"another port":                {tree.FloatingIP{PortID: "other", FixedIP: "10.0.0.9"}, false},
	} {
		if got := b.Behind(tt.ip); got != tt.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
	if new(tree.Balancer).Behind(tree.FloatingIP{}) {
		t.Error("a load balancer without a port is behind a detached floating IP")
	}
}

func TestWeights_NotWithOVNOrThirdParties(t *testing.T) {
	for provider, want := range map[string]bool{"": true, "amphora": true, "amphorav2": true, "octavia": true, tree.OVN: false, "a10": false} {
		if got := (tree.Capabilities{Version: tree.Version{Major: 2, Minor: 27}, Provider: provider}).Has(tree.Weights); got != want {
			t.Errorf("%q: got %t", provider, got)
		}
	}
}
