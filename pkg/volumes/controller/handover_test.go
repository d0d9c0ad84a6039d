package controller_test

import (
	"context"
	"testing"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"

	"underlay/internal/cloud"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/controller"
)

// answering is an API server that gives one answer about every PersistentVolume.
type answering struct{ err error }

func (a answering) CheckPersistentVolume(context.Context, string) error { return a.err }

func TestHandedOver_OnlyTheNewCluster(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 1)
		with := func(err error) *process { // all have the same --cluster
			return w.start(func(o *controller.Options) { o.PersistentVolumes = answering{err} })
		}
		old, next, cutOff, alone := with(cloud.ErrNotFound), with(nil), with(cloud.ErrUnavailable), w.start()
		id := old.create("pvc-1", 1).GetVolumeId()
		if err := old.client.SetMetadata(t.Context(), id, map[string]string{block.MetadataCluster: "uid", block.MetadataHandedOverTo: "pv-" + id}); err != nil {
			t.Fatal(err)
		}
		grow := &csi.ControllerExpandVolumeRequest{VolumeId: id, CapacityRange: &csi.CapacityRange{RequiredBytes: 2 * gib}}
		refused(w, old.ControllerPublishVolume, publish(id, w.nodes[0]), codes.FailedPrecondition, "handed over to cluster uid")
		refused(w, old.ControllerExpandVolume, grow, codes.FailedPrecondition, "handed over")
		refused(w, old.ControllerModifyVolume, &csi.ControllerModifyVolumeRequest{VolumeId: id, MutableParameters: map[string]string{"metadata/a": "b"}}, codes.FailedPrecondition, "handed over")
		refused(w, cutOff.DeleteVolume, &csi.DeleteVolumeRequest{VolumeId: id}, codes.Unavailable)
		refused(w, alone.DeleteVolume, &csi.DeleteVolumeRequest{VolumeId: id}, codes.FailedPrecondition, string(block.ManualOtherOwner))
		old.delete(id)
		old.wantEvent("VolumeHandedOver", id)
		w.want(id, "available")

		attach := publish(id, w.nodes[0])
		attach.VolumeContext = map[string]string{block.MetadataHandedOverTo: "pv-" + id}
		must(w, cutOff.ControllerPublishVolume, attach)
		next.detach(id, w.nodes[0])
		must(w, next.ControllerExpandVolume, grow)
		backup := next.snapshot("backup", id, map[string]string{"type": "backup"}).GetSnapshotId()
		next.ready(backup)
		next.delete(id)
		w.want(id, "gone")

		restored := must(w, old.CreateVolume, fromSnapshot("pvc-2", 2, backup)).GetVolume().GetVolumeId()
		old.delete(restored) // it has inherited the metadata
		w.want(restored, "gone")
	})
}

func (a answering) CheckVolumeHandle(context.Context, string) error { return a.err }
