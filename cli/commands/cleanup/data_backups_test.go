package cleanup

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/discovery"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"underlay/cli/connect"
	"underlay/pkg/volumes/block"
	simulator "underlay/sandbox/openstack"
)

// snapshotCluster is a cluster with one VolumeSnapshotContent, which is on the second page of the list.
type snapshotCluster struct {
	kubernetes.Interface
	content          string
	noCRD, forbidden bool
}

func (c snapshotCluster) Discovery() discovery.DiscoveryInterfaces {
	return discovery.NewDiscoveryClientForConfigOrDie(&rest.Config{Host: "http://cluster.invalid", Transport: c})
}

func (c snapshotCluster) RoundTrip(r *http.Request) (*http.Response, error) {
	out := httptest.NewRecorder()
	out.Header().Set("Content-Type", "application/json")
	switch {
	case c.forbidden && r.URL.Path != snapshotAPI:
		out.WriteHeader(http.StatusForbidden)
	case c.noCRD:
		out.WriteHeader(http.StatusNotFound)
	case r.URL.Query().Get("continue") == "":
		fmt.Fprint(out, `{"metadata": {"continue": "next"}}`)
	default:
		fmt.Fprintf(out, `{"items": [{"metadata": {"name": "restore"}, %s}]}`, c.content)
	}
	return out.Result(), nil
}

// backUp starts a backup of a cluster, and lets a minute pass.
func (w *tenant) backUp(cluster string, request block.BackupRequest) {
	w.T.Helper()
	request.Metadata = map[string]string{block.MetadataCluster: cluster}
	if _, err := connect.Storage(w.Client()).CreateBackup(w.T.Context(), request); err != nil {
		w.T.Fatal(err)
	}
	time.Sleep(time.Minute)
}

// dataIDs returns the IDs of all volumes, snapshots and backups, by name.
func (w *tenant) dataIDs() map[string]string {
	w.T.Helper()
	data, err := readData(w.T.Context(), connect.Storage(w.Client()))
	if err != nil {
		w.T.Fatal(err)
	}
	ids := map[string]string{}
	for _, v := range data.Volumes {
		ids[v.Name] = v.ID
	}
	for _, s := range data.Snapshots {
		ids[s.Name] = s.ID
	}
	for _, b := range data.Backups {
		ids[b.Name] = b.ID
	}
	return ids
}

func (w *tenant) dataNames() string { return strings.Join(slices.Sorted(maps.Keys(w.dataIDs())), " ") }

func TestCleanup_KeepsCopiesInUse(t *testing.T) {
	for name, c := range map[string]struct {
		static, dynamic                               string
		noCRD, forbidden, selected, keepBackups, ceph bool
		left, says                                    string
		code                                          int
	}{
		"full backup":         {static: "a1", left: "a1", code: 2, says: "uses it for VolumeSnapshotContent restore"},
		"incremental backup":  {dynamic: "a3", left: "a1 a2 a3", code: 2, says: "backup a1: it may share data with backup a3"},
		"shared Ceph image":   {static: "a1", ceph: true, left: "a1 a2 a3", code: 2},
		"snapshot":            {dynamic: "snap", left: "a a1 a2 a3 snap", code: 2, says: "uses snapshot snap"},
		"selected cluster":    {static: "a1", selected: true, says: "may still need the 1 snapshot and 4 backups"},
		"no permission":       {forbidden: true, left: "a a1 a2 a3 b1 snap", code: 2, says: "list VolumeSnapshotContents"},
		"no CRD":              {noCRD: true, forbidden: true},
		"with --keep-backups": {keepBackups: true, left: "a1 a2 a3 b1", says: "may still need the 1 snapshot that"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cluster, id := newBubbleLiving(t), green.UID
				if c.selected {
					id = blue.UID
				}
				w := cluster.project()
				w.Cloud.SetCeph(c.ceph)
				w.backUp(id, block.BackupRequest{Name: "b1", VolumeID: w.Volume("b", id)})
				a := w.Volume("a", id)
				w.snapshot("snap", a, id)
				w.backUp(id, block.BackupRequest{Name: "a1", VolumeID: a, SnapshotID: w.dataIDs()["snap"]})
				w.backUp(id, block.BackupRequest{Name: "a2", VolumeID: a, Incremental: true})
				w.backUp(id, block.BackupRequest{Name: "a3", VolumeID: a, Incremental: true})
				ids := w.dataIDs()
				content := fmt.Sprintf(`"spec": {"source": {"snapshotHandle": %q}}, "status": {"snapshotHandle": %q}`, strings.ToUpper(ids[c.static]), ids[c.dynamic])
				o := Options{ClusterID: id, DeleteVolumes: true, DeleteBackups: !c.keepBackups, KeepBackups: c.keepBackups, Yes: true}
				o.Target.Dial = func(string) (kubernetes.Interface, error) {
					return snapshotCluster{cluster.Kube, content, c.noCRD, c.forbidden}, nil
				}
				code, out := w.cleanup(o)
				if left := w.dataNames(); left != c.left || code != c.code || !strings.Contains(strings.Join(strings.Fields(out), " "), c.says) {
					t.Errorf("got %q, exit code %d and\n%s\nwant %q, %d and %q", left, code, out, c.left, c.code, c.says)
				}
			})
		})
	}
}

func TestMayNeed(t *testing.T) {
	earlier, later := block.Backup{DataAt: time.Unix(1, 0)}, block.Backup{DataAt: time.Unix(3, 0)}
	b := block.Backup{Status: block.SnapshotAvailable, Incremental: true, DataAt: time.Unix(2, 0)}
	if !mayDependOn(b, earlier) || mayDependOn(b, later) {
		t.Error("outside Ceph, an incremental backup needs exactly the earlier ones")
	}
	if !mayDependOn(block.Backup{Status: block.SnapshotCreating}, later) {
		t.Error("an unfinished backup may be in Ceph")
	}
}

// If the deletion of a backup fails, deleteBackup deletes LastFromSnapshot.
func TestAddBackup_KeptOneIsNotDeletedForAnother(t *testing.T) {
	var f volumeFamily
	f.addBackup(block.Backup{ID: "kept", SnapshotID: "snapshot", Status: block.SnapshotAvailable}, dataOwner{}, "it is in use")
	if f.LastFromSnapshot != "" {
		t.Errorf("got %+v", f)
	}
}

func TestCleanup_UnfinishedKeptBackupKeepsSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		w.Cloud.SetVolumePace(simulator.VolumePace{Backup: 24 * time.Hour})
		w.backUp("prod", block.BackupRequest{Name: "daily", VolumeID: w.Volume("pvc-1", "prod")})
		code, out := w.cleanup(Options{VolumeCluster: "prod", DeleteVolumes: true, Yes: true})
		if code != exitRemaining || w.dataNames() != "daily pvc-1" {
			t.Errorf("got exit code %d and\n%s", code, out)
		}
	})
}

func TestCleanup_NeverScheduledBackup(t *testing.T) {
	for name, c := range map[string]struct {
		change     func(*tenant)
		left, says string
		code       int
	}{
		"no service":      {func(*tenant) {}, "first second", "backup first: skipped: this backup never started", 0},
		"service is back": {func(w *tenant) { w.Cloud.SetBackupService(true) }, "", "3 steps done", 0},
		"no permission": {func(w *tenant) {
			w.Cloud.AddFault(simulator.Fault{Match: "DELETE /backups/" + w.dataIDs()["second"], Status: http.StatusForbidden})
		}, "first second", "1 failed", exitFailed},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newBubbleTenant(t, simulator.Options{})
			w.Cloud.SetBackupService(false)
			volume := w.Volume("pvc-1", "prod")
			w.backUp("prod", block.BackupRequest{Name: "first", VolumeID: volume})
			w.backUp("prod", block.BackupRequest{Name: "second", VolumeID: volume})
			c.change(w)
			began := time.Now()
			code, out := w.cleanup(Options{VolumeCluster: "prod", DeleteVolumes: true, DeleteBackups: true, Yes: true})
			if took := time.Since(began); code != c.code || w.dataNames() != c.left || !strings.Contains(out, c.says) || took > time.Minute {
				t.Errorf("%s: got exit code %d after %s and\n%s", name, code, took, out)
			}
		})
	}
}

// keptCommands runs with --yes and JSON output, and returns the distinct commands for what is kept.
func (w *tenant) keptCommands(o Options) []string {
	w.T.Helper()
	o.Yes, o.JSON = true, true
	code, out := w.cleanup(o)
	var document struct{ Kept []struct{ Command string } }
	if err := json.Unmarshal([]byte(out), &document); err != nil || code != 0 {
		w.T.Fatalf("got exit code %d, %v and\n%s", code, err, out)
	}
	var commands []string
	for _, kept := range document.Kept {
		if kept.Command != "" {
			commands = append(commands, kept.Command)
		}
	}
	return slices.Compact(commands)
}

func TestCleanup_KeepsBackupsByDefault(t *testing.T) {
	for _, ceph := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			w := newBubbleTenant(t, simulator.Options{})
			w.Cloud.SetCeph(ceph)
			volume := w.volumeWithCopies()
			w.backUp("prod", block.BackupRequest{Name: "later", VolumeID: volume, Incremental: true})
			want := "underlay cleanup --cloud-config " + w.Conf + " --volume-cluster prod --delete-backups"
			w.expect(Options{VolumeCluster: "prod", DeleteVolumes: true}, 0, "backup daily: backups are kept", want)
			if got := w.keptCommands(Options{VolumeCluster: "prod"}); !slices.Equal(got, []string{want}) || w.dataNames() != "daily later" {
				t.Errorf("got %q and the commands %q", w.dataNames(), got)
			}
			w.expect(Options{VolumeCluster: "prod", DeleteBackups: true}, 0, "2 steps done")
			if left := w.dataNames(); left != "" {
				t.Errorf("got %q", left)
			}
		})
	}
}

func TestCleanup_DeleteBackupsKeepsVolumes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		w.volumeWithCopies()
		w.expect(Options{VolumeCluster: "prod", DeleteBackups: true}, exitRemaining, "may still need the 1 backup that")
		if left := w.dataNames(); left != "hourly pvc-1" {
			t.Errorf("got %q", left)
		}
	})
}

func TestCleanup_DeleteBackupsSparesVolumeInUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		id, server := w.volumeWithCopies(), w.AddStack("blue", "192.168.11.0/24", "", 1).Servers[0].ID
		w.late(func() { w.Cloud.AttachVolumeOutOfBand(server, id) }, func(o *Options) { o.VolumeCluster, o.DeleteBackups = "prod", true })
		w.expect(Options{VolumeCluster: "prod", DeleteBackups: true}, exitRemaining, "backup daily: its volume is kept")
		w.expect(Options{VolumeCluster: "prod"}, exitRemaining, noCommand)
	})
}

// Once the volume is deleted, nothing shows that its backups were handed over with it.
func TestCleanup_CommandForBackupOfFormerCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		id := w.Volume("pvc-1", green.UID)
		w.markVolume(id, block.MetadataHandedOverTo, "pv-"+id)
		request := block.BackupRequest{Name: "daily", VolumeID: id, Metadata: map[string]string{block.MetadataCluster: "prod", block.MetadataClusterID: blue.UID}}
		if _, err := connect.Storage(w.Client()).CreateBackup(t.Context(), request); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		w.expect(Options{ClusterID: green.UID, DeleteVolumes: true}, 0, "--cluster-id "+blue.UID+" --delete-backups")
		w.expect(Options{ClusterID: blue.UID, DeleteBackups: true}, 0, "delete backup daily")
	})
}

func TestOptions_DeleteBackups(t *testing.T) {
	for want, o := range map[string]Options{
		"to select the backups":        {},
		"combined with --keep-backups": {ClusterID: blue.UID, KeepBackups: true},
		"--orphans cannot be combined": {ClusterID: blue.UID, Orphans: true},
	} {
		o.DeleteBackups, o.Timeout = true, time.Hour
		if err := o.Check(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestOptions_RouterCommandDeletesNoBackups(t *testing.T) {
	if got := (Options{ClusterID: blue.UID, DeleteBackups: true}).commandWithRouter("id"); strings.Contains(string(got), "--delete-backups") {
		t.Errorf("got %s", got)
	}
}
