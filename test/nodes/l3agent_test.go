//go:build linux

package nodes

import (
	"context"
	"fmt"
	"testing"
	"time"

	"underlay/internal/testing/skip"
	"underlay/test/internal/hosts"
	"underlay/test/internal/lab"
)

func needAgents(t *testing.T) {
	t.Helper()
	needNodes(t)
	if !built.OnAgents() || skip.Meant("l3agent") {
		skip.Missing(t, "l3agent", "needs an OpenStack with Neutron's own agents; `make test-l3agent` starts one")
	}
}

// TestNodesOnL3Agent plugs the nodes into two hosts with Neutron's own agents. The router is a
// distributed one, which translates no pod's address: the way out is the masquerading of
// manifests/node. test/openstack/l3agent has all kinds of routers.
func TestNodesOnL3Agent(t *testing.T) {
	needAgents(t)
	options := built
	options.Name, options.Router = "l3agent", hosts.Distributed
	w := startLab(t, options)
	files, err := w.StaticPod(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	names := []string{"node-1", "node-2", "node-3"}
	w.add(lab.MachineSpec{Name: "node-1", ControlPlane: true, StaticPod: true, Files: files}, lab.MachineSpec{Name: "node-2"}, lab.MachineSpec{Name: "node-3"})
	w.untilReady(names...)
	w.deployWeb()
	pods := w.pods(names...)
	w.step("pods reach each other by their own addresses", func(w *testLab) { w.reach(pods) })
	if t.Failed() {
		return // nothing below can hold
	}
	w.step("packets of the full MTU pass", func(w *testLab) { fullMTU(w, pods) })
	w.step("Services keep the source too", func(w *testLab) { throughServices(w, pods) })
	w.step("pods reach the outside by the router's address", func(w *testLab) { toOutside(w, pods) })
	w.step("the way out is the router's SNAT", func(w *testLab) { withoutSNAT(w, pods) })
	w.step("without the controller manager paths stay", func(w *testLab) {
		w.stopStaticPod("node-1")
		w.reach(pods)
	})
	w.step("the path is the route", func(w *testLab) { routeIsThePath(w, pods) })
	w.step("the path is the address pair", func(w *testLab) { pairIsThePath(w, pods) })
}

// withoutSNAT: the outside answers no pod while the operator has turned SNAT off.
func withoutSNAT(w *testLab, pods []pod) {
	set := func(on bool) {
		if err := w.Hosts.SetSNAT(w.t.Context(), w.Network.RouterID, on); err != nil {
			w.t.Fatal(err)
		}
	}
	stop, err := w.ServeOutside(w.t.Context())
	if err != nil {
		w.t.Fatal(err)
	}
	defer stop()
	until := func(answered bool) {
		w.until(2*time.Minute, func(ctx context.Context) string {
			out, err := w.probe(ctx, pods[0], "get", fmt.Sprintf("http://%s:%d/", w.OutsideAddress().Addr(), pagePort))
			if (err == nil) != answered || ctx.Err() != nil {
				return fmt.Sprintf("got %q (%v), want an answer: %t", out, err, answered)
			}
			return ""
		})
	}
	until(true)
	set(false)
	until(false)
	w.works(pods[0], pods[1]) // so it is not the probe that fails
	set(true)
	until(true)
}
