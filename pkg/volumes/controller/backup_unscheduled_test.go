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

func TestUnscheduledBackup_DoesNotBlockDeletion(t *testing.T) {
	onPosix(t, func(w *testCloud, p *process, volume string) {
		for _, day := range []string{"monday", "tuesday"} {
			id := p.unscheduledBackup(day, volume, incrementalBackup)
			must(w, p.DeleteSnapshot, deleteCopy(id))
			p.wantEvent("SnapshotNotDeleted", id, "backup quota")
		}
		if got := w.cloud.Snapshots(); len(got) != 1 || len(w.cloud.Volumes()) != 1 {
			w.t.Fatalf("there is %q, want only the first snapshot left in backing-up", w.left())
		}
		p.wantEvent("SnapshotNotDeleted", "snapshot set --state available "+w.cloud.Snapshots()[0].ID)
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
