package controller_test

import (
	"testing"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"underlay/internal/cloud"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/controller"
)

func TestHandedOver_KeepsItsCopies(t *testing.T) {
	for _, kind := range []string{"snapshot", "backup"} {
		inBubble(t, func(t *testing.T) {
			w := newCloud(t, 1)
			old := w.start(func(o *controller.Options) { o.PersistentVolumes = answering{cloud.ErrNotFound} })
			next := w.start(func(o *controller.Options) { o.PersistentVolumes = answering{} })
			volume := old.create("pvc-1", 1).GetVolumeId()
			id := old.snapshot("daily", volume, map[string]string{"type": kind}).GetSnapshotId()
			old.ready(id)
			if err := old.client.SetMetadata(t.Context(), volume, map[string]string{block.MetadataCluster: "uid", block.MetadataHolder: "pv-" + volume}); err != nil {
				t.Fatal(err)
			}
			for i, p := range []*process{old, next} {
				must(w, p.DeleteSnapshot, &csi.DeleteSnapshotRequest{SnapshotId: id})
				if got := must(w, p.ListSnapshots, &csi.ListSnapshotsRequest{SnapshotId: id}).GetEntries(); len(got) != 1-i {
					t.Errorf("%s, deletion %d: got %v", kind, i, got)
				}
			}
		})
	}
}
