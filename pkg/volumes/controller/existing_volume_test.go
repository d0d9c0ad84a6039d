package controller_test

import (
	"fmt"
	"testing"
	"time"

	"underlay/pkg/volumes/block"
)

// cinder-csi-plugin has requested the restore, and its answer was lost in the move.
func TestCreate_RestoreBegunByCinderCSIPlugin(t *testing.T) {
	for _, source := range []string{cluster, "another"} {
		for _, after := range []time.Duration{0, time.Minute} {
			t.Run(fmt.Sprintf("backup of cluster %s, after %v", source, after), func(t *testing.T) {
				inBubble(t, func(t *testing.T) {
					w := newCloud(t, 0)
					old := w.startAs(source, nil, withID("id-1"))
					backup := old.snapshot("snapshot-1", old.create("pvc-1", 1).GetVolumeId(), map[string]string{"type": "backup"}).GetSnapshotId()
					old.ready(backup)
					begun, err := old.client.CreateVolume(t.Context(), block.VolumeRequest{
						Name: "pvc-2", Description: "Created by OpenStack Cinder CSI driver", SizeGiB: 1, SourceBackupID: backup,
						Metadata: map[string]string{block.MetadataCluster: cluster},
					})
					if err != nil {
						t.Fatal(err)
					}
					time.Sleep(after)
					got := must(w, w.start(withID("id-2")).CreateVolume, fromSnapshot("pvc-2", 1, backup)).GetVolume()
					if all := w.named("pvc-2"); got.GetVolumeId() != begun.ID || len(all) != 1 || all[0].Metadata[block.MetadataCluster] != cluster {
						t.Errorf("got %s of the volumes %+v, want only %s, as this cluster's", got.GetVolumeId(), all, begun.ID)
					}
					w.wantClusterID(begun.ID, "id-2")
				})
			})
		}
	}
}
