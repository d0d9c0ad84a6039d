//go:build linux

package nodes

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"underlay/test/internal/flannel"
	"underlay/test/internal/kuberouter"
)

// TestDirectRouting has flannel route between the nodes without a tunnel, as Cilium and Calico can:
// Neutron's ports drop the pods' packets until the controller manager allows them, by the commands
// of docs/how-to/use-native-routing.md.
func TestDirectRouting(t *testing.T) {
	needNodes(t)
	w := newLab(t, "direct")
	names := []string{"node-1", "node-2"}
	w.startOnFlannel(flannel.HostGateway, names, kuberouter.Archive(built.Dir))
	w.deployWeb()
	pods := w.pods(names...)
	w.broken(pods[0], pods[1])
	w.log("ports drop the pods' packets")

	conf, _, _ := strings.Cut(w.Account.CloudConf(""), "[Route]")
	w.replaceCloudConf(conf + "[Route]\naddress-pairs-only=true\n")
	w.untilPaired(names...)
	w.reach(pods)
	w.log("pods reach each other")
	w.step("packets of the full MTU pass", func(w *testLab) { fullMTU(w, pods) })
	w.step("no tunnel on any node", func(w *testLab) {
		for _, name := range names {
			if out, err := w.machine(name).Exec(w.t.Context(), "ip", "link"); err != nil || strings.Contains(out, flannel.Device) {
				w.t.Errorf("%s has a tunnel (%v): %s", name, err, out)
			}
		}
	})
	w.step("the router has no route", func(w *testLab) {
		if routes, err := w.Cloud.Routes(w.t.Context(), w.Network.RouterID); err != nil || len(routes) > 0 {
			w.t.Error(fmt.Errorf("routes %v: %w", routes, err))
		}
	})
	w.step("address pairs that are removed come back", func(w *testLab) {
		if err := w.Cloud.SetPairs(w.t.Context(), w.machine(names[0]).Port.ID, nil); err != nil {
			w.t.Fatal(err)
		}
		w.untilPaired(names...)
		w.reach(pods)
	})
	w.step("a NetworkPolicy tells the pods of another node apart", func(w *testLab) { networkPolicy(w, pods[0], pods[1]) })
}

// TestFlannel_OnRoutes runs flannel with the settings of docs/how-to/keep-your-cni-plugin.md.
func TestFlannel_OnRoutes(t *testing.T) {
	needNodes(t)
	w := newLab(t, "alloc")
	manifest, err := flannel.Manifest(flannel.Alloc)
	w.must(err)
	if args := w.guideCode("flannel", "yaml")[0]; !strings.Contains(string(manifest), args) {
		t.Fatalf("the manifest lacks the guide's %s", args)
	}
	names := []string{"node-1", "node-2"}
	w.startOnFlannel(flannel.Alloc, names)
	w.replaceCloudConf(w.CloudConf())
	w.untilRouted(names...)
	w.deployWeb()
	pods := w.pods(names...)
	w.reach(pods)
	w.step("packets of the full MTU pass", func(w *testLab) { fullMTU(w, pods) })
	w.step("pods reach a Service", func(w *testLab) { throughServices(w, pods) })
	w.step("the condition is Underlay's", conditionOfRoutes)
}

// replaceCloudConf restarts the controller manager's DaemonSet with another cloud.conf.
func (l *testLab) replaceCloudConf(conf string) {
	l.t.Helper()
	file := filepath.Join(l.t.TempDir(), "cloud.conf")
	l.must(os.WriteFile(file, []byte(conf), 0o600))
	l.kubectl("-n", "kube-system", "delete", "secret", "cloud-config")
	l.kubectl("-n", "kube-system", "create", "secret", "generic", "cloud-config", "--from-file=cloud.conf="+file)
	l.kubectl("-n", "kube-system", "rollout", "restart", "daemonset/openstack-cloud-controller-manager")
}

const onlyFriends = `apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: only-friends}
spec:
  podSelector: {matchLabels: {app: web}}
  ingress:
    - from: [{podSelector: {matchLabels: {app: friend}}}]
`

// networkPolicy runs kube-router beside flannel. It can admit one pod of a node and refuse another
// only because their packets arrive with their own addresses.
func networkPolicy(w *testLab, stranger, server pod) {
	w.apply(kuberouter.Manifest)
	w.kubectl("-n", "kube-system", "rollout", "status", "daemonset/kube-router", "--timeout=120s")
	enforcesPolicy(w, stranger, server)
}

func enforcesPolicy(w *testLab, stranger, server pod) {
	friend := w.addPod("friend", "friend", stranger.Node)
	w.works(stranger, server)
	w.apply(onlyFriends)
	w.broken(stranger, server)
	w.works(friend, server)
	w.kubectl("delete", "networkpolicy", "only-friends")
	w.works(stranger, server)
}
