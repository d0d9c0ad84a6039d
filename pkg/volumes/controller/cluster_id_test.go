package controller_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"k8s.io/klog/v2"
	"k8s.io/klog/v2/ktesting"

	"underlay/internal/cloud"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/controller"
	simulator "underlay/sandbox/openstack"
)

// identity is an API server's answer for kube-system.
type identity func(context.Context) (string, error)

// ClusterID implements controller.Identity.
func (i identity) ClusterID(ctx context.Context) (string, error) { return i(ctx) }

func (i identity) option(o *controller.Options) { o.Identity = i }

func withID(id string) func(*controller.Options) {
	return identity(func(context.Context) (string, error) { return id, nil }).option
}

func (tc *testCloud) wantClusterID(volume, want string) {
	tc.t.Helper()
	if v := tc.cloud.Volume(volume); v.ID == "" || v.Metadata[block.MetadataClusterID] != want {
		tc.t.Errorf("volume %q has the metadata %v, want the cluster ID %q", v.Name, v.Metadata, want)
	}
}

func TestClusterID_OnEverythingNew(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w, reads := newCloud(t, 0), 0
		p := w.start(identity(func(context.Context) (string, error) { reads++; return "id-1", nil }).option)
		v := p.create("pvc-1", 1).GetVolumeId()
		w.wantClusterID(v, "id-1")
		snapshot, err := p.client.Snapshot(t.Context(), p.snapshot("snapshot-1", v, nil).GetSnapshotId())
		if err != nil || snapshot.Metadata[block.MetadataClusterID] != "id-1" {
			t.Errorf("got the snapshot %+v, %v", snapshot, err)
		}
		backup, err := p.client.Backup(t.Context(), p.snapshot("snapshot-2", v, map[string]string{"type": "backup"}).GetSnapshotId())
		if err != nil || backup.Metadata[block.MetadataClusterID] != "id-1" {
			t.Errorf("got the backup %+v, %v", backup, err)
		}
		if reads != 1 {
			t.Errorf("the ID was read %d times", reads)
		}
	})
}

func TestClusterID_UnreadableIsLoggedOnce(t *testing.T) {
	for name, option := range map[string]func(*controller.Options){
		"no API server": func(*controller.Options) {},
		"no right":      identity(func(context.Context) (string, error) { return "", cloud.ErrDenied }).option,
		"no answer":     identity(func(ctx context.Context) (string, error) { <-ctx.Done(); return "", ctx.Err() }).option,
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newCloud(t, 0)
				p := w.start(option)
				log := ktesting.NewLogger(t, ktesting.NewConfig(ktesting.BufferLogs(true)))
				for _, name := range []string{"pvc-1", "pvc-2", "pvc-3"} {
					began := time.Now()
					answer, err := p.CreateVolume(klog.NewContext(t.Context(), log), createRequest(name, 1))
					if took := time.Since(began); err != nil || took > 10*time.Second {
						t.Fatalf("got %v after %v", err, took)
					}
					w.wantClusterID(answer.GetVolume().GetVolumeId(), "")
					time.Sleep(time.Minute)
				}
				if got := log.GetSink().(ktesting.Underlier).GetBuffer().String(); strings.Count(got, "carry only the cluster's name") != 1 {
					t.Errorf("got the log %s", got)
				}
			})
		})
	}
}

func TestClusterID_RightGrantedLater(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w, err := newCloud(t, 0), cloud.ErrDenied
		p := w.start(identity(func(context.Context) (string, error) { return "id-1", err }).option)
		w.wantClusterID(p.create("pvc-1", 1).GetVolumeId(), "")
		err = nil
		time.Sleep(10 * time.Second)
		w.wantClusterID(p.create("pvc-2", 1).GetVolumeId(), "id-1")
	})
}

func TestClusterID_RetryFindsTheSameObject(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 0)
		without, with := w.start(), w.start(withID("id-1"))
		for name, order := range map[string][2]*process{"upgrade": {without, with}, "downgrade": {with, without}} {
			v := order[0].create(name, 1).GetVolumeId()
			if again := order[1].create(name, 1).GetVolumeId(); again != v {
				t.Errorf("%s: got volume %s, then %s", name, v, again)
			}
			w.wantClusterID(v, "id-1")
			for _, kind := range []string{"snapshot", "backup"} {
				class := map[string]string{"type": kind}
				first := order[0].snapshot(name+kind, v, class).GetSnapshotId()
				if again := order[1].snapshot(name+kind, v, class).GetSnapshotId(); again != first {
					t.Errorf("%s: got %s %s, then %s", name, kind, first, again)
				}
			}
		}
		v := without.create("denied", 1).GetVolumeId()
		w.cloud.AddFault(simulator.Fault{Match: "POST /volumes/*/metadata", Status: 403})
		with.create("denied", 1)
		w.wantClusterID(v, "")
	})
}

func TestClusterID_NamesakeOfAnotherClusterIsIgnored(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 0)
		theirs := w.start(withID("id-1")).create("pvc-1", 1).GetVolumeId()
		w.wantClusterID(w.start(withID("id-2")).create("pvc-1", 1).GetVolumeId(), "id-2")
		w.wantClusterID(theirs, "id-1")
	})
}

func TestClusterID_CopiesDoNotInheritIt(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 0)
		old := w.start(withID("id-1"))
		v := old.create("pvc-1", 1).GetVolumeId()
		snapshot := old.snapshot("snapshot-1", v, nil).GetSnapshotId()
		backup := old.snapshot("snapshot-2", v, map[string]string{"type": "backup"}).GetSnapshotId()
		old.ready(backup)
		for id, p := range map[string]*process{"id-2": w.start(withID("id-2")), "": w.start()} {
			for _, r := range []*csi.CreateVolumeRequest{fromVolume("clone"+id, 1, v), fromSnapshot("snapshot"+id, 1, snapshot), fromSnapshot("backup"+id, 1, backup)} {
				w.wantClusterID(must(w, p.CreateVolume, r).GetVolume().GetVolumeId(), id)
			}
		}
	})
}

func TestClusterID_RestoredVolumeVouchesForIt(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 0)
		p := w.start(withID("id-1"))
		backup := p.snapshot("snapshot-1", p.create("pvc-1", 1).GetVolumeId(), map[string]string{"type": "backup"}).GetSnapshotId()
		p.ready(backup)
		id := must(w, p.CreateVolume, fromSnapshot("pvc-2", 1, backup)).GetVolume().GetVolumeId()
		restored := block.Volume{ID: id, SourceBackupID: backup, Metadata: w.cloud.Volume(id).Metadata}
		if got := restored.ClusterID(); got != "id-1" {
			t.Errorf("got the ID %q from %v, want id-1", got, restored.Metadata)
		}
	})
}

func TestClusterID_NotSetByClasses(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 0)
		p := w.start(withID("id-1"))
		for key, want := range map[string]string{block.MetadataClusterID: "id-1", block.MetadataCluster: ""} {
			r := createRequest("pvc-"+want, 1)
			r.Parameters["metadata/"+key] = "another"
			v := must(w, p.CreateVolume, r).GetVolume().GetVolumeId()
			w.wantClusterID(v, want)
			refused(w, p.ControllerModifyVolume, &csi.ControllerModifyVolumeRequest{VolumeId: v, MutableParameters: map[string]string{"metadata/" + key: "x"}}, codes.InvalidArgument)
		}
	})
}
