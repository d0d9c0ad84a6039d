package controller_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"

	simulator "underlay/sandbox/openstack"
)

// unscheduledBackup stops the backup service, and returns a backup that has failed for that reason.
func (p *process) unscheduledBackup(name, volume string, parameters map[string]string) string {
	p.w.t.Helper()
	p.w.cloud.SetBackupService(false)
	id := p.snapshot(name, volume, parameters).GetSnapshotId()
	time.Sleep(time.Minute)
	refused(p.w, p.CreateSnapshot, &csi.CreateSnapshotRequest{Name: name, SourceVolumeId: volume, Parameters: parameters}, codes.FailedPrecondition, "availability")
	return id
}

func TestUnscheduledBackup_FromSnapshot(t *testing.T) {
	onPosix(t, func(w *testCloud, p *process, volume string) {
		p.backUp("monday", volume, fullBackup)
		id := p.unscheduledBackup("tuesday", volume, fullBackup)
		p.wantEvent("SnapshotNotCreated", "status of volume "+volume)
		time.Sleep(time.Hour)
		refused(w, p.ControllerPublishVolume, publish(volume, w.nodes[0]), codes.Aborted, "without a status", "--state available "+volume)
		must(w, p.DeleteSnapshot, deleteCopy(id))
		p.wantEvent("SnapshotNotDeleted", id, "backup quota", "snapshot set --state available "+w.cloud.Snapshots()[0].ID)
	})
}

func TestUnscheduledBackup_ProtectsVolumesOfItsZone(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := withVolumeZones(t, "a", "b")
		p := w.start()
		first, second, distant := p.createIn("first", "a"), p.createIn("second", "a"), p.createIn("distant", "b")
		p.backUp("shows the driver", first, fullBackup)
		p.unscheduledBackup("first", first, fullBackup)
		p.unscheduledBackup("second", second, incrementalBackup)
		w.want(second, "available")
		w.cloud.SetBackupService(true)
		p.wantSource("in another zone", distant, incrementalBackup, "snapshot")
		p.wantSource("after the outage", second, incrementalBackup, "volume")
		p.wantSource("afterwards", second, incrementalBackup, "snapshot")
		if !p.storedBackup(p.backUp("incremental", second, incrementalBackup)).Incremental {
			t.Error("backups stay full ones after the outage")
		}
	})
}

func TestUnscheduledBackup_OtherErrorsStay(t *testing.T) {
	onCeph(t, func(w *testCloud, p *process, volume string) {
		monday := p.backUp("monday", volume, fullBackup)
		tuesday := p.unscheduledBackup("tuesday", volume, fullBackup)
		refused(w, p.DeleteSnapshot, deleteCopy(monday), codes.Unavailable, "cinder-backup")
		w.cloud.AddFault(simulator.Fault{Match: "DELETE /backups/*", Status: http.StatusForbidden})
		refused(w, p.DeleteSnapshot, deleteCopy(tuesday), codes.PermissionDenied)
	})
}

func TestUnscheduledBackup_DeletedAfterOutage(t *testing.T) {
	onCeph(t, func(w *testCloud, p *process, volume string) {
		before := w.left()
		monday := p.backUp("monday", volume, fullBackup)
		must(w, p.DeleteSnapshot, deleteCopy(p.unscheduledBackup("tuesday", volume, fullBackup)))
		w.cloud.SetBackupService(true)
		must(w, p.DeleteSnapshot, deleteCopy(monday))
		w.wantLeft(before)
	})
}

func TestUnscheduledBackup_RefusedOnTrain(t *testing.T) {
	onPosix(t, func(w *testCloud, p *process, volume string) {
		w.cloud.SetCinderRelease(simulator.CinderTrain)
		w.cloud.SetBackupService(false)
		before := w.left()
		refused(w, p.CreateSnapshot, aCopy("backup", volume), codes.FailedPrecondition, "availability")
		w.wantLeft(before)
	})
}

func TestUnscheduledBackup_TemporaryVolumeUndeletable(t *testing.T) {
	onCeph(t, func(w *testCloud, p *process, volume string) {
		w.cloud.SetBackupService(false)
		w.cloud.FailNextVolumeWork(simulator.DeleteVolume, "the backend is away")
		id := p.snapshot("monday", volume, fullBackup).GetSnapshotId()
		time.Sleep(time.Minute)
		refused(w, p.DeleteSnapshot, deleteCopy(id), codes.FailedPrecondition, "error_deleting")
	})
}
