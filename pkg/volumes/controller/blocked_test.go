package controller_test

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"underlay/pkg/volumes/block"
	simulator "underlay/sandbox/openstack"
)

// never is the pace of work that a service has lost.
const never = 1000 * time.Hour

// rpc is a request that a sidecar repeats.
type rpc func(ctx context.Context) error

func rpcOf[Q, A any](call func(context.Context, Q) (A, error), request Q) rpc {
	return func(ctx context.Context) error {
		_, err := call(ctx, request)
		return err
	}
}

// try runs the request once with a sidecar's timeout.
func (tc *testCloud) try(r rpc, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(tc.t.Context(), timeout)
	defer cancel()
	return r(ctx)
}

// wantWayOut repeats a request as a sidecar does, for at most 45 minutes, until the answer has a
// remedy. The answer and an event of the reason must have all of the words.
func (p *process) wantWayOut(r rpc, timeout time.Duration, reason string, words ...string) {
	p.w.t.Helper()
	for began, pause := time.Now(), time.Second; ; pause = min(2*pause, 5*time.Minute) {
		err := p.w.try(r, timeout)
		if err == nil || time.Since(began) > 45*time.Minute {
			p.w.t.Fatalf("no way out after %v: %v", time.Since(began), err)
		}
		if !strings.Contains(err.Error(), "Fix") {
			time.Sleep(pause)
			continue
		}
		for _, word := range words {
			if !strings.Contains(err.Error(), word) {
				p.w.t.Errorf("the answer does not have %q: %v", word, err)
			}
		}
		if len(err.Error()) > 1024 {
			p.w.t.Errorf("the answer does not fit into an event: %v", err)
		}
		p.wantEvent(reason, words...)
		return
	}
}

// scene is a driver with two nodes and a volume.
type scene struct {
	*process
	cloud          *simulator.Cloud
	v, node, other string
}

func (s scene) publish(node string) rpc { return rpcOf(s.ControllerPublishVolume, publish(s.v, node)) }
func (s scene) unpublish() rpc          { return rpcOf(s.ControllerUnpublishVolume, unpublish(s.v, s.node)) }
func (s scene) remove() rpc             { return rpcOf(s.DeleteVolume, &csi.DeleteVolumeRequest{VolumeId: s.v}) }
func (s scene) expand() rpc             { return rpcOf(s.ControllerExpandVolume, grow(s.v, 2)) }

func (s scene) take(kind string) rpc {
	return rpcOf(s.CreateSnapshot, &csi.CreateSnapshotRequest{Name: "snapshot-1", SourceVolumeId: s.v, Parameters: map[string]string{"type": kind}})
}

func (s scene) removeCopy(id string) rpc {
	return rpcOf(s.DeleteSnapshot, &csi.DeleteSnapshotRequest{SnapshotId: id})
}

func (s scene) failAlways(work simulator.VolumeWork) {
	for range 100 {
		s.cloud.FailNextVolumeWork(work, "the backend is away")
	}
}

// dangle leaves a mapping in Nova for a volume that is available in Cinder.
func (s scene) dangle() {
	s.attach(s.v, s.node)
	s.cloud.SetVolumePace(simulator.VolumePace{Forget: never})
	_ = s.w.try(s.unpublish(), 5*time.Second)
	s.w.want(s.v, "available")
}

func newScene(t *testing.T) scene {
	w := newCloud(t, 2)
	p := w.start(withWaitingPod)
	w.cloud.AddGroupType("consistent")
	return scene{p, w.cloud.Cloud, p.create("pvc-1", 1).GetVolumeId(), w.nodes[0], w.nodes[1]}
}

// obstacles put the cloud into a state that does not end, and return the request that it blocks
// and what the remedy must say.
var obstacles = []struct {
	name, event string
	block       func(s scene) (rpc, []string)
}{
	{"mapping without attachment, detach", "VolumeHeld", func(s scene) (rpc, []string) {
		s.dangle()
		return s.unpublish(), []string{"Nova still lists", "openstack server reboot --hard " + s.node}
	}},
	{"mapping without attachment, attach to that server", "VolumeHeld", func(s scene) (rpc, []string) {
		s.dangle()
		return s.publish(s.node), []string{"Nova still lists", "openstack server reboot --hard " + s.node}
	}},
	{"mapping without attachment, attach to another", "VolumeHeld", func(s scene) (rpc, []string) {
		s.dangle()
		return s.publish(s.other), []string{"openstack server reboot --hard " + s.node}
	}},
	{"attachment lost by the hypervisor", "VolumeHeld", func(s scene) (rpc, []string) {
		s.cloud.SetVolumePace(simulator.VolumePace{Attach: never})
		return s.publish(s.node), []string{"reserved", "--state available --detached " + s.v}
	}},
	{"attachment lost by the hypervisor, detach", "VolumeHeld", func(s scene) (rpc, []string) {
		s.cloud.SetVolumePace(simulator.VolumePace{Attach: never})
		_ = s.w.try(s.publish(s.node), 5*time.Second)
		return s.unpublish(), []string{"--state available --detached " + s.v}
	}},
	{"reserved for nobody", "VolumeHeld", func(s scene) (rpc, []string) {
		s.cloud.SetVolumeStatus(s.v, "reserved")
		return s.publish(s.node), []string{"openstack volume set --state available " + s.v}
	}},
	{"reserved for a shelved server", "VolumeHeld", func(s scene) (rpc, []string) {
		s.attach(s.v, s.node)
		s.cloud.SetServerStatus(s.node, "SHELVED_OFFLOADED")
		return s.publish(s.other), []string{"openstack server remove volume " + s.node + " " + s.v}
	}},
	{"attached by hand", "VolumeHeld", func(s scene) (rpc, []string) {
		s.cloud.AttachVolumeOutOfBand(s.other, s.v)
		return s.publish(s.node), []string{"openstack server remove volume " + s.other + " " + s.v}
	}},
	{"reset to available while attached", "VolumeHeld", func(s scene) (rpc, []string) {
		s.attach(s.v, s.node)
		s.cloud.SetVolumeStatus(s.v, "available")
		return s.unpublish(), []string{"--state in-use --attached " + s.v}
	}},
	{"detachment lost by the hypervisor", "VolumeHeld", func(s scene) (rpc, []string) {
		s.attach(s.v, s.node)
		s.cloud.SetVolumePace(simulator.VolumePace{Detach: never})
		return s.unpublish(), []string{"detaching", "openstack volume set --state in-use " + s.v}
	}},
	{"hypervisor stops reporting", "VolumeHeld", func(s scene) (rpc, []string) {
		s.attach(s.v, s.node)
		s.cloud.SetHostStatus(s.node, "UNKNOWN", true)
		s.cloud.SetVolumePace(simulator.VolumePace{Detach: never})
		return s.unpublish(), []string{"--state in-use " + s.v, "openstack server evacuate " + s.node}
	}},
	{"guest keeps the disk", "VolumeHeld", func(s scene) (rpc, []string) {
		s.attach(s.v, s.node)
		s.failAlways(simulator.DetachVolume)
		return s.unpublish(), []string{"openstack server reboot --hard " + s.node}
	}},
	{"detach after a failed extension", "VolumeHeld", func(s scene) (rpc, []string) {
		s.attach(s.v, s.node)
		s.cloud.SetVolumeStatus(s.v, "error_extending")
		return s.unpublish(), []string{"openstack volume set --state in-use " + s.v}
	}},
	{"locked server, detach", "VolumeHeld", func(s scene) (rpc, []string) {
		s.attach(s.v, s.node)
		s.cloud.SetServerLocked(s.node, true)
		return s.unpublish(), []string{"openstack server unlock " + s.node}
	}},
	{"server in a task, detach", "VolumeHeld", func(s scene) (rpc, []string) {
		s.attach(s.v, s.node)
		s.cloud.SetServerStatus(s.node, "RESIZE")
		return s.unpublish(), []string{"resize_migrating", "openstack server set --state active " + s.node}
	}},
	{"orphan that Cinder does not delete", "VolumeHeld", func(s scene) (rpc, []string) {
		s.attach(s.v, s.node)
		s.cloud.SetAttachmentOrphans(true)
		s.cloud.DeleteServer(s.node)
		s.cloud.AddFault(simulator.Fault{Match: "DELETE */attachments/*"})
		return s.unpublish(), []string{"volume attachment delete " + s.cloud.Attachments()[0].ID}
	}},
	{"locked server, attach", "VolumeNotAttached", func(s scene) (rpc, []string) {
		s.cloud.SetServerLocked(s.node, true)
		return s.publish(s.node), []string{"openstack server unlock " + s.node}
	}},
	{"suspended server, attach", "VolumeNotAttached", func(s scene) (rpc, []string) {
		s.cloud.SetServerStatus(s.node, "SUSPENDED")
		return s.publish(s.node), []string{"openstack server resume " + s.node}
	}},
	{"attachment fails", "VolumeNotAttached", func(s scene) (rpc, []string) {
		s.failAlways(simulator.AttachVolume)
		return s.publish(s.node), []string{"openstack server event list " + s.node}
	}},
	{"server full", "VolumeNotAttached", func(s scene) (rpc, []string) {
		s.cloud.SetAttachLimit(1)
		s.attach(s.create("pvc-2", 1).GetVolumeId(), s.node)
		return s.publish(s.node), []string{"node-volume-attach-limit"}
	}},
	{"transfer", "VolumeNotAttached", func(s scene) (rpc, []string) {
		s.cloud.SetVolumeStatus(s.v, "awaiting-transfer")
		return s.publish(s.node), []string{"openstack volume transfer request delete"}
	}},
	{"creation lost", "VolumeNotCreated", func(s scene) (rpc, []string) {
		s.cloud.SetVolumePace(simulator.VolumePace{Create: never})
		return rpcOf(s.CreateVolume, createRequest("pvc-2", 1)), []string{"creating", "openstack volume set --state error"}
	}},
	{"creation fails", "VolumeNotCreated", func(s scene) (rpc, []string) {
		s.failAlways(simulator.CreateVolume)
		return rpcOf(s.CreateVolume, createRequest("pvc-2", 1)), []string{"the backend is away", "openstack volume service list"}
	}},
	{"failed volume is not deleted", "VolumeNotCreated", func(s scene) (rpc, []string) {
		s.failAlways(simulator.CreateVolume)
		s.failAlways(simulator.DeleteVolume)
		return rpcOf(s.CreateVolume, createRequest("pvc-2", 1)), []string{"error_deleting", "openstack volume set --state error"}
	}},
	{"quota", "VolumeNotCreated", func(s scene) (rpc, []string) {
		s.cloud.SetVolumeQuota("", "volumes", 1)
		return rpcOf(s.CreateVolume, createRequest("pvc-2", 1)), []string{"openstack limits show"}
	}},
	{"Cinder answers 500", "VolumeNotCreated", func(s scene) (rpc, []string) {
		s.cloud.AddFault(simulator.Fault{Match: "POST */volumes"})
		return rpcOf(s.CreateVolume, createRequest("pvc-2", 1)), []string{"openstack volume service list"}
	}},
	{"denied", "VolumeNotCreated", func(s scene) (rpc, []string) {
		s.cloud.AddFault(simulator.Fault{Match: "POST */volumes", Status: http.StatusForbidden})
		return rpcOf(s.CreateVolume, createRequest("pvc-2", 1)), []string{"openstack application credential create"}
	}},
	{"source stays backing-up", "VolumeNotCreated", func(s scene) (rpc, []string) {
		s.cloud.SetVolumeStatus(s.v, "backing-up")
		return rpcOf(s.CreateVolume, fromVolume("pvc-2", 1, s.v)), []string{"openstack volume set --state available " + s.v}
	}},
	{"deletion lost", "VolumeNotDeleted", func(s scene) (rpc, []string) {
		s.cloud.SetVolumePace(simulator.VolumePace{Delete: never})
		return s.remove(), []string{"deleting", "openstack volume set --state error " + s.v}
	}},
	{"volume with a linked clone", "VolumeNotDeleted", func(s scene) (rpc, []string) {
		s.cloud.SetLinkedClones(true)
		clone := must(s.w, s.CreateVolume, fromVolume("pvc-2", 1, s.v)).GetVolume().GetVolumeId()
		return s.remove(), []string{"openstack volume show " + clone}
	}},
	{"volume with a snapshot", "VolumeNotDeleted", func(s scene) (rpc, []string) {
		return s.remove(), []string{"volume snapshot show " + s.snapshot("snapshot-1", s.v, nil).GetSnapshotId()}
	}},
	{"migration that members do not see", "VolumeNotDeleted", func(s scene) (rpc, []string) {
		s.cloud.SetVolumeMigration(s.v, "migrating")
		return s.remove(), []string{"migration", string(block.ManualReset)}
	}},
	{"group stays updating", "VolumeNotDeleted", func(s scene) (rpc, []string) {
		second := s.create("pvc-2", 1).GetVolumeId()
		s.attach(second, s.node) // keeps the group
		s.dropGroup(s.grouped("group-1", s.v, second))
		s.cloud.SetVolumePace(simulator.VolumePace{Group: never})
		return s.remove(), []string{"--type group --state available " + s.cloud.Volume(s.v).GroupID}
	}},
	{"extension lost", "VolumeNotExtended", func(s scene) (rpc, []string) {
		s.attach(s.v, s.node)
		s.cloud.SetVolumePace(simulator.VolumePace{Extend: never})
		return s.expand(), []string{"extending", "openstack volume set --state in-use " + s.v}
	}},
	{"extension failed", "VolumeNotExtended", func(s scene) (rpc, []string) {
		s.failAlways(simulator.ExtendVolume)
		return s.expand(), []string{"openstack volume set --state available " + s.v}
	}},
	{"retype lost", "VolumeNotModified", func(s scene) (rpc, []string) {
		s.cloud.AddVolumeType(simulator.VolumeTypeSpec{Name: "fast"})
		s.cloud.SetVolumePace(simulator.VolumePace{Retype: never})
		return rpcOf(s.ControllerModifyVolume, modify(s.v, map[string]string{"type": "fast"})), []string{"retyping", "--state available " + s.v}
	}},
	{"snapshot lost", "SnapshotNotCreated", func(s scene) (rpc, []string) {
		s.cloud.SetVolumePace(simulator.VolumePace{Snapshot: never})
		return s.take("snapshot"), []string{"openstack volume snapshot set --state error"}
	}},
	{"no backup service", "SnapshotNotCreated", func(s scene) (rpc, []string) {
		s.cloud.AddFault(simulator.Fault{Match: "POST */backups", Status: http.StatusServiceUnavailable, Message: "Service cinder-backup could not be found."})
		return s.take("backup"), []string{"--service cinder-backup"}
	}},
	{"group lost", "SnapshotNotCreated", func(s scene) (rpc, []string) {
		s.cloud.SetVolumePace(simulator.VolumePace{Group: never})
		return rpcOf(s.CreateVolumeGroupSnapshot, groupOf("group-1", s.v)), []string{"creating", "--type group --state available"}
	}},
	{"group snapshot lost", "SnapshotNotCreated", func(s scene) (rpc, []string) {
		s.cloud.SetVolumePace(simulator.VolumePace{Snapshot: never})
		return rpcOf(s.CreateVolumeGroupSnapshot, groupOf("group-1", s.v)), []string{"--type group-snapshot --state error"}
	}},
	{"snapshot with a linked clone", "SnapshotNotDeleted", func(s scene) (rpc, []string) {
		s.cloud.SetLinkedClones(true)
		id := s.snapshot("snapshot-1", s.v, nil).GetSnapshotId()
		restored := must(s.w, s.CreateVolume, fromSnapshot("pvc-2", 1, id)).GetVolume().GetVolumeId()
		return s.removeCopy(id), []string{restored + " (PersistentVolumeClaim shop/claim)", "openstack volume show " + restored}
	}},
	{"snapshot fails to go", "SnapshotNotDeleted", func(s scene) (rpc, []string) {
		id := s.snapshot("snapshot-1", s.v, nil).GetSnapshotId()
		s.failAlways(simulator.DeleteSnapshot)
		return s.removeCopy(id), []string{"openstack volume snapshot set --state error " + id}
	}},
	{"backup with an incremental one", "SnapshotNotDeleted", func(s scene) (rpc, []string) {
		var ids []string
		for _, name := range []string{"first", "second"} {
			ids = append(ids, s.snapshot(name, s.v, map[string]string{"type": "backup", "incremental": "true"}).GetSnapshotId())
			s.ready(ids[len(ids)-1])
		}
		return s.removeCopy(ids[0]), []string{"volume backup show " + ids[1]}
	}},
}

// The timeouts are those of the manifests and the default of external-attacher.
func TestObstacle_WayOut(t *testing.T) {
	for _, o := range obstacles {
		for _, timeout := range []time.Duration{3 * time.Minute, 15 * time.Second} {
			t.Run(o.name+"/"+timeout.String(), func(t *testing.T) {
				inBubble(t, func(t *testing.T) {
					s := newScene(t)
					request, words := o.block(s)
					s.wantWayOut(request, timeout, o.event, words...)
				})
			})
		}
	}
}

func TestObstacle_RebootEndsDanglingMapping(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newScene(t)
		s.dangle()
		s.wantWayOut(s.unpublish(), 3*time.Minute, "VolumeHeld", "reboot --hard")
		s.cloud.RebootServer(s.node)
		s.detach(s.v, s.node)
		s.attach(s.v, s.other)
	})
}

func TestObstacle_SlowWorkIsNoEvent(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newScene(t)
		s.cloud.SetVolumePace(simulator.VolumePace{Create: 2 * time.Hour, Attach: 4 * time.Minute, Detach: 4 * time.Minute, Forget: time.Minute})
		requests := []rpc{rpcOf(s.CreateVolume, fromVolume("pvc-2", 500, s.v))}
		for range 3 { // the times do not add up
			requests = append(requests, s.publish(s.node), s.unpublish())
		}
		for _, r := range requests {
			for began := time.Now(); s.w.try(r, 15*time.Second) != nil; time.Sleep(30 * time.Second) {
				if time.Since(began) > 3*time.Hour {
					t.Fatal("the work does not end")
				}
			}
		}
		if len(s.events) > 0 {
			t.Errorf("got the events %q", s.events)
		}
	})
}

func TestObstacle_AgeSurvivesRestart(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newScene(t)
		s.cloud.SetVolumeStatus(s.v, string(block.StatusExtending))
		time.Sleep(time.Hour)
		s.process = s.w.start()
		_ = s.w.try(s.expand(), 15*time.Second)
		s.wantEvent("VolumeNotExtended", "for 60 minutes")
	})
}

func TestObstacle_BackupStaysCreating(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newScene(t)
		s.cloud.SetVolumePace(simulator.VolumePace{Backup: never})
		id := s.snapshot("snapshot-1", s.v, map[string]string{"type": "backup"}).GetSnapshotId()
		if len(s.events) > 0 {
			t.Errorf("got the events %q for a backup that has just begun", s.events)
		}
		time.Sleep(time.Hour)
		if err := s.w.try(s.take("backup"), time.Minute); err != nil {
			t.Error(err)
		}
		s.wantEvent("SnapshotNotCreated", "snapcontent-1", "openstack volume backup set --state error "+id)
	})
}

// Velero removes the VolumeSnapshot and its content when a backup is complete, and keeps only the ID. Then the namespace is
// deleted by accident. The snapshot is now the backup, and the only thing that keeps the volume.
func TestDelete_AdviceKeepsSnapshotOfBackupTool(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 1)
		p := w.start()
		volume := p.create("data", 1).GetVolumeId()
		p.snapshot("snapshot-1", volume, map[string]string{
			"csi.storage.k8s.io/volumesnapshot/name": "velero-data-8z2d2", "csi.storage.k8s.io/volumesnapshot/namespace": "shop",
		})
		_, err := once(w, p.DeleteVolume, &csi.DeleteVolumeRequest{VolumeId: volume})
		if err == nil || strings.Contains(err.Error(), "snapshot delete") || !strings.Contains(err.Error(), "backup tool") {
			t.Errorf("want a refusal without a command that deletes the backup: %v", err)
		}
	})
}
