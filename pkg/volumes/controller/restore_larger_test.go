package controller_test

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"

	"underlay/pkg/volumes/block"
	simulator "underlay/sandbox/openstack"
)

const volumeActionCall = "POST /volumes/*/action"

// wantRestoredAt checks that the backup "monday" is restored into one volume of that size.
func (p *process) wantRestoredAt(backup string, sizeGiB int64) {
	p.w.t.Helper()
	p.wantRestoredAs(fromSnapshot("restored", sizeGiB, backup), sizeGiB)
}

func (p *process) wantRestoredAs(request *csi.CreateVolumeRequest, sizeGiB int64) {
	p.w.t.Helper()
	got := must(p.w, p.CreateVolume, request).GetVolume()
	data, all := p.w.cloud.ReadVolume(got.GetVolumeId()), p.w.named("restored")
	if data != "monday" || got.GetCapacityBytes() != sizeGiB*gib || len(all) != 1 {
		p.w.t.Errorf("got %v with %q of %+v, want only the backup in %d GiB", got, data, all, sizeGiB)
	}
}

func TestRestoreLarger_FileVolumes(t *testing.T) {
	for _, release := range []simulator.CinderRelease{simulator.CinderTrain, simulator.CinderZed, simulator.CinderEpoxy} {
		for _, sizeGiB := range []int64{1, 2, 5} {
			onPosix(t, func(w *testCloud, p *process, volume string) {
				w.cloud.SetCinderRelease(release)
				w.cloud.SetFileVolumes(true)
				backup := p.backUp("monday", volume, fullBackup)
				p.wantRestoredAt(backup, sizeGiB)
				refused(w, p.CreateVolume, fromSnapshot("restored", sizeGiB+1, backup), codes.AlreadyExists)
				again := w.start()
				if again.wantRestoredAt(backup, sizeGiB); len(p.events)+len(again.events) > 0 {
					w.t.Errorf("got the events %q and %q", p.events, again.events)
				}
			})
		}
	}
}

// The expansion is the advice of the Warning.
func TestRestore_SparseShortFile(t *testing.T) {
	onPosix(t, func(w *testCloud, p *process, volume string) {
		w.cloud.SetFileVolumes(true)
		request := fromSnapshot("restored", 1, p.backUp("monday", volume, fullBackup))
		request.Parameters["sparseRestore"] = "true"
		id := must(w, p.CreateVolume, request).GetVolume().GetVolumeId()
		p.wantEvent("RestoredDataUncertain", id, "does not start", "stop the Pod", "expand the PVC")
		must(w, p.ControllerExpandVolume, &csi.ControllerExpandVolumeRequest{VolumeId: id, CapacityRange: &csi.CapacityRange{RequiredBytes: 2 * gib}})
		if got := w.cloud.ReadVolume(id); got != "monday" {
			w.t.Errorf("the expanded volume has %q", got)
		}
	})
}

// withShortRestore runs a test in which the volume for the request is too short until it is extended.
func withShortRestore(t *testing.T, test func(w *testCloud, p *process, request *csi.CreateVolumeRequest)) {
	t.Helper()
	onPosix(t, func(w *testCloud, p *process, volume string) {
		w.cloud.SetFileVolumes(true)
		w.denyRestore()
		test(w, p, fromSnapshot("restored", 1, p.backUp("monday", volume, fullBackup)))
	})
}

func TestRestore_ShortFileIsExtended(t *testing.T) {
	for _, extension := range []time.Duration{time.Second, 3 * time.Minute} {
		withShortRestore(t, func(w *testCloud, p *process, request *csi.CreateVolumeRequest) {
			w.cloud.SetVolumePace(simulator.VolumePace{Backup: 10 * time.Second, Extend: extension})
			if got := w.cloud.ReadVolume(p.provision(request)); got != "monday" || len(p.events) > 0 {
				w.t.Errorf("restored %q with the events %q", got, p.events)
			}
			w.start().wantRestoredAs(request, 2)
		})
	}
}

func TestRestore_ShortFileCannotBeExtended(t *testing.T) {
	for name, obstruct := range map[string]func(*testCloud, *csi.CreateVolumeRequest){
		"quota": func(w *testCloud, _ *csi.CreateVolumeRequest) { w.cloud.SetVolumeQuota("", "gigabytes", 2) },
		"limit": func(_ *testCloud, r *csi.CreateVolumeRequest) { r.CapacityRange.LimitBytes = gib },
		"extension fails": func(w *testCloud, _ *csi.CreateVolumeRequest) {
			w.cloud.FailNextVolumeWork(simulator.ExtendVolume, "no space")
		},
	} {
		for _, consentFirst := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", consent first ", consentFirst), func(t *testing.T) {
				withShortRestore(t, func(w *testCloud, p *process, request *csi.CreateVolumeRequest) {
					must(w, p.CreateSnapshot, &csi.CreateSnapshotRequest{Name: "monday", SourceVolumeId: w.named("data")[0].ID, Parameters: fullBackup})
					if obstruct(w, request); !consentFirst {
						p.refusedWithoutWrites(request, codes.FailedPrecondition, "too short", "extend a volume to 2 GiB", allowInexact)
					}
					p.consent(allowInexact)
					w.want(p.provision(request), "available")
					p.wantEvent("RestoredDataUncertain", "expand the PVC")
				})
			})
		}
	}
}

// Cinder gives the backup the size of the expanded volume, so a restore at that size does not write the end of a file.
func TestRestore_SnapshotSmallerThanBackup(t *testing.T) {
	onPosix(t, func(w *testCloud, p *process, volume string) {
		snapshot := p.snapshot("source", volume, nil).GetSnapshotId()
		must(w, p.ControllerExpandVolume, &csi.ControllerExpandVolumeRequest{VolumeId: volume, CapacityRange: &csi.CapacityRange{RequiredBytes: 2 * gib}})
		backup, err := p.client.CreateBackup(w.t.Context(), block.BackupRequest{VolumeID: volume, SnapshotID: snapshot, Metadata: map[string]string{"underlay/snapshot-size": "1"}})
		if err != nil {
			w.t.Fatal(err)
		}
		if got := must(w, p.CreateVolume, fromSnapshot("restored", 2, backup.ID)).GetVolume(); got.GetCapacityBytes() != 3*gib {
			w.t.Errorf("got %v, want an extended volume", got)
		}
	})
}

func TestRestoreLarger_CephNeedsNoExtension(t *testing.T) {
	onCeph(t, func(w *testCloud, p *process, volume string) {
		p.wantRestoredAt(p.backUp("monday", volume, fullBackup), 5)
		if got := w.cloud.Count(volumeActionCall); got != 0 {
			w.t.Errorf("got %d extensions", got)
		}
	})
}

// interruptExtension leaves a restored volume of 4 GiB.
func (p *process) interruptExtension(backup string) {
	p.w.t.Helper()
	p.w.cloud.AddFault(simulator.Fault{Match: volumeActionCall, Status: http.StatusServiceUnavailable})
	defer p.w.cloud.ClearFaults()
	refused(p.w, p.CreateVolume, fromSnapshot("restored", 5, backup), codes.Aborted, "extend")
}

func TestRestoreLarger_ContinuesAfterRestart(t *testing.T) {
	onPosix(t, func(w *testCloud, p *process, volume string) {
		w.cloud.SetFileVolumes(true)
		backup := p.backUp("monday", volume, fullBackup)
		p.interruptExtension(backup)
		w.start().wantRestoredAt(backup, 5)
		if got := w.cloud.Count(restoreCall); got != 1 {
			w.t.Errorf("the backup was restored %d times", got)
		}
	})
}

func TestRestoreLarger_FallsBackToRequestedSize(t *testing.T) {
	for name, obstruct := range map[string]func(*testCloud){
		"extension fails": func(w *testCloud) { w.cloud.FailNextVolumeWork(simulator.ExtendVolume, "no space") },
		"not scheduled":   func(w *testCloud) { w.cloud.FailNextVolumeWork(simulator.CreateVolume, "no valid backend") },
		"minimum size": func(w *testCloud) {
			w.cloud.AddFault(simulator.Fault{Match: "POST /volumes", Nth: 1, Status: http.StatusBadRequest, Message: "The size 4 is below the minimum of 5."})
		},
	} {
		t.Run(name, func(t *testing.T) {
			onPosix(t, func(w *testCloud, p *process, volume string) {
				backup := p.backUp("monday", volume, fullBackup)
				w.cloud.SetFileVolumes(true)
				obstruct(w)
				p.wantRestoredAs(fromSnapshot("restored", 5, backup), 6)
			})
		})
	}
}

func TestRestoreLarger_InvalidRequestFails(t *testing.T) {
	for message, requests := range map[string]int{"The size is above the maximum.": 2, "The zone is invalid.": 1} {
		onPosix(t, func(w *testCloud, p *process, volume string) {
			backup := p.backUp("monday", volume, fullBackup)
			w.cloud.ResetCalls()
			w.cloud.AddFault(simulator.Fault{Match: "POST /volumes", Status: http.StatusBadRequest, Message: message})
			refused(w, p.CreateVolume, fromSnapshot("restored", 5, backup), codes.InvalidArgument, message)
			if got := w.cloud.Count("POST /volumes"); got != requests {
				w.t.Errorf("%s Got %d requests, want %d", message, got, requests)
			}
		})
	}
}

func TestRestoreLarger_ExceededQuotaLeavesNoVolume(t *testing.T) {
	onPosix(t, func(w *testCloud, p *process, volume string) {
		backup := p.backUp("monday", volume, fullBackup)
		before := w.left()
		w.cloud.SetVolumeQuota(w.cloud.ProjectID(), "gigabytes", 5)
		for range 2 {
			refused(w, p.CreateVolume, fromSnapshot("restored", 5, backup), codes.ResourceExhausted, "gigabytes")
		}
		w.wantLeft(before)
		if got := w.cloud.Count(restoreCall); got != 1 {
			w.t.Errorf("the backup was restored %d times", got)
		}
	})
}

func TestRestoreLarger_KeepsOnlyCopy(t *testing.T) {
	onPosix(t, func(w *testCloud, p *process, volume string) {
		backup := p.backUp("monday", volume, fullBackup)
		p.interruptExtension(backup)
		must(w, p.DeleteSnapshot, deleteCopy(backup))
		w.cloud.SetVolumeQuota(w.cloud.ProjectID(), "gigabytes", 5)
		refused(w, p.CreateVolume, fromSnapshot("restored", 5, backup), codes.Aborted, "is kept")
		w.cloud.SetVolumeQuota(w.cloud.ProjectID(), "gigabytes", 6)
		p.wantRestoredAt(backup, 5)
	})
}

func TestRestoreLarger_ExtendsAfterFailedRestore(t *testing.T) {
	onPosix(t, func(w *testCloud, p *process, volume string) {
		w.cloud.SetFileVolumes(true)
		backup := p.backUp("monday", volume, fullBackup)
		w.cloud.FailNextVolumeWork(simulator.RestoreBackup, "the backend is away")
		refused(w, p.CreateVolume, fromSnapshot("restored", 5, backup), codes.FailedPrecondition, "restore of backup")
		p.wantRestoredAt(backup, 5)
	})
}
