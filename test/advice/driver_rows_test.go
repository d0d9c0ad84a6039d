package advice

import (
	"context"
	"net/http"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/controller"
	simulator "underlay/sandbox/openstack"
)

// The rows for the errors of the CSI driver.

const drainTheNode = "drain the server's node"

var (
	rebootDrained = []string{drainTheNode, "server reboot --hard"}
	// forgetAttachment needs two messages: Cinder forgets the attachment first, and then Nova.
	forgetAttachment = append([]string{"volume set --state available --detached"}, rebootDrained...)
)

var attachmentRows = []row{
	{name: "mapping without attachment, detach", steps: rebootDrained, create: func(w *world) problem {
		w.leaveMapping()
		return w.blockedMove()
	}},
	{name: "mapping without attachment, no pod waits", says: "#nova-still-lists-the-volume", create: func(w *world) problem {
		w.leaveMapping()
		return w.blocked(w.unpublish(w.first))
	}},
	{name: "mapping without attachment, attach to that server", steps: rebootDrained, create: func(w *world) problem {
		w.leaveMapping()
		return w.blocked(w.publish(w.first))
	}},
	{name: "mapping without attachment, attach to another", steps: rebootDrained, create: func(w *world) problem {
		w.leaveMapping()
		return w.blocked(w.publish(w.second))
	}},
	{name: "attachment lost by the hypervisor", steps: forgetAttachment, create: func(w *world) problem {
		w.cloud.SetVolumePace(simulator.VolumePace{Attach: never})
		return w.blocked(w.publish(w.first))
	}},
	{name: "attachment lost by the hypervisor, detach", steps: forgetAttachment, create: func(w *world) problem {
		w.cloud.SetVolumePace(simulator.VolumePace{Attach: never})
		_ = w.try(w.publish(w.first), 5*time.Second)
		return w.blockedMove()
	}},
	{name: "lost attachment that was reset to in-use", steps: forgetAttachment, create: func(w *world) problem {
		w.resetLostAttachment()
		return w.blocked(w.publish(w.first))
	}},
	{name: "lost attachment that was reset to in-use, detach", steps: forgetAttachment, create: func(w *world) problem {
		w.resetLostAttachment()
		return w.blockedMove()
	}},
	{name: "reserved for nobody", steps: []string{"volume set --state available"}, create: func(w *world) problem {
		w.cloud.SetVolumeStatus(w.volume, "reserved")
		return w.blocked(w.publish(w.first))
	}},
	{name: "in use without an attachment", steps: []string{"volume set --state available --detached"}, create: func(w *world) problem {
		w.cloud.SetVolumeStatus(w.volume, "in-use")
		return w.blocked(w.publish(w.first))
	}},
	{name: "reserved for a shelved server", steps: []string{"server remove volume"}, create: func(w *world) problem {
		w.attach()
		w.cloud.SetServerStatus(w.first, "SHELVED_OFFLOADED")
		return w.blocked(w.publish(w.second))
	}},
	{name: "attached manually", steps: []string{"server remove volume"}, create: func(w *world) problem {
		w.cloud.AttachVolumeOutOfBand(w.second, w.volume)
		return w.blocked(w.publish(w.first))
	}},
	{name: "reset to available while attached", steps: []string{"volume set --state in-use --attached"}, create: func(w *world) problem {
		w.attach()
		w.cloud.SetVolumeStatus(w.volume, "available")
		return w.blocked(w.unpublish(w.first))
	}},
	{name: "detachment lost by the hypervisor", steps: []string{"volume set --state in-use"}, create: func(w *world) problem {
		w.attach()
		w.cloud.SetVolumePace(simulator.VolumePace{Detach: never})
		return w.blocked(w.unpublish(w.first))
	}},
	{name: "detach after a failed extension", steps: []string{"volume set --state in-use"}, create: func(w *world) problem {
		w.attach()
		w.cloud.SetVolumeStatus(w.volume, "error_extending")
		return w.blocked(w.unpublish(w.first))
	}},
	{name: "server in a task", steps: []string{"server set --state active"}, create: func(w *world) problem {
		w.attach()
		w.cloud.SetServerStatus(w.first, "RESIZE")
		return w.blocked(w.unpublish(w.first))
	}},
	{name: "server in ERROR", steps: rebootDrained, create: func(w *world) problem {
		w.attach()
		w.cloud.SetServerStatus(w.first, "ERROR")
		return w.blockedMove()
	}},
	{name: "guest that does not release the disk", steps: rebootDrained, create: func(w *world) problem {
		w.attach()
		w.cloud.SetGuestStalled(w.first, true)
		return w.blockedMove()
	}},
	{name: "guest that does not release the disk, no pod waits", says: "#volumeheld", create: func(w *world) problem {
		w.attach()
		w.cloud.SetGuestStalled(w.first, true)
		return w.blocked(w.unpublish(w.first))
	}},
	{name: "hypervisor down", steps: []string{"server evacuate"}, create: func(w *world) problem {
		w.attach()
		w.cloud.SetComputeServiceDown(w.first, true)
		p := w.blockedMove()
		p.meanwhile, p.noChoice = nil, true
		return p
	}},
	{name: "hypervisor down during a detachment", steps: []string{"volume set --state in-use", "server evacuate"}, create: func(w *world) problem {
		w.loseHypervisorWhileDetaching()
		p := w.blockedMove()
		p.meanwhile = func() { w.cloud.SetVolumePace(simulator.VolumePace{}) }
		return p
	}},
	{name: "orphan that Cinder does not delete", steps: []string{"volume attachment delete"}, create: func(w *world) problem {
		w.attach()
		w.orphanAttachment(w.first)
		return w.blocked(w.unpublish(w.first))
	}},
	{name: "volume that awaits a transfer", steps: []string{"transfer request delete"}, create: func(w *world) problem {
		var created struct{ Transfer struct{ ID string } }
		w.must(w.send(cinder, http.MethodPost, "os-volume-transfer", map[string]any{"transfer": map[string]string{"volume_id": w.volume}}, &created))
		p := w.blocked(w.publish(w.first))
		p.values = map[string][]string{"TRANSFER": {created.Transfer.ID}}
		return p
	}},
	{name: "ReadOnlyMany on two nodes without multiattach", create: func(w *world) problem {
		read := func(server string) rpc {
			return rpcOf(w.driver.ControllerPublishVolume, &csi.ControllerPublishVolumeRequest{
				VolumeId: w.volume, NodeId: server, VolumeCapability: capability(csi.VolumeCapability_AccessMode_MULTI_NODE_READER_ONLY),
			})
		}
		w.must(w.try(read(w.first), time.Minute))
		return w.blocked(read(w.second))
	}},
}

// leaveMapping leaves a record in Nova for a volume that is available in Cinder.
func (w *world) leaveMapping() {
	w.attach()
	w.cloud.SetVolumePace(simulator.VolumePace{Forget: never})
	_ = w.try(w.unpublish(w.first), 5*time.Second)
}

// resetLostAttachment leaves a volume in-use whose attachment was never completed, after a failed attempt to detach it.
func (w *world) resetLostAttachment() {
	w.cloud.SetVolumePace(simulator.VolumePace{Attach: never})
	_ = w.try(w.publish(w.first), 5*time.Second)
	w.cloud.SetComputeServiceDown(w.first, true)
	w.cloud.SetComputeServiceDown(w.first, false)
	w.run("openstack volume set --state in-use --attached " + w.volume)
	w.run("openstack server remove volume " + w.first + " " + w.volume)
	w.pass(time.Minute)
}

// loseHypervisorWhileDetaching leaves the volume detaching from a server whose hypervisor is seen to be down.
func (w *world) loseHypervisorWhileDetaching() {
	w.attach()
	w.cloud.SetVolumePace(simulator.VolumePace{Detach: never})
	_ = w.try(w.unpublish(w.first), 5*time.Second)
	w.cloud.SetComputeServiceDown(w.first, true)
	w.cloud.SetHostStatus(w.first, "UNKNOWN", true)
}

// orphanAttachment deletes a server, and leaves its attachments in Cinder, where the driver is not allowed to delete them.
func (w *world) orphanAttachment(server string) {
	w.cloud.SetAttachmentOrphans(true)
	w.cloud.DeleteServer(server)
	w.refuse("DELETE */attachments/*", http.StatusInternalServerError)
}

var volumeRows = []row{
	{name: "creation lost", steps: []string{"volume set --state error"}, create: func(w *world) problem {
		w.cloud.SetVolumePace(simulator.VolumePace{Create: never})
		return w.blocked(w.provision(nil))
	}},
	{name: "source stays backing-up", steps: []string{"volume set --state"}, inUse: true, create: func(w *world) problem {
		w.cloud.SetVolumeStatus(w.volume, "backing-up")
		return w.blocked(w.provision(ofVolume(w.volume)))
	}},
	{name: "extension lost", steps: []string{"volume set --state"}, inUse: true, create: func(w *world) problem {
		w.cloud.SetVolumePace(simulator.VolumePace{Extend: never})
		return w.blocked(w.expand())
	}},
	{name: "retype lost", steps: []string{"volume set --state"}, inUse: true, create: func(w *world) problem {
		w.cloud.SetVolumePace(simulator.VolumePace{Retype: never})
		return w.blocked(w.retype(simulator.VolumeTypeSpec{Name: "fast"}))
	}},
	{name: "volume in error", steps: []string{"volume set --state"}, inUse: true, create: func(w *world) problem {
		w.cloud.SetVolumeStatus(w.volume, "error")
		return w.blocked(w.expand())
	}},
	{name: "failed migration", steps: []string{"--reset-migration-status"}, inUse: true, create: func(w *world) problem {
		w.cloud.SetVolumeStatus(w.volume, "maintenance")
		return w.blocked(w.expand())
	}},
	{name: "migration that members do not see", says: "#reset-a-stuck-status", create: func(w *world) problem {
		w.cloud.SetVolumeMigration(w.volume, "migrating")
		return w.blocked(w.deleteVolume())
	}},
	{name: "deletion lost", steps: []string{"volume set --state error"}, create: func(w *world) problem {
		w.cloud.SetVolumePace(simulator.VolumePace{Delete: never})
		return w.blocked(w.deleteVolume())
	}},
	{name: "failed deletion", steps: []string{"volume set --state error"}, create: func(w *world) problem {
		w.cloud.SetVolumeStatus(w.volume, "error_deleting")
		return w.blocked(w.deleteVolume())
	}},
	{name: "volume with a snapshot", create: func(w *world) problem {
		w.snapshot("monday", w.volume, asSnapshot)
		return w.blocked(w.deleteVolume())
	}},
	{name: "volume with a linked clone", create: func(w *world) problem {
		w.linkClone(ofVolume(w.volume))
		return w.blocked(w.deleteVolume())
	}},
	{name: "volume with a linked clone that is not visible", steps: []string{"remove the cause"}, create: func(w *world) problem {
		w.cloud.HideFromLists(w.linkClone(ofVolume(w.volume)))
		return w.blocked(w.deleteVolume())
	}},
	{name: "group stays updating", steps: []string{"reset-state --type"}, create: func(w *world) problem {
		second := w.createVolume("pvc-2")
		w.cloud.AttachVolumeOutOfBand(w.first, second) // keeps the group
		w.must(w.try(w.snapshotGroup(w.volume, second), time.Minute))
		w.cloud.SetVolumePace(simulator.VolumePace{Group: never})
		return w.blocked(w.deleteVolume())
	}},
	{name: "volume in the group of another client", says: "owner of the group", create: func(w *world) problem {
		group, err := w.storage.CreateGroup(w.t.Context(), block.Group{Name: "other", Type: "consistent", VolumeTypes: []string{"__DEFAULT__"}})
		w.must(err)
		time.Sleep(time.Minute)
		w.must(w.storage.SetGroupVolumes(w.t.Context(), group.ID, []string{w.volume}, nil))
		time.Sleep(time.Minute)
		return w.blocked(w.deleteVolume())
	}},
	{name: "unfinished restore that a PersistentVolume names", steps: []string{"openstack volume delete"}, create: func(w *world) problem {
		w.startDriver(controller.Options{Topology: true, PersistentVolumes: everyPersistentVolume{}})
		return w.blocked(w.provision(ofSnapshot(w.interruptRestore())))
	}},
	{name: "unfinished restore of a deleted backup", create: func(w *world) problem {
		backup := w.interruptRestore()
		w.must(w.try(w.deleteSnapshot(backup), time.Minute))
		return w.blocked(w.provision(ofSnapshot(backup)))
	}},
}

// linkClone creates a volume that keeps the backend from deleting its source, and returns its ID.
func (w *world) linkClone(source *csi.VolumeContentSource) string {
	w.cloud.SetLinkedClones(true)
	id := w.copyVolume("clone", source)
	w.keep("the clone", func() bool { return w.cloud.Volume(id).Status == "available" })
	return id
}

// everyPersistentVolume is a cluster that has a PersistentVolume of every name.
type everyPersistentVolume struct{}

func (everyPersistentVolume) CheckPersistentVolume(context.Context, string) error { return nil }

// interruptRestore leaves the volume of provision available, without the data of the backup whose ID it returns.
func (w *world) interruptRestore() string {
	backup := w.snapshot("monday", w.volume, asBackup)
	v, err := w.storage.CreateVolume(w.t.Context(), block.VolumeRequest{
		Name: "pvc-new", SizeGiB: 1, SourceBackupID: backup, Description: "Restored from backup " + backup + " by cinder.csi.openstack.org for cluster " + clusterName,
		Metadata: map[string]string{block.MetadataCluster: clusterName, "csi.storage.k8s.io/pv/name": "pvc-new"},
	})
	w.must(err)
	time.Sleep(5 * time.Second)
	w.cloud.RestartBackupService()
	w.cloud.SetVolumeStatus(v.ID, "available")
	return backup
}

var snapshotRows = []row{
	{name: "snapshot lost", steps: []string{"set --state error"}, inUse: true, create: func(w *world) problem {
		w.cloud.SetVolumePace(simulator.VolumePace{Snapshot: never})
		return w.blocked(rpcOf(w.driver.CreateSnapshot, snapshotRequest("monday", w.volume, asSnapshot)))
	}},
	{name: "failed deletion of a snapshot", steps: []string{"set --state error"}, inUse: true, create: func(w *world) problem {
		id := w.snapshot("monday", w.volume, asSnapshot)
		w.cloud.SetSnapshotStatus(id, "error_deleting")
		return w.blocked(w.deleteSnapshot(id))
	}},
	{name: "snapshot stays backing-up", steps: []string{"set --state available"}, inUse: true, create: func(w *world) problem {
		id := w.snapshot("monday", w.volume, asSnapshot)
		w.cloud.SetSnapshotStatus(id, "backing-up")
		return w.blocked(w.deleteSnapshot(id))
	}},
	{name: "snapshot with a linked clone that is not visible", steps: []string{"remove the cause"}, inUse: true, create: func(w *world) problem {
		id := w.snapshot("monday", w.volume, asSnapshot)
		w.cloud.HideFromLists(w.linkClone(ofSnapshot(id)))
		return w.blocked(w.deleteSnapshot(id))
	}},
	{name: "restore of a failed snapshot", steps: []string{"another"}, inUse: true, create: failedSnapshot},
	{name: "deletion of a backup lost", steps: []string{"set --state error"}, inUse: true, create: func(w *world) problem {
		id := w.snapshot("monday", w.volume, asBackup)
		w.cloud.SetVolumePace(simulator.VolumePace{Delete: never, Backup: never})
		return w.blocked(w.deleteSnapshot(id))
	}},
	{name: "backup stays restoring", steps: []string{"set --state available"}, inUse: true, create: func(w *world) problem {
		id := w.snapshot("monday", w.volume, asBackup)
		w.cloud.SetVolumePace(simulator.VolumePace{Backup: never})
		_, err := w.storage.CreateVolume(w.t.Context(), block.VolumeRequest{Name: "other", SizeGiB: 1, SourceBackupID: id})
		w.must(err)
		time.Sleep(time.Minute)
		return w.blocked(w.provision(ofSnapshot(id)))
	}},
	{name: "backup with an incremental one", create: func(w *world) problem {
		first := w.snapshot("monday", w.volume, asIncremental)
		w.snapshot("tuesday", w.volume, asIncremental)
		return w.blocked(w.deleteSnapshot(first))
	}},
	{name: "backup outage without room for a temporary volume", steps: []string{"volume set --state"}, inUse: true, create: func(w *world) problem {
		next := w.fillVolumeQuota()
		w.cloud.SetBackupService(false)
		w.snapshot("monday", w.volume, asBackup)
		w.cloud.SetBackupService(true)
		w.cloud.AddFault(simulator.Fault{Match: "DELETE /backups/*", Status: http.StatusForbidden}) // or the driver sees that the outage is over
		return w.blocked(next)
	}},
	{name: "backup that the scheduler has not decided on", create: func(w *world) problem {
		next := w.fillVolumeQuota()
		w.cloud.SetVolumePace(simulator.VolumePace{Create: never, Backup: never})
		w.snapshot("monday", w.volume, asBackup)
		return w.blocked(next)
	}},
	{name: "group lost", steps: []string{"--type group --state available"}, inUse: true, create: func(w *world) problem {
		w.cloud.SetVolumePace(simulator.VolumePace{Group: never})
		return w.blocked(rpcOf(w.driver.CreateVolumeGroupSnapshot, groupRequest(w.volume)))
	}},
	{name: "group snapshot lost", steps: []string{"--type group-snapshot --state error"}, inUse: true, create: func(w *world) problem {
		w.cloud.SetVolumePace(simulator.VolumePace{Snapshot: never})
		return w.blocked(rpcOf(w.driver.CreateVolumeGroupSnapshot, groupRequest(w.volume)))
	}},
	{name: "group snapshot that Cinder does not delete", says: "remove the cause", inUse: true, create: func(w *world) problem {
		w.refuse("DELETE */group_snapshots/*", http.StatusBadRequest)
		return w.blocked(w.snapshotGroup(w.volume))
	}},
}

// fillVolumeQuota leaves no room for the temporary volume of a backup, and returns a request to back up another volume.
func (w *world) fillVolumeQuota() rpc {
	other := w.createVolume("pvc-2")
	w.snapshot("first", other, asBackup) // shows the driver that backups need a temporary volume
	w.cloud.SetVolumeQuota("", "volumes", len(w.cloud.Volumes()))
	return rpcOf(w.driver.CreateSnapshot, snapshotRequest("next", other, asBackup))
}

// failedSnapshot is a PVC that is restored from a snapshot in error, while an older one is intact.
func failedSnapshot(w *world) problem {
	source, intact := w.snapshot("tuesday", w.volume, asSnapshot), w.snapshot("monday", w.volume, asBackup)
	w.cloud.SetSnapshotStatus(source, "error")
	p := w.blocked(func(ctx context.Context) error { return w.provision(ofSnapshot(source))(ctx) })
	p.byHand = map[string]func(){"another": func() { source = intact }}
	return p
}

var moveThePod = []string{"kubectl cordon", "delete the Pod", "when it runs", "kubectl uncordon"}

// podRows have advice about the pod, which Kubernetes then acts on.
var podRows = []row{
	{name: "server that takes no more disks", says: "node-volume-attach-limit", steps: moveThePod, create: func(w *world) problem {
		w.cloud.SetAttachLimit(1)
		w.cloud.AttachVolumeOutOfBand(w.first, w.createVolume("pvc-2"))
		return w.unattachable()
	}},
	{name: "attachment that Nova rejects", says: "a node that can attach", steps: moveThePod, create: func(w *world) problem {
		w.refuse("POST /servers/"+w.first+"/os-volume_attachments", http.StatusBadRequest)
		return w.unattachable()
	}},
	{name: "attachment that keeps failing", says: "server event list", steps: moveThePod, create: func(w *world) problem {
		w.refuse("POST /servers/"+w.first+"/os-volume_attachments", http.StatusInternalServerError)
		return w.unattachable()
	}},
	{name: "retype that needs a detached volume", says: "#a-change-needs-a-detached-volume", create: func(w *world) problem {
		w.startDatabase()
		return w.blocked(w.retype(simulator.VolumeTypeSpec{Name: "shared", Multiattach: true}))
	}},
}

// unattachable is the problem of a database whose volume cannot be attached to the first node. That node must be left
// schedulable.
func (w *world) unattachable() problem {
	w.deployDatabase()
	return problem{
		message: func() string {
			if a := w.attachment(); a != nil && a.Status.AttachError != nil {
				return fixIn(a.Status.AttachError.Message)
			}
			return ""
		},
		ended: func() bool { return w.databaseRuns() && !w.node(firstNode).Spec.Unschedulable },
		byHand: map[string]func(){
			"delete the Pod": func() { w.deletePodOn(firstNode) },
			"when it runs":   func() { w.await("the database runs", w.databaseRuns) },
		},
	}
}

func (everyPersistentVolume) CheckVolumeHandle(context.Context, string) error { return nil }
