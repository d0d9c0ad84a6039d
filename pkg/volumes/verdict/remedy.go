package verdict

import (
	"fmt"
	"time"

	"underlay/internal/hypervisor"
	"underlay/pkg/volumes/block"
)

// Remedy is the way out of a state that blocks an RPC. The zero value means that there is none to
// tell.
type Remedy struct {
	// Patience is how long the state may last and still end by itself; 0 if it never does.
	Patience time.Duration
	// Since is when the state began, if the cloud shows that.
	Since time.Time
	// Held is true if a server keeps the volume.
	Held bool
	// Text tells what to do, with each command in backquotes. It is the same as long as the state is.
	Text string
}

// How long states may last.
const (
	// briefly is for a disagreement between Nova and Cinder, which write within seconds of each other.
	briefly = 2 * time.Minute
	// repeatedly is for an operation that fails, and that the sidecar has tried several times by then.
	repeatedly = 5 * time.Minute
	// slowly is for an operation that copies no data. It is above the six minutes after which
	// Kubernetes detaches by force.
	slowly = 10 * time.Minute
)

// copying returns the patience for an operation that may copy or wipe all data, at 17 MB/s.
func copying(sizeGiB int64) time.Duration { return 2*slowly + time.Duration(sizeGiB)*time.Minute }

func remedy(patience time.Duration, format string, args ...any) Remedy {
	return Remedy{Patience: patience, Text: fmt.Sprintf(format, args...)}
}

func (r Remedy) since(t time.Time) Remedy {
	r.Since = t
	return r
}

func (r Remedy) held() Remedy {
	r.Held = true
	return r
}

// Parts of remedies. A reset changes only Cinder's database, so it is safe only if the work has ended.
const (
	ifIdle           = "if Cinder is no longer processing it, your OpenStack administrator can run"
	listAttachments  = "openstack --os-volume-api-version 3.27 volume attachment list --volume-id"
	deleteAttachment = "openstack --os-volume-api-version 3.27 volume attachment delete"
)

// OfVolume returns the way out of the status of a volume.
func OfVolume(v block.Volume) Remedy {
	working := block.StatusAvailable
	if len(v.Attachments) > 0 {
		working = block.StatusInUse
	}
	reset := fmt.Sprintf("openstack volume set --state %s %s", working, v.ID)
	// The driver deletes a volume in error, and creates it again if its claim waits.
	fail := "openstack volume set --state error " + v.ID
	var r Remedy
	switch v.Status {
	case block.StatusGone:
		return Remedy{}
	case block.StatusAvailable, block.StatusInUse:
		return ofAttachments(v)
	case block.StatusCreating:
		if r = remedy(copying(v.SizeGiB), "%s `%s`", ifIdle, fail); v.SourceVolumeID+v.SourceSnapshotID == "" {
			r.Patience = slowly
		}
	case block.StatusDownloading, block.StatusRestoringBackup, block.StatusManaging, block.StatusDeleting:
		r = remedy(copying(v.SizeGiB), "%s `%s`", ifIdle, fail)
	case block.StatusBackingUp, block.StatusUploading, block.StatusRetyping:
		r = remedy(copying(v.SizeGiB), "%s `%s`", ifIdle, reset)
	case block.StatusMaintenance:
		r = remedy(copying(v.SizeGiB), "%s `cinder reset-state --state %s --reset-migration-status %s`", ifIdle, working, v.ID)
	case block.StatusReserved, block.StatusAttaching, block.StatusErrorAttaching:
		r = remedy(slowly, "see which server it is reserved for with `%s %s`; if there is none, your OpenStack administrator can run `%s`", listAttachments, v.ID, reset).held()
	case block.StatusDetaching, block.StatusErrorDetaching:
		r = ofDetachment(v, reset)
	case block.StatusAwaitingTransfer:
		r = remedy(0, "find the transfer with `openstack volume transfer request list` and cancel it with `openstack volume transfer request delete TRANSFER`")
	case block.StatusErrorDeleting:
		r = remedy(0, "your OpenStack administrator can remove the cause and run `%s`", fail)
	case block.StatusErrorExtending, block.StatusErrorBackingUp:
		r = remedy(0, "your OpenStack administrator can run `%s`", reset)
	case block.StatusError, block.StatusErrorRestoring, block.StatusErrorManaging:
		r = remedy(0, "if the data is intact, your OpenStack administrator can run `%s`; otherwise restore a snapshot or backup into a new PVC", reset)
	default: // extending, or unknown here
		r = remedy(slowly, "%s `%s`", ifIdle, reset)
	}
	return r.since(v.UpdatedAt)
}

// ofAttachments returns the way out for a volume whose attachments are in the way, or contradict its status.
func ofAttachments(v block.Volume) Remedy {
	switch {
	case len(v.Attachments) == 0 && v.Status == block.StatusAvailable:
		return Remedy{}
	case len(v.Attachments) == 0:
		return remedy(briefly, "if `%s %s` shows no server, your OpenStack administrator can run `openstack volume set --state available --detached %[2]s`", listAttachments, v.ID).held()
	case v.Status == block.StatusAvailable:
		return remedy(briefly, "the status was reset although the volume is attached; your OpenStack administrator can run `openstack volume set --state in-use --attached %s`", v.ID).held()
	default:
		return OfHolder(v, v.Attachments[0])
	}
}

// ofDetachment returns the way out for a volume that is not detached. It must go back to in-use:
// Nova detaches in no other status, and the server may still write (cinder/volume/api.py, begin_detaching).
func ofDetachment(v block.Volume, reset string) Remedy {
	if len(v.Attachments) != 1 {
		return remedy(slowly, "if Nova is no longer detaching it, your OpenStack administrator can run `%s`", reset).held()
	}
	return remedy(slowly, "see why with `openstack server event list %s`; if the guest does not release the disk, drain the node and run `openstack server reboot --hard %[1]s`; "+
		"if the status does not change, your OpenStack administrator can check the hypervisor and run `%s`", v.Attachments[0].ServerID, reset).held()
}

// OfHolder returns the way out for a volume that a working server has, or that is reserved for it.
func OfHolder(v block.Volume, a block.Attachment) Remedy {
	if a.ServerID == "" {
		return remedy(slowly, "it is attached outside of Nova; if nothing uses it there, run `%s %s`", deleteAttachment, a.ID).held()
	}
	r := remedy(slowly, "if nothing on that server uses the volume, run `openstack server remove volume %s %s`", a.ServerID, v.ID).held()
	if a.ID != "" {
		r.Text += fmt.Sprintf(", or if Nova does not know the attachment `%s %s`", deleteAttachment, a.ID)
	}
	return r
}

// OfMapping returns the way out for a volume that Nova lists at a server although Cinder shows no
// attachment to it. Nova neither detaches such a volume nor attaches it elsewhere
// (nova/compute/api.py, _detach_volume and _check_volume_already_attached).
func OfMapping(v block.Volume, serverID string) Remedy {
	switch v.Status {
	case block.StatusReserved, block.StatusAttaching, block.StatusErrorAttaching, block.StatusErrorDetaching:
		return remedy(slowly, "if Nova is no longer processing the attachment (`openstack server event list %s`), your OpenStack administrator can run "+
			"`openstack volume set --state in-use --attached %s` and then `openstack server remove volume %[1]s %[2]s`", serverID, v.ID).held().since(v.UpdatedAt)
	default: // nova/compute/manager.py, _delete_dangling_bdms
		return remedy(briefly, "Nova has kept its record of an attachment that Cinder no longer has; drain the node and run `openstack server reboot --hard %s`, "+
			"which removes most such records since OpenStack 2023.2; if this one stays, or on an older cloud, replace the node, but %s", serverID, hypervisor.DeletionWarning).held()
	}
}

// OfServer returns the way out for a server on which Nova neither attaches nor detaches
// (nova/compute/api.py, check_instance_lock and check_instance_state).
func OfServer(s block.Server) Remedy {
	switch {
	case hypervisor.IsDown(s.HostStatus): // the other commands need the hypervisor
		return remedy(0, "%s", hypervisor.Advice(s.ID))
	case s.Locked:
		return remedy(0, "the server is locked; run `openstack server unlock %s`", s.ID)
	case s.Status == block.ServerSuspended:
		return remedy(0, "run `openstack server resume %s`", s.ID)
	case s.Status == block.ServerRescue:
		return remedy(0, "run `openstack server unrescue %s`", s.ID)
	case s.Status == block.ServerError: // the guest may still run, for example after a failed migration
		return remedy(0, "drain the node if it is still Ready, and run `openstack server reboot --hard %s`; if that fails, deleting it frees its volumes, but %s", s.ID, hypervisor.DeletionWarning)
	case s.Status == block.ServerBuild:
		return remedy(2*slowly, "if Nova is no longer building the server, send your OpenStack administrator the output of `openstack server event list %s`", s.ID)
	case s.TaskState == "powering-off": // Nova accepts a request to stop a server whose hypervisor is down
		return remedy(repeatedly, "if the server does not stop, its hypervisor may be down: %s", hypervisor.Advice(s.ID))
	case s.TaskState != "":
		return remedy(2*slowly, "if Nova is no longer processing the server's task %s, your OpenStack administrator can run `openstack server set --state active %s`", s.TaskState, s.ID)
	default:
		return Remedy{}
	}
}

// OfSnapshot returns the way out of the status of a snapshot.
func OfSnapshot(s block.Snapshot) Remedy {
	return ofCopy("snapshot", s.ID, s.Status, s.SizeGiB).since(s.UpdatedAt)
}

// OfBackup returns the way out of the status of a backup.
func OfBackup(b block.Backup) Remedy {
	if b.NeverScheduled() {
		r := remedy(0, "create a new VolumeSnapshot when a backup service runs in the zone: %s", NoBackupService().Text)
		if b.SnapshotID != "" {
			r.Text += "; Cinder has also changed the status of volume " + b.VolumeID + ", which the administrator must reset to in-use or available"
		}
		return r
	}
	return ofCopy("backup", b.ID, b.Status, b.SizeGiB).since(b.UpdatedAt)
}

func ofCopy(kind, id string, status block.SnapshotStatus, sizeGiB int64) Remedy {
	set := "openstack volume " + kind + " set --state"
	switch status {
	case block.SnapshotGone, block.SnapshotAvailable:
		return Remedy{}
	case block.SnapshotError: // the snapshot controller keeps a VolumeSnapshot while a PVC is being restored from it
		return remedy(0, "delete any Pending PVC that has its VolumeSnapshot as data source, run `kubectl -n NAMESPACE delete volumesnapshot NAME`, "+
			"and restore from another VolumeSnapshot")
	case block.SnapshotErrorDeleting:
		return remedy(0, "your OpenStack administrator can remove the cause and run `%s error %s`", set, id)
	case block.SnapshotBackingUp, block.SnapshotRestoring:
		return remedy(copying(sizeGiB), "%s `%s available %s`", ifIdle, set, id)
	default: // creating, deleting, or unknown here
		return remedy(copying(sizeGiB), "%s `%s error %s`", ifIdle, set, id)
	}
}

// resetGroup is a command of the older client: the openstack command cannot reset groups.
const resetGroup = "cinder --os-volume-api-version 3.20 reset-state --type"

// OfGroupSnapshot returns the way out of the status of a group snapshot.
func OfGroupSnapshot(s block.GroupSnapshot) Remedy {
	switch s.Status {
	case block.SnapshotGone, block.SnapshotAvailable, block.SnapshotError:
		return Remedy{}
	case block.SnapshotErrorDeleting:
		return remedy(0, "your OpenStack administrator can remove the cause and run `%s group-snapshot --state error %s`", resetGroup, s.ID)
	default:
		return remedy(2*slowly, "%s `%s group-snapshot --state error %s`", ifIdle, resetGroup, s.ID)
	}
}

// OfGroup returns the way out of the status of a group. Volumes join and leave only an available one.
func OfGroup(g block.Group) Remedy {
	switch g.Status {
	case "", block.StatusAvailable:
		return Remedy{}
	case block.StatusError, block.StatusErrorDeleting:
		return remedy(0, "group %s is %s; your OpenStack administrator can run `%s group --state available %[1]s`", g.ID, g.Status, resetGroup)
	default:
		return remedy(slowly, "group %s is %s; %s `%s group --state available %[1]s`", g.ID, g.Status, ifIdle, resetGroup)
	}
}
