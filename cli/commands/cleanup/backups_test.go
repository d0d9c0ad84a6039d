package cleanup

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"underlay/cli/connect"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/controller"
	simulator "underlay/sandbox/openstack"
)

// startBackup has the CSI driver of the cluster prod start a backup. Nothing deletes its temporary volume afterwards.
func (w *tenant) startBackup(name, volume string) {
	w.T.Helper()
	driver, err := controller.New(map[string]controller.Cloud{"": connect.Storage(w.Client())}, "", "prod", controller.LogOnly{}, controller.Options{})
	if err == nil {
		_, err = driver.CreateSnapshot(w.T.Context(), &csi.CreateSnapshotRequest{Name: name, SourceVolumeId: volume, Parameters: map[string]string{"type": "backup"}})
	}
	if err != nil {
		w.T.Fatal(err)
	}
	time.Sleep(time.Minute)
}

func TestCleanup_TemporaryVolumeBeforeItsSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		w.Cloud.SetLinkedClones(true)
		w.Cloud.SetVolumePace(simulator.VolumePace{Delete: 2 * time.Minute, Backup: time.Second})
		w.startBackup("monday", w.Volume("pvc-1", "prod"))
		work := w.purge(func() {})
		if err := work.exitError(); err != nil || len(w.Cloud.Volumes())+len(w.Cloud.Backups()) > 0 {
			t.Errorf("got %v, the volumes %v and the backups %v: %s", err, w.VolumeNames(), w.Cloud.Backups(), work.failures())
		}
	})
}

func TestCleanup_BackupStaysWithItsRealSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		w.Cloud.SetVolumePace(simulator.VolumePace{Backup: time.Second})
		volume := w.Volume("pvc-1", "prod")
		w.startBackup("monday", volume)
		handedOver := map[string]string{block.MetadataCluster: "next", block.MetadataHandedOverTo: "pv-" + volume}
		if err := connect.Storage(w.Client()).SetMetadata(t.Context(), volume, handedOver); err != nil {
			t.Fatal(err)
		}
		work := w.purge(func() {})
		if len(w.Cloud.Backups()) != 1 || !slices.Contains(w.VolumeNames(), "pvc-1") {
			t.Errorf("got the volumes %v and the backups %v: %s", w.VolumeNames(), w.Cloud.Backups(), work.failures())
		}
	})
}

// The first backup has the data, and the driver refuses to delete the failed ones before it.
func TestCleanup_BackupsSharingCephImage(t *testing.T) {
	for _, incremental := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			w := newBubbleTenant(t, simulator.Options{})
			w.Cloud.SetCeph(true)
			store, volume, metadata := connect.Storage(w.Client()), w.Volume("pvc-1", "prod"), map[string]string{block.MetadataCluster: "prod"}
			for i := range 3 {
				name := fmt.Sprint("backup-", i)
				snapshot, err := store.CreateSnapshot(t.Context(), block.SnapshotRequest{Name: name, VolumeID: volume, Metadata: metadata})
				time.Sleep(time.Minute)
				if err == nil {
					_, err = store.CreateBackup(t.Context(), block.BackupRequest{
						Name: name, VolumeID: volume, SnapshotID: snapshot.ID, Incremental: incremental && i > 0, Metadata: metadata,
					})
				}
				if err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Minute)
			}
			work := w.purge(func() {})
			if err := work.exitError(); err != nil || len(w.Cloud.Backups()) > 0 {
				t.Errorf("got %v and the backups %v: %s", err, w.Cloud.Backups(), work.failures())
			}
		})
	}
}
