package controller_test

import (
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"

	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/controller"
	simulator "underlay/sandbox/openstack"
)

const restoreCall = "POST /backups/*/restore"

func (tc *testCloud) denyRestore() {
	tc.cloud.AddFault(simulator.Fault{Match: restoreCall, Status: http.StatusForbidden})
}

// interruptRestore leaves the empty volume of a restore.
func (p *process) interruptRestore(name, backup string) string {
	p.w.t.Helper()
	p.w.cloud.AddFault(simulator.Fault{Match: restoreCall, Kind: simulator.DropBefore})
	defer p.w.cloud.ClearFaults()
	if _, err := once(p.w, p.CreateVolume, fromSnapshot(name, 1, backup)); err == nil {
		p.w.t.Fatal("the empty volume was returned")
	}
	return p.w.named(name)[0].ID
}

func TestRestore_ContinuesWithEmptyVolume(t *testing.T) {
	onBothDrivers(t, func(w *testCloud, p *process, volume string) {
		p.backUp("sunday", volume, incrementalBackup)
		backup := p.backUp("monday", volume, incrementalBackup)
		empty := p.interruptRestore("restored", backup)
		w.cloud.SetVolumeStatus(empty, "maintenance")
		refused(w, p.CreateVolume, fromSnapshot("restored", 1, backup), codes.Aborted, "has not restored")
		w.cloud.SetVolumeStatus(empty, "available")
		got := must(w, w.start().CreateVolume, fromSnapshot("restored", 1, backup)).GetVolume()
		if got.GetVolumeId() != empty || w.cloud.ReadVolume(empty) != "monday" || got.GetVolumeContext()[block.ContextOrigin] != block.OriginBackup {
			w.t.Errorf("got %v with %q, want volume %s with the backup", got, w.cloud.ReadVolume(empty), empty)
		}
		if p.hasEvent("RestoredDataUncertain") {
			w.t.Errorf("got the events %q", p.events)
		}
	})
}

func TestRestore_NeverOverwritesReturnedVolume(t *testing.T) {
	onCeph(t, func(w *testCloud, p *process, volume string) {
		request := fromSnapshot("restored", 1, p.backUp("monday", volume, fullBackup))
		id := must(w, p.CreateVolume, request).GetVolume().GetVolumeId()
		w.cloud.WriteVolume(id, "newer")
		if err := p.client.SetMetadata(w.t.Context(), id, map[string]string{"src_backup_id": ""}); err != nil {
			w.t.Fatal(err)
		}
		must(w, p.CreateVolume, request)
		if got := w.cloud.ReadVolume(id); got != "newer" {
			w.t.Errorf("the volume has %q after a repeated request", got)
		}
	})
}

// The mark keeps later calls from overwriting or replacing the volume.
func TestRestore_ReturnedOnlyWithMark(t *testing.T) {
	onPosix(t, func(w *testCloud, p *process, volume string) {
		request := fromSnapshot("restored", 1, p.backUp("monday", volume, fullBackup))
		w.cloud.AddFault(simulator.Fault{Match: "POST /volumes/*/metadata"})
		refused(w, p.CreateVolume, request, codes.Aborted)
		w.cloud.ClearFaults()
		id := must(w, p.CreateVolume, request).GetVolume().GetVolumeId()
		if got := w.cloud.Volume(id).Metadata; got[block.MetadataRestoredAs] != id {
			w.t.Errorf("the returned volume has the metadata %v", got)
		}
	})
}

// A request that Cinder executed twice has left an older, empty volume beside the restored one.
func TestRestore_PrefersRestoredDuplicate(t *testing.T) {
	onCeph(t, func(w *testCloud, p *process, volume string) {
		backup := p.backUp("monday", volume, fullBackup)
		empty, _ := p.client.Volume(w.t.Context(), p.interruptRestore("restored", backup))
		second, _ := p.client.CreateVolume(w.t.Context(), block.VolumeRequest{Name: empty.Name, Description: empty.Description, SizeGiB: 1, Metadata: empty.Metadata})
		time.Sleep(time.Minute)
		if err := p.client.RestoreBackup(w.t.Context(), backup, second.ID); err != nil {
			w.t.Fatal(err)
		}
		if got := must(w, p.CreateVolume, fromSnapshot("restored", 1, backup)).GetVolume().GetVolumeId(); got != second.ID || len(w.named("restored")) != 1 {
			w.t.Errorf("got %s of %+v, want only %s", got, w.named("restored"), second.ID)
		}
	})
}

func TestRestore_FinalErrorLeavesNoVolume(t *testing.T) {
	onCeph(t, func(w *testCloud, p *process, volume string) {
		before := w.left()
		backup := p.backUp("monday", volume, fullBackup)
		w.cloud.FailNextVolumeWork(simulator.RestoreBackup, "the backend is away")
		refused(w, p.CreateVolume, fromSnapshot("failed", 1, backup), codes.FailedPrecondition, "the restore of backup "+backup+" failed")
		p.interruptRestore("interrupted", backup)
		must(w, p.DeleteSnapshot, deleteCopy(backup))
		refused(w, p.CreateVolume, fromSnapshot("interrupted", 1, backup), codes.NotFound)
		w.wantLeft(before)
	})
}

func TestRestore_FinalErrorAfterSlowDeletion(t *testing.T) {
	onPosix(t, func(w *testCloud, p *process, volume string) {
		request := fromSnapshot("restored", 1, p.backUp("monday", volume, fullBackup))
		w.cloud.SetVolumePace(simulator.VolumePace{Delete: 90 * time.Second, Backup: 10 * time.Second})
		w.cloud.FailNextVolumeWork(simulator.RestoreBackup, "the backend is away")
		refused(w, p.CreateVolume, request, codes.Aborted, "not deleted yet")
		refused(w, p.CreateVolume, request, codes.FailedPrecondition, "the backend is away")
		must(w, p.CreateVolume, request)
	})
}

// Another zone would not help, and the provisioner would try it without a pause.
func TestRestore_FailureTriesNoOtherZone(t *testing.T) {
	for _, ignoreZone := range []bool{false, true} {
		inBubble(t, func(t *testing.T) {
			w := withVolumeZones(t, "a", "b", "c")
			p := w.start(func(o *controller.Options) { o.IgnoreVolumeZone = ignoreZone })
			backup := p.backUp("monday", p.create("data", 1).GetVolumeId(), fullBackup)
			w.cloud.FailNextVolumeWork(simulator.RestoreBackup, "the backend is away")
			refused(w, p.CreateVolume, inTopology(fromSnapshot("restored", 1, backup), "a", "b"), codes.FailedPrecondition, "restore of backup")
		})
	}
}

// A gateway answers for Cinder, which never gets the request.
func TestRestore_AcceptedWithoutEffect(t *testing.T) {
	onCeph(t, func(w *testCloud, p *process, volume string) {
		backup := p.backUp("monday", volume, fullBackup)
		w.cloud.AddFault(simulator.Fault{Match: restoreCall, Status: http.StatusAccepted})
		refused(w, p.CreateVolume, fromSnapshot("restored", 1, backup), codes.Aborted, "has not restored")
	})
}

func TestRestore_OverwrittenMeanwhile(t *testing.T) {
	onCeph(t, func(w *testCloud, p *process, volume string) {
		monday := p.erasedBackup(volume)
		p.interruptRestore("restored", monday)
		p.oldBackup("wednesday", volume, false)
		refused(w, p.CreateVolume, fromSnapshot("restored", 1, monday), codes.FailedPrecondition, "overwrote")
	})
}

func TestRestore_SeveralAtOnce(t *testing.T) {
	onBothDrivers(t, func(w *testCloud, p *process, volume string) {
		p.backUp("sunday", volume, incrementalBackup)
		backup := p.backUp("monday", volume, incrementalBackup)
		var wg sync.WaitGroup
		for _, name := range []string{"a", "b", "c"} {
			wg.Go(func() {
				got, err := once(w, p.CreateVolume, fromSnapshot(name, 1, backup))
				if err != nil || w.cloud.ReadVolume(got.GetVolume().GetVolumeId()) != "monday" {
					w.t.Errorf("%s: got %v, %v", name, got, err)
				}
			})
		}
		wg.Wait()
		if got := w.cloud.Count(restoreCall); got != 3 {
			w.t.Errorf("got %d requests for three restores", got)
		}
	})
}

func TestRestore_DeniedAndOverlapping(t *testing.T) {
	onPosix(t, func(w *testCloud, p *process, volume string) {
		w.denyRestore()
		backup := p.backUp("monday", volume, fullBackup)
		p.wantRestored(backup, "monday")
		var wg sync.WaitGroup
		for _, name := range []string{"a", "b"} {
			wg.Go(func() {
				if got, err := once(w, p.CreateVolume, fromSnapshot(name, 1, backup)); err != nil {
					w.t.Errorf("%s: got %v, %v", name, got, err)
				}
			})
			time.Sleep(time.Second)
		}
		wg.Wait()
	})
}

func TestRestore_Denied(t *testing.T) {
	onPosix(t, func(w *testCloud, p *process, volume string) {
		w.denyRestore()
		p.wantRestored(p.oldBackup("monday", volume, false), "monday")
		p.wantRestored(p.backUp("tuesday", volume, fullBackup), "tuesday")
		if len(p.events) > 0 {
			w.t.Errorf("got the events %q", p.events)
		}
	})
	onCeph(t, func(w *testCloud, p *process, volume string) {
		w.denyRestore()
		monday := p.oldBackup("monday", volume, false)
		before := w.left()
		refused(w, p.CreateVolume, fromSnapshot("restored", 1, monday), codes.FailedPrecondition, "POST /**/backups/*/restore")
		w.wantLeft(before)
		tuesday := p.backUp("tuesday", volume, fullBackup)
		refused(w, p.CreateVolume, fromSnapshot("restored", 1, tuesday), codes.FailedPrecondition, "in Ceph too", allowInexact)
		w.cloud.ClearFaults()
		p.wantRestored(monday, "monday")
		w.cloud.ResetCalls()
		if p.wantRestored(monday, "monday"); w.cloud.Count(restoreCall) != 1 {
			w.t.Error("the driver still checks whether restores are allowed")
		}
	})
}

// The backend wipes the empty volume of the denied attempt, as thick LVM does.
func TestRestore_DeniedAndSlowDeletion(t *testing.T) {
	onPosix(t, func(w *testCloud, p *process, volume string) {
		backup := p.backUp("monday", volume, fullBackup)
		w.denyRestore()
		w.cloud.SetVolumePace(simulator.VolumePace{Create: 3 * time.Second, Delete: time.Hour, Backup: 10 * time.Second})
		w.cloud.ResetCalls()
		p.provision(fromSnapshot("restored", 1, backup))
		if got := w.cloud.Count("POST /volumes"); got != 2 {
			w.t.Errorf("created %d volumes, want an empty and a restored one", got)
		}
	})
}

// provision repeats a request for up to two hours, as external-provisioner does, and returns the volume's ID.
func (p *process) provision(request *csi.CreateVolumeRequest) string {
	p.w.t.Helper()
	for started := time.Now(); ; time.Sleep(30 * time.Second) {
		answer, err := once(p.w, p.CreateVolume, request)
		if err == nil {
			return answer.GetVolume().GetVolumeId()
		}
		if time.Since(started) > 2*time.Hour {
			p.w.t.Fatal(err)
		}
	}
}

// Train restores in one step, so its volume is in creating during the whole copy.
func TestRestore_SlowCopyIsNotStuck(t *testing.T) {
	onPosix(t, func(w *testCloud, p *process, _ string) {
		w.cloud.SetCinderRelease(simulator.CinderTrain)
		backup := p.backUp("monday", p.create("large", 100).GetVolumeId(), fullBackup)
		w.cloud.SetVolumePace(simulator.VolumePace{Create: 3 * time.Second, Backup: 30 * time.Minute})
		if p.provision(fromSnapshot("restored", 100, backup)); len(p.events) > 0 {
			w.t.Errorf("got the events %q", slices.Compact(p.events))
		}
	})
}

func TestRestore_Encrypted(t *testing.T) {
	onCeph(t, func(w *testCloud, p *process, _ string) {
		w.cloud.AddVolumeType(simulator.VolumeTypeSpec{Name: "luks", Encrypted: true})
		source := createRequest("secret", 1)
		source.Parameters["type"] = "luks"
		volume := must(w, p.CreateVolume, source).GetVolume().GetVolumeId()
		request := fromSnapshot("restored", 1, p.backUp("monday", volume, incrementalBackup))
		refused(w, p.CreateVolume, request, codes.FailedPrecondition, "volume type of its original volume")
		request.Parameters["type"] = "luks"
		w.denyRestore()
		if _, err := once(w, p.CreateVolume, request); err == nil || !strings.Contains(err.Error(), "access rule") {
			w.t.Errorf("got %v, want the missing rule", err)
		}
		w.cloud.ClearFaults()
		p = w.start()
		if got := must(w, p.CreateVolume, request).GetVolume(); w.cloud.ReadVolume(got.GetVolumeId()) != "monday" || got.GetCapacityBytes() != 2*gib {
			w.t.Errorf("got %v with %q, want the backup in 2 GiB", got, w.cloud.ReadVolume(got.GetVolumeId()))
		}
		old := fromSnapshot("old", 1, p.oldBackup("tuesday", volume, false))
		old.Parameters["type"] = "luks"
		refused(w, p.CreateVolume, old, codes.FailedPrecondition, "last 2 MiB", allowInexact)
		p.consent(allowInexact)
		must(w, p.CreateVolume, old)
		p.wantEvent("RestoredDataUncertain", "last 2 MiB")
	})
}
