package tree_test

import (
	"slices"
	"testing"

	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/tree"
)

func TestBalancer_Unsettled(t *testing.T) {
	b := tree.Balancer{
		Listeners: []tree.Listener{
			{ID: "prometheus", Port: 70, Provisioning: tree.PendingCreate},
			{ID: "good", Port: 80, Provisioning: tree.Active, Pool: &tree.Pool{
				ID: "default", Provisioning: tree.Active, Monitor: &tree.Monitor{ID: "monitor", Provisioning: tree.PendingUpdate},
				Members: []tree.Member{{ID: "offline", Provisioning: tree.Active, Operating: tree.Unhealthy}, {ID: "failed", Provisioning: tree.Failed}},
			}},
		},
		Pools: []tree.Pool{{ID: "idle", Provisioning: tree.PendingDelete}},
	}
	want := []tree.Part{
		{ID: "prometheus", Provisioning: tree.PendingCreate}, {ID: "monitor", Provisioning: tree.PendingUpdate},
		{IsMember: true, ID: "failed", Provisioning: tree.Failed}, {ID: "idle", Provisioning: tree.PendingDelete},
	}
	if got := b.Unsettled(); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if l := b.Listener(tree.Key{Transport: tree.TCP, Port: 80}); l != &b.Listeners[1] || b.Listener(tree.Key{Transport: tree.UDP, Port: 80}) != nil {
		t.Errorf("at TCP/80 is %v; want the second listener, and none at UDP/80", l)
	}
}

func TestBalancer_Serves(t *testing.T) {
	for status, want := range map[tree.Operating]bool{tree.Online: true, tree.Degraded: true, tree.NoMonitor: true, tree.Offline: false, tree.Unhealthy: false} {
		if b := (tree.Balancer{Provisioning: tree.Failed, Operating: status}); b.Serves() != want {
			t.Errorf("%s: want %t", status, want)
		}
	}
}

func TestBalancer_HasVIP(t *testing.T) {
	b := tree.Balancer{VIP: tree.VIP{Address: "10.0.0.9"}, AdditionalVIPs: []tree.VIP{{Address: "fd00::9"}, {}}}
	for address, want := range map[string]bool{"10.0.0.9": true, "fd00::9": true, "10.0.0.90": false, "": false} {
		if b.HasVIP(address) != want {
			t.Errorf("%q: want %t", address, want)
		}
	}
}

func TestSubnet_Contains(t *testing.T) {
	s := neutron.Subnet{CIDR: "10.0.0.0/24"}
	for address, want := range map[string]bool{"10.0.0.9": true, "::ffff:10.0.0.9": true, "10.0.1.9": false, "node": false} {
		if s.Contains(address) != want {
			t.Errorf("%q: want %t", address, want)
		}
	}
}

func TestBalancer_ServesInErrorIfMemberIsDown(t *testing.T) {
	for status, want := range map[tree.Operating]bool{tree.Unhealthy: true, tree.Online: false, tree.Offline: false} {
		b := tree.Balancer{Operating: tree.Unhealthy, Pools: []tree.Pool{{Members: []tree.Member{{Operating: tree.Online}, {Operating: status}}}}}
		if b.Serves() != want {
			t.Errorf("a member is %s: want %t", status, want)
		}
	}
}

func TestBalancer_HasFailedParts(t *testing.T) {
	for status, want := range map[tree.Provisioning]bool{tree.Failed: true, tree.PendingUpdate: false, tree.Active: false} {
		b := tree.Balancer{Provisioning: tree.Failed, Pools: []tree.Pool{{Members: []tree.Member{{Provisioning: status}}}}}
		if b.HasFailedParts() != want {
			t.Errorf("a member is %s: want %t", status, want)
		}
	}
}
