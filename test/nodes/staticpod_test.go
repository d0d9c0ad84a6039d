//go:build linux

package nodes

import (
	"context"
	"strings"
	"testing"
	"time"

	"underlay/test/internal/lab"
)

// TestStaticPod runs the controller manager as a static pod of the control-plane
// node, from manifests/static-pod as shipped.
func TestStaticPod(t *testing.T) {
	needNodes(t)
	w := newLab(t, "static-pod")
	files, err := w.StaticPod(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	w.add(lab.MachineSpec{Name: "node-1", ControlPlane: true, StaticPod: true, Files: files}, lab.MachineSpec{Name: "node-2"}, lab.MachineSpec{Name: "node-3"})
	w.untilReady("node-1", "node-2", "node-3")
	w.deployWeb()
	pods := w.pods("node-1", "node-2", "node-3")
	w.step("pods reach each other by their own addresses", func(w *testLab) { w.reach(pods) })
	if t.Failed() {
		return // nothing below can hold
	}
	w.step("packets of the full MTU pass", func(w *testLab) { fullMTU(w, pods) })
	w.step("Services keep the source too", func(w *testLab) { throughServices(w, pods) })
	w.step("no overlay on any node", noOverlay)
	w.step("what is removed by hand comes back", func(w *testLab) { repairs(w, pods) })
	w.step("a node that is added later is reached", func(w *testLab) { joinAndLeave(w, pods) })
	w.step("without the controller manager paths stay", func(w *testLab) {
		w.stopStaticPod("node-1")
		w.reach(pods)
	})
	w.step("the path is the route", func(w *testLab) { routeIsThePath(w, pods) })
	w.step("the path is the address pair", func(w *testLab) { pairIsThePath(w, pods) })
}

// stopStaticPod takes the manifest away, which is how a static pod is stopped, and
// waits until its process has ended.
func (l *testLab) stopStaticPod(node string) {
	l.t.Helper()
	m := l.machine(node)
	if _, err := m.Exec(l.t.Context(), "mv", lab.StaticPodFile, "/root/"); err != nil {
		l.t.Fatal(err)
	}
	l.until(2*time.Minute, func(ctx context.Context) string {
		names, err := m.Exec(ctx, "sh", "-c", "cat /proc/[0-9]*/comm 2>/dev/null || true")
		if err != nil || strings.Contains(names, "openstack-cloud") {
			return "the controller manager still runs"
		}
		return ""
	})
}
