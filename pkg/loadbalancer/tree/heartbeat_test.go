package tree_test

import (
	"testing"

	"underlay/pkg/loadbalancer/tree"
)

func TestHeartbeatCapacity_ShrinksWithListeners(t *testing.T) {
	for listeners, want := range map[int]int{1: 2708, 100: 2279, 626: 0, 627: -4} {
		if got := tree.HeartbeatCapacity(listeners); got != want {
			t.Errorf("%d listeners: got %d members, want %d", listeners, got, want)
		}
	}
}

func TestMayFitHeartbeat_Boundary(t *testing.T) {
	for listeners, most := range map[int]int{1: 2923, 100: 2616} {
		if !tree.MayFitHeartbeat(listeners, most) || tree.MayFitHeartbeat(listeners, most+1) {
			t.Errorf("%d listeners: want that %d members may fit, and no more", listeners, most)
		}
	}
}
