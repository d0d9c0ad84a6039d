package controller

import (
	"context"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"underlay/internal/lists"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/verdict"
)

// Release 0.5.0, earlier releases and the driver in kubernetes/cloud-provider-openstack create every backup directly
// from a snapshot. On Ceph, those of one volume share an RBD image (see driverCeph). The checks here protect its data.

// imageUsers returns the backups that may use the shared image, given that l lists the backups of one volume.
func (l backupList) imageUsers() backupList {
	return lists.Filter(l.fromSnapshots(), func(b block.Backup) bool { return l.driverInChain(b) != driverChunked })
}

// imageOwner returns the backup whose data the shared image holds, or nil. That is the newest one that succeeded,
// because a backup succeeds only if the image does not exist.
func (l backupList) imageOwner() *block.Backup {
	for _, b := range slices.Backward(l.imageUsers()) {
		if b.IsComplete() {
			return &b
		}
	}
	return nil
}

// mayEraseImage reports whether the deletion of a backup may remove the shared image. The Ceph driver removes it for
// every backup of the volume that has no image of its own (cinder/backup/drivers/ceph.py, _try_delete_base_image).
func mayEraseImage(b block.Backup) bool {
	return driverOf(b) != driverChunked && (b.SnapshotID != "" || !b.IsComplete())
}

// checkErasesNoOtherBackup returns an error if the deletion of a backup would erase the data of another one.
func (p *project) checkErasesNoOtherBackup(ctx context.Context, c volumeCopy) error {
	if !mayEraseImage(c.cinderBackup) {
		return nil
	}
	all, err := p.backupsOf(ctx, c.cinderBackup.VolumeID)
	if err != nil {
		return err
	}
	writing := lists.First(all.imageUsers(), func(b block.Backup) bool { return b.Status == block.SnapshotCreating })
	if writing != nil && all.driver() != driverChunked {
		return awaitOtherBackup(*writing, "backup "+c.id+" is deleted")
	}
	owner := all.imageOwner()
	if owner == nil || owner.ID == c.id {
		return nil
	}
	// Cinder cannot delete the owner while a failed incremental backup refers to it. If the deletion of both was
	// requested, this one must be allowed to go first.
	if owner.Status == block.SnapshotAvailable && p.postponed.has(owner.ID) {
		return nil
	}
	return p.postponed.add(c, withDependentsRemedy(
		status.Errorf(codes.FailedPrecondition, "backup %s cannot be deleted, because Cinder's Ceph backup driver would erase the data of backup %s with it", c.id, backupLabel(*owner)),
		verdict.Remedy{Text: "take a new backup, then delete the VolumeSnapshot of backup " + owner.ID +
			" (see `kubectl get volumesnapshotcontents -o yaml`); do not delete backup " + c.id + " in OpenStack first"}))
}

// awaitOtherBackup returns the error for an operation that has to wait for another backup of the same volume.
func awaitOtherBackup(other block.Backup, operation string) error {
	return withRemedy(aborted("backup %s of the same volume is still %s; %s after that", backupLabel(other), other.Status, operation), verdict.OfBackup(other))
}

// checkOwnData checks whether a later backup may have overwritten the data of b, given that l lists the backups of the
// same volume. It returns a risk if that is possible, and sets overwritten if it is certain. It returns an error while
// a later backup is being created or deleted, because the answer is not known yet.
func (l backupList) checkOwnData(b block.Backup) (_ []restoreRisk, overwritten bool, _ error) {
	if b.SnapshotID == "" || l.driverInChain(b) != driverCeph {
		return nil, false, nil
	}
	const showIDs = " (`kubectl get volumesnapshotcontents -o yaml` shows the IDs)"
	later := backupList(lists.Filter(l.imageUsers(), func(other block.Backup) bool { return other.CreatedAt.After(b.CreatedAt) }))
	for _, other := range slices.Backward(later.inZone(b.AvailabilityZone)) {
		if other.IsComplete() && l.driverInChain(other) == driverCeph {
			return []restoreRisk{{
				"the backup has lost its data, because Cinder's Ceph backup driver overwrote it with the later backup " + backupLabel(other) + " of the same volume",
				"restore the VolumeSnapshot of backup " + other.ID + " or a newer one" + showIDs, allowInexact,
			}}, true, nil
		}
	}
	if other := later.firstInProgress(); other != nil {
		return nil, false, awaitOtherBackup(*other, "backup "+b.ID+" is restored")
	}
	// A later backup may have written to the image before it failed, or may be in another zone that uses the same pool.
	mayHaveWritten := func(other block.Backup) bool {
		return !strings.Contains(other.FailReason, imageExists) && !other.NeverScheduled()
	}
	if other := lists.First(later, mayHaveWritten); other != nil {
		problem := "Cinder's Ceph backup driver may have overwritten the backup with the later backup " + backupLabel(*other) + " of the same volume"
		return []restoreRisk{{problem: problem, acceptedBy: allowInexact}}, false, nil
	}
	return nil, false, nil
}
