package verdict

// This file has the remedies for rejected requests and repeated failures.

import (
	"underlay/internal/advice"
	"underlay/internal/text"
	"underlay/pkg/volumes/block"
)

// QuotaExceeded returns the remedy for an exceeded Cinder quota when it is not known which quota that is.
func QuotaExceeded() Remedy {
	return remedy(0, "reduce the usage in `openstack limits show --absolute`, or your OpenStack administrator can raise the quota, as in `openstack quota set --gigabytes 2000 PROJECT`")
}

// NamedQuotaExceeded returns the remedy for an exceeded Cinder quota. quota is the flag of `openstack quota set` that raises
// it.
func NamedQuotaExceeded(quota string) Remedy {
	return remedy(0, "compare with `openstack limits show --absolute` and `openstack quota show`; reduce usage, or your OpenStack administrator can run `openstack quota set --%s LIMIT PROJECT`", quota)
}

// Denied returns the remedy for a write that the credentials do not allow.
func Denied() Remedy {
	return remedy(retryGrace, "give the driver a credential that allows the call, for example from `openstack application credential create NAME`, or ask your OpenStack administrator for the role")
}

// CloudFails returns the remedy for a write that keeps failing for a reason that the driver does not know.
func CloudFails() Remedy {
	return remedy(operationGrace, "send this message and its request ID to your OpenStack administrator; `openstack volume service list` and `openstack compute service list` show which services are down")
}

// CinderFails returns the remedy for an operation that Cinder repeatedly accepts and then fails to complete.
func CinderFails() Remedy {
	return remedy(retryGrace, "see why with `openstack --os-volume-api-version 3.3 volume message list`; choose another type or size, "+
		"or your OpenStack administrator can check `openstack volume service list`").withKind(KindCinderFails)
}

// CinderRefuses returns the remedy for a request that Cinder rejects although the volume's status allows it. The likely
// causes are visible only to administrators: a migration, a frozen backend, or snapshots that a transfer has left in
// another project.
func CinderRefuses(volumeID string) Remedy {
	return remedy(operationGrace, "your OpenStack administrator can look for a migration, a frozen backend or snapshots of other projects with `openstack volume show %s`; "+
		"a failed migration needs a reset of the migration status; see %s", volumeID, block.ManualReset)
}

// NoBackupService returns the remedy for a backup that Cinder cannot start or delete because no cinder-backup answers.
func NoBackupService() Remedy {
	return remedy(retryGrace, "your OpenStack administrator can check `openstack volume service list --service cinder-backup`; "+
		"in the VolumeSnapshotClass, set the parameter availability to that service's zone, or type: snapshot if there is none").withKind(KindNoBackupService)
}

// NotDeleted returns the remedy for an object that still exists after Cinder accepted its deletion, for no visible
// reason. kind is the noun in the openstack command: "volume", "volume snapshot" or "volume backup".
func NotDeleted(kind, id string) Remedy {
	if kind == "volume backup" { // on Ceph, deleting it without the driver's checks can erase another backup
		return remedy(retryGrace, "other backups may depend on it; your OpenStack administrator can find the cause in the log of cinder-backup and with `openstack volume backup show %s`", id)
	}
	return remedy(retryGrace, "a resource that is not visible to this project may depend on it; your OpenStack administrator can find and remove the cause, starting with `openstack %s show %s`; see %s",
		kind, id, block.ManualNotDeleted)
}

// GroupSnapshotNotDeleted returns the remedy for a group snapshot that Cinder does not delete.
func GroupSnapshotNotDeleted(id string) Remedy {
	return remedy(retryGrace, "volumes that were restored from it may depend on it; your OpenStack administrator can find and remove the cause, starting with "+
		"`openstack --os-volume-api-version 3.14 volume group snapshot show %s`; see %s", id, block.ManualNotDeleted)
}

// DeleteVolumesFirst returns the remedy for a volume or snapshot that the storage backend cannot delete while volumes
// that were created from it exist.
func DeleteVolumesFirst(id string) Remedy {
	return remedy(0, "wait until their owners delete them, or ask your OpenStack administrator to flatten them; "+
		"one without a PVC may still be in use (see `openstack volume show %s`)", id)
}

// DeleteCopiesFirst returns the remedy for an object on which snapshots or backups depend. It deliberately has no
// command that deletes them. Velero removes the VolumeSnapshot of each finished backup, so a missing VolumeSnapshot
// does not prove that one is unused.
func DeleteCopiesFirst(kind, id string) Remedy {
	return remedy(0, "wait for your retention policy, or delete unneeded VolumeSnapshots (see `kubectl get volumesnapshotcontents -o yaml`); "+
		"a %s without one may belong to a backup tool (see `openstack --os-volume-api-version 3.43 volume %[1]s show %s`)", kind, id)
}

// DeleteGroupSnapshotFirst returns the remedy for a volume whose snapshot is part of a group snapshot.
func DeleteGroupSnapshotFirst(id string) Remedy {
	return remedy(0, "wait until the group snapshot expires, or delete its VolumeGroupSnapshot if it is unneeded; "+
		"without one it may belong to a backup tool (see `openstack --os-volume-api-version 3.14 volume group snapshot show %s`)", id)
}

// LeaveGroup returns the remedy for an operation that is impossible while the volume is in a group.
func LeaveGroup(groupID string) Remedy {
	return remedy(0, "look up the owner of the group with `openstack --os-volume-api-version 3.13 volume group show %s`; "+
		"if they agree, remove the volume from group %[1]s; see %s", groupID, block.ManualOtherOwner)
}

// NeedsDetachedVolume returns the remedy for a change that Cinder makes only to a detached volume.
func NeedsDetachedVolume() Remedy {
	return remedy(0, "stop the Pods that use the PVC until the change is made; first make sure that scaling down does not delete the PVC; see %s", block.ManualStopPods)
}

// ChangeClass returns the remedy for a retype that Cinder started and could not complete.
func ChangeClass() Remedy {
	return remedy(0, "give the PVC another volumeAttributesClassName; `kubectl get volumeattributesclasses` lists them")
}

// movePod moves a Pod that cannot start. It ends with uncordoning the node, which still works for other Pods.
func movePod() advice.Repair {
	return advice.NewRepair("cordon the node and delete the Pod that waits",
		"kubectl cordon NODE", "the node accepts no new Pods meanwhile", block.ManualAttach).Requires("# to use another node").
		FollowedBy("# delete the Pod that waits, and when it runs on another node", "kubectl uncordon NODE")
}

// NovaRefuses returns the remedy for an attachment that Nova rejects as invalid, as between availability zones.
func NovaRefuses() Remedy {
	return remedy(0, "the Pod needs a node that can attach the volume").WithRepair(movePod())
}

// AttachFails returns the remedy for attach requests that repeatedly fail in Nova or get no response.
func AttachFails(serverID string) Remedy {
	return remedy(retryGrace, "send your OpenStack administrator the output of `openstack server event list %s`", serverID).WithRepair(movePod())
}

// ServerFull returns the remedy for a server that has reached its maximum number of disks.
func ServerFull(serverID string) Remedy {
	return remedy(disagreementGrace, "set node-volume-attach-limit to what `openstack server volume list %s` shows", serverID).WithRepair(movePod())
}

// DetachRefused returns the remedy for a detach request that Nova rejects although the statuses of server and volume
// allow it.
func DetachRefused(serverID, volumeID string) Remedy {
	return remedy(retryGrace, "send your OpenStack administrator the output of `openstack server event list %s`", serverID).
		withRecordRepair(markAttached(volumeID).Requires("# if Cinder refuses the detachment", asAdministrator)).held()
}

// GuestKeepsDisk returns the remedy for a detachment that Nova repeatedly starts and cannot complete, usually because
// the guest does not release the disk.
func GuestKeepsDisk(serverID string) Remedy {
	return remedy(retryGrace, "see why with `openstack server event list %s`", serverID).WithRepair(hardReboot(serverID, block.ManualHeld)).held()
}

// OrphanNotDeleted returns the remedy for an attachment that Nova does not have and that Cinder refuses to delete. Cinder
// checks with Nova first, and exchanges the caller's token for another one to do so. Keystone refuses that exchange for
// an application credential or a trust (cinder/compute/nova.py, novaclient).
func OrphanNotDeleted(volumeID, attachmentID string) Remedy {
	r := remedy(disagreementGrace, "the driver cannot delete the attachment")
	if attachmentID == "" {
		r, attachmentID = remedy(disagreementGrace, "find the attachment with `%s %s`", listAttachments, volumeID), "ATTACHMENT"
	}
	return r.withRecordRepair(advice.NewRepair("delete attachment "+attachmentID+" as a user with a password",
		text.Commandf("openstack --os-volume-api-version 3.27 volume attachment delete %s", attachmentID),
		"Cinder forgets the attachment, which Nova no longer has", block.ManualMultiAttach).Requires("# as a user with a password")).held()
}
