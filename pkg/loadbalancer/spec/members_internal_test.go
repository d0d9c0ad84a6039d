package spec

import (
	"testing"

	discovery "k8s.io/api/discovery/v1"

	"underlay/pkg/loadbalancer/internal/subset"
)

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
	backends := drainLeavingBackends([]backend{
		{node: &node{state: nodeServing, notReady: true}}, {node: &node{state: nodeDraining}}, {node: &node{state: nodeDown}},
	})
	for i, want := range []subset.Role{subset.Serving, subset.Serving, subset.Drained} {
		if got := backends[i].role; got != want {
			t.Errorf("backend %d: got role %d, want %d", i, got, want)
		}
	}
}
