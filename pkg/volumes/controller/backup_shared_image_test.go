package controller_test

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"underlay/pkg/volumes/block"
	simulator "underlay/sandbox/openstack"
)

// startOldBackup writes the name, without trailing digits, to the volume and starts its backup as release 0.5.0 and upstream do.
func (p *process) startOldBackup(name, volume string, incremental bool) string {
	p.w.t.Helper()
	p.w.cloud.WriteVolume(volume, strings.TrimRight(name, "0123456789"))
	snapshot := p.snapshot(name, volume, nil).GetSnapshotId()
	b, err := p.client.CreateBackup(p.w.t.Context(), block.BackupRequest{
		Name: name, VolumeID: volume, SnapshotID: snapshot, Incremental: incremental, Metadata: map[string]string{block.MetadataCluster: cluster},
	})
	if err != nil {
		p.w.t.Fatal(err)
	}
	return b.ID
}

// oldBackup is startOldBackup, and waits until the backup is ready or has failed.
func (p *process) oldBackup(name, volume string, incremental bool) string {
	p.w.t.Helper()
	id := p.startOldBackup(name, volume, incremental)
	time.Sleep(time.Minute)
	return p.storedBackup(id).ID // the simulator finishes its work at the next call
}

// erasedBackup returns a backup whose data release 0.5.0 erased when it deleted a failed one.
func (p *process) erasedBackup(volume string) string {
	p.w.t.Helper()
	monday := p.oldBackup("monday", volume, false)
	if err := p.client.DeleteBackup(p.w.t.Context(), p.oldBackup("tuesday", volume, false)); err != nil {
		p.w.t.Fatal(err)
	}
	time.Sleep(time.Minute)
	return monday
}

func TestOldBackups_FailedOneStays(t *testing.T) {
	onCeph(t, func(w *testCloud, p *process, volume string) {
		monday, tuesday := p.oldBackup("monday", volume, false), p.oldBackup("tuesday", volume, false)
		refused(w, p.DeleteSnapshot, deleteCopy(tuesday), codes.FailedPrecondition, "erase", monday, "take a new backup")
		p.wantEvent("SnapshotNotDeleted", monday)
		w.cloud.AddFault(simulator.Fault{Match: "GET /backups/detail"})
		refused(w, w.start().DeleteSnapshot, deleteCopy(tuesday), codes.Unavailable)
		w.cloud.ClearFaults()
		p.wantRestored(monday, "monday")
		if p.hasEvent("RestoredDataUncertain") {
			w.t.Errorf("got a warning, although the later backup wrote nothing: %q", p.events)
		}
		wednesday := p.backUp("wednesday", volume, incrementalBackup)
		must(w, p.DeleteSnapshot, deleteCopy(monday))
		must(w, p.DeleteSnapshot, deleteCopy(tuesday))
		p.wantRestored(wednesday, "wednesday")
	})
}

// A failed backup of the volume itself has no image, so its deletion removes the shared one too.
func TestOldBackups_FailedManualOneStays(t *testing.T) {
	onCeph(t, func(w *testCloud, p *process, volume string) {
		monday := p.oldBackup("monday", volume, false)
		w.cloud.FailNextVolumeWork(simulator.CreateBackup, "the backend is away")
		manual, err := p.client.CreateBackup(w.t.Context(), block.BackupRequest{Name: "manual", VolumeID: volume})
		if err != nil {
			w.t.Fatal(err)
		}
		time.Sleep(time.Minute)
		refused(w, p.DeleteSnapshot, deleteCopy(manual.ID), codes.FailedPrecondition, monday)
	})
}

// Cinder keeps the first backup for the incremental one, and the driver keeps that for the first.
func TestOldBackups_FailedIncrementalAndBase(t *testing.T) {
	onCeph(t, func(w *testCloud, p *process, volume string) {
		before := w.left()
		monday, full, incremental := p.oldBackup("monday", volume, false), p.oldBackup("tuesday", volume, false), p.oldBackup("wednesday", volume, true)
		refused(w, p.DeleteSnapshot, deleteCopy(incremental), codes.FailedPrecondition, "erase")
		refused(w, p.DeleteSnapshot, deleteCopy(monday), codes.FailedPrecondition, "based on it", incremental)
		for _, id := range []string{incremental, monday, full} {
			must(w, p.DeleteSnapshot, deleteCopy(id))
		}
		w.wantLeft(before)
	})
}

func TestOldBackups_BaseStillNeeded(t *testing.T) {
	for name, meanwhile := range map[string]func(p *process, base string){
		"its deletion is no longer requested": func(*process, string) { time.Sleep(time.Hour) },
		"it is being restored": func(p *process, base string) {
			if err := p.client.RestoreBackup(p.w.t.Context(), base, p.create("target", 1).GetVolumeId()); err != nil {
				p.w.t.Fatal(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			onCeph(t, func(w *testCloud, p *process, volume string) {
				monday, tuesday := p.oldBackup("monday", volume, false), p.oldBackup("tuesday", volume, true)
				refused(w, p.DeleteSnapshot, deleteCopy(monday), codes.FailedPrecondition)
				meanwhile(p, monday)
				refused(w, p.DeleteSnapshot, deleteCopy(tuesday), codes.FailedPrecondition, "erase")
			})
		})
	}
}

func TestOldBackups_Overwritten(t *testing.T) {
	for _, incremental := range []bool{false, true} {
		onCeph(t, func(w *testCloud, p *process, volume string) {
			monday := p.erasedBackup(volume)
			wednesday := p.oldBackup("wednesday", volume, incremental)
			refused(w, p.CreateVolume, fromSnapshot("restored", 1, monday), codes.FailedPrecondition, "overwrote", wednesday)
			refused(w, p.DeleteSnapshot, deleteCopy(monday), codes.FailedPrecondition, wednesday)
			p.wantRestored(wednesday, "wednesday")
			must(w, p.DeleteSnapshot, deleteCopy(wednesday))
			must(w, p.DeleteSnapshot, deleteCopy(monday))
		})
	}
}

// Train restores in a single step, so there is no second check.
func TestOldBackups_OverwrittenOnTrain(t *testing.T) {
	onCeph(t, func(w *testCloud, p *process, volume string) {
		w.cloud.SetCinderRelease(simulator.CinderTrain)
		monday := p.erasedBackup(volume)
		p.oldBackup("wednesday", volume, false)
		before := w.left()
		refused(w, w.start().CreateVolume, fromSnapshot("restored", 1, monday), codes.FailedPrecondition, "overwrote")
		w.wantLeft(before)
	})
}

func TestOldBackups_Erased(t *testing.T) {
	onCeph(t, func(w *testCloud, p *process, volume string) {
		monday := p.erasedBackup(volume)
		before := w.left()
		refused(w, p.CreateVolume, fromSnapshot("restored", 1, monday), codes.FailedPrecondition, "erased")
		w.wantLeft(before)
	})
}

func TestOldBackups_OtherOneInProgress(t *testing.T) {
	onCeph(t, func(w *testCloud, p *process, volume string) {
		monday := p.erasedBackup(volume)
		w.cloud.SetVolumePace(simulator.VolumePace{Backup: time.Hour})
		wednesday := p.startOldBackup("wednesday", volume, false)
		refused(w, p.DeleteSnapshot, deleteCopy(monday), codes.Aborted, wednesday)
		refused(w, p.CreateVolume, fromSnapshot("restored", 1, monday), codes.Aborted, wednesday)
		time.Sleep(time.Hour)
		if err := p.client.DeleteBackup(w.t.Context(), wednesday); err != nil {
			w.t.Fatal(err)
		}
		refused(w, p.CreateVolume, fromSnapshot("restored", 1, monday), codes.Aborted, "still deleting")
	})
	onPosix(t, func(w *testCloud, p *process, volume string) {
		p.oldBackup("monday", volume, false)
		w.cloud.FailNextVolumeWork(simulator.CreateBackup, "the backend is away")
		failed := p.oldBackup("tuesday", volume, false)
		p.startOldBackup("wednesday", volume, false)
		must(w, p.DeleteSnapshot, deleteCopy(failed))
	})
}

func TestOldBackups_LaterOneFailedMidway(t *testing.T) {
	onCeph(t, func(w *testCloud, p *process, volume string) {
		monday := p.erasedBackup(volume)
		w.cloud.FailNextVolumeWork(simulator.CreateBackup, "the pool is full")
		wednesday := p.oldBackup("wednesday", volume, false)
		refused(w, p.CreateVolume, fromSnapshot("restored", 1, monday), codes.FailedPrecondition, "may have overwritten", wednesday, allowInexact)
	})
}

// An incremental backup without changes has no objects, like every backup on Ceph.
func TestOldBackups_IndependentOnOtherDrivers(t *testing.T) {
	onPosix(t, func(w *testCloud, p *process, volume string) {
		monday, tuesday := p.oldBackup("monday", volume, false), p.oldBackup("tuesday", volume, false)
		unchanged := []string{p.oldBackup("tuesday2", volume, true), p.oldBackup("tuesday3", volume, true)}
		w.cloud.FailNextVolumeWork(simulator.CreateBackup, "the backend is away")
		must(w, p.DeleteSnapshot, deleteCopy(p.oldBackup("failed", volume, false)))
		p.wantRestored(monday, "monday")
		p.wantRestored(unchanged[0], "tuesday")
		for _, id := range []string{monday, unchanged[1], unchanged[0], tuesday} {
			must(w, p.DeleteSnapshot, deleteCopy(id))
		}
		if len(p.events) > 0 {
			w.t.Errorf("got the events %q", p.events)
		}
	})
}
