//go:build linux

package nodes

import (
	"context"
	"fmt"
	"strings"

	"underlay/internal/lists"
	"underlay/test/internal/manual"
	"underlay/test/internal/tenant"
)

func (l *testLab) backUpData(class string) {
	l.t.Helper()
	l.claim("data", "1", "")
	l.writes(l.use("data", diskNodes[1], ofClaim("data")), letter, firstLetter)
	l.done("data")
	l.apply(`apiVersion: snapshot.storage.k8s.io/v1
kind: VolumeSnapshot
metadata: {name: data}
spec: {volumeSnapshotClassName: ` + class + `, source: {persistentVolumeClaimName: data}}
`)
}

// deleteData deletes the PVC with its volume, and all VolumeSnapshots with their contents.
func (l *testLab) deleteData() {
	l.t.Helper()
	l.kubectl("delete", "volumesnapshots,volumesnapshotcontents,pvc", "--all", "--timeout=5m")
	l.until(volumeTime, func(ctx context.Context) string {
		left, err := l.Kubectl(ctx, "get", "pv", "-o", "name")
		if err != nil {
			return err.Error()
		}
		return left
	})
}

// recoverBackup applies the manual's manifest to a backup of which Kubernetes has no object left.
func recoverBackup(w *testLab) {
	w.backUpData("backup")
	w.kubectl("wait", "--for=jsonpath={.status.readyToUse}=true", "--timeout=5m", "volumesnapshot/data")
	w.deleteData()
	backups, err := w.Cloud.Backups(w.t.Context())
	w.must(err)
	backup := lists.First(backups, func(b tenant.Volume) bool { return strings.HasSuffix(b.Description, "PVC default/data") })
	if backup == nil {
		w.t.Fatalf("no backup names the PVC: %+v", backups)
	}
	for _, m := range manual.Manifests(w.t, built.Root) {
		if strings.HasPrefix(m.Place, "docs/how-to/back-up-volumes.md") && m.File == "" && m.GetKind() != "VolumeSnapshotClass" {
			text, err := m.MarshalJSON()
			w.must(err)
			w.apply(strings.NewReplacer("BACKUP", backup.ID, "shop", "default").Replace(string(text)))
		}
	}
	w.reads(w.use("data", diskNodes[1], ofClaim("data")), letter, firstLetter)
	w.done("data")
	w.kubectl("patch", "volumesnapshotcontent", "default-data-recovered", "--type=merge", "-p", `{"spec": {"deletionPolicy": "Delete"}}`)
	w.deleteData()
}

// withoutBackupService leaves the empty record of a backup, which Cinder cannot delete.
func withoutBackupService(w *testLab) {
	w.apply(`apiVersion: snapshot.storage.k8s.io/v1
kind: VolumeSnapshotClass
metadata: {name: nowhere}
driver: cinder.csi.openstack.org
deletionPolicy: Delete
parameters: {type: backup, availability: nowhere}
`)
	w.backUpData("nowhere")
	w.until(volumeTime, func(ctx context.Context) string {
		message, err := w.Kubectl(ctx, "get", "volumesnapshot", "data", "-o", "jsonpath={.status.error.message}")
		if !strings.Contains(message, "parameter availability") {
			return fmt.Sprintf("got the error %q (%v)", message, err)
		}
		return ""
	})
	w.deleteData()
	if events := w.kubectl("get", "events", "-A", "--field-selector", "reason=SnapshotNotDeleted"); !strings.Contains(events, "never started") {
		w.t.Errorf("got the events %s", events)
	}
}
