package controller_test

import (
	"testing"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"

	"underlay/pkg/volumes/block"
	simulator "underlay/sandbox/openstack"
)

// A class may name a cluster of its own, as with the reference driver: its volumes are found again by that name.
func TestClass_NamesCluster(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 1)
		p := w.start()
		green := `{"` + block.MetadataCluster + `": "green", "team": "blue"}`
		r := createRequest("pvc-1", 1)
		r.Parameters["appendVolumeMetadata"] = green
		v := must(w, p.CreateVolume, r).GetVolume().GetVolumeId()
		again := must(w, p.CreateVolume, r).GetVolume().GetVolumeId()
		created := w.named("pvc-1")
		if len(created) != 1 || again != v || created[0].Metadata[block.MetadataCluster] != "green" {
			t.Errorf("made %s and %s, and there are %+v", v, again, created)
		}
		for _, kind := range []string{"snapshot", "backup"} {
			parameters := map[string]string{"type": kind, "appendVolumeMetadata": green}
			first := p.snapshot("a-"+kind, v, parameters).GetSnapshotId()
			p.ready(first)
			if second := p.snapshot("a-"+kind, v, parameters).GetSnapshotId(); second != first {
				t.Errorf("a %s was taken twice: %s and %s", kind, first, second)
			}
			found, err := metadataOf(p, kind, first)
			if err != nil || found[block.MetadataCluster] != "green" || found["team"] != "blue" {
				t.Errorf("a %s has the metadata %v (%v)", kind, found, err)
			}
		}
		if left := must(w, p.ListSnapshots, &csi.ListSnapshotsRequest{}).GetEntries(); len(left) != 2 {
			t.Errorf("there are %v, want one snapshot and one backup", left)
		}
	})
}

// The first backup of a volume is a full one, since Cinder requires that; the next one depends on it, and must be
// deleted first.
func TestIncrementalBackups(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 1)
		p := w.start()
		v := p.create("pvc-1", 1).GetVolumeId()
		parameters := map[string]string{"type": "backup", "incremental": "true"}
		first := p.snapshot("first", v, parameters).GetSnapshotId()
		p.ready(first)
		second := p.snapshot("second", v, parameters).GetSnapshotId()
		p.ready(second)
		refused(w, p.DeleteSnapshot, &csi.DeleteSnapshotRequest{SnapshotId: first}, codes.FailedPrecondition, "Incremental backups exist")
		must(w, p.DeleteSnapshot, &csi.DeleteSnapshotRequest{SnapshotId: second})
		must(w, p.DeleteSnapshot, &csi.DeleteSnapshotRequest{SnapshotId: first})
		parameters["incremental"] = "often"
		refused(w, p.CreateSnapshot, &csi.CreateSnapshotRequest{Name: "third", SourceVolumeId: v, Parameters: parameters}, codes.InvalidArgument, "often")
	})
}

// TestIncrementalBackup_AfterFailure: Cinder builds upon the latest or not at all.
func TestIncrementalBackup_AfterFailure(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 1)
		p := w.start()
		v := p.create("pvc-1", 1).GetVolumeId()
		parameters := map[string]string{"type": "backup", "incremental": "true"}
		p.ready(p.snapshot("first", v, parameters).GetSnapshotId())
		time.Sleep(time.Minute)
		w.cloud.FailNextVolumeWork(simulator.CreateBackup, "no host has room")
		p.snapshot("second", v, parameters)
		time.Sleep(time.Minute)
		p.ready(p.snapshot("third", v, parameters).GetSnapshotId())
	})
}

// TestIncrementalBackup_Overtaken: a later backup is none for an earlier snapshot to
// build upon.
func TestIncrementalBackup_Overtaken(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 1)
		p := w.start()
		v := p.create("pvc-1", 1).GetVolumeId()
		parameters := map[string]string{"type": "backup", "incremental": "true"}
		w.cloud.FailNextVolumeWork(simulator.CreateBackup, "no host has room")
		p.snapshot("first", v, parameters)
		time.Sleep(time.Minute)
		source := block.SnapshotRequest{Name: "second", VolumeID: v, Metadata: map[string]string{block.MetadataCluster: cluster}}
		if _, err := p.client.CreateSnapshot(t.Context(), source); err != nil { // of a request that was cut off
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		p.ready(p.snapshot("third", v, parameters).GetSnapshotId())
		p.ready(p.snapshot("second", v, parameters).GetSnapshotId())
	})
}

// metadataOf are those that Cinder has of a snapshot or a backup.
func metadataOf(p *process, kind, id string) (map[string]string, error) {
	if kind == "backup" {
		b, err := p.client.Backup(p.w.t.Context(), id)
		return b.Metadata, err
	}
	s, err := p.client.Snapshot(p.w.t.Context(), id)
	return s.Metadata, err
}
