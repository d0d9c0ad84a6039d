//go:build linux

package nodes

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"underlay/test/internal/guide"
	"underlay/test/internal/lab"
)

const maintenanceGuide = "docs/how-to/maintain-nodes.md"

// TestMaintenance follows the guide to reboot one node and to replace another, while clients send requests to a Service
// without a health monitor.
func TestMaintenance(t *testing.T) {
	needNodes(t)
	options := built.Simulated()
	options.Name, options.Balancers = "maintenance", true
	w := startLab(t, options)
	files, err := w.StaticPod(t.Context())
	w.must(err)
	w.add(lab.MachineSpec{Name: "node-1", ControlPlane: true, StaticPod: true, Files: files}, lab.MachineSpec{Name: "node-2"}, lab.MachineSpec{Name: "node-3"})
	w.untilReady("node-1", "node-2", "node-3")
	w.apply(fmt.Sprintf(`apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: NotIn, values: [node-1]}]}]
      containers: [{name: web, image: %[1]s, args: [serve], readinessProbe: {tcpSocket: {port: %[2]d}, periodSeconds: 1}}]
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {type: LoadBalancer, selector: {app: web}, ports: [{port: 80, targetPort: %[2]d}]}`, lab.ProbeRef, pagePort))
	w.runMaintenance(w.maintenanceBlocks("Before you begin")[0])
	w.replaced("web")
	page, drain := pageAt(w.address("web")), w.maintenanceBlocks("Drain the node")[0]

	w.step("reboot", func(w *testLab) {
		node := w.webNode()
		blocks := w.maintenanceBlocks("Patch and reboot the node")
		w.wantNoLoss(page, func() {
			bootID := w.runMaintenance("NODE="+node, drain, blocks[0], `echo; echo "$BOOT_ID"`)
			w.must(w.machine(node).PowerOff())
			w.sideBySide(func(w *testLab) {
				time.Sleep(20 * time.Second) // the Node is still Ready when the server starts
				w.must(w.PowerOn(w.t.Context(), w.machine(node)))
			}, func(w *testLab) {
				w.runMaintenance("NODE="+node, "BOOT_ID="+bootID, blocks[1])
			})
			w.untilServes(w.machine(node).Address, true)
		})
	})
	w.step("replace", func(w *testLab) {
		old := w.machine(w.webNode())
		blocks := w.maintenanceBlocks("Replace the node")
		w.wantNoLoss(page, func() {
			w.add(lab.MachineSpec{Name: "node-4"})
			w.runMaintenance("NODE="+old.Name, "NEW_NODE=node-4", blocks[0], drain)
			w.must(w.Remove(w.t.Context(), old))
			w.runMaintenance("NODE="+old.Name, blocks[1])
			w.untilServes(w.machine("node-4").Address, true)
			w.untilServes(old.Address, false)
		})
	})
	w.step("without the drain, requests fail", func(w *testLab) {
		failed, all, _ := w.underLoad(page, func() {
			w.must(w.machine("node-4").PowerOff())
			time.Sleep(10 * time.Second)
		})
		if len(failed) == 0 {
			w.t.Errorf("none of %d requests failed, so the clients would not notice a loss", all)
		}
		w.log(fmt.Sprintf("%d of %d requests failed", len(failed), all))
	})
}

func (l *testLab) maintenanceBlocks(heading string) []string {
	l.t.Helper()
	return guide.Code(l.t, filepath.Join(built.Root, maintenanceGuide), heading, "sh")
}

// runMaintenance runs commands in one shell, and returns the last line of their output. The CLI gets a copy of cloud.conf,
// because it cannot read that of a static pod.
func (l *testLab) runMaintenance(commands ...string) string {
	l.t.Helper()
	conf, err := l.machine("node-1").Exec(l.t.Context(), "cat", "/etc/kubernetes/openstack-cloud-controller-manager/cloud.conf")
	l.must(err)
	prelude := fmt.Sprintf("cat >cloud.conf <<'EOF'\n%s\nEOF\nunderlay() { '%s' \"$@\" --cloud-config cloud.conf; }\n", conf, built.Tool())
	out := strings.TrimSpace(l.runKubectl(prelude+strings.Join(commands, "\n"), nil))
	l.log(out)
	return out[strings.LastIndex(out, "\n")+1:]
}

// webNode returns a node that runs a pod of the Deployment web.
func (l *testLab) webNode() string {
	l.t.Helper()
	return l.kubectl("get", "pods", "-l", "app=web", "-o", "jsonpath={.items[0].spec.nodeName}")
}

// untilServes waits until an address is, or is not, a member that gets new connections.
func (l *testLab) untilServes(address string, want bool) {
	l.t.Helper()
	l.until(balancerTime, func(ctx context.Context) string {
		if members, err := l.members(ctx); err != nil || slices.Contains(members, address) != want {
			return fmt.Sprintf("got the members %v (%v), want %s among them: %t", members, err, address, want)
		}
		return ""
	})
}
