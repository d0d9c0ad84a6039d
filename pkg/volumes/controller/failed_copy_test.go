package controller_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"underlay/pkg/openstack/storage"
	"underlay/pkg/volumes/block"
	simulator "underlay/sandbox/openstack"
)

// aCopy asks for a snapshot or a backup of a volume, and names it so.
func aCopy(kind, volume string) *csi.CreateSnapshotRequest {
	return &csi.CreateSnapshotRequest{Name: kind, SourceVolumeId: volume, Parameters: map[string]string{"type": kind}}
}

// wantLeft compares what there is in Cinder with what was there before.
func (tc *testCloud) wantLeft(before []string) {
	tc.t.Helper()
	if left := tc.left(); !slices.Equal(left, before) {
		tc.t.Errorf("there is\n%s\nand there was\n%s", strings.Join(left, "\n"), strings.Join(before, "\n"))
	}
}

// TestSnapshot_Fails: the VolumeSnapshot can be deleted, which
// external-snapshotter allows only after an answer that it takes for final, and the next
// attempt takes another snapshot.
func TestSnapshot_Fails(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 1)
		p := w.start()
		v := p.create("pvc-1", 1).GetVolumeId()
		before := w.left()
		for _, kind := range []string{"snapshot", "backup"} { // the backup for its source
			request := aCopy(kind, v)
			w.cloud.FailNextVolumeWork(simulator.CreateSnapshot, "the backend is away")
			refused(w, p.CreateSnapshot, request, codes.FailedPrecondition, "the backend is away")
			w.wantLeft(before)
		}
		p.snapshot("snapshot", v, nil)
	})
}

// TestBackup_FailedKeptUntilDeleted: its id was reported, and no other can take its place.
func TestBackup_FailedKeptUntilDeleted(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 1)
		p := w.start()
		v := p.create("pvc-1", 1).GetVolumeId()
		before := w.left()
		request := aCopy("backup", v)
		w.cloud.FailNextVolumeWork(simulator.CreateBackup, "the backend is away")
		b := must(w, p.CreateSnapshot, request).GetSnapshot().GetSnapshotId()
		time.Sleep(time.Minute)
		// A status request gets the failure, and does not wait forever.
		refused(w, p.GetSnapshot, &csi.GetSnapshotRequest{SnapshotId: b}, codes.FailedPrecondition, "the backend is away")
		refused(w, p.ListSnapshots, &csi.ListSnapshotsRequest{SnapshotId: b}, codes.FailedPrecondition)
		refused(w, p.CreateVolume, fromSnapshot("restored", 1, b), codes.InvalidArgument)
		for range 3 {
			refused(w, p.CreateSnapshot, request, codes.FailedPrecondition, "the backend is away")
		}
		if created, taken := w.cloud.Count("POST /backups"), w.cloud.Count("POST /snapshots"); created != 1 || taken != 1 {
			t.Errorf("%d backups were made and %d snapshots taken, want one of each", created, taken)
		}
		must(w, p.DeleteSnapshot, &csi.DeleteSnapshotRequest{SnapshotId: b})
		w.wantLeft(before)
	})
}

// TestSnapshot_QuotaFinal: a VolumeSnapshot that has no room can be deleted.
func TestSnapshot_QuotaFinal(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 1)
		w.cloud.AddGroupType("consistent")
		p := w.start()
		v := p.create("pvc-1", 1).GetVolumeId()
		before := w.left()
		w.cloud.SetVolumeQuota(w.cloud.ProjectID(), "snapshots", 0)
		for _, kind := range []string{"snapshot", "backup"} {
			request := aCopy(kind, v)
			refused(w, p.CreateSnapshot, request, codes.FailedPrecondition, "limit reached")
		}
		refused(w, p.CreateVolumeGroupSnapshot, groupOf("group-1", v), codes.FailedPrecondition, "limit reached")
		w.wantLeft(before)
	})
}

// TestBackup_RefusedLeavesNoSnapshot: nothing would delete its source snapshot, and then the volume could not be
// deleted either.
func TestBackup_RefusedLeavesNoSnapshot(t *testing.T) {
	for _, code := range []int{400, 403, 413} {
		inBubble(t, func(t *testing.T) {
			w := newCloud(t, 1)
			p := w.start()
			v := p.create("pvc-1", 1).GetVolumeId()
			before := w.left()
			request := aCopy("backup", v)
			w.cloud.AddFault(simulator.Fault{Match: "POST /backups", Kind: simulator.FailBefore, Status: code})
			_, err := once(w, p.CreateSnapshot, request)
			if c := status.Code(err); err == nil || isRetriable(c) || c == codes.ResourceExhausted {
				t.Errorf("%d: got %v, want an answer that is final for external-snapshotter", code, err)
			}
			w.wantLeft(before)
			// Where it cannot be deleted yet, the request is to come again.
			w.cloud.AddFault(simulator.Fault{Match: "DELETE /snapshots/*", Kind: simulator.FailBefore, Status: 403})
			refused(w, p.CreateSnapshot, request, codes.Aborted, "not deleted yet")
			w.cloud.ClearFaults()
			p.snapshot("backup", v, request.GetParameters())
		})
	}
}

// TestBackup_CreatedOnce: it is identified by its metadata, which Cinder keeps since 3.43, also for a driver that is
// configured to send no microversion.
func TestBackup_CreatedOnce(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 1)
		w.storage = storage.Options{IgnoreMicroversion: true}
		p := w.start()
		v := p.create("pvc-1", 1).GetVolumeId()
		b := must(w, p.CreateSnapshot, aCopy("backup", v)).GetSnapshot().GetSnapshotId()
		p.ready(b)
		if again := must(w, p.CreateSnapshot, aCopy("backup", v)).GetSnapshot().GetSnapshotId(); again != b || w.cloud.Count("POST /backups") != 1 {
			t.Errorf("told %s and then %s, and %d backups were made", b, again, w.cloud.Count("POST /backups"))
		}
		must(w, p.CreateVolume, fromSnapshot("restored", 1, b))
	})
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 1, func(o *simulator.Options) { o.MaxVolumeMicroversion = "3.42" })
		p := w.start()
		v := p.create("pvc-1", 1).GetVolumeId()
		before := w.left()
		refused(w, p.CreateSnapshot, aCopy("backup", v), codes.FailedPrecondition, "needs Block Storage API 3.43")
		w.wantLeft(before)
	})
}

// TestBackup_FailsEarly: its id is reported anyway, since the caller needs it to delete the backup.
func TestBackup_FailsEarly(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 1)
		p := w.start()
		v := p.create("pvc-1", 1).GetVolumeId()
		before := w.left()
		request := aCopy("backup", v)
		w.cloud.FailNextVolumeWork(simulator.CreateBackup, "no host has room")
		w.cloud.AddFault(simulator.Fault{Match: "POST /backups", Kind: simulator.DropAfter, Times: 1})
		if _, err := once(w, p.CreateSnapshot, request); err == nil {
			t.Fatal("a backup whose answer was lost is told at once: nothing is shown")
		}
		time.Sleep(time.Minute)
		got := must(w, p.CreateSnapshot, request).GetSnapshot()
		if got.GetReadyToUse() {
			t.Error("a backup that failed is ready to use")
		}
		refused(w, p.CreateSnapshot, request, codes.FailedPrecondition, "no host has room")
		must(w, p.DeleteSnapshot, &csi.DeleteSnapshotRequest{SnapshotId: got.GetSnapshotId()})
		w.wantLeft(before)
	})
}

// TestBackup_StartedByOtherDriver: the one in kubernetes/cloud-provider-openstack creates it from a snapshot of the
// same name, too, which it does not mark.
func TestBackup_StartedByOtherDriver(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 1)
		p := w.start()
		v := p.create("pvc-1", 1).GetVolumeId()
		before, metadata := w.left(), map[string]string{block.MetadataCluster: cluster}
		s, err := p.client.CreateSnapshot(t.Context(), block.SnapshotRequest{Name: "backup", VolumeID: v, Metadata: metadata})
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if _, err := p.client.CreateBackup(t.Context(), block.BackupRequest{Name: "backup", VolumeID: v, SnapshotID: s.ID, Metadata: metadata}); err != nil {
			t.Fatal(err)
		}
		b := must(w, p.CreateSnapshot, aCopy("backup", v)).GetSnapshot().GetSnapshotId()
		p.ready(b)
		must(w, p.DeleteSnapshot, &csi.DeleteSnapshotRequest{SnapshotId: b})
		w.wantLeft(before)
	})
}

// TestBackup_SourceIrrelevant: that Cinder cannot delete the snapshot is
// the operator's to repair, and no reason to wait for the backup.
func TestBackup_SourceIrrelevant(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 1)
		p := w.start()
		v := p.create("pvc-1", 1).GetVolumeId()
		w.cloud.FailNextVolumeWork(simulator.DeleteSnapshot, "the backend is away")
		b := p.snapshot("backup", v, map[string]string{"type": "backup"}).GetSnapshotId()
		time.Sleep(time.Minute)
		refused(w, p.GetSnapshot, &csi.GetSnapshotRequest{SnapshotId: b}, codes.FailedPrecondition, "administrator") // said once
		p.ready(b)
		refused(w, p.DeleteSnapshot, &csi.DeleteSnapshotRequest{SnapshotId: b}, codes.FailedPrecondition, "administrator")
	})
}

// TestSnapshot_UndeletableFinal: external-snapshotter blocks the deletion of a VolumeSnapshot while a
// response says that it may still be taken.
func TestSnapshot_UndeletableFinal(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 1)
		p := w.start()
		v := p.create("pvc-1", 1).GetVolumeId()
		for _, kind := range []string{"snapshot", "backup"} { // the backup for its source
			request := aCopy(kind, v)
			w.cloud.FailNextVolumeWork(simulator.CreateSnapshot, "the backend is away")
			w.cloud.FailNextVolumeWork(simulator.DeleteSnapshot, "the backend is away")
			refused(w, p.CreateSnapshot, request, codes.Aborted, "not deleted yet")
			refused(w, p.CreateSnapshot, request, codes.FailedPrecondition, "administrator")
		}
	})
}

// An earlier response may have named the oldest usable snapshot, so only the others of this cluster are duplicates.
func TestSnapshot_DeletesOnlyDuplicates(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newScene(t)
		foreign := s.addSnapshot("daily", s.v, map[string]string{block.MetadataCluster: "green"})
		var own []string
		for range 8 {
			own = append(own, s.addSnapshot("daily", s.v, map[string]string{block.MetadataCluster: cluster}))
		}
		s.cloud.SetSnapshotStatus(own[0], "error")
		if got := s.snapshot("daily", s.v, nil).GetSnapshotId(); got != own[1] {
			t.Errorf("got snapshot %s, want %s", got, own[1])
		}
		s.w.wantSnapshots(foreign, own[1])
	})
}

// addSnapshot takes a snapshot without the driver.
func (p *process) addSnapshot(name, volume string, metadata map[string]string) string {
	p.w.t.Helper()
	taken, err := p.client.CreateSnapshot(p.w.t.Context(), block.SnapshotRequest{Name: name, VolumeID: volume, Metadata: metadata})
	if err != nil {
		p.w.t.Fatal(err)
	}
	time.Sleep(time.Minute)
	return taken.ID
}

// wantSnapshots asserts the IDs of all snapshots, oldest first.
func (tc *testCloud) wantSnapshots(want ...string) {
	tc.t.Helper()
	var got []string
	for _, s := range tc.cloud.Snapshots() {
		got = append(got, s.ID)
	}
	if !slices.Equal(got, want) {
		tc.t.Errorf("got the snapshots %q, want %q", got, want)
	}
}
