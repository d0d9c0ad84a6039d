package app

import (
	"strings"
	"testing"

	simulator "underlay/sandbox/openstack"
)

// Without the right to read volumes all else is cleaned up, and it is said that
// nobody looked for them.
func TestCleanup_VolumesForbidden(t *testing.T) {
	w := newTenant(t, simulator.Options{})
	w.Service(w.AddStack("blue", "192.168.11.0/24", "10.244", 0), blue, "web")
	w.Volume("pvc-1", "prod")
	w.Restrict()
	if code, out := w.cleanup(); code != exitRemaining || !strings.Contains(out, blue.UID) || !strings.Contains(out, "could not be listed") {
		t.Errorf("the clusters: got exit code %d and\n%s", code, out)
	}
	if code, out := w.cleanup("--volume-cluster", "prod", "--delete-volumes", "--yes"); code != 1 || !strings.Contains(out, "list volumes") {
		t.Errorf("with --delete-volumes: got exit code %d and\n%s", code, out)
	}
	if code, out := w.cleanup("--cluster-id", blue.UID, "--yes"); code != 0 || !strings.Contains(out, "could not be listed") || len(w.BalancerNames()) != 0 {
		t.Errorf("got exit code %d, load balancers %v and\n%s", code, w.BalancerNames(), out)
	}
	if code, out := w.cleanup("--cluster-id", blue.UID, "--volume-cluster", "prod"); code != 1 || strings.Contains(out, "Nothing is left") {
		t.Errorf("with --volume-cluster: got exit code %d and\n%s", code, out)
	}
}
