package controller_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"underlay/internal/cloud"
	"underlay/pkg/volumes/controller"
	simulator "underlay/sandbox/openstack"
)

// setBackupDuration makes backups and restores take d, and all other work a few seconds.
func (tc *testCloud) setBackupDuration(d time.Duration) {
	tc.cloud.SetVolumePace(simulator.VolumePace{Create: 3 * time.Second, Delete: 2 * time.Second, Extend: 2 * time.Second, Snapshot: 2 * time.Second, Backup: d})
}

// The original volumes are lost, and the restores overlap.
func TestRestore_LongRestoresRunOnce(t *testing.T) {
	for _, how := range []string{"Train", "older credential", "sparseRestore"} {
		t.Run(how, func(t *testing.T) {
			onPosix(t, func(w *testCloud, _ *process, _ string) {
				switch how {
				case "Train":
					w.cloud.SetCinderRelease(simulator.CinderTrain)
				case "older credential":
					w.denyRestore()
				}
				p := w.start()
				var requests []*csi.CreateVolumeRequest
				for i := range 3 {
					volume := p.create(fmt.Sprint("old-", i), 1).GetVolumeId()
					r := fromSnapshot(fmt.Sprint("new-", i), 2, p.backUp(fmt.Sprint("backup-", i), volume, fullBackup))
					r.Parameters["sparseRestore"] = fmt.Sprint(how == "sparseRestore")
					requests = append(requests, r)
					p.delete(volume)
				}
				w.setBackupDuration(2 * time.Hour)
				var all sync.WaitGroup
				for i, r := range requests {
					all.Go(func() {
						time.Sleep(time.Duration(i) * 45 * time.Minute)
						if err := repeatFor(130*time.Minute, retry(w, p.CreateVolume, r)); err != nil {
							w.t.Errorf("%s: %v", r.GetName(), err)
						}
					})
				}
				all.Wait()
			})
		})
	}
}

func TestRestore_ExtendedWithoutAPIServer(t *testing.T) {
	onPosix(t, func(w *testCloud, p *process, volume string) {
		w.denyRestore()
		r := fromSnapshot("restored", 1, p.backUp("monday", volume, fullBackup))
		p = w.start(func(o *controller.Options) { o.PersistentVolumes = answering{cloud.ErrUnavailable} })
		if got := must(w, p.CreateVolume, r).GetVolume().GetCapacityBytes(); got != 2*gib {
			w.t.Errorf("got %d bytes, want 2 GiB", got)
		}
	})
}
