package controller_test

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"

	"underlay/pkg/volumes/block"
	simulator "underlay/sandbox/openstack"
)

var (
	fullBackup        = map[string]string{"type": "backup"}
	incrementalBackup = map[string]string{"type": "backup", "incremental": "true"}
)

// onCeph runs a test with a volume on a cloud with Ceph.
func onCeph(t *testing.T, test func(w *testCloud, p *process, volume string)) {
	t.Helper()
	withBackupDriver(t, true, test)
}

// onPosix is onCeph for the default cloud, whose backup driver is a chunked one.
func onPosix(t *testing.T, test func(w *testCloud, p *process, volume string)) {
	t.Helper()
	withBackupDriver(t, false, test)
}

func onBothDrivers(t *testing.T, test func(w *testCloud, p *process, volume string)) {
	t.Helper()
	t.Run("ceph", func(t *testing.T) { onCeph(t, test) })
	t.Run("posix", func(t *testing.T) { onPosix(t, test) })
}

func withBackupDriver(t *testing.T, ceph bool, test func(w *testCloud, p *process, volume string)) {
	t.Helper()
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 1)
		w.cloud.SetCeph(ceph)
		p := w.start()
		test(w, p, p.create("data", 1).GetVolumeId())
	})
}

// backUp writes the name to the volume and backs it up. The application writes again as soon as CreateSnapshot returns.
func (p *process) backUp(name, volume string, parameters map[string]string) string {
	p.w.t.Helper()
	p.w.cloud.WriteVolume(volume, name)
	id := p.snapshot(name, volume, parameters).GetSnapshotId()
	p.w.cloud.WriteVolume(volume, "after "+name)
	p.ready(id)
	return id
}

// wantRestored restores a backup into a new volume, compares the data and deletes the volume.
func (p *process) wantRestored(backup, want string) {
	p.w.t.Helper()
	id := must(p.w, p.CreateVolume, fromSnapshot("restored", 2, backup)).GetVolume().GetVolumeId()
	if got := p.w.cloud.ReadVolume(id); got != want {
		p.w.t.Errorf("the restored volume has %q, want %q", got, want)
	}
	p.delete(id)
}

func deleteCopy(id string) *csi.DeleteSnapshotRequest {
	return &csi.DeleteSnapshotRequest{SnapshotId: id}
}

func (p *process) storedBackup(id string) block.Backup {
	p.w.t.Helper()
	b, err := p.client.Backup(p.w.t.Context(), id)
	if err != nil {
		p.w.t.Fatal(err)
	}
	return b
}

func TestBackup_RestoresOwnData(t *testing.T) {
	for _, parameters := range []map[string]string{fullBackup, incrementalBackup} {
		onBothDrivers(t, func(w *testCloud, p *process, volume string) {
			p.attach(volume, w.nodes[0])
			before, ids := w.left(), map[string]string{}
			for _, day := range []string{"monday", "tuesday", "wednesday"} {
				ids[day] = p.backUp(day, volume, parameters)
			}
			must(w, p.DeleteSnapshot, deleteCopy(ids["wednesday"]))
			w.cloud.FailNextVolumeWork(simulator.CreateBackup, "the backend is away")
			failed := p.snapshot("thursday", volume, parameters).GetSnapshotId()
			time.Sleep(time.Minute)
			must(w, p.DeleteSnapshot, deleteCopy(failed))
			for _, day := range []string{"tuesday", "monday"} {
				p.wantRestored(ids[day], day)
				must(w, p.DeleteSnapshot, deleteCopy(ids[day]))
			}
			w.wantLeft(before)
		})
	}
}

func TestBackup_NamesRealSource(t *testing.T) {
	onCeph(t, func(w *testCloud, p *process, volume string) {
		other := p.create("other", 1).GetVolumeId()
		forged := map[string]string{"type": "backup", "incremental": "true", "appendVolumeMetadata": `{"` + block.MetadataSourceVolume + `": "` + other + `"}`}
		want := []string{p.backUp("from-snapshot", volume, forged), p.backUp("from-volume", volume, forged)}
		p.backUp("unrelated", other, fullBackup)
		var got []string
		for _, e := range must(w, p.ListSnapshots, &csi.ListSnapshotsRequest{SourceVolumeId: volume}).GetEntries() {
			got = append(got, e.GetSnapshot().GetSnapshotId())
		}
		if !slices.Equal(got, want) {
			w.t.Errorf("got the backups %v of the volume, want %v", got, want)
		}
	})
}

func TestBackup_KilledAfterEveryCall(t *testing.T) {
	for last, killed := 1, true; killed; last++ {
		onCeph(t, func(w *testCloud, p *process, volume string) {
			quick(w)
			w.cloud.SetLinkedClones(true)
			w.cloud.WriteVolume(volume, "data")
			l := &lifecycle{w: w, p: p, told: map[string]string{}, revive: func() *process { return w.start() }}
			p.connection.lastCall = p.connection.calls + last
			restored := l.create(fromSnapshot("restored", 1, l.snapshot("backup", volume, "backup")))
			if got, left := w.cloud.ReadVolume(restored), w.left(); got != "data" || len(left) != 3 {
				w.t.Errorf("killed after call %d: restored %q, and there is %q", last, got, left)
			}
			killed = p.connection.dead() && !w.t.Failed()
		})
	}
}

// A volume that is restored from the backup inherits the metadata of the temporary volume, and one that is restored
// without a name also its name and description.
func TestBackup_DeletesOnlyItsTemporarySnapshot(t *testing.T) {
	onPosix(t, func(w *testCloud, p *process, volume string) {
		const mark = "cinder.csi.openstack.org/backup-source"
		backup := p.backUp("monday", volume, fullBackup)
		namesakes := []string{
			p.addSnapshot("monday", volume, map[string]string{block.MetadataCluster: cluster}),
			p.addSnapshot("monday", volume, map[string]string{block.MetadataCluster: "green", mark: "true"}),
			p.addSnapshot("monday", p.create("other", 1).GetVolumeId(), map[string]string{block.MetadataCluster: cluster, mark: "true"}),
		}
		must(w, p.DeleteSnapshot, deleteCopy(backup))
		w.wantSnapshots(namesakes...)
	})
}

func TestBackup_DeletesOnlyItsTemporaryVolume(t *testing.T) {
	onCeph(t, func(w *testCloud, p *process, volume string) {
		if err := p.client.SetMetadata(w.t.Context(), volume, map[string]string{"team": "shop"}); err != nil {
			w.t.Fatal(err)
		}
		backup := p.backUp("monday", volume, fullBackup)
		restored := must(w, p.CreateVolume, fromSnapshot("restored", 1, backup)).GetVolume().GetVolumeId()
		if got := w.cloud.Volume(restored).Metadata; got["team"] != "shop" {
			w.t.Errorf("the restored volume has the metadata %v", got)
		}
		snapshot := p.snapshot("snapshot", volume, nil).GetSnapshotId()
		own, foreign := map[string]string{block.MetadataCluster: cluster}, map[string]string{block.MetadataCluster: "green"}
		for _, namesake := range []block.VolumeRequest{
			{Description: block.TemporaryDescription, Metadata: own},
			{SourceSnapshotID: snapshot, Metadata: own},
			{Description: block.TemporaryDescription, SourceSnapshotID: snapshot, Metadata: foreign},
		} {
			namesake.Name, namesake.SizeGiB = "backup-source-monday", 1
			if _, err := p.client.CreateVolume(w.t.Context(), namesake); err != nil {
				w.t.Fatal(err)
			}
		}
		must(w, p.DeleteSnapshot, deleteCopy(backup))
		if got := w.named("backup-source-monday"); len(got) != 3 {
			w.t.Errorf("of three volumes with the name, these are left: %+v", got)
		}
	})
}

// Somebody has deleted the snapshot of an earlier attempt, whose temporary volume has older data.
func TestBackup_IgnoresStaleTemporaryVolume(t *testing.T) {
	onCeph(t, func(w *testCloud, p *process, volume string) {
		w.cloud.AddFault(simulator.Fault{Match: "POST /backups", Kind: simulator.DropBefore})
		if _, err := once(w, p.CreateSnapshot, &csi.CreateSnapshotRequest{Name: "monday", SourceVolumeId: volume, Parameters: fullBackup}); err == nil {
			w.t.Fatal("the first attempt has succeeded")
		}
		w.cloud.ClearFaults()
		snapshots, _ := p.client.SnapshotsNamed(w.t.Context(), "monday")
		must(w, p.DeleteSnapshot, deleteCopy(snapshots[0].ID))
		p.wantRestored(p.backUp("monday", volume, fullBackup), "monday")
		if left := w.left(); len(left) != 2 {
			w.t.Errorf("there is %q", left)
		}
	})
}

func TestBackup_FullVolumeQuota(t *testing.T) {
	for resource, flag := range map[string]string{"volumes": "--volumes", "gigabytes": "--gigabytes"} {
		limit := map[string]int{"volumes": 1, "gigabytes": 2}[resource] // snapshots count as gigabytes
		onPosix(t, func(w *testCloud, p *process, volume string) {
			w.cloud.SetVolumeQuota(w.cloud.ProjectID(), resource, limit)
			monday, tuesday := p.backUp("monday", volume, fullBackup), p.backUp("tuesday", volume, fullBackup)
			w.cloud.SetVolumeQuota(w.cloud.ProjectID(), resource, -1)
			p.wantRestored(monday, "monday")
			must(w, p.DeleteSnapshot, deleteCopy(monday))
			p.wantRestored(tuesday, "tuesday")
		})
		// The backups of any volume show that the cloud has Ceph.
		onCeph(t, func(w *testCloud, p *process, volume string) {
			other := p.create("other", 1).GetVolumeId()
			p.backUp("other", other, fullBackup)
			p.delete(other)
			w.cloud.SetVolumeQuota(w.cloud.ProjectID(), resource, limit)
			before := w.left()
			refused(w, p.CreateSnapshot, aCopy("backup", volume), codes.FailedPrecondition, "temporary volume", "quota set "+flag)
			w.wantLeft(before)
		})
	}
}

func TestBackup_FullBackupQuota(t *testing.T) {
	for resource, flag := range map[string]string{"backups": "--backups", "backup_gigabytes": "--backup-gigabytes"} {
		onCeph(t, func(w *testCloud, p *process, volume string) {
			for limit := range 2 {
				w.cloud.SetVolumeQuota(w.cloud.ProjectID(), resource, limit)
				if limit > 0 {
					p.backUp("monday", volume, fullBackup)
				}
				before := w.left()
				w.cloud.ResetCalls()
				refused(w, p.CreateSnapshot, aCopy("backup", volume), codes.FailedPrecondition, "quota set "+flag)
				if got := w.cloud.Count("POST /volumes"); got > 0 {
					w.t.Errorf("%d volumes were created for a backup that has no room", got)
				}
				w.wantLeft(before)
			}
		})
	}
}

func TestBackup_UnknownQuota(t *testing.T) {
	for _, status := range []int{http.StatusOK, http.StatusForbidden} { // neither response has limits
		onCeph(t, func(w *testCloud, p *process, volume string) {
			w.cloud.AddFault(simulator.Fault{Match: "GET /limits", Status: status})
			p.wantRestored(p.backUp("monday", volume, fullBackup), "monday")
		})
	}
}

func TestBackup_RefusalPausesCopies(t *testing.T) {
	onCeph(t, func(w *testCloud, p *process, volume string) {
		before := w.left()
		w.cloud.AddFault(simulator.Fault{Match: "POST /backups", Status: http.StatusForbidden})
		w.cloud.ResetCalls()
		for range 60 {
			refused(w, p.CreateSnapshot, aCopy("backup", volume), codes.PermissionDenied, "403")
			time.Sleep(time.Minute)
		}
		if got := w.cloud.Count("POST /volumes"); got != 5 {
			w.t.Errorf("the volume was copied %d times in an hour, want 5", got)
		}
		w.wantLeft(before)
		w.cloud.ClearFaults()
		p.backUp("another", volume, fullBackup)
		time.Sleep(time.Hour)
		must(w, p.CreateSnapshot, aCopy("backup", volume))
	})
}

func TestBackup_OutageCausesNoPause(t *testing.T) {
	onCeph(t, func(w *testCloud, p *process, volume string) {
		w.cloud.AddFault(simulator.Fault{Match: "POST /backups", Status: http.StatusConflict})
		for range 5 {
			refused(w, p.CreateSnapshot, aCopy("backup", volume), codes.Aborted)
		}
		w.cloud.ClearFaults()
		must(w, p.CreateSnapshot, aCopy("backup", volume))
	})
}

func TestBackup_NamesPVC(t *testing.T) {
	onPosix(t, func(w *testCloud, p *process, volume string) {
		for _, name := range []string{"from-volume", "from-snapshot"} {
			b := p.storedBackup(p.backUp(name, volume, fullBackup))
			if b.Metadata["csi.storage.k8s.io/pvc/name"] != "claim" || !strings.HasSuffix(b.Description, " for PVC shop/claim") {
				w.t.Errorf("got %+v", b)
			}
		}
	})
}

// Release 0.6.0 leaves the same state for every full backup.
func TestBackup_ContinuesWithTemporaryVolume(t *testing.T) {
	onPosix(t, func(w *testCloud, p *process, volume string) {
		w.cloud.WriteVolume(volume, "requested")
		w.cloud.AddFault(simulator.Fault{Match: "POST /backups", Kind: simulator.DropBefore})
		_, _ = once(w, p.CreateSnapshot, &csi.CreateSnapshotRequest{Name: "begun", SourceVolumeId: volume, Parameters: fullBackup})
		w.cloud.ClearFaults()
		p.backUp("shows the driver", volume, fullBackup)
		p.wantRestored(w.start().backUp("begun", volume, fullBackup), "requested")
		if left := w.left(); len(left) != 3 {
			w.t.Errorf("there is %q, want the volume and two backups", left)
		}
	})
}

func TestBackup_DriverAmongManyBackups(t *testing.T) {
	onPosix(t, func(w *testCloud, p *process, volume string) {
		quick(w)
		other, added := p.create("other", 1).GetVolumeId(), p.create("added", 1).GetVolumeId()
		p.backUp("monday", volume, incrementalBackup)
		for range 60 {
			w.cloud.FailNextVolumeWork(simulator.CreateBackup, "the backend is away")
			if _, err := p.client.CreateBackup(w.t.Context(), block.BackupRequest{VolumeID: other}); err != nil {
				w.t.Fatal(err)
			}
			time.Sleep(time.Minute)
		}
		if p.storedBackup(p.backUp("added", added, fullBackup)).SnapshotID == "" {
			w.t.Error("the oldest backup has not shown the driver")
		}
		if !p.storedBackup(p.backUp("tuesday", volume, incrementalBackup)).Incremental {
			w.t.Error("the volume's earlier backup was not found")
		}
		w.cloud.SetCeph(true)
		p.backUp("first on Ceph", added, fullBackup)
		if p.storedBackup(p.backUp("wednesday", volume, fullBackup)).SnapshotID != "" {
			w.t.Error("the newest backup has not shown that the cloud moved to Ceph")
		}
	})
}

// Until a backup of the project has finished, its driver is unknown. One backup from a snapshot is safe with each.
func TestBackup_UnknownDriver(t *testing.T) {
	onCeph(t, func(w *testCloud, p *process, volume string) {
		w.cloud.WriteVolume(volume, "first")
		first := p.snapshot("first", volume, incrementalBackup).GetSnapshotId()
		request := &csi.CreateSnapshotRequest{Name: "second", SourceVolumeId: volume, Parameters: incrementalBackup}
		w.cloud.WriteVolume(volume, "second")
		refused(w, p.CreateSnapshot, request, codes.Aborted, "still creating")
		p.ready(first)
		second := must(w, p.CreateSnapshot, request).GetSnapshot().GetSnapshotId()
		p.ready(second)
		p.wantRestored(first, "first")
		p.wantRestored(second, "second")
	})
}

func TestBackup_UnknownDriverConcurrently(t *testing.T) {
	onCeph(t, func(w *testCloud, p *process, volume string) {
		var wg sync.WaitGroup
		for _, name := range []string{"a", "b"} {
			wg.Go(func() {
				retryUntilDone(w, p.CreateSnapshot, &csi.CreateSnapshotRequest{Name: name, SourceVolumeId: volume, Parameters: incrementalBackup})
			})
		}
		wg.Wait()
		time.Sleep(time.Minute)
		for _, b := range w.cloud.Backups() {
			if b.Status != "available" {
				w.t.Errorf("backup %s is %s", b.Name, b.Status)
			}
		}
	})
}

func TestBackup_FailedOneShowsCeph(t *testing.T) {
	onCeph(t, func(w *testCloud, p *process, volume string) {
		monday := p.oldBackup("monday", volume, false)
		p.oldBackup("tuesday", volume, false)
		must(w, p.DeleteSnapshot, deleteCopy(monday))
		if b := p.storedBackup(p.backUp("wednesday", volume, incrementalBackup)); b.SnapshotID != "" {
			w.t.Error("the backup is created directly from its snapshot")
		}
	})
}

// Each zone has its own backup service, which may or may not use the same Ceph pool.
func TestBackup_DriverOfOtherZone(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := withVolumeZones(t, "a", "b")
		w.cloud.SetCeph(true)
		p := w.start()
		first, second := p.create("first", 1).GetVolumeId(), p.create("second", 1).GetVolumeId()
		p.oldBackup("in-a", first, false)
		inB := map[string]string{"type": "backup", "incremental": "true", "availability": "b"}
		id := p.backUp("same-volume", first, inB)
		if p.storedBackup(id).SnapshotID != "" {
			t.Error("the volume has a second backup from a snapshot")
		}
		must(w, p.DeleteSnapshot, deleteCopy(id))
		if p.storedBackup(p.backUp("other-volume", second, inB)).SnapshotID == "" {
			t.Error("the driver of zone a was assumed for zone b")
		}
	})
}

func TestBackup_LateRequests(t *testing.T) {
	onCeph(t, func(w *testCloud, p *process, volume string) {
		w.cloud.WriteVolume(volume, "monday")
		p.connection.next = &delayingGateway{next: p.connection.next, method: http.MethodPost, path: "/volumes"}
		backup := retryUntilDone(w, p.CreateSnapshot, aCopy("backup", volume)).GetSnapshot().GetSnapshotId()
		p.ready(backup)
		p.connection.next = &delayingGateway{next: p.connection.next, method: http.MethodPost, path: "/restore"}
		restored := retryUntilDone(w, p.CreateVolume, fromSnapshot("restored", 1, backup)).GetVolume().GetVolumeId()
		w.cloud.WriteVolume(restored, "newer")
		time.Sleep(5 * time.Minute)
		if got, left := w.cloud.ReadVolume(restored), w.left(); got != "newer" || len(left) != 3 {
			w.t.Errorf("the restored volume has %q, and there is %q", got, left)
		}
	})
}

func TestBackup_TemporaryVolumeFails(t *testing.T) {
	onPosix(t, func(w *testCloud, p *process, volume string) {
		w.cloud.FailNextVolumeWork(simulator.CreateVolume, "no host has room")
		p.wantRestored(p.backUp("monday", volume, fullBackup), "monday")
		if left := w.left(); len(left) != 2 {
			w.t.Errorf("there is %q", left)
		}
	})
	onCeph(t, func(w *testCloud, p *process, volume string) {
		p.backUp("monday", volume, fullBackup)
		before := w.left()
		w.cloud.FailNextVolumeWork(simulator.CreateVolume, "no host has room")
		refused(w, p.CreateSnapshot, aCopy("backup", volume), codes.FailedPrecondition, "no host has room")
		w.wantLeft(before)
	})
}

func TestBackup_TemporaryVolumeUndeletable(t *testing.T) {
	onCeph(t, func(w *testCloud, p *process, volume string) {
		w.cloud.SetLinkedClones(true)
		w.cloud.FailNextVolumeWork(simulator.DeleteVolume, "the backend is away")
		id := p.snapshot("monday", volume, fullBackup).GetSnapshotId()
		time.Sleep(time.Minute)
		refused(w, p.GetSnapshot, &csi.GetSnapshotRequest{SnapshotId: id}, codes.FailedPrecondition, "administrator")
		p.ready(id)
		refused(w, p.DeleteSnapshot, deleteCopy(id), codes.FailedPrecondition, "administrator")
	})
}

// With deletionPolicy Retain, the sidecar stops calling when the VolumeSnapshot is deleted before it is ready.
// Without the mark, a snapshot is deleted only together with its backup.
func TestBackup_UnmarkedSourceKeepsVolume(t *testing.T) {
	onPosix(t, func(w *testCloud, p *process, volume string) {
		p.oldBackup("monday", volume, false)
		before := w.left()
		refused(w, p.DeleteVolume, &csi.DeleteVolumeRequest{VolumeId: volume}, codes.FailedPrecondition, "snapshots")
		w.wantLeft(before)
	})
}

func TestBackup_AbandonedSourceGoesWithVolume(t *testing.T) {
	onCeph(t, func(w *testCloud, p *process, volume string) {
		p.snapshot("monday", volume, fullBackup)
		refused(w, p.DeleteVolume, &csi.DeleteVolumeRequest{VolumeId: volume}, codes.FailedPrecondition, "snapshots")
		time.Sleep(time.Minute)
		refused(w, p.DeleteVolume, &csi.DeleteVolumeRequest{VolumeId: volume}, codes.Aborted)
		p.delete(volume)
		if left := w.left(); len(left) != 1 || !strings.HasPrefix(left[0], "backup monday") {
			w.t.Errorf("there is %q, want only the backup", left)
		}
	})
}

func (p *process) expand(volume string, size int64) {
	p.w.t.Helper()
	must(p.w, p.ControllerExpandVolume, &csi.ControllerExpandVolumeRequest{VolumeId: volume, CapacityRange: &csi.CapacityRange{RequiredBytes: size * gib}})
}

func TestIncrementalBackups_AfterExpansion(t *testing.T) {
	onPosix(t, func(w *testCloud, p *process, volume string) {
		got := map[string]bool{}
		for _, name := range []string{"small-1", "small-2", "large-1", "large-2"} {
			if name == "large-1" {
				p.expand(volume, 2)
			}
			id := p.backUp(name, volume, incrementalBackup)
			p.wantRestored(id, name)
			got[name] = p.storedBackup(id).Incremental
		}
		if want := map[string]bool{"small-1": false, "small-2": true, "large-1": false, "large-2": true}; !maps.Equal(got, want) {
			w.t.Errorf("got the incremental backups %v, want %v", got, want)
		}
	})
}

func TestIncrementalBackups_DuringExpansion(t *testing.T) {
	onPosix(t, func(w *testCloud, p *process, volume string) {
		p.backUp("small", volume, incrementalBackup)
		w.cloud.SetVolumePace(simulator.VolumePace{Snapshot: 2 * time.Second, Extend: 10 * time.Second, Backup: 30 * time.Second})
		time.AfterFunc(time.Second, func() { _ = p.client.ExtendVolume(w.t.Context(), volume, 2) })
		if p.storedBackup(p.backUp("growing", volume, incrementalBackup)).Incremental {
			w.t.Error("the backup is based on a smaller one")
		}
	})
}

// Cinder skips a backup that is still being created, and would take the smaller one as the base.
func TestIncrementalBackups_ExpandedAndOverlapping(t *testing.T) {
	onPosix(t, func(_ *testCloud, p *process, volume string) {
		p.backUp("small", volume, incrementalBackup)
		p.expand(volume, 2)
		p.snapshot("large-1", volume, incrementalBackup)
		p.wantRestored(p.backUp("large-2", volume, incrementalBackup), "large-2")
	})
}

// The backup gets the new size of the volume, but has only the data of its smaller snapshot.
func TestIncrementalBackups_ExpandedAfterSnapshot(t *testing.T) {
	onPosix(t, func(w *testCloud, p *process, volume string) {
		request := &csi.CreateSnapshotRequest{Name: "small", SourceVolumeId: volume, Parameters: incrementalBackup}
		w.cloud.AddFault(simulator.Fault{Match: "POST /backups", Kind: simulator.DropBefore})
		_, _ = once(w, p.CreateSnapshot, request)
		w.cloud.ClearFaults()
		p.expand(volume, 2)
		p.ready(must(w, p.CreateSnapshot, request).GetSnapshot().GetSnapshotId())
		if p.storedBackup(p.backUp("large", volume, incrementalBackup)).Incremental {
			w.t.Error("the backup is based on one that covers only half of the volume")
		}
	})
}

func TestIncrementalBackups_ExpiredCostsFewCalls(t *testing.T) {
	onPosix(t, func(w *testCloud, p *process, volume string) {
		var ids []string
		for i := range 2 {
			ids = append(ids, p.backUp(fmt.Sprint("night-", i), volume, incrementalBackup))
		}
		w.cloud.ResetCalls()
		for range 120 {
			refused(w, p.DeleteSnapshot, deleteCopy(ids[0]), codes.FailedPrecondition, "retention policy")
			time.Sleep(30 * time.Second)
		}
		if rest, polls := w.calls(); len(rest)+len(polls) > 60 {
			w.t.Errorf("%d calls in an hour", len(rest)+len(polls))
		}
		if err := p.client.DeleteBackup(w.t.Context(), ids[1]); err != nil {
			w.t.Fatal(err)
		}
		time.Sleep(10 * time.Minute)
		must(w, p.DeleteSnapshot, deleteCopy(ids[0]))
	})
}
