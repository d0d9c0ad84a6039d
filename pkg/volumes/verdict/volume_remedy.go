package verdict

// This file has the remedies for the status and the attachments of a volume.

import (
	"time"

	"underlay/internal/advice"
	"underlay/internal/text"
	"underlay/pkg/volumes/block"
)

// Phrases and commands that several remedies share. Resetting a status changes only Cinder's database, so it is safe
// only after Cinder has stopped working on the object.
const (
	maybeLost       = "Cinder may have lost the operation"
	operationFailed = "the last operation has failed"
	listAttachments = "openstack --os-volume-api-version 3.27 volume attachment list --volume-id"

	asAdministrator text.Command = "# as an OpenStack administrator"
	ifIdle          text.Command = "# if Cinder is no longer processing it, as an OpenStack administrator"
	ifCauseRemoved  text.Command = "# remove the cause as an OpenStack administrator"

	costOfReset = "an operation that still runs may fail"
)

// OfVolume returns the remedy for a volume that stays in its current status.
func OfVolume(v block.Volume) Remedy {
	reset := resetVolume(v, costOfReset)
	fail := advice.NewRepair("have an administrator reset volume "+v.ID+" to error",
		text.Commandf("openstack volume set --state error %s", v.ID),
		"the driver deletes the volume if its PVC is deleted, and replaces it if its PVC is Pending", block.ManualReset)
	lost := func(grace time.Duration, r advice.Repair) Remedy {
		return remedy(grace, maybeLost).withRecordRepair(r.Requires(ifIdle))
	}
	var r Remedy
	switch v.Status {
	case block.StatusGone:
		return Remedy{}
	case block.StatusAvailable, block.StatusInUse:
		return ofAttachments(v)
	case block.StatusCreating:
		if r = lost(copyGrace(v.SizeGiB), fail); v.SourceVolumeID+v.SourceSnapshotID == "" {
			r.GracePeriod = operationGrace
		}
	case block.StatusDownloading, block.StatusRestoringBackup, block.StatusManaging, block.StatusDeleting:
		r = lost(copyGrace(v.SizeGiB), fail)
	case block.StatusBackingUp, block.StatusUploading, block.StatusRetyping:
		r = lost(copyGrace(v.SizeGiB), reset)
	case block.StatusMaintenance:
		r = lost(copyGrace(v.SizeGiB), advice.NewRepair("have an administrator reset the migration status of volume "+v.ID,
			text.Commandf("cinder reset-state --state %s --reset-migration-status %s", v.IdleStatus(), v.ID), "a migration that still runs may fail", block.ManualReset))
	case block.StatusReserved, block.StatusAttaching, block.StatusErrorAttaching:
		r = remedy(operationGrace, "see which server it is reserved for with `%s %s`", listAttachments, v.ID).
			withRecordRepair(reset.Requires("# if there is none", asAdministrator)).held()
	case block.StatusDetaching, block.StatusErrorDetaching:
		r = ofDetachment(v, reset)
	case block.StatusAwaitingTransfer:
		r = remedy(0, "find the transfer with `openstack volume transfer request list`").
			WithRepair(advice.NewRepair("cancel the transfer of volume "+v.ID,
				"openstack volume transfer request delete TRANSFER", "the other project does not get the volume", block.ManualOtherOwner))
	case block.StatusErrorDeleting:
		r = remedy(0, operationFailed).withRecordRepair(fail.Requires(ifCauseRemoved))
	case block.StatusErrorExtending, block.StatusErrorBackingUp:
		r = remedy(0, operationFailed).withRecordRepair(resetVolume(v, "Cinder no longer shows the failure").Requires(asAdministrator))
	case block.StatusError, block.StatusErrorRestoring, block.StatusErrorManaging:
		r = remedy(0, "if the data is damaged, restore a snapshot or backup into a new PVC").
			withRecordRepair(resetVolume(v, "Pods can use the volume even if its data is damaged").Requires("# if the data is intact", asAdministrator))
	default: // extending, or unknown here
		r = lost(operationGrace, reset)
	}
	return r.since(v.UpdatedAt)
}

// OfUnscheduledBackup returns the remedy for a volume whose status Cinder has cleared because no backup service ran.
func OfUnscheduledBackup(v block.Volume) Remedy {
	return remedy(0, "no backup service ran").
		withRecordRepair(resetVolume(v, costOfReset).Requires("# start the backup service as an OpenStack administrator"))
}

// resetVolume returns the repair that gives a volume the status that fits its attachments.
func resetVolume(v block.Volume, cost string) advice.Repair {
	return advice.NewRepair("have an administrator reset volume "+v.ID+" to "+string(v.IdleStatus()),
		text.Commandf("openstack volume set --state %s %s", v.IdleStatus(), v.ID), cost, block.ManualReset)
}

// markAttached returns the repair that lets Nova detach a volume.
func markAttached(volumeID string) advice.Repair {
	return advice.NewRepair("have an administrator reset volume "+volumeID+" to in-use and attached",
		text.Commandf("openstack volume set --state in-use --attached %s", volumeID), costOfReset, block.ManualReset)
}

// markDetached returns the repair that removes all attachments of a volume from Cinder's database. It is only for a
// volume that has no working attachment.
func markDetached(volumeID string) advice.Repair {
	return advice.NewRepair("have an administrator reset volume "+volumeID+" to available and detached",
		text.Commandf("openstack volume set --state available --detached %s", volumeID),
		"Cinder forgets all attachments of the volume; a record that Nova keeps blocks it until that server is rebooted", block.ManualLostAttachment)
}

// ofAttachments returns the remedy for a volume whose attachments block an operation or contradict its status.
func ofAttachments(v block.Volume) Remedy {
	switch {
	case len(v.Attachments) == 0 && v.Status == block.StatusAvailable:
		return Remedy{}
	case len(v.Attachments) == 0:
		return remedy(disagreementGrace, "see its attachments with `%s %s`", listAttachments, v.ID).
			withRecordRepair(markDetached(v.ID).Requires("# if none has the status attached", asAdministrator)).held()
	case v.Status == block.StatusAvailable:
		return remedy(disagreementGrace, "the status was reset although the volume is attached").
			withRecordRepair(markAttached(v.ID).Requires(asAdministrator)).held()
	default:
		return OfHolder(v, v.Attachments[0])
	}
}

// ofDetachment returns the remedy for a volume whose detachment does not finish. Its status must be reset to in-use,
// because Nova detaches in no other status and the server may still be writing (cinder/volume/api.py, begin_detaching).
// The driver then repeats the detachment, and reports it if the guest does not release the disk.
func ofDetachment(v block.Volume, reset advice.Repair) Remedy {
	r := remedy(operationGrace, "Nova may have lost the detachment")
	if len(v.Attachments) == 1 {
		r = remedy(operationGrace, "see why with `openstack server event list %s`", v.Attachments[0].ServerID)
	}
	return r.withRecordRepair(reset.Requires("# if Nova is no longer detaching it", asAdministrator)).held()
}

// OfHolder returns the remedy for a volume that is attached to, or reserved for, a healthy server.
func OfHolder(v block.Volume, a block.Attachment) Remedy {
	const cost = "whatever still uses the volume there loses its disk"
	if a.ServerID == "" {
		return remedy(operationGrace, "it is attached outside of Nova").WithRepair(
			advice.NewRepair("unmount the volume on that host and delete attachment "+a.ID,
				text.Commandf("openstack --os-volume-api-version 3.27 volume attachment delete %s", a.ID), cost, block.ManualMultiAttach).
				Requires("# unmount the volume on that host")).held()
	}
	return remedy(operationGrace, "find out what uses the volume on server %s, which `openstack server show %[1]s` describes", a.ServerID).WithRepair(
		advice.NewRepair("stop using the volume there and detach it from server "+a.ServerID,
			text.Commandf("openstack server remove volume %s %s", a.ServerID, v.ID), cost, block.ManualMultiAttach).
			Requires("# drain that server if it is a node, or else unmount the volume on it")).held()
}

// OfAttachmentOnlyInNova returns the remedy for a volume that is in Nova's block device mappings of a server, although Cinder
// reports no attachment to that server. Nova neither detaches such a volume nor attaches it elsewhere
// (nova/compute/api.py, _detach_volume and _check_volume_already_attached).
func OfAttachmentOnlyInNova(v block.Volume, serverID string) Remedy {
	const ifNovaIsIdle text.Command = "# if Nova is no longer processing it, as an OpenStack administrator"
	unfinished := remedy(operationGrace, "see whether Nova has lost the operation with `openstack server event list %s`", serverID).held().since(v.UpdatedAt)
	switch v.Status {
	case block.StatusErrorDetaching:
		return unfinished.withRecordRepair(markAttached(v.ID).Requires(ifNovaIsIdle).
			FollowedBy(text.Commandf("openstack server remove volume %s %s", serverID, v.ID)))
	case block.StatusReserved, block.StatusAttaching, block.StatusErrorAttaching:
		// Nova stores connection_info only when an attachment is complete, and libvirt's driver cannot detach a volume
		// without it (nova/virt/libvirt/driver.py, _get_volume_driver). So Cinder's attachment has to go first.
		if len(v.Attachments) > 0 {
			unfinished.Text += "; other servers use the volume, so do not reset it to available: an administrator must delete only the unfinished attachment; see " + string(block.ManualLostAttachment)
			return unfinished
		}
		return unfinished.withRecordRepair(markDetached(v.ID).Requires(ifNovaIsIdle))
	case block.StatusInUse:
		if len(v.Attachments) == 0 { // an unfinished attachment whose volume was reset
			return ofAttachments(v)
		}
	default:
	}
	// nova/compute/manager.py, _delete_dangling_bdms
	return remedy(disagreementGrace, "Nova has a stale attachment, which a reboot usually removes since OpenStack 2023.2").
		WithRepair(hardReboot(serverID, block.ManualLostAttachment)).held()
}
