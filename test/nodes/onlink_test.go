//go:build linux

package nodes

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"underlay/cli/verify"
	"underlay/internal/testing/skip"
	"underlay/test/internal/lab"
	"underlay/test/internal/onlink"
)

// TestOnLink_OVNKubelets moves a cluster from routes on the router to on-link routes, in the order of
// docs/how-to/run-without-a-cni-plugin.md#on-link-routes.
func TestOnLink_OVNKubelets(t *testing.T) {
	needNodes(t)
	if !built.OnOVN() || skip.Meant("ovn") {
		skip.Missing(t, "ovn", "needs an OpenStack with OVN; `make test-onlink` starts one")
	}
	options := built
	options.Name = "onlink"
	options.Balancers = true
	w := startVerified(t, options)
	w.setPodMTU(1442, verifiedNodes...)
	w.deployWeb()
	pods := w.pods(verifiedNodes...)
	for _, m := range w.Machines() {
		w.must(m.RouteOnLink(t.Context()))
		w.reach(pods)
	}
	leaveRouter(w)
	w.reach(pods)
	w.step("a Service leads to the pods of all nodes", func(w *testLab) { throughServices(w, pods) })
	w.step("verify passes, with a load balancer", func(w *testLab) { w.wantPassed("--egress", w.outside(), "--load-balancer") })
	w.step("explain names the mode", func(w *testLab) {
		run := w.startTool("explain", "--timeout=1m", "node", "node-2")
		if w.waitTool(run) != 0 || !strings.Contains(run.stdout.String(), "on-link") {
			w.t.Error("want on-link routes, and no fault")
		}
	})
	w.step("a node without its routes", func(w *testLab) {
		w.must(onSecondNode(w, "ip route flush root "+lab.ClusterCIDR.String()+" dev eth0"))
		w.must(runOnLinkFix(w, w.wantCause(verify.OnLinkRoutesMissing, []string{"node-2"})))
		w.reach(pods)
	})
	w.step("strictARP", func(w *testLab) { strictARP(w, pods) })
}

func leaveRouter(w *testLab) {
	w.kubectl("-n", "kube-system", "delete", "secret", "cloud-config")
	w.deployDaemonSet(strings.Replace(w.CloudConf(), "[Route]\n", "[Route]\n"+onlink.Keys, 1))
	w.kubectl("-n", "kube-system", "rollout", "restart", "daemonset/openstack-cloud-controller-manager")
	w.until(3*time.Minute, func(ctx context.Context) string {
		routes, err := w.Cloud.Routes(ctx, w.Network.RouterID)
		if err != nil || len(routes) > 0 {
			return fmt.Sprintf("the router has %v (%v)", routes, err)
		}
		return ""
	})
	w.log("the router has no route")
}

func onSecondNode(w *testLab, script string) error {
	_, err := w.machine("node-2").Exec(w.t.Context(), "sh", "-ec", script)
	return err
}

func runOnLinkFix(w *testLab, found verify.Finding) error {
	const login = "ssh node-2 sudo "
	return onSecondNode(w, strings.TrimPrefix(w.fixLines(found, login+"sh "), login))
}

// strictARP sets what that option of kube-proxy sets. The fix runs the node's script, which prints the remedy.
func strictARP(w *testLab, pods []pod) {
	w.must(onSecondNode(w, "sysctl -w net.ipv4.conf.all.arp_ignore=1 net.ipv4.conf.all.arp_announce=2"))
	for _, m := range w.Machines() {
		_, err := m.Exec(w.t.Context(), "ip", "neighbor", "flush", "dev", "eth0")
		w.must(err)
	}
	err := runOnLinkFix(w, w.wantCause(verify.OnLinkUnreachable, []string{"node-2"}))
	_, remedy, found := strings.Cut(fmt.Sprint(err), "then run: ")
	if !found {
		w.t.Fatalf("got %v, want a remedy for arp_ignore", err)
	}
	w.must(onSecondNode(w, remedy))
	w.reach(pods)
}
