package controller_test

import (
	"testing"

	"github.com/container-storage-interface/spec/lib/go/csi"
)

// TestGroupSnapshot_ReadyToUse: external-snapshotter keeps the first status that it gets for each snapshot
// in a group, and writes that over later ones (pkg/sidecar-controller/groupsnapshot_helper.go,
// updateGroupSnapshotContentStatus). A snapshot that was reported as not ready can then never be restored.
func TestGroupSnapshot_ReadyToUse(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 1)
		p := w.start()
		w.cloud.AddGroupType("consistent")
		got := must(w, p.CreateVolumeGroupSnapshot, &csi.CreateVolumeGroupSnapshotRequest{
			Name: "group-1", Parameters: map[string]string{"groupType": "consistent"},
			SourceVolumeIds: []string{p.create("pvc-1", 1).GetVolumeId(), p.create("pvc-2", 1).GetVolumeId()},
		}).GetGroupSnapshot()
		if !got.GetReadyToUse() || len(got.GetSnapshots()) != 2 {
			t.Errorf("told %v, want two snapshots and all ready to use", got)
		}
		for _, part := range got.GetSnapshots() {
			if !part.GetReadyToUse() {
				t.Errorf("snapshot %s is told, and cannot be used", part.GetSnapshotId())
			}
		}
	})
}
