//go:build linux

package nodes

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	kube "underlay/sandbox/kubernetes"
	"underlay/test/internal/flannel"
	"underlay/test/internal/guide"
	"underlay/test/internal/lab"
	"underlay/test/internal/machine"
)

const flannelSteps = "examples/migrations/flannel-to-pod-routes.md"

// TestMoveFromFlannel moves three nodes from flannel to routes by the commands of flannelSteps, while every pod asks
// every other one.
func TestMoveFromFlannel(t *testing.T) {
	needNodes(t)
	w := newLab(t, "flannel")
	names := []string{"node-1", "node-2", "node-3"}
	w.startOnFlannel(flannel.VXLAN, names)
	w.deployWeb()
	old := w.pods(names...)
	w.reach(old)
	w.log("pods reach each other over flannel")
	if w.ping(t.Context(), old[0], old[1], w.wholePacket(), 1) == "" {
		t.Error("a packet of the network's MTU passed the tunnel: this is not VXLAN")
	}

	watch := w.startWatch(old)
	w.runKubectl(guide.BlockOf(t, filepath.Join(built.Root, "docs/how-to/change-cloud-conf.md"), "Update cloud.conf", "rollout restart"), nil)
	w.kubectl("-n", "kube-system", "rollout", "status", "daemonset/openstack-cloud-controller-manager", "--timeout=120s")
	w.untilRouted(names...)
	w.followFlannelSteps("2. Prepare the nodes", nil)
	pods := slices.Clone(old)
	for i, name := range names {
		w.followFlannelSteps("3. Migrate a node", w.machine(name))
		if i == 0 {
			w.reach(old)
			w.log(name + " is moved for the first time")
			w.followFlannelSteps("Roll back to flannel", w.machine(name))
			w.onFlannel(name)
			w.followFlannelSteps("3. Migrate a node", w.machine(name))
		}
		newest := w.addPod("fresh-"+name, "fresh", name)
		pods = append(pods, newest)
		watch.follow(pods)
		w.reach(pods)
		w.log(name + " is moved")
	}
	watch.end()
	fresh := pods[len(old):]
	w.step("new pods have the whole MTU", func(w *testLab) { fullMTU(w, fresh) })
	watch = w.startWatch(fresh) // the others are about to end
	w.kubectl("rollout", "restart", "daemonset/web")
	w.kubectl("rollout", "status", "daemonset/web", "--timeout=120s")
	restarted := w.pods(names...)
	watch.follow(slices.Concat(fresh, restarted))
	w.followFlannelSteps("5. Clean up", nil)
	w.reach(restarted)
	watch.end()
	w.kubectl("delete", "pods", "-l", "app=fresh", "--wait")
	w.step("nothing of flannel is left", func(w *testLab) { w.nothingOfFlannel(names) })
	w.step("no overlay on any node", noOverlay)
	w.step("packets of the full MTU pass", func(w *testLab) { fullMTU(w, restarted) })
}

// startOnFlannel makes a cluster as many have it: flannel carries the pods, the
// nodes filter reverse paths strictly, and the cloud controller manager cares for
// nodes only.
func (l *testLab) startOnFlannel(backend string, names []string, moreImages ...string) {
	l.t.Helper()
	masquerade, err := l.Masquerade()
	if err != nil {
		l.t.Fatal(err)
	}
	for _, name := range names {
		l.add(lab.MachineSpec{
			Name: name, ControlPlane: true, OtherNetwork: true, Images: append([]string{flannelImage}, moreImages...),
			Files: []machine.File{{Path: "/etc/sysctl.d/10-strict.conf", Content: []byte("net.ipv4.conf.all.rp_filter = 1\nnet.ipv4.conf.default.rp_filter = 1\n"), Mode: 0o644}},
		})
	}
	for _, name := range names {
		if err := l.Label(l.t.Context(), name, "node-role.kubernetes.io/control-plane="); err != nil {
			l.t.Fatal(err)
		}
		l.put(l.machine(name), "/etc/nftables.d/pods.nft", masquerade)
	}
	manifest, err := flannel.Manifest(backend)
	if err != nil {
		l.t.Fatal(err)
	}
	conf, _, found := strings.Cut(l.Account.CloudConf(l.Network.RouterID), "[Route]")
	if !found {
		l.t.Fatal("cloud.conf has no [Route] section that could be left out")
	}
	l.apply(string(manifest))
	l.deployDaemonSet(conf)
	l.kubectl("-n", flannel.Namespace, "rollout", "status", "daemonset/"+flannel.DaemonSet, "--timeout=120s")
	l.kubectl("wait", "--for=condition=Ready", "--timeout=120s", "nodes", "--all")
	l.until(time.Minute, func(ctx context.Context) string {
		for _, m := range l.Machines() {
			if _, err := m.Exec(ctx, "test", "-e", "/run/flannel/subnet.env"); err != nil {
				output, _ := l.Kubectl(ctx, "logs", "-n", flannel.Namespace, "-l", "app=flannel", "--tail=20")
				return "flannel is not at work on " + m.Name + ": " + output
			}
		}
		return ""
	})
	if routes, err := l.Cloud.Routes(l.t.Context(), l.Network.RouterID); err != nil || len(routes) > 0 {
		l.t.Fatalf("routes %v (%v): want none, flannel is at work", routes, err)
	}
	l.log("nodes are ready, on flannel")
}

// untilRouted waits for routes and pairs of nodes that were ready before.
func (l *testLab) untilRouted(names ...string) {
	l.t.Helper()
	l.untilReady(names...)
	l.untilPaired(names...)
}

// untilPaired waits until each node's port lets its pods through.
func (l *testLab) untilPaired(names ...string) {
	l.t.Helper()
	l.until(90*time.Second, func(ctx context.Context) string {
		for _, name := range names {
			if port, err := l.Cloud.Port(ctx, l.machine(name).Port.ID); err != nil || len(port.Pairs) != 1 {
				return fmt.Sprintf("%s has pairs %v (%v)", name, port.Pairs, err)
			}
		}
		return ""
	})
}

// onFlannel waits until the node and its neighbours send through the tunnel again.
func (l *testLab) onFlannel(name string) {
	l.t.Helper()
	for _, m := range l.Machines() {
		want := len(l.Machines()) - 1
		l.until(time.Minute, func(ctx context.Context) string {
			out, err := m.Exec(ctx, "ip", "route", "show", "dev", flannel.Device)
			if got := strings.Count(out, "10.244."); err != nil || strings.Count(out, "\n") != want {
				return fmt.Sprintf("%s sends to %d others through the tunnel (%v), want %d: %s", m.Name, got, err, want, out)
			}
			return ""
		})
	}
	l.log(name + " is back on flannel")
}

// addPod runs a pod on a node.
func (l *testLab) addPod(name, app, node string) pod {
	l.t.Helper()
	created := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{"app": app}},
		Spec: corev1.PodSpec{
			NodeName: node, TerminationGracePeriodSeconds: new(int64),
			Containers: []corev1.Container{{
				Name: "web", Image: lab.ProbeRef, Args: []string{"serve"},
				// A pod is Running before its program listens. Port 8080 opens last.
				StartupProbe: &corev1.Probe{
					ProbeHandler:  corev1.ProbeHandler{TCPSocket: &corev1.TCPSocketAction{Port: intstr.FromInt32(8080)}},
					PeriodSeconds: 1, FailureThreshold: 60,
				},
			}},
		},
	}
	if _, err := l.Client.CoreV1().Pods("default").Create(l.t.Context(), created, metav1.CreateOptions{}); err != nil {
		l.t.Fatal(err)
	}
	found := pod{Name: name, Node: node}
	l.until(time.Minute, func(ctx context.Context) string {
		now, err := l.Client.CoreV1().Pods("default").Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			return err.Error()
		}
		if !slices.ContainsFunc(now.Status.ContainerStatuses, func(s corev1.ContainerStatus) bool { return s.Ready }) || now.Status.PodIP == "" {
			return name + " is not ready"
		}
		found.IP = now.Status.PodIP
		return ""
	})
	return found
}

// put writes a file on a machine that is up.
func (l *testLab) put(m *lab.Machine, path, content string) {
	l.t.Helper()
	if _, err := m.Exec(l.t.Context(), "sh", "-c", `mkdir -p "$(dirname "$1")" && printf %s "$2" > "$1"`, "put", path, content); err != nil {
		l.t.Fatal(err)
	}
}

// nothingOfFlannel looks for what an agent may leave: devices, routes, rules, files
// and annotations. Processes are noOverlay's.
func (l *testLab) nothingOfFlannel(names []string) {
	for _, name := range names {
		m := l.machine(name)
		out, err := m.Exec(l.t.Context(), "sh", "-c", "ip link; ip route; nft list ruleset; ls /etc/cni/net.d /run /var/lib/cni; kubectl version --client 2>/dev/null || true")
		if err != nil {
			l.t.Fatal(err)
		}
		if !strings.Contains(out, "table ip pods") || !strings.Contains(out, "05-pods.conflist") {
			l.t.Errorf("%s: the list proves nothing: %s", name, out)
		}
		for _, word := range []string{"flannel", "FLANNEL", flannel.Bridge} {
			for line := range strings.Lines(out) {
				if strings.Contains(line, word) {
					l.t.Errorf("%s has %s", name, line)
				}
			}
		}
		if node := l.kubectl("get", "node", name, "-o", "yaml"); strings.Contains(node, "flannel.alpha") {
			l.t.Errorf("node %s still has flannel's annotations:\n%s", name, node)
		}
	}
}

// places are the first lines of the blocks that are run.
var places = []string{"# with kubectl", "# on the node", "# on each other node", "# on every node"}

// followFlannelSteps runs the blocks of a section in their order. node is the one that is moved; nil when it is about all.
func (l *testLab) followFlannelSteps(heading string, node *lab.Machine) {
	l.t.Helper()
	cidr := ""
	if node != nil {
		cidr = l.podCIDR(node.Name)
	}
	for _, block := range guide.Code(l.t, filepath.Join(built.Root, flannelSteps), heading, "sh") {
		place, commands, _ := strings.Cut(block, "\n")
		if !slices.Contains(places, place) {
			l.t.Fatalf("%s: a block begins with %q, want one of %q", heading, place, places)
		}
		if place == places[0] {
			l.runKubectl(commands, node)
			continue
		}
		for _, m := range l.Machines() {
			there := node != nil && m.Name == node.Name
			if place == places[1] && !there || place == places[2] && there {
				continue
			}
			if out, err := m.Exec(l.t.Context(), "sh", "-euc", "CIDR="+cidr+"\n"+commands); err != nil {
				l.t.Fatalf("%s on %s: %v: %s", heading, m.Name, err, out)
			}
		}
	}
}

// runKubectl runs a block as somebody who administers the cluster, in a folder that
// has the whole cloud.conf. It returns the output.
func (l *testLab) runKubectl(text string, node *lab.Machine) string {
	l.t.Helper()
	dir := l.t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "cloud.conf"), []byte(l.Account.CloudConf(l.Network.RouterID)), 0o600); err != nil {
		l.t.Fatal(err)
	}
	cmd := exec.CommandContext(l.t.Context(), "bash", "-euo", "pipefail", "-c", text)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "KUBECONFIG="+l.Cluster.Kubeconfig(), "KUBECACHEDIR="+l.Cluster.KubectlCache(),
		"PATH="+filepath.Dir(built.Binaries[kube.Kubectl])+":"+os.Getenv("PATH"))
	if node != nil {
		cmd.Env = append(cmd.Env, "NODE="+node.Name)
	}
	out, err := cmd.CombinedOutput()
	if err != nil {
		l.t.Fatalf("%s: %v: %s", text, err, out)
	}
	return string(out)
}
