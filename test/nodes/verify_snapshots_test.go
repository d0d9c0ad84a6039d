//go:build linux

package nodes

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"underlay/cli/verify"
	"underlay/hack/oci"
	"underlay/internal/testing/skip"
	"underlay/test/internal/lab"
	"underlay/test/internal/tenant"
)

// onCeph reports whether the real cloud keeps its volumes and backups in Ceph.
func onCeph() bool {
	return os.Getenv("UNDERLAY_OPENSTACK_STORAGE") == "ceph" && !skip.Meant("openstack")
}

// snapshotClasses retain their snapshots, and yet a run must leave none.
const snapshotClasses = `apiVersion: snapshot.storage.k8s.io/v1
kind: VolumeSnapshotClass
metadata: {name: snapshot}
driver: cinder.csi.openstack.org
deletionPolicy: Retain
---
apiVersion: snapshot.storage.k8s.io/v1
kind: VolumeSnapshotClass
metadata: {name: backup}
driver: cinder.csi.openstack.org
deletionPolicy: Retain
parameters: {type: backup}
`

// TestVerify_Snapshots runs `underlay verify --snapshot-class` with the real sidecars and snapshot controller. On Ceph it
// ends with the driver of 0.5.0, whose backups must fail the check.
func TestVerify_Snapshots(t *testing.T) {
	needNodes(t)
	if !built.CanAttach() {
		skip.Missing(t, "openstack", "this OpenStack makes no block devices of volumes")
	}
	options := built
	options.Name, options.Disks = "snapshots", true
	w := startLab(t, options)
	nodes := diskNodes[:2]
	w.startWithDisks(nodes)
	if built.OnOVN() {
		w.setPodMTU(1442, nodes...)
	}
	w.apply(snapshotClasses)
	before := w.storage()
	step := func(name string, run func(w *testLab)) {
		w.step(name, func(w *testLab) {
			run(w)
			w.wantNoSnapshotsLeft(before)
		})
	}
	step("an unknown class", func(w *testLab) { w.wantRefused("typo", "the Cinder driver has backup, snapshot") })
	step("snapshots pass", func(w *testLab) { w.showVerify(0, "--snapshot-class", "snapshot") })
	step("backups pass", func(w *testLab) { w.wantSnapshotCheck(verify.Passed, "--snapshot-class", "backup") })
	step("incremental backups pass", incrementalBackupsPass)
	step("Ctrl-C during a backup", func(w *testLab) {
		r := w.signalAt("volumesnapshots", "second", os.Interrupt, "--snapshot-class", "backup")
		w.report(r, 1, verify.Incomplete)
	})
	step("killed during a restore", func(w *testLab) {
		w.waitTool(w.signalAt("pvc", "restored", os.Kill, "--snapshot-class", "backup", "--namespace", "default"))
		w.showVerify(0, "--namespace", "default")
	})
	step("a backup is recovered as the manual says", recoverBackup)
	step("no snapshot controller", noSnapshotController)
	if onCeph() {
		w.step("a zone without a backup service", withoutBackupService)
		before = w.storage()
		step("the driver of 0.5.0 fails", releasedDriverFails)
	}
	w.step("no snapshot API", func(w *testLab) {
		w.kubectl("delete", "crd", "volumesnapshotclasses.snapshot.storage.k8s.io")
		w.wantRefused("backup", "install the CRDs")
	})
}

func incrementalBackupsPass(w *testLab) {
	parameters := `type: backup, incremental: "true"`
	if onCeph() {
		parameters += ", availability: posix" // backups in Ceph are full ones
	}
	w.apply(`apiVersion: snapshot.storage.k8s.io/v1
kind: VolumeSnapshotClass
metadata: {name: incremental}
driver: cinder.csi.openstack.org
deletionPolicy: Retain
parameters: {` + parameters + "}\n")
	w.wantSnapshotCheck(verify.Passed, "--snapshot-class", "incremental")
}

func noSnapshotController(w *testLab) {
	w.kubectl("-n", "kube-system", "scale", "deployment/snapshot-controller", "--replicas=0")
	defer w.kubectl("-n", "kube-system", "scale", "deployment/snapshot-controller", "--replicas=1")
	found := w.wantCause(verify.SnapshotUnusable, nil, "--snapshot-class", "snapshot", "--snapshot-timeout", "30s")
	if !strings.HasPrefix(found.Cause, "No snapshot controller") {
		w.t.Errorf("got the cause %q", found.Cause)
	}
}

// releasedDriverFails needs a current probe, because verify refuses the one of that release.
func releasedDriverFails(w *testLab) {
	for _, workload := range []string{"deployment/csi-cinder-controllerplugin", "daemonset/csi-cinder-nodeplugin"} {
		w.kubectl("-n", "kube-system", "set", "image", workload, "cinder-csi-plugin="+lab.ReleasedDriverRef)
		w.kubectl("-n", "kube-system", "rollout", "status", workload, "--timeout=5m")
	}
	found := w.wantCause(verify.SnapshotUnusable, nil, "--snapshot-class", "backup", "--image", oci.ControllerRef)
	if got := found.Evidence[0]; !strings.HasPrefix(got, "take the second snapshot: ") || !strings.Contains(got, "already exists") {
		w.t.Errorf("got %q, want Cinder's reason why the second backup has failed", got)
	}
	w.wantCause(verify.ImageUnusable, nil, "--snapshot-class", "snapshot", "--image", lab.ReleasedDriverRef)
}

func (l *testLab) wantRefused(class, want string) {
	l.t.Helper()
	r := l.startTool("verify", "--snapshot-class", class)
	if code := l.waitTool(r); code != 1 || !strings.Contains(strings.Join(strings.Fields(r.stderr.String()), " "), want) {
		l.t.Errorf("got exit code %d and the output above, want 1 and %q", code, want)
	}
}

func (l *testLab) wantSnapshotCheck(want verify.State, args ...string) {
	l.t.Helper()
	checks := l.report(l.startVerify(args...), 0, verify.Passed).Checks
	if !slices.ContainsFunc(checks, func(c verify.Check) bool { return c.Name == verify.CheckSnapshot && c.State == want }) {
		l.t.Errorf("got %+v, want the snapshot check in the state %s", checks, want)
	}
}

// signalAt starts a run, and sends it a signal once the driver works on one of its objects.
func (l *testLab) signalAt(resource, name string, signal os.Signal, args ...string) *toolRun {
	l.t.Helper()
	r := l.startVerify(args...)
	// These fields are set just before the sidecar calls the driver.
	columns := `custom-columns=:.metadata.name,:.status.boundVolumeSnapshotContentName,:.metadata.annotations.volume\.kubernetes\.io/storage-provisioner`
	l.until(15*time.Minute, func(ctx context.Context) string {
		out, err := l.Kubectl(ctx, "get", resource, "-A", "-l", ofVerify, "-o", columns)
		for line := range strings.Lines(out) {
			if strings.Contains(line, name+" ") && strings.Count(line, "<none>") == 1 {
				return ""
			}
		}
		time.Sleep(time.Second)
		return fmt.Sprintf("got %q (%v), want %s", out, err, name)
	})
	l.must(r.Process.Signal(signal))
	return r
}

// storage returns the volumes, snapshots and backups of the project.
func (l *testLab) storage() []tenant.Volume {
	l.t.Helper()
	volumes, errVolumes := l.Cloud.Volumes(l.t.Context())
	snapshots, errSnapshots := l.Cloud.Snapshots(l.t.Context())
	backups, errBackups := l.Cloud.Backups(l.t.Context())
	l.must(errors.Join(errVolumes, errSnapshots, errBackups))
	return slices.Concat(volumes, snapshots, backups)
}

func (l *testLab) wantNoSnapshotsLeft(before []tenant.Volume) {
	l.t.Helper()
	left := l.kubectl("get", "volumesnapshots,volumesnapshotcontents,pvc,pv", "-A", "-o", "name") +
		l.kubectl("get", "volumesnapshotclasses", "-l", ofVerify, "-o", "name")
	inCloud := slices.DeleteFunc(l.storage(), func(v tenant.Volume) bool {
		return slices.ContainsFunc(before, func(known tenant.Volume) bool { return known.ID == v.ID })
	})
	if left != "" || len(inCloud) > 0 {
		l.t.Errorf("left %q in the cluster, and %+v in the cloud", left, inCloud)
	}
}
