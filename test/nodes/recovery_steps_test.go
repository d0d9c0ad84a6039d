//go:build linux

package nodes

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"underlay/cli/commands/status"
	simulator "underlay/sandbox/openstack"
	"underlay/test/internal/lab"
)

// newRecoveryLab starts nodes with the CSI driver. The cloud is always simulated, because the tests set the state of
// servers and inject faults.
func newRecoveryLab(t *testing.T, nodes int, flags ...string) *testLab {
	t.Helper()
	needNodes(t)
	options := built.Simulated()
	options.Name, options.Disks = "recovery", true
	w := startLab(t, options)
	w.Simulator().SetVolumePace(simulator.VolumePace{Attach: 4 * time.Second, Detach: 4 * time.Second, Forget: time.Second / 2})
	var names []string
	for n := range nodes {
		names = append(names, fmt.Sprint("node-", n+1))
	}
	w.startWithDisks(names, flags...)
	return w
}

// database is a StatefulSet with one pod and one PVC.
type database struct {
	name string
	// pod is the last pod that ran. It has written its UID to the volume.
	pod types.UID
}

// newDatabase creates one on a node, and waits until it has written to its volume.
func (l *testLab) newDatabase(name, class, node string) *database {
	l.t.Helper()
	db := &database{name: name}
	l.place(db, node)
	l.claimOf(class, name, "1", "")
	l.apply(fmt.Sprintf(`apiVersion: apps/v1
kind: StatefulSet
metadata: {name: %[1]s}
spec:
  selector: {matchLabels: {app: %[1]s}}
  template:
    metadata: {labels: {app: %[1]s}}
    spec:
      nodeSelector: {%[1]s: here}
      containers: [{name: disk, image: %[2]q, args: [pause], volumeMounts: [{name: data, mountPath: %[3]s}]}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: %[1]s}}]
`, name, lab.ProbeRef, folder))
	l.untilServing(db, node)
	return db
}

// place allows the pod on a node. The tests leave it by a cordon, so that its kubelet would still admit the old pod.
func (l *testLab) place(db *database, node string) {
	l.t.Helper()
	l.kubectl("label", "node", node, db.name+"=here", "--overwrite")
}

// untilServing waits for a new pod on the node, which must read what the last one wrote. It returns when its container started.
func (l *testLab) untilServing(db *database, node string) time.Time {
	l.t.Helper()
	var now *corev1.Pod
	l.until(volumeTime, func(ctx context.Context) string {
		var err error
		now, err = l.Client.CoreV1().Pods("default").Get(ctx, db.name+"-0", metav1.GetOptions{})
		if err != nil || now.UID == db.pod || now.Status.Phase != corev1.PodRunning {
			return fmt.Sprintf("%s has no new running pod: %v", db.name, err)
		}
		return ""
	})
	running := now.Status.ContainerStatuses[0].State.Running
	if running == nil || now.Spec.NodeName != node {
		l.t.Fatalf("%s is on %s with the state %v, want it running on %s", now.Name, now.Spec.NodeName, running, node)
	}
	in := pod{Name: now.Name, Node: node}
	if db.pod != "" {
		l.reads(in, letter, string(db.pod))
	}
	db.pod = now.UID
	l.writes(in, letter, string(db.pod))
	return running.StartedAt.Time
}

// followStatus repeats underlay status until the database has a new running pod. It runs each kubectl command that is
// printed for the node or the PVC, once. The other lines are comments, and commands that only read.
func (l *testLab) followStatus(db *database, node string) {
	l.t.Helper()
	isAffected := func(object string) bool {
		return object == "node/"+node || strings.HasSuffix(object, "/default/"+db.name)
	}
	isForOtherNode := func(line string) bool { return strings.Contains(line, " node-") && !strings.Contains(line, " "+node) }
	seen := map[string]bool{}
	for end := time.Now().Add(volumeTime); time.Now().Before(end); time.Sleep(2 * time.Second) {
		now, err := l.Client.CoreV1().Pods("default").Get(l.t.Context(), db.name+"-0", metav1.GetOptions{})
		if err == nil && now.UID != db.pod && now.Status.Phase == corev1.PodRunning {
			break
		}
		run := l.startTool("status", "-o", "json")
		var report status.Report
		if err := run.Wait(); json.Unmarshal(run.stdout.Bytes(), &report) != nil {
			l.t.Fatalf("underlay status: %v: %s", err, &run.stderr)
		}
		for _, outage := range report.Outages {
			if !slices.ContainsFunc(outage.Affects, isAffected) {
				continue
			}
			if !seen[outage.Cause] {
				seen[outage.Cause] = true
				l.log(fmt.Sprintf("underlay status: %s: %s %q", outage.Affects, outage.Cause, outage.FixLines))
			}
			for _, command := range outage.FixLines {
				if line := string(command); strings.HasPrefix(line, "kubectl ") && !seen[line] && !isForOtherNode(line) {
					seen[line] = true
					l.administer(line + " || true") // the object may be gone by now
				}
			}
		}
	}
	if len(seen) == 0 {
		l.t.Errorf("underlay status has not reported %s", node)
	}
}

// deleteVolumeAttachment follows the troubleshooting guide for a deleted Node: it waits until the pod is gone, and then
// deletes the VolumeAttachment of the node.
func (l *testLab) deleteVolumeAttachment(db *database, node string) {
	l.t.Helper()
	l.until(volumeTime, func(ctx context.Context) string {
		now, err := l.Client.CoreV1().Pods("default").Get(ctx, db.name+"-0", metav1.GetOptions{})
		if err != nil || now.UID == db.pod {
			return fmt.Sprintf("%s has no new pod: %v", db.name, err)
		}
		return ""
	})
	attachments, err := l.Client.StorageV1().VolumeAttachments().List(l.t.Context(), metav1.ListOptions{})
	l.must(err)
	for i := range attachments.Items {
		if attachment := &attachments.Items[i]; attachment.Spec.NodeName == node {
			l.kubectl("delete", "volumeattachment", attachment.Name)
		}
	}
}

// untilNode waits until the Node meets a condition.
func (l *testLab) untilNode(name, what string, is func(*corev1.Node) bool) (node *corev1.Node) {
	l.t.Helper()
	l.until(volumeTime, func(ctx context.Context) string {
		var err error
		if node, err = l.Client.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{}); err != nil || !is(node) {
			return fmt.Sprintf("%s is not %s: %v", name, what, err)
		}
		return ""
	})
	return node
}

// untilNotReady returns when the Node became NotReady.
func (l *testLab) untilNotReady(name string) time.Time {
	l.t.Helper()
	node := l.untilNode(name, "silent", func(n *corev1.Node) bool { return hasCondition(n, corev1.NodeReady, corev1.ConditionUnknown) })
	at := slices.IndexFunc(node.Status.Conditions, func(c corev1.NodeCondition) bool { return c.Type == corev1.NodeReady })
	return node.Status.Conditions[at].LastTransitionTime.Time
}

func outOfService(node *corev1.Node) bool {
	return slices.ContainsFunc(node.Spec.Taints, func(t corev1.Taint) bool { return t.Key == corev1.TaintNodeOutOfService })
}

// recovered logs a recovery time and checks it.
func (l *testLab) recovered(what string, took, limit time.Duration) {
	l.t.Helper()
	l.log(fmt.Sprintf("recovery: %s: %.0f s", what, took.Seconds()))
	if took > limit {
		l.t.Errorf("%s: took %s, want at most %s", what, took, limit)
	}
}

func (l *testLab) stopServer(node string) {
	l.t.Helper()
	if err := l.machine(node).PowerOff(); err != nil {
		l.t.Fatal(err)
	}
	l.Simulator().SetServerStatus(l.machine(node).ID, "SHUTOFF")
}

func (l *testLab) startServer(node string) {
	l.t.Helper()
	l.Simulator().SetServerStatus(l.machine(node).ID, "ACTIVE")
	if err := l.PowerOn(l.t.Context(), l.machine(node)); err != nil {
		l.t.Fatal(err)
	}
}

// neverMounts fails the test if the node mounts a volume, or the only volume has two attachments, before stop is called.
func (l *testLab) neverMounts(node string) (stop func()) {
	m, ended := l.machine(node), make(chan struct{})
	ctx, cancel := context.WithCancel(l.t.Context())
	go func() {
		defer close(ended)
		reads := 0
		for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
			// A canceled command would leave a zombie, which keeps the machine from stopping.
			mounts, err := m.Exec(context.WithoutCancel(ctx), "cat", "/proc/mounts")
			if err == nil { // it fails early in the boot
				reads++
			}
			if attached := l.Simulator().Attachments(); len(attached) > 1 || strings.Contains(mounts, "/globalmount") {
				l.t.Errorf("the volume may have two writers: attachments %+v, mounts of %s:\n%s", attached, node, mounts)
				return
			}
		}
		if reads == 0 {
			l.t.Errorf("the mounts of %s were never read", node)
		}
	}()
	return func() { cancel(); <-ended }
}
