package controller_test

import (
	"net/http"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"

	"underlay/internal/lists"
	simulator "underlay/sandbox/openstack"
)

// withEightVolumes has attached volumes in a project whose backups show a chunked driver.
func withEightVolumes(t *testing.T, test func(w *testCloud, p *process, volumes []string)) {
	t.Helper()
	onPosix(t, func(w *testCloud, p *process, first string) {
		p.backUp("shows the driver", first, fullBackup)
		var volumes []string
		for i := range 8 {
			volumes = append(volumes, p.create("data-"+strconv.Itoa(i), 1).GetVolumeId())
			p.attach(volumes[i], w.nodes[0])
		}
		test(w, p, volumes)
	})
}

// backUpAtOnce repeats each request for up to ten minutes, until it has returned an ID.
func (p *process) backUpAtOnce(volumes []string) {
	var calls sync.WaitGroup
	for _, volume := range volumes {
		calls.Go(func() {
			for started := time.Now(); time.Since(started) < 10*time.Minute; time.Sleep(5 * time.Second) {
				if _, err := once(p.w, p.CreateSnapshot, &csi.CreateSnapshotRequest{Name: "of " + volume, SourceVolumeId: volume, Parameters: fullBackup}); err == nil {
					return
				}
			}
		})
	}
	calls.Wait()
}

func TestBackupBatch_Healthy(t *testing.T) {
	withEightVolumes(t, func(w *testCloud, p *process, volumes []string) {
		w.cloud.SetVolumePace(simulator.VolumePace{Create: 3 * time.Second, Snapshot: 2 * time.Second, Backup: time.Hour})
		started := time.Now()
		p.backUpAtOnce(volumes)
		direct := lists.Filter(w.cloud.Backups(), func(b simulator.BackupState) bool { return b.SnapshotID != "" })
		if took := time.Since(started); took > 8*3*time.Second || len(direct) != 8 {
			w.t.Errorf("started %d backups of snapshots in %s, want 8 within 3 s each", len(direct), took)
		}
	})
}

func TestBackupBatch_OutageAffectsOneVolume(t *testing.T) {
	slow := simulator.VolumePace{Create: 5 * time.Minute, Snapshot: 2 * time.Second, Backup: time.Hour}
	for name, prepare := range map[string]func(*testCloud){
		"full quota":     func(w *testCloud) { w.cloud.SetVolumeQuota("", "volumes", 10) },
		"slow scheduler": func(w *testCloud) { w.cloud.SetVolumePace(slow) },
		"both": func(w *testCloud) {
			w.cloud.SetVolumeQuota("", "volumes", 9)
			w.cloud.SetVolumePace(slow)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withEightVolumes(t, func(w *testCloud, p *process, volumes []string) {
				prepare(w)
				w.cloud.SetBackupService(false)
				p.backUpAtOnce(volumes)
				time.Sleep(time.Hour)
				if affected := lists.Filter(volumes, func(id string) bool { return w.status(id) != "in-use" }); len(affected) > 1 {
					w.t.Errorf("%d volumes cannot be detached", len(affected))
				}
			})
		})
	}
}

// The message to the scheduler was lost.
func TestBackupBatch_FirstIsNeverDecided(t *testing.T) {
	withEightVolumes(t, func(w *testCloud, p *process, volumes []string) {
		w.cloud.SetVolumePace(simulator.VolumePace{Create: 24 * time.Hour, Backup: 24 * time.Hour})
		p.snapshot("lost", volumes[0], fullBackup)
		w.cloud.SetVolumePace(simulator.VolumePace{Create: 3 * time.Second, Backup: 10 * time.Second})
		started := time.Now()
		if p.backUpAtOnce(volumes[1:]); time.Since(started) > 2*time.Minute {
			w.t.Errorf("the other backups waited for %s", time.Since(started))
		}
	})
}

func TestBackupOutage_EndsIfFailedBackupCannotBeDeleted(t *testing.T) {
	for name, resolve := range map[string]func(*testCloud){
		"reset":    func(w *testCloud) { w.cloud.SetVolumeStatus(w.named("data-0")[0].ID, "in-use") },
		"next day": func(*testCloud) { time.Sleep(23 * time.Hour) },
	} {
		t.Run(name, func(t *testing.T) {
			withEightVolumes(t, func(w *testCloud, p *process, volumes []string) {
				w.cloud.SetVolumeQuota("", "volumes", 9)
				p.unscheduledBackup("monday", volumes[0], fullBackup)
				w.cloud.SetBackupService(true)
				w.cloud.AddFault(simulator.Fault{Match: "DELETE /backups/*", Status: http.StatusForbidden})
				refused(w, p.CreateSnapshot, aCopy("backup", volumes[1]), codes.FailedPrecondition, "quota", "--state in-use "+volumes[0])
				resolve(w)
				must(w, p.CreateSnapshot, aCopy("backup", volumes[1]))
			})
		})
	}
}

// With the posix driver, the record of an incremental backup does not change while it waits for a busy backup service.
func TestBackupBatch_IncrementalIsQueued(t *testing.T) {
	withEightVolumes(t, func(w *testCloud, p *process, volumes []string) {
		p.backUp("base", volumes[0], incrementalBackup)
		w.cloud.SetVolumePace(simulator.VolumePace{Create: time.Hour, Backup: time.Hour})
		p.snapshot("queued", volumes[0], incrementalBackup)
		w.cloud.SetVolumePace(simulator.VolumePace{Create: 3 * time.Second, Backup: 10 * time.Second})
		p.wantSource("next", volumes[1], incrementalBackup, "snapshot")
	})
}

func TestBackupOutage_EndsWhenTemporaryVolumeIsScheduled(t *testing.T) {
	withEightVolumes(t, func(w *testCloud, p *process, volumes []string) {
		p.unscheduledBackup("failed", volumes[0], fullBackup)
		w.cloud.SetBackupService(true)
		w.cloud.SetVolumePace(simulator.VolumePace{Create: 10 * time.Second, Backup: time.Hour})
		isDirect := func(name, volume string) bool {
			return p.storedBackup(p.snapshot(name, volume, fullBackup).GetSnapshotId()).SnapshotID != ""
		}
		if isDirect("first", volumes[1]) || isDirect("before the first is scheduled", volumes[2]) || !isDirect("third", volumes[3]) {
			w.t.Errorf("want only the third backup without a temporary volume, got %+v", w.cloud.Backups())
		}
	})
}
