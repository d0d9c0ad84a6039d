//go:build linux

package nodes

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	kube "underlay/sandbox/kubernetes"
	"underlay/test/internal/lab"
	"underlay/test/internal/machine"
)

const (
	renderedCNIFile = "/etc/cni/net.d/10-containerd-net.conflist"
	leaseFolder     = "/var/lib/cni/networks/pods/"
	restartKubelet  = "systemctl stop kubelet; systemctl start kubelet"
)

// TestRegisterAgain restarts kubelets with and without their Node and the API server. node-2 has the files of
// manifests/node. node-3 lacks pods-cidr.service, as nodes of releases up to 0.5 do.
func TestRegisterAgain(t *testing.T) {
	needNodes(t)
	w := newLab(t, "register")
	files, err := w.StaticPod(t.Context())
	w.must(err)
	emptyDropIn := machine.File{Path: machine.UnitFolder + "kubelet.service.d/20-cloud-provider.conf", Mode: 0o644}
	w.add(lab.MachineSpec{Name: "node-1", ControlPlane: true, StaticPod: true, Files: files},
		lab.MachineSpec{Name: "node-2", Files: []machine.File{machine.Systemctl}},
		lab.MachineSpec{Name: "node-3", Files: []machine.File{machine.Systemctl, emptyDropIn}})
	w.untilReady("node-1", "node-2", "node-3")
	w.deployWeb()
	w.reach(w.pods("node-1", "node-2", "node-3"))

	w.step("a kubelet restart changes nothing", func(w *testLab) {
		w.undisturbed("node-2", func() { w.onNode("node-2", restartKubelet) })
	})
	w.step("new pods are reached after the node registers again", func(w *testLab) {
		survivor := w.pods("node-2")[0]
		w.kubectl("delete", "node", "node-2")
		w.onNode("node-2", restartKubelet)
		w.untilReady("node-2")
		w.wantNewPodReached("node-2", survivor)
	})
	w.step("without the unit, new pods keep the old pod CIDR", func(w *testLab) {
		survivor := w.pods("node-3")[0]
		w.kubectl("delete", "node", "node-3")
		w.onNode("node-3", restartKubelet)
		w.untilReady("node-3")
		w.kubectl("delete", "pod", "--ignore-not-found", survivor.Name)
		w.broken(w.pods("node-1")[0], w.pods("node-3")[0])
	})
	w.step("without the unit, the steps of the manual work", func(w *testLab) {
		w.kubectl("drain", "--ignore-daemonsets", "--delete-emptydir-data", "node-3")
		w.kubectl("delete", "node", "node-3")
		w.kubectl("delete", "pods", "--all-namespaces", "--field-selector", "spec.nodeName=node-3")
		w.onNode("node-3", "rm -f "+renderedCNIFile+"; "+restartKubelet)
		w.untilReady("node-3")
		w.reach(w.pods("node-1", "node-3"))
	})
	w.step("restarts while the API server is down change nothing", func(w *testLab) {
		w.undisturbed("node-2", func() { w.withoutAPIServer(func() { restartWithoutAPIServer(w) }) })
	})
	w.step("the node registers again when the API server is back", func(w *testLab) {
		survivor := w.pods("node-2")[0]
		w.kubectl("delete", "node", "node-2")
		w.withoutAPIServer(func() { w.onNode("node-2", restartKubelet) })
		w.untilReady("node-2")
		w.wantNewPodReached("node-2", survivor)
	})
}

// onNode runs a script on a node, and returns its output.
func (l *testLab) onNode(node, script string) string {
	l.t.Helper()
	out, err := l.machine(node).Exec(l.t.Context(), "sh", "-ec", script)
	l.must(err)
	return strings.TrimSpace(out)
}

// untilOnNode waits until a script succeeds on a node.
func (l *testLab) untilOnNode(node, script string) {
	l.t.Helper()
	l.until(2*time.Minute, func(ctx context.Context) string {
		if _, err := l.machine(node).Exec(ctx, "sh", "-ec", script); err != nil {
			return err.Error()
		}
		return ""
	})
}

func (l *testLab) withoutAPIServer(during func()) {
	l.t.Helper()
	l.Cluster.Process(kube.APIServer).Kill()
	defer func() { l.must(l.Cluster.Restart(context.WithoutCancel(l.t.Context()), kube.APIServer)) }()
	during()
}

// wantNewPodReached replaces a pod from before the node registered again.
func (l *testLab) wantNewPodReached(node string, survivor pod) {
	l.t.Helper()
	cidr := l.podCIDR(node)
	if netip.MustParsePrefix(cidr).Contains(netip.MustParseAddr(survivor.IP)) {
		l.t.Fatalf("%s has the pod CIDR %s again", node, cidr)
	}
	l.untilOnNode(node, "grep -F "+cidr+" "+renderedCNIFile)
	l.kubectl("delete", "pods", "--field-selector", "spec.nodeName="+node)
	l.reach(l.pods("node-1", node))
	l.untilOnNode(node, "test ! -e "+leaseFolder+survivor.IP)
	l.log(l.onNode(node, "cat /var/log/pods-cidr.service.log"))
}

// undisturbed checks that a restart of the kubelet leaves the node Ready, and its pod and CNI configuration as they are.
func (l *testLab) undisturbed(node string, restart func()) {
	l.t.Helper()
	const identity = "stat -c '%i %y' " + renderedCNIFile
	pods, file := l.pods("node-1", node), l.onNode(node, identity)
	l.onNode(node, ": >/var/log/kubelet.log")
	restart()
	// The kubelet logs this during its first update of the Node's status.
	l.untilOnNode(node, "grep -q 'Updating Pod CIDR' /var/log/kubelet.log")
	l.untilReady(node)
	l.reach(pods)
	if now := l.onNode(node, identity); now != file {
		l.t.Errorf("the CNI configuration changed from %s to %s", file, now)
	}
	if lines := l.onNode(node, "grep NetworkPluginNotReady /var/log/kubelet.log || true"); lines != "" {
		l.t.Errorf("the kubelet found the network not ready:\n%s", lines)
	}
	got, err := l.Client.CoreV1().Pods(corev1.NamespaceDefault).Get(l.t.Context(), pods[1].Name, metav1.GetOptions{})
	l.must(err)
	if restarts := got.Status.ContainerStatuses[0].RestartCount; restarts > 0 {
		l.t.Errorf("pod %s has restarted %d times", got.Name, restarts)
	}
}

// restartWithoutAPIServer restarts the kubelet and containerd of node-2, and then runs a static pod there.
func restartWithoutAPIServer(w *testLab) {
	const manifest = "/etc/kubernetes/manifests/static.json"
	const leases = "ls " + leaseFolder + " | grep '^10[.]'"
	running := w.onNode("node-2", leases)
	w.onNode("node-2", restartKubelet+"; systemctl stop containerd; systemctl start containerd")
	w.onNode("node-2", fmt.Sprintf(`mkdir -p "$(dirname %[1]s)"; echo '{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "static"},
		"spec": {"terminationGracePeriodSeconds": 1, "containers": [{"name": "web", "image": %[2]q, "args": ["serve"]}]}}' >%[1]s`, manifest, lab.ProbeRef))
	added := leases + " | grep -vxF " + running
	w.untilOnNode("node-2", added)
	static := w.onNode("node-2", added)
	for _, address := range []string{running, static} {
		w.untilOnNode("node-1", "curl -fsS --noproxy '*' --max-time 2 http://"+address+":8080/")
	}
	// The kubelet deletes no pod until it has reached the API server, but it replaces a sandbox that has died.
	// A lease begins with the sandbox's ID.
	w.onNode("node-2", "ctr --namespace k8s.io tasks kill --signal KILL $(head -c 64 "+leaseFolder+static+")")
	w.untilOnNode("node-2", "test ! -e "+leaseFolder+static)
	w.onNode("node-2", "rm "+manifest)
	w.log("without the API server, a static pod was started and reached, and its sandbox was torn down")
}
