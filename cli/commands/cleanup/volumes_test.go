package cleanup

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"underlay/cli/connect"
	"underlay/pkg/volumes/block"
	simulator "underlay/sandbox/openstack"
)

// snapshot makes one as the CSI driver does for a cluster, and waits for it.
func (w *tenant) snapshot(name, volumeID, cluster string) {
	w.T.Helper()
	store := connect.Storage(w.Client())
	wanted := block.SnapshotRequest{Name: name, VolumeID: volumeID, Metadata: map[string]string{block.MetadataCluster: cluster}}
	made, err := store.CreateSnapshot(w.T.Context(), wanted)
	for made.Status == block.SnapshotCreating && err == nil {
		time.Sleep(10 * time.Millisecond)
		made, err = store.Snapshot(w.T.Context(), made.ID)
	}
	if err != nil {
		w.T.Fatal(err)
	}
}

// Volumes are data: a cleanup lists them, and deletes them only when it is told
// to, with their snapshots, and never another cluster's.
func TestCleanupVolumes_KeptByDefault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		w.Cloud.SetVolumePace(simulator.VolumePace{})
		s := w.AddStack("blue", "192.168.11.0/24", "10.244", 1)
		w.Service(s, blue, "web")
		free := w.Volume("pvc-1", "prod")
		w.snapshot("snap-1", free, "prod")
		held := w.Volume("pvc-2", "prod")
		w.Cloud.AttachVolumeOutOfBand(s.Servers[0].ID, held)
		w.Volume("pvc-3", "green")
		foreign := w.Volume("pvc-4", "prod")
		w.snapshot("by-hand", foreign, "")
		w.Cloud.AddVolume(simulator.VolumeSpec{Name: "somebody's"})

		code, out := w.cleanup(Options{})
		if code != exitRemaining || !strings.Contains(out, "3 volumes with the cluster name prod") || !strings.Contains(out, "1 volume with the cluster name green") {
			t.Errorf("the clusters: got exit code %d and\n%s", code, out)
		}
		if code, out = w.cleanup(Options{ClusterID: blue.UID, VolumeCluster: "prod", Yes: true}); code != exitRemaining || strings.Contains(out, "Nothing is left") {
			t.Fatalf("got exit code %d and\n%s", code, out)
		}
		for _, want := range []string{"volume pvc-1 (3 GiB of PVC shop/data): it holds data", "volume pvc-2", "snapshot snap-1"} {
			if !strings.Contains(out, want) {
				t.Errorf("no %q in\n%s", want, out)
			}
		}
		if strings.Contains(out, "pvc-3") || strings.Contains(out, "by-hand: ") || len(w.BalancerNames()) != 0 {
			t.Errorf("got balancers %v and\n%s", w.BalancerNames(), out)
		}
		all := []string{"pvc-1", "pvc-2", "pvc-3", "pvc-4", "somebody's"}
		if diff := cmp.Diff(all, w.VolumeNames()); diff != "" {
			t.Errorf("without --delete-volumes (-want +got):\n%s", diff)
		}
		byName := Options{VolumeCluster: "prod", DeleteVolumes: true, Yes: true}
		if code, out = w.cleanup(byName); code != exitRemaining || !strings.Contains(out, "attached to server blue-0") || !slices.Equal(all, w.VolumeNames()) {
			t.Errorf("while a server has one of them: got exit code %d and\n%s", code, out)
		}
		w.Die(s)
		if code, out = w.cleanup(Options{VolumeCluster: "prod", DeleteVolumes: true}); code != exitRemaining || !strings.Contains(out, "delete volume pvc-1 (3 GiB of PVC shop/data) with its data") {
			t.Errorf("without --yes: got exit code %d and\n%s", code, out)
		}
		if diff := cmp.Diff(all, w.VolumeNames()); diff != "" {
			t.Errorf("without --yes (-want +got):\n%s", diff)
		}
		code, out = w.cleanup(byName)
		if code != exitRemaining || !strings.Contains(out, "Some resources remain") || !strings.Contains(out, "its snapshot by-hand does not belong to the cluster") {
			t.Errorf("got exit code %d and\n%s", code, out)
		}
		if diff := cmp.Diff([]string{"pvc-3", "pvc-4", "somebody's"}, w.VolumeNames()); diff != "" {
			t.Errorf("volumes (-want +got):\n%s", diff)
		}
	})
}

// The identity of the cluster may be the driver's --cluster too; a volume that
// Cinder cannot delete is an error that says why.
func TestCleanupVolumes_Failure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		w.Cloud.SetVolumePace(simulator.VolumePace{})
		w.Volume("pvc-1", blue.UID)
		w.Cloud.FailNextVolumeWork(simulator.DeleteVolume, "")
		code, out := w.cleanup(Options{ClusterID: blue.UID, DeleteVolumes: true, Yes: true})
		if code != 1 || !strings.Contains(out, "is error_deleting: Cinder could not delete the volume") {
			t.Errorf("got exit code %d and\n%s", code, out)
		}
		if code, out := w.cleanup(Options{DeleteVolumes: true, Yes: true}); code != exitRemaining || !strings.Contains(out, "to select the volumes") {
			t.Errorf("of nobody: got exit code %d and\n%s", code, out)
		}
	})
}

// A server in a cell that does not answer has no name for now, and its volume all the same.
func TestCleanupVolumes_UnnamedServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		server := w.AddStack("blue", "192.168.11.0/24", "10.244", 1).Servers[0]
		v := w.Volume("pvc-1", "prod")
		w.Cloud.AttachVolumeOutOfBand(server.ID, v)
		w.Cloud.SetCellDown(true, server.ID)
		if code, out := w.cleanup(Options{VolumeCluster: "prod", DeleteVolumes: true, Yes: true}); code != exitRemaining || !strings.Contains(out, "attached to server "+server.ID) {
			t.Errorf("got exit code %d and\n%s", code, out)
		}
	})
}

// Where Cinder fails, nobody knows whether volumes are left.
func TestCleanupVolumes_Unreadable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		w.Service(w.AddStack("blue", "192.168.11.0/24", "10.244", 0), blue, "web")
		w.Cloud.AddFault(simulator.Fault{Match: "GET /volumes*", Kind: simulator.FailBefore, Status: 400})
		if code, out := w.cleanup(Options{}); code != exitFailed {
			t.Errorf("the clusters: got exit code %d and\n%s", code, out)
		}
		if code, out := w.cleanup(Options{ClusterID: blue.UID, Yes: true}); code != exitFailed || len(w.BalancerNames()) != 0 {
			t.Errorf("got exit code %d, load balancers %v and\n%s", code, w.BalancerNames(), out)
		}
	})
}

func TestCleanup_MistypedVolumeCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		w.Cloud.AddVolume(simulator.VolumeSpec{Name: "data", Metadata: map[string]string{block.MetadataCluster: "prod"}})
		if _, out := w.cleanup(Options{VolumeCluster: "prdo"}); strings.Contains(out, "Nothing is left") || !strings.Contains(out, "--volume-cluster is prod") {
			t.Errorf("got\n%s", out)
		}
	})
}

// Without the right to read volumes all else is cleaned up, and it is said that
// nobody looked for them.
func TestCleanup_VolumesForbidden(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		w.Service(w.AddStack("blue", "192.168.11.0/24", "10.244", 0), blue, "web")
		w.Volume("pvc-1", "prod")
		w.Restrict()
		if code, out := w.cleanup(Options{}); code != exitRemaining || !strings.Contains(out, blue.UID) || !strings.Contains(out, "could not be listed") {
			t.Errorf("the clusters: got exit code %d and\n%s", code, out)
		}
		if code, out := w.cleanup(Options{VolumeCluster: "prod", DeleteVolumes: true, Yes: true}); code != 1 || !strings.Contains(out, "list volumes") {
			t.Errorf("with --delete-volumes: got exit code %d and\n%s", code, out)
		}
		if code, out := w.cleanup(Options{ClusterID: blue.UID, Yes: true}); code != 0 || !strings.Contains(out, "could not be listed") || len(w.BalancerNames()) != 0 {
			t.Errorf("got exit code %d, load balancers %v and\n%s", code, w.BalancerNames(), out)
		}
		if code, out := w.cleanup(Options{ClusterID: blue.UID, VolumeCluster: "prod"}); code != 1 || strings.Contains(out, "Nothing is left") {
			t.Errorf("with --volume-cluster: got exit code %d and\n%s", code, out)
		}
	})
}
