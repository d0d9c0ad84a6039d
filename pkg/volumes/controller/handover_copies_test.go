package controller_test

import (
	"errors"
	"testing"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"

	"underlay/internal/cloud"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/controller"
	simulator "underlay/sandbox/openstack"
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
			if err := old.client.SetMetadata(t.Context(), volume, map[string]string{block.MetadataCluster: "uid", block.MetadataHandedOverTo: "pv-" + volume}); err != nil {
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

func TestHandedOver_KeepsItsGroupSnapshot(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 1)
		w.cloud.AddGroupType("consistent")
		old := w.start(func(o *controller.Options) { o.PersistentVolumes = answering{cloud.ErrNotFound} })
		next := w.start(func(o *controller.Options) { o.PersistentVolumes = answering{} })
		stays, moves := old.create("pvc-1", 1).GetVolumeId(), old.create("pvc-2", 1).GetVolumeId()
		id := must(w, old.CreateVolumeGroupSnapshot, &csi.CreateVolumeGroupSnapshotRequest{
			Name: "daily", Parameters: map[string]string{"groupType": "consistent"}, SourceVolumeIds: []string{stays, moves},
		}).GetGroupSnapshot().GetGroupSnapshotId()
		if err := old.client.SetMetadata(t.Context(), moves, map[string]string{block.MetadataCluster: "uid", block.MetadataHandedOverTo: "pv-" + moves}); err != nil {
			t.Fatal(err)
		}

		must(w, old.DeleteVolumeGroupSnapshot, &csi.DeleteVolumeGroupSnapshotRequest{GroupSnapshotId: id})
		if _, err := old.client.GroupSnapshot(t.Context(), id); err != nil {
			t.Errorf("after the old cluster's deletion: %v", err)
		}
		must(w, next.DeleteVolumeGroupSnapshot, &csi.DeleteVolumeGroupSnapshotRequest{GroupSnapshotId: id})
		if _, err := next.client.GroupSnapshot(t.Context(), id); !errors.Is(err, cloud.ErrNotFound) {
			t.Errorf("after the new cluster's deletion: got %v, want none found", err)
		}
	})
}

func TestHandedOver_KeepsCopiesWhileUnknown(t *testing.T) {
	for name, test := range map[string]struct {
		kind, fault string
		answer      error
	}{
		"snapshot, API server down":            {kind: "snapshot", answer: cloud.ErrUnavailable},
		"backup, API server down":              {kind: "backup", answer: cloud.ErrUnavailable},
		"snapshot, volume unreadable":          {kind: "snapshot", fault: "GET /volumes/*", answer: cloud.ErrNotFound},
		"group snapshot, API server down":      {kind: "group", answer: cloud.ErrUnavailable},
		"group snapshot, snapshots unreadable": {kind: "group", fault: "GET /snapshots/detail", answer: cloud.ErrNotFound},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				s := newScene(t)
				old := s.w.start(func(o *controller.Options) { o.PersistentVolumes = answering{test.answer} })
				var remove rpc
				if test.kind == "group" {
					remove = rpcOf(old.DeleteVolumeGroupSnapshot, &csi.DeleteVolumeGroupSnapshotRequest{GroupSnapshotId: s.grouped("daily", s.v)})
				} else {
					remove = rpcOf(old.DeleteSnapshot, deleteCopy(s.backUp("daily", s.v, map[string]string{"type": test.kind})))
				}
				if err := s.client.SetMetadata(t.Context(), s.v, map[string]string{block.MetadataCluster: "uid", block.MetadataHandedOverTo: "pv-" + s.v}); err != nil {
					t.Fatal(err)
				}
				before := s.w.left()
				if test.fault != "" {
					s.cloud.AddFault(simulator.Fault{Match: test.fault})
				}
				if err := s.w.try(remove, time.Minute); code(err) != codes.Unavailable.String() {
					t.Errorf("got %v, want Unavailable", err)
				}
				s.cloud.ClearFaults()
				s.w.wantLeft(before)
			})
		})
	}
}

// Cinder cannot filter by group snapshot, so each list has all snapshots of the project.
func TestGroupSnapshot_ListsSnapshotsOnce(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 1)
		w.cloud.AddGroupType("consistent")
		p := w.start(func(o *controller.Options) { o.PersistentVolumes = answering{} })
		volume := p.create("pvc-1", 1).GetVolumeId()
		wantOneList := func(call string) {
			t.Helper()
			if got := w.cloud.Count("GET */snapshots/detail"); got != 1 {
				t.Errorf("%s: got %d lists of snapshots, want 1", call, got)
			}
			w.cloud.ResetCalls()
		}
		taken := must(w, p.CreateVolumeGroupSnapshot, &csi.CreateVolumeGroupSnapshotRequest{
			Name: "daily", Parameters: map[string]string{"groupType": "consistent"}, SourceVolumeIds: []string{volume},
		}).GetGroupSnapshot()
		wantOneList("create")
		id := taken.GetGroupSnapshotId()
		parts := []string{taken.GetSnapshots()[0].GetSnapshotId()}
		must(w, p.GetVolumeGroupSnapshot, &csi.GetVolumeGroupSnapshotRequest{GroupSnapshotId: id, SnapshotIds: parts})
		wantOneList("get")
		must(w, p.DeleteVolumeGroupSnapshot, &csi.DeleteVolumeGroupSnapshotRequest{GroupSnapshotId: id, SnapshotIds: parts})
		wantOneList("delete")
	})
}

// The new cluster has no VolumeSnapshot for the backup, so nothing else would delete its temporary volume.
func TestHandedOver_DuringBackup(t *testing.T) {
	onCeph(t, func(w *testCloud, _ *process, volume string) {
		old := w.start(func(o *controller.Options) { o.PersistentVolumes = answering{cloud.ErrNotFound} })
		id := old.snapshot("daily", volume, fullBackup).GetSnapshotId()
		if err := old.client.SetMetadata(w.t.Context(), volume, map[string]string{block.MetadataCluster: "uid", block.MetadataHandedOverTo: "pv-" + volume}); err != nil {
			w.t.Fatal(err)
		}
		refused(w, old.DeleteSnapshot, deleteCopy(id), codes.FailedPrecondition, "backing-up")
		time.Sleep(time.Minute)
		must(w, old.DeleteSnapshot, deleteCopy(id))
		if left := w.left(); len(left) != 2 || len(w.cloud.Backups()) != 1 {
			w.t.Errorf("there is %q, want the volume and its backup", left)
		}
	})
}

func TestHandedOver_ReleasesUnscheduledBackup(t *testing.T) {
	onPosix(t, func(w *testCloud, p *process, volume string) {
		if err := p.client.SetMetadata(w.t.Context(), volume, map[string]string{block.MetadataCluster: "uid", block.MetadataHandedOverTo: "pv-" + volume}); err != nil {
			w.t.Fatal(err)
		}
		old := w.start(func(o *controller.Options) { o.PersistentVolumes = answering{cloud.ErrNotFound} })
		must(w, old.DeleteSnapshot, deleteCopy(p.unscheduledBackup("monday", volume, incrementalBackup)))
	})
}
