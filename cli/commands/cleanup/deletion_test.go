package cleanup

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"underlay/cli/connect"
	"underlay/cli/report"
	"underlay/pkg/openstack/storage"
	"underlay/pkg/volumes/block"
	simulator "underlay/sandbox/openstack"
)

// purge deletes the storage with the cluster name prod, while something
// happens to it.
func (w *tenant) purge(meanwhile func()) *cleanupPlan {
	w.T.Helper()
	var happening sync.WaitGroup
	defer happening.Wait()
	return w.late(func() { happening.Go(meanwhile) }, func(o *Options) { o.VolumeCluster, o.DeleteVolumes, o.DeleteBackups = "prod", true, true })
}

// failures are what went wrong.
func (w *cleanupPlan) failures() string {
	var texts []string
	for _, c := range w.all() {
		if c.err != nil {
			texts = append(texts, c.text+": "+c.err.Error())
		}
	}
	return strings.Join(texts, "\n")
}

// Ceph refuses to delete what somebody still reads, and Cinder calls the volume
// available again. It is deleted once nobody does.
func TestCleanupVolumes_RetriesRevertedDelete(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		w.Cloud.SetVolumePace(simulator.VolumePace{Delete: time.Minute})
		id := w.Volume("pvc-1", "prod")
		work := w.purge(func() {
			time.Sleep(30 * time.Second)
			w.Cloud.SetVolumeStatus(id, "available")
		})
		if err := work.exitError(); err != nil || len(w.Cloud.Volumes()) > 0 {
			t.Errorf("got %v, %s, volumes %+v", err, work.failures(), w.Cloud.Volumes())
		}
	})
}

// Where that does not end, the step fails and says so.
func TestCleanupVolumes_GivesUpRevertedDelete(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		w.Cloud.SetVolumePace(simulator.VolumePace{Delete: time.Minute})
		id := w.Volume("pvc-1", "prod")
		work := w.purge(func() {
			for range 20 {
				time.Sleep(30 * time.Second)
				w.Cloud.SetVolumeStatus(id, "available")
			}
		})
		if !strings.Contains(work.failures(), "available again") {
			t.Errorf("got %q, want what Cinder does", work.failures())
		}
	})
}

// A backup that others build upon goes after them.
func TestCleanup_IncrementalBackupsNewestFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		store := connect.Storage(w.Client())
		id := w.Volume("pvc-1", "prod")
		for i := range 3 {
			_, err := store.CreateBackup(t.Context(), block.BackupRequest{
				Name: fmt.Sprintf("backup-%d", i), VolumeID: id, Incremental: i > 0, Metadata: map[string]string{block.MetadataCluster: "prod"},
			})
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute)
		}
		work := w.purge(func() {})
		if err := work.exitError(); err != nil || len(work.all()) != 4 {
			t.Errorf("got %v, %d steps: %s", err, len(work.all()), work.failures())
		}
	})
}

// The server is gone, and Cinder has the volume attached to it still.
func TestCleanupVolumes_DeletedServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		s := w.AddStack("blue", "192.168.11.0/24", "10.244", 1)
		w.Cloud.AttachVolumeOutOfBand(s.Servers[0].ID, w.Volume("pvc-1", "prod"))
		w.Cloud.SetAttachmentOrphans(true)
		w.Die(s)
		work := w.purge(func() {})
		if err := work.exitError(); err != nil || len(w.Cloud.Volumes()) > 0 {
			t.Errorf("got %v, kept %v, %s", err, work.retained, work.failures())
		}
	})
}

// Cinder deletes no volume of a group. The CSI driver's own groups are taken apart;
// a group snapshot stays, with the volumes that it was taken of.
func TestCleanupVolumes_Groups(t *testing.T) {
	for name, taken := range map[string]bool{"a group": false, "with a group snapshot": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newBubbleTenant(t, simulator.Options{})
				w.Cloud.AddGroupType("consistent")
				group := w.group(connect.Storage(w.Client()), w.Volume("pvc-1", "prod"), w.Volume("pvc-2", "prod"))
				if taken {
					if _, err := connect.Storage(w.Client()).CreateGroupSnapshot(t.Context(), "taken", group); err != nil {
						t.Fatal(err)
					}
					time.Sleep(time.Minute)
				}
				work := w.purge(func() {})
				if !taken && (work.exitError() != nil || len(w.Cloud.Volumes()) > 0) {
					t.Errorf("got %v, kept %v, %s", work.exitError(), work.retained, work.failures())
				}
				if taken && (report.ExitCode(work.exitError()) != exitRemaining || len(work.retained) != 2 || !strings.Contains(work.retained[0].Why, "group snapshot")) {
					t.Errorf("got %v, kept %v, %s", work.exitError(), work.retained, work.failures())
				}
			})
		})
	}
}

// group puts volumes into a group as the CSI driver does.
func (w *tenant) group(store *storage.Client, volumes ...string) string {
	w.T.Helper()
	made, err := store.CreateGroup(w.T.Context(), block.Group{
		Name: "group-1", Type: "consistent", VolumeTypes: []string{w.Cloud.Volumes()[0].Type},
		Description: "Created by " + block.DriverName + " for group snapshots of cluster prod",
	})
	time.Sleep(time.Minute)
	if err == nil {
		err = store.SetGroupVolumes(w.T.Context(), made.ID, volumes, nil)
		time.Sleep(time.Minute)
	}
	if err != nil {
		w.T.Fatal(err)
	}
	return made.ID
}
