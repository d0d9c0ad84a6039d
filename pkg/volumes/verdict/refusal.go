package verdict

// The ways out of refusals and failures that no status shows.

// QuotaUsedUp is for a request that a quota of Cinder refuses.
func QuotaUsedUp() Remedy {
	return remedy(0, "compare with `openstack limits show --absolute`; delete what is not needed, or your OpenStack administrator can raise the quota, for example with `openstack quota set --gigabytes 2000 PROJECT`")
}

// QuotaTooLow is QuotaUsedUp for a known quota, by its name in the command.
func QuotaTooLow(quota string) Remedy {
	return remedy(0, "compare with `openstack limits show --absolute` and `openstack quota show`; reduce usage, or your OpenStack administrator can run `openstack quota set --%s LIMIT PROJECT`", quota)
}

// Denied is for a write that the credentials do not allow.
func Denied() Remedy {
	return remedy(repeatedly, "give the driver a credential that allows the call, for example from `openstack application credential create NAME`, or ask your OpenStack administrator for the role")
}

// CloudFails is for a write that fails again and again for no reason that the driver knows.
func CloudFails() Remedy {
	return remedy(slowly, "send this message and its request ID to your OpenStack administrator; `openstack volume service list` and `openstack compute service list` show which services are down")
}

// CinderFails is for an operation that Cinder accepts and then gives up, again and again.
func CinderFails() Remedy {
	return remedy(repeatedly, "`openstack --os-volume-api-version 3.3 volume message list` shows Cinder's reasons; choose another type or size, "+
		"or your OpenStack administrator can check the backends with `openstack volume service list`")
}

// CinderRefuses is for a request that Cinder refuses although the volume shows no reason. Only
// administrators see a migration, a frozen backend, and snapshots that a transfer has left in
// another project.
func CinderRefuses(volumeID string) Remedy {
	return remedy(slowly, "your OpenStack administrator can look for a migration, a frozen backend or snapshots of other projects with `openstack volume show %s`, "+
		"and end a failed migration with `cinder reset-state --reset-migration-status %[1]s`", volumeID)
}

// NoBackupService is for a backup that Cinder cannot start or delete because no cinder-backup answers.
func NoBackupService() Remedy {
	return remedy(repeatedly, "your OpenStack administrator can check with `openstack volume service list --service cinder-backup`; "+
		"if it runs only in another zone, set the parameter availability of the VolumeSnapshotClass; a cloud without that service supports only type: snapshot")
}

// NotDeleted is for an object that comes back from its deletion for no visible reason. kind is as
// in the command: "volume", "volume snapshot" or "volume backup".
func NotDeleted(kind, id string) Remedy {
	if kind == "volume backup" { // on Ceph, deleting it without the driver's checks can erase another backup
		return remedy(repeatedly, "other backups may depend on it; your OpenStack administrator can find the cause in the log of cinder-backup and with `openstack volume backup show %s`", id)
	}
	return remedy(repeatedly, "a resource that is not visible to this project may depend on it; your OpenStack administrator can remove the cause and run `openstack %s delete --force %s`", kind, id)
}

// GroupSnapshotNotDeleted is NotDeleted for a group snapshot.
func GroupSnapshotNotDeleted(id string) Remedy {
	return remedy(repeatedly, "volumes that were restored from it may depend on it; your OpenStack administrator can remove the cause and run "+
		"`openstack --os-volume-api-version 3.14 volume group snapshot delete %s`", id)
}

// DeleteVolumesFirst is for a volume or snapshot that the storage keeps for its clones.
func DeleteVolumesFirst(id string) Remedy {
	return remedy(0, "wait until their owners delete them, or ask your OpenStack administrator to flatten them; "+
		"a volume without a PVC may belong to another cluster or to a running backup, so look up its owner with `openstack volume show %s`", id)
}

// DeleteCopiesFirst is for an object that snapshots or backups need. It has no command that deletes them: Velero removes
// the VolumeSnapshot of each finished backup, so nothing proves that one is unused.
func DeleteCopiesFirst(kind, id string) Remedy {
	return remedy(0, "wait until your retention policy has deleted them, or delete the VolumeSnapshots that you no longer need (`kubectl get volumesnapshotcontents -o yaml` shows the IDs); "+
		"a %s without a VolumeSnapshot may belong to a backup tool such as Velero, so look up its owner with `openstack --os-volume-api-version 3.43 volume %[1]s show %s`", kind, id)
}

// DeleteGroupSnapshotFirst is for a volume whose snapshot is part of a group snapshot.
func DeleteGroupSnapshotFirst(id string) Remedy {
	return remedy(0, "wait until the group snapshot expires, or delete its VolumeGroupSnapshot if you no longer need it; "+
		"without one it may belong to a backup tool such as Velero, so look up its owner with `openstack --os-volume-api-version 3.14 volume group snapshot show %s`", id)
}

// LeaveGroup is for a volume whose group is in the way.
func LeaveGroup(groupID, volumeID string) Remedy {
	return remedy(0, "if the group and its snapshots are not needed, run `cinder --os-volume-api-version 3.13 group-update --remove-volumes %s %s`", volumeID, groupID)
}

// StopPods is for a change that Cinder makes only to a detached volume.
func StopPods() Remedy {
	return remedy(0, "stop the Pods that use the PVC until the operation finishes; if their StatefulSet has whenScaled: Delete, first change that to Retain, "+
		"or Kubernetes deletes the PVC; then run, for example, `kubectl -n NAMESPACE scale statefulset NAME --replicas=0`")
}

// ChangeClass is for a retype that Cinder has given up.
func ChangeClass() Remedy {
	return remedy(0, "give the PVC another volumeAttributesClassName: `kubectl -n NAMESPACE edit pvc NAME`")
}

// movePod moves a Pod that cannot start. It ends the cordon, because the node still works for other Pods.
const movePod = "run `kubectl cordon NODE`, delete the Pod, and when it runs on another node, run `kubectl uncordon NODE`"

// NovaRefuses is for an attachment that Nova rejects as invalid, as between availability zones.
func NovaRefuses() Remedy {
	return remedy(0, "to use a node that can attach the volume, %s", movePod)
}

// AttachFails is for an attachment that Nova gives up or does not answer, again and again.
func AttachFails(serverID string) Remedy {
	return remedy(repeatedly, "send your OpenStack administrator the output of `openstack server event list %s`; to use another node, %s", serverID, movePod)
}

// ServerFull is for a server that takes no more disks.
func ServerFull(serverID string) Remedy {
	return remedy(briefly, "set node-volume-attach-limit to what `openstack server volume list %s` shows; to use another node now, %s", serverID, movePod)
}

// DetachRefused is for a detachment that Nova refuses although neither server nor volume shows a reason.
func DetachRefused(serverID, volumeID string) Remedy {
	return remedy(repeatedly, "send your OpenStack administrator the output of `openstack server event list %s`; "+
		"if Cinder refuses the detachment, they can run `openstack volume set --state in-use --attached %s`", serverID, volumeID).held()
}

// GuestKeepsDisk is for a detachment that Nova gives up again and again.
func GuestKeepsDisk(serverID string) Remedy {
	return remedy(repeatedly, "drain the node and run `openstack server reboot --hard %s`", serverID).held()
}

// OrphanStays is for an attachment that Nova does not know and Cinder does not delete. To ask Nova,
// Cinder trades the token for another one, which Keystone refuses for an application credential or
// a trust (cinder/compute/nova.py, novaclient).
func OrphanStays(volumeID, attachmentID string) Remedy {
	if attachmentID == "" {
		return remedy(briefly, "find it with `%s %s`, and as a user with a password run `%s ATTACHMENT`", listAttachments, volumeID, deleteAttachment).held()
	}
	return remedy(briefly, "as a user with a password, run `%s %s`", deleteAttachment, attachmentID).held()
}
