package verdict

// This file has the remedies for the status of snapshots, backups and groups.

import (
	"underlay/internal/advice"
	"underlay/internal/text"
	"underlay/pkg/volumes/block"
)

// OfSnapshot returns the remedy for a snapshot that stays in its current status.
func OfSnapshot(s block.Snapshot) Remedy {
	return ofCopy("snapshot", s.ID, s.Status, s.SizeGiB).since(s.UpdatedAt)
}

// OfBackup returns the remedy for a backup that stays in its current status.
func OfBackup(b block.Backup) Remedy {
	if b.NeverScheduled() {
		r := remedy(0, "create a new VolumeSnapshot when a backup service runs: %s", NoBackupService().Text)
		if b.SnapshotID != "" {
			r.Text += "; the administrator must also reset the status of volume " + b.VolumeID + " to in-use or available"
		}
		return r
	}
	return ofCopy("backup", b.ID, b.Status, b.SizeGiB).since(b.UpdatedAt)
}

func ofCopy(kind, id string, status block.SnapshotStatus, sizeGiB int64) Remedy {
	fail := advice.NewRepair("have an administrator reset "+kind+" "+id+" to error",
		text.Commandf("openstack volume %s set --state error %s", kind, id), "the "+kind+" cannot be restored", block.ManualReset)
	switch status {
	case block.SnapshotGone, block.SnapshotAvailable:
		return Remedy{}
	case block.SnapshotError:
		return remedy(0, "the %s cannot be restored, so use another VolumeSnapshot, which `kubectl get volumesnapshots --all-namespaces` lists; "+
			"delete the failed one after any Pending PVC that uses it; see %s",
			kind, block.ManualFailedSnapshot)
	case block.SnapshotErrorDeleting:
		return remedy(0, operationFailed).withRecordRepair(fail.Requires(ifCauseRemoved))
	case block.SnapshotBackingUp, block.SnapshotRestoring:
		return remedy(copyGrace(sizeGiB), maybeLost).withRecordRepair(
			advice.NewRepair("have an administrator reset "+kind+" "+id+" to available",
				text.Commandf("openstack volume %s set --state available %s", kind, id), costOfReset, block.ManualReset).Requires(ifIdle))
	default: // creating, deleting, or unknown here
		return remedy(copyGrace(sizeGiB), maybeLost).withRecordRepair(fail.Requires(ifIdle))
	}
}

// OfGroupSnapshot returns the remedy for a group snapshot that stays in its current status. Like OfGroup, it uses the
// older cinder client, because the openstack client cannot reset groups.
func OfGroupSnapshot(s block.GroupSnapshot) Remedy {
	fail := advice.NewRepair("have an administrator reset group snapshot "+s.ID+" to error",
		text.Commandf("cinder --os-volume-api-version 3.20 reset-state --type group-snapshot --state error %s", s.ID),
		"the group snapshot cannot be restored", block.ManualReset)
	switch s.Status {
	case block.SnapshotGone, block.SnapshotAvailable, block.SnapshotError:
		return Remedy{}
	case block.SnapshotErrorDeleting:
		return remedy(0, operationFailed).withRecordRepair(fail.Requires(ifCauseRemoved))
	default:
		return remedy(2*operationGrace, maybeLost).withRecordRepair(fail.Requires(ifIdle))
	}
}

// OfGroup returns the remedy for a group that stays in its current status. Volumes can join or leave a group only while
// it is available.
func OfGroup(g block.Group) Remedy {
	reset := advice.NewRepair("have an administrator reset group "+g.ID+" to available",
		text.Commandf("cinder --os-volume-api-version 3.20 reset-state --type group --state available %s", g.ID), costOfReset, block.ManualReset)
	switch g.Status {
	case "", block.StatusAvailable:
		return Remedy{}
	case block.StatusError, block.StatusErrorDeleting:
		return remedy(0, "group %s is %s", g.ID, g.Status).withRecordRepair(reset.Requires(asAdministrator))
	default:
		return remedy(operationGrace, "group %s is %s", g.ID, g.Status).withRecordRepair(reset.Requires(ifIdle))
	}
}
