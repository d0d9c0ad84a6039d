package controller_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"

	"underlay/pkg/volumes/block"
	simulator "underlay/sandbox/openstack"
)

func backupRequest(name, volume string) *csi.CreateSnapshotRequest {
	return &csi.CreateSnapshotRequest{Name: name, SourceVolumeId: volume, Parameters: fullBackup}
}

// startsWithin repeats a request for a backup until it succeeds, and asserts that the backup completes.
func (p *process) startsWithin(limit time.Duration, name, volume string) {
	p.w.t.Helper()
	if err := repeatFor(limit, retry(p.w, p.CreateSnapshot, backupRequest(name, volume))); err != nil {
		p.w.t.Fatalf("no backup has started after %s: %v", limit, err)
	}
	p.backUp(name, volume, fullBackup)
}

// outage is a project without room for temporary volumes, in which a backup of the volume blocked was not scheduled.
type outage struct {
	*process
	blocked, other, failed string
}

// duringOutage runs a test while the backup service is still away.
func duringOutage(t *testing.T, test func(w *testCloud, o outage)) {
	t.Helper()
	onPosix(t, func(w *testCloud, p *process, first string) {
		p.backUp("shows the driver", first, fullBackup)
		second := p.create("second", 1).GetVolumeId()
		w.cloud.SetVolumeQuota("", "volumes", 2)
		test(w, outage{p, first, second, p.unscheduledBackup("failed", first, fullBackup)})
	})
}

func TestBackupOutage_EndsWithinMinutes(t *testing.T) {
	deleted := func(w *testCloud, o *outage) { must(w, o.DeleteSnapshot, deleteCopy(o.failed)) }
	restart := func(w *testCloud, o *outage) { o.process = w.start() }
	waits := func(w *testCloud, o *outage) {
		if repeatFor(3*time.Hour, retry(w, o.CreateSnapshot, backupRequest("next", o.other))) == nil {
			w.t.Fatal("a backup started during the outage")
		}
		w.want(o.other, "available")
	}
	quota := func(resource string, limit int) func(*testCloud, *outage) {
		return func(w *testCloud, _ *outage) {
			w.cloud.SetVolumeQuota("", "volumes", -1)
			w.cloud.SetVolumeQuota("", resource, limit)
		}
	}
	for name, steps := range map[string][]func(*testCloud, *outage){
		"new request":            nil,
		"waiting request":        {waits},
		"restart":                {waits, restart},
		"VolumeSnapshot deleted": {deleted, waits},
		"deleted, then restart":  {deleted, restart},
		"quota for gigabytes":    {quota("gigabytes", 4), waits},
		"quota for backups":      {quota("backups", 2), deleted, restart, waits},
		"quota of the volume type": {func(w *testCloud, _ *outage) {
			w.cloud.SetVolumeQuota("", "volumes", -1)
			w.cloud.AddFault(simulator.Fault{Match: "POST /volumes", Status: http.StatusRequestEntityTooLarge})
		}, waits},
	} {
		t.Run(name, func(t *testing.T) {
			duringOutage(t, func(w *testCloud, o outage) {
				for _, step := range steps {
					step(w, &o)
				}
				w.cloud.SetBackupService(true)
				o.startsWithin(3*time.Minute, "next", o.other)
				if snapshots := w.cloud.Count("POST /snapshots"); snapshots > 4 {
					w.t.Errorf("three backups have taken %d snapshots", snapshots)
				}
			})
		})
	}
}

func TestBackupOutage_EndsTwice(t *testing.T) {
	withEightVolumes(t, func(w *testCloud, p *process, volumes []string) {
		w.cloud.SetVolumeQuota("", "volumes", 9)
		for _, volume := range volumes[:2] {
			p.unscheduledBackup("of "+volume, volume, fullBackup)
			w.cloud.SetBackupService(true)
			p.startsWithin(time.Minute, "after "+volume, volumes[2])
		}
	})
}

// Up to Train, Cinder refuses the request, and no record shows when the service is back.
func TestBackupOutage_EndsOnTrain(t *testing.T) {
	onBothDrivers(t, func(w *testCloud, p *process, volume string) {
		w.cloud.SetCinderRelease(simulator.CinderTrain)
		w.cloud.SetBackupService(false)
		_ = repeatFor(3*time.Hour, retry(w, p.CreateSnapshot, backupRequest("next", volume)))
		w.cloud.SetBackupService(true)
		p.startsWithin(11*time.Minute, "next", volume)
	})
}

func TestBackupOutage_EndsInCloudWithZones(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := withVolumeZones(t, "a", "b")
		p := w.start()
		first, second := p.createIn("first", "a"), p.createIn("second", "a")
		w.cloud.SetVolumeQuota("", "volumes", 2)
		p.unscheduledBackup("failed", first, fullBackup)
		w.cloud.SetBackupService(true)
		p.startsWithin(time.Minute, "next", second)
	})
}

func TestBackupOutage_IsProbedRarely(t *testing.T) {
	for name, prepare := range map[string]func(*testCloud, outage){
		"no service": func(*testCloud, outage) {},
		"no right to delete": func(w *testCloud, _ outage) {
			w.cloud.AddFault(simulator.Fault{Match: "DELETE /backups/*", Status: http.StatusForbidden})
		},
		"several failed backups": func(w *testCloud, o outage) {
			w.cloud.SetVolumeQuota("", "volumes", -1)
			for _, name := range []string{"one", "two", "three"} {
				o.unscheduledBackup(name, o.other, fullBackup)
			}
			w.cloud.SetVolumeQuota("", "backups", 5)
		},
	} {
		t.Run(name, func(t *testing.T) {
			duringOutage(t, func(w *testCloud, o outage) {
				prepare(w, o)
				_ = repeatFor(time.Hour, retry(w, o.CreateSnapshot, backupRequest("next", o.other)))
				if got := w.cloud.Count("DELETE /backups/*"); got > 60 {
					w.t.Errorf("%d attempts to delete a backup in one hour", got)
				}
			})
		})
	}
}

// The VolumeSnapshot has the ID of the deleted backup, so a new backup would make it ready without any data.
func TestBackupOutage_DiscardedBackupIsNotRepeated(t *testing.T) {
	duringOutage(t, func(w *testCloud, o outage) {
		w.cloud.SetBackupService(true)
		o.startsWithin(time.Minute, "next", o.other)
		refused(w, w.start().CreateSnapshot, backupRequest("failed", o.blocked), codes.FailedPrecondition, o.failed, "create a new one")
		o.resetByAdministrator()
		refused(w, w.start().CreateSnapshot, backupRequest("failed", o.blocked), codes.FailedPrecondition, o.failed)
		must(w, o.DeleteSnapshot, deleteCopy(o.failed))
	})
}

func TestBackupOutage_FailedBackupStaysUnlessRecorded(t *testing.T) {
	duringOutage(t, func(w *testCloud, o outage) {
		w.cloud.SetBackupService(true)
		w.cloud.AddFault(simulator.Fault{Match: "POST /volumes/*/metadata", Status: http.StatusForbidden})
		refused(w, o.CreateSnapshot, backupRequest("next", o.other), codes.FailedPrecondition, o.failed)
	})
}

func (o outage) resetByAdministrator() {
	o.w.cloud.SetVolumeStatus(o.blocked, "available")
	for _, s := range o.w.cloud.Snapshots() {
		o.w.cloud.SetSnapshotStatus(s.ID, "available")
	}
}

func TestBackupOutage_SnapshotOfDiscardedBackupIsDeleted(t *testing.T) {
	for name, next := range map[string]func(outage){
		"with the next backup": func(o outage) { o.backUp("later", o.blocked, fullBackup) },
		"with the volume": func(o outage) {
			_ = repeatFor(time.Minute, retry(o.w, o.DeleteVolume, &csi.DeleteVolumeRequest{VolumeId: o.blocked}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			duringOutage(t, func(w *testCloud, o outage) {
				w.cloud.SetBackupService(true)
				o.startsWithin(time.Minute, "next", o.other)
				o.resetByAdministrator()
				stuck := w.cloud.Snapshots()[0].ID
				for _, kept := range []block.SnapshotRequest{
					{VolumeID: o.blocked, Name: "failed"},
					{VolumeID: o.blocked, Name: "of another backup", Metadata: map[string]string{"cinder.csi.openstack.org/backup-source": "true"}},
				} {
					if _, err := o.client.CreateSnapshot(w.t.Context(), kept); err != nil {
						w.t.Fatal(err)
					}
				}
				time.Sleep(time.Minute)
				next(o)
				if left := w.cloud.Snapshots(); len(left) != 2 || left[0].ID == stuck {
					w.t.Errorf("got the snapshots %+v, want all but %s", left, stuck)
				}
			})
		})
	}
}

func TestBackupOutage_FullQuotaDeletesOnlyEmptyBackups(t *testing.T) {
	onPosix(t, func(w *testCloud, p *process, volume string) {
		p.backUp("complete", volume, fullBackup)
		w.cloud.FailNextVolumeWork(simulator.CreateBackup, "the store is full")
		p.snapshot("incomplete", volume, fullBackup)
		time.Sleep(time.Minute)
		w.cloud.SetVolumeQuota("", "backups", 2)
		refused(w, p.CreateSnapshot, backupRequest("next", volume), codes.FailedPrecondition, "quota")
		if got := w.cloud.Count("DELETE /backups/*"); got > 0 {
			w.t.Errorf("%d backups were deleted", got)
		}
	})
}

// No call has seen the failure, so the source of the backup still exists.
func TestBackupOutage_FullQuotaDeletesEmptyBackupWithSource(t *testing.T) {
	onCeph(t, func(w *testCloud, p *process, volume string) {
		w.cloud.SetVolumeQuota("", "backups", 1)
		w.cloud.SetBackupService(false)
		p.snapshot("failed", volume, fullBackup)
		time.Sleep(time.Minute)
		w.cloud.SetBackupService(true)
		w.start().backUp("next", volume, fullBackup)
		if left := w.left(); len(left) != 2 {
			w.t.Errorf("got %q, want the volume and one backup", left)
		}
	})
}

// failWithoutZone stops the backup service, and leaves a failed backup as release 0.8.0 does.
func (p *process) failWithoutZone(volume, owner string) {
	p.w.t.Helper()
	snapshot := p.snapshot("source", volume, nil).GetSnapshotId()
	p.w.cloud.SetBackupService(false)
	request := block.BackupRequest{Name: "failed", VolumeID: volume, SnapshotID: snapshot, Metadata: map[string]string{block.MetadataCluster: owner}}
	if _, err := p.client.CreateBackup(p.w.t.Context(), request); err != nil {
		p.w.t.Fatal(err)
	}
	time.Sleep(time.Minute)
}

func TestBackupOutage_FailedBackupWithoutZone(t *testing.T) {
	for name, c := range map[string]struct {
		zones            []string
		owner            string
		everWorked       bool
		starts, isErased bool
	}{
		"one zone":                       {zones: []string{"a"}, owner: cluster, everWorked: true, starts: true, isErased: true},
		"service may be in another zone": {zones: []string{"a", "b"}, owner: cluster, everWorked: true},
		"no backup has ever worked":      {zones: []string{"a"}, owner: cluster},
		"of another cluster":             {zones: []string{"a"}, owner: "green", everWorked: true, starts: true},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := withVolumeZones(t, c.zones...)
				p := w.start()
				first, second := p.createIn("first", "a"), p.createIn("second", "a")
				if c.everWorked {
					p.backUp("earlier", first, fullBackup)
				}
				w.cloud.SetVolumeQuota("", "volumes", 2)
				p.failWithoutZone(first, c.owner)
				w.cloud.SetBackupService(true)
				err := repeatFor(6*time.Minute, retry(w, p.CreateSnapshot, backupRequest("next", second)))
				if erased := w.cloud.Count("DELETE /backups/*") > 0; (err == nil) != c.starts || erased != c.isErased {
					t.Errorf("got %v, and the failed backup is deleted: %t", err, erased)
				}
			})
		})
	}
}

// With backup_use_same_host, a service on another host deletes failed backups, but new ones are not scheduled.
func TestBackupOutage_DeletionMisleadsOnce(t *testing.T) {
	withEightVolumes(t, func(w *testCloud, p *process, volumes []string) {
		w.cloud.SetVolumeQuota("", "volumes", 9)
		p.unscheduledBackup("first", volumes[0], fullBackup)
		w.cloud.SetBackupService(true)
		w.cloud.AddFault(simulator.Fault{Match: "POST /backups", Status: http.StatusForbidden, Times: 1})
		refused(w, p.CreateSnapshot, backupRequest("deletes the first", volumes[1]), codes.PermissionDenied)
		p.unscheduledBackup("second", volumes[1], fullBackup)
		w.cloud.SetBackupService(true)
		refused(w, p.CreateSnapshot, backupRequest("third", volumes[2]), codes.FailedPrecondition, "--state in-use "+volumes[1])
	})
}
