package members

import (
	"net/netip"
	"testing"

	discovery "k8s.io/api/discovery/v1"

	"underlay/pkg/loadbalancer/internal/subset"
	"underlay/pkg/loadbalancer/spec/internal/nodes"
)

func TestClusterAddressMatcher(t *testing.T) {
	matches := clusterAddressMatcher(nil, []netip.Prefix{netip.MustParsePrefix("fd00:244::/56")})
	for address, want := range map[string]bool{"fd00:244::5": true, "fd00:244::5%eth0": false, "fd00:245::5": false} {
		if got := matches(address); got != want {
			t.Errorf("%s: got %t, want %t", address, got, want)
		}
	}
}

func TestNewPod_NotReadyServesOnlyWhileTerminating(t *testing.T) {
	for _, terminating := range []bool{false, true} {
		conditions := discovery.EndpointConditions{Ready: new(false), Serving: new(true), Terminating: &terminating}
		if _, got := newPod(&discovery.Endpoint{Addresses: []string{"10.244.0.5"}, Conditions: conditions}, 80); got != terminating {
			t.Errorf("terminating %t: got serves: %t", terminating, got)
		}
	}
}

// A node remains Ready for a while after its server has stopped.
func TestDrainLeavingBackends_FallbackSkipsStoppedNode(t *testing.T) {
	backends := drainLeavingBackends([]Backend{
		{Node: &nodes.Node{State: nodes.Serving, NotReady: true}}, {Node: &nodes.Node{State: nodes.Leaving}}, {Node: &nodes.Node{State: nodes.Stopped}},
	})
	for i, want := range []subset.Role{subset.Serving, subset.Serving, subset.Drained} {
		if got := backends[i].Role; got != want {
			t.Errorf("backend %d: got role %d, want %d", i, got, want)
		}
	}
}
