package controller_test

import (
	"fmt"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"underlay/pkg/volumes/block"
	simulator "underlay/sandbox/openstack"
)

const restoreRule = "POST /**/backups/*/restore"

// zeroedBackup returns an incremental backup with the content "data|", whose second block had data in its base.
func (p *process) zeroedBackup(volume string) string {
	p.backUp("data|deleted", volume, incrementalBackup)
	return p.backUp("data|", volume, incrementalBackup)
}

func TestRestore_IncrementalWithoutRule(t *testing.T) {
	for microversion, want := range map[string]string{"3.59": "restored", "3.69": "restored", "3.70": "refused", "3.71": "refused"} {
		inBubble(t, func(t *testing.T) {
			w := newCloud(t, 1, func(o *simulator.Options) { o.MaxVolumeMicroversion = microversion })
			w.denyRestore()
			p := w.start()
			volume := p.create("data", 1).GetVolumeId()
			backup := p.zeroedBackup(volume)
			if before := w.left(); want == "refused" {
				refused(w, p.CreateVolume, fromSnapshot("restored", 1, backup), codes.FailedPrecondition, restoreRule)
				w.wantLeft(before)
			} else {
				p.wantRestored(backup, "data|")
			}
			p.wantRestored(p.backUp("full", volume, fullBackup), "full")
			if p.hasEvent("RestoredDataUncertain") {
				t.Errorf("%s: got the events %q", microversion, p.events)
			}
		})
	}
}

func TestRestore_CinderUpgradedMeanwhile(t *testing.T) {
	onPosix(t, func(w *testCloud, p *process, volume string) {
		w.denyRestore()
		w.cloud.SetCinderRelease(simulator.CinderTrain)
		backup := p.zeroedBackup(volume)
		w.cloud.SetCinderRelease(simulator.CinderBobcat)
		refused(w, p.CreateVolume, fromSnapshot("restored", 2, backup), codes.FailedPrecondition, "zeros", restoreRule)
	})
}

func TestRestore_OlderCephNeedsNoRule(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 1, func(o *simulator.Options) { o.MaxVolumeMicroversion = "3.68" })
		w.cloud.SetCeph(true)
		w.denyRestore()
		p := w.start()
		p.wantRestored(p.oldBackup("monday", p.create("data", 1).GetVolumeId(), false), "monday")
	})
}

// beginRestore creates the volume "restored" as release 0.6.0 does, for one step or two.
func (p *process) beginRestore(backup, volumeType string, steps int) {
	p.w.t.Helper()
	request := block.VolumeRequest{Name: "restored", SizeGiB: 2, Type: volumeType, Description: "Restore of"}
	if steps == 1 {
		request.SourceBackupID, request.Description = backup, "Restored from"
	}
	request.Description += fmt.Sprintf(" backup %s by cinder.csi.openstack.org for cluster %s", backup, cluster)
	if _, err := p.client.CreateVolume(p.w.t.Context(), request); err != nil {
		p.w.t.Fatal(err)
	}
	time.Sleep(time.Minute)
}

func TestRestore_BegunByEarlierRelease(t *testing.T) {
	for _, release := range []simulator.CinderRelease{simulator.CinderTrain, simulator.CinderEpoxy} {
		onBothDrivers(t, func(w *testCloud, p *process, volume string) {
			w.cloud.SetCinderRelease(release)
			backup := p.backUp("monday", volume, fullBackup)
			before := w.left()
			p.beginRestore(backup, "", 2)
			p.wantRestored(backup, "monday")
			w.wantLeft(before)
		})
	}
}

func TestRestore_WithoutBackupService(t *testing.T) {
	onPosix(t, func(w *testCloud, p *process, volume string) {
		backup := p.backUp("monday", volume, fullBackup)
		request := fromSnapshot("restored", 2, backup)
		request.Parameters["sparseRestore"] = "true"
		w.cloud.SetBackupService(false)
		if _, err := once(w, p.CreateVolume, request); err == nil {
			w.t.Fatal("the restore has succeeded")
		}
		refused(w, p.CreateVolume, request, codes.Unavailable, "cinder-backup")
		w.cloud.SetBackupService(true)
		p.wantRestored(backup, "monday")
	})
}

func TestRestore_SparseOnlyOnRequest(t *testing.T) {
	for sparse, want := range map[string]int{"false": 2, "true": 1} {
		onPosix(t, func(w *testCloud, p *process, volume string) {
			for data, backup := range map[string]string{"data|": p.zeroedBackup(volume), "full": p.backUp("full", volume, fullBackup)} {
				request := fromSnapshot(backup, 1, backup)
				request.Parameters["sparseRestore"] = sparse
				if got := w.cloud.ReadVolume(must(w, p.CreateVolume, request).GetVolume().GetVolumeId()); got != data {
					w.t.Errorf("restored %q, want %q", got, data)
				}
			}
			if got := w.cloud.Count(restoreCall); got != want {
				w.t.Errorf("sparseRestore %s: %d restores had two steps, want %d", sparse, got, want)
			}
		})
	}
}
