package advice

import (
	"slices"
	"testing"
	"testing/synctest"

	simulator "underlay/sandbox/openstack"
)

// The row "hypervisor down during a detachment" proves its order of steps only if the simulator needs that order.
func TestEvacuation_FailsWhileVolumeIsDetaching(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.stop()
		w.loseHypervisorWhileDetaching()
		w.run("openstack server evacuate " + w.first)
		if !slices.ContainsFunc(w.cloud.Servers(), func(s simulator.ServerState) bool { return s.ID == w.first && s.Status == "ERROR" }) {
			t.Errorf("got %+v, want the server in ERROR", w.cloud.Servers())
		}
	})
}
