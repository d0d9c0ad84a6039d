package controller

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/verdict"
)

// Since 2023.1, Cinder skips zeros when it restores in one step. That keeps the volume sparse, but corrupts two kinds of
// backups:
//
//   - The chunked drivers skip zeros in every backup of an incremental chain, so a block that became zero gets its
//     earlier data back (cinder/backup/chunkeddriver.py, _write_volume).
//   - The Ceph driver may write the data that follow zeros to the wrong offsets
//     (https://bugs.launchpad.net/cinder/+bug/2155612, up to 2025.2).
//
// It also shortens a volume that is a file, as on NFS: Cinder truncates the file before a restore, so it ends with the last
// block that is not zero (cinder/backup/manager.py, _run_restore). A project cannot see whether its volumes are files.

// cinderVersion is the minor version of Cinder's API, which is all that a project can see of its release.
type cinderVersion int

const (
	// ussuri is the first release that records a finished restore on the volume, which the second step needs.
	ussuri cinderVersion = 60
	// zed does not skip zeros. 2023.1 and 2023.2 do, and have the same version.
	zed cinderVersion = 70
)

func (v cinderVersion) recordsRestore() bool { return v >= ussuri }
func (v cinderVersion) maySkipZeros() bool   { return v >= zed }
func (v cinderVersion) skipsZeros() bool     { return v > zed }

// cinderVersion returns the version, or the one that proves nothing about zeros if the client cannot read it.
func (p *project) cinderVersion(ctx context.Context) (cinderVersion, error) {
	inspector, can := p.Cloud.(backupInspector)
	if !can {
		return zed, nil
	}
	minor, err := inspector.BackupMicroversion(ctx)
	if err != nil {
		return 0, readError(ctx, "read the version of Cinder", err)
	}
	return cinderVersion(minor), nil
}

const allowRestore = "add the access rule `" + restoreRule + "` to the driver's application credential, or ask your OpenStack administrator to allow backup:restore"

// planRestore completes the request for a volume that gets the data of a backup, and returns the size that they need.
func (c *creation) planRestore(ctx context.Context, backup volumeCopy, request *block.VolumeRequest) (sizeGiB int64, err error) {
	driver, err := c.checkRestorable(ctx, backup)
	if err != nil {
		return 0, err
	}
	version, err := c.p.cinderVersion(ctx)
	if err != nil {
		return 0, err
	}
	c.backup = backup
	denial := c.p.restoreDenial.recent()
	exactInOneStep := driver == driverChunked && !backup.stored.Incremental
	keepsSize := c.request.sparseRestore || !version.maySkipZeros()
	// After a failure, only two steps show whether the volume or the backup service is the cause.
	preferOneStep := exactInOneStep && keepsSize && !c.p.failedRestores.has(backup.id)
	request.Description = c.s.targetDescription(backup.id)
	if preferOneStep || denial != nil || !version.recordsRestore() {
		request.SourceBackupID, request.Description = backup.id, c.s.restoreDescription(backup.id)
	}
	if exactInOneStep || !version.maySkipZeros() {
		denial = nil // the single step writes no wrong data
	}
	switch {
	case driver == driverCeph:
		return c.planCephRestore(ctx, backup, denial)
	case denial != nil && version.skipsZeros():
		return 0, needsSecondStep("Cinder restores the incremental backup "+backup.id, denial)
	case denial != nil:
		c.warnOfSkippedZeros(ctx)
	}
	c.planExtension(request)
	return backup.sizeGiB, nil
}

// needsSecondStep returns the error for a backup that the single step would corrupt.
func needsSecondStep(what string, denial error) error {
	return withRemedy(status.Errorf(codes.FailedPrecondition, "%s correctly only into an existing volume, and the driver is not allowed to request that: %v", what, denial),
		verdict.Remedy{Text: allowRestore})
}

// planCephRestore returns the size of the volume that the Ceph driver needs, or an error if it would corrupt the data.
// denial is why the restore has one step and may skip zeros, or nil. That is correct only for a backup of an unencrypted RBD
// volume that goes into another RBD volume, which the driver copies as a diff (cinder/backup/drivers/ceph.py,
// _restore_volume). A project cannot see the backend of a volume, so that case gets a warning.
//
// The image of an encrypted volume is larger than the volume by its LUKS header, and the driver copies only as many bytes
// as the target's size. It has done the same when it created a backup from a snapshot.
func (c *creation) planCephRestore(ctx context.Context, backup volumeCopy, denial error) (sizeGiB int64, err error) {
	encrypted, err := c.p.isEncrypted(ctx, backup)
	if err != nil {
		return 0, err
	}
	fromSnapshot := backup.stored.SnapshotID != ""
	switch {
	case denial != nil && (fromSnapshot || encrypted):
		return 0, needsSecondStep("Cinder's Ceph backup driver restores backup "+backup.id, denial)
	case denial != nil:
		c.warnUncertain(ctx, restoreRule, "The driver is not allowed to restore backup "+backup.id+" into an existing volume. Without that, Cinder's Ceph backup driver "+
			"restores it correctly only if the original and the new volume are in Ceph too. Fix: "+allowRestore)
	case encrypted && fromSnapshot:
		c.warnUncertain(ctx, "encrypted "+backup.id, "Cinder's Ceph backup driver may have left the last 2 MiB of the encrypted volume out of backup "+backup.id+". Check the restored data")
	case encrypted:
		return backup.sizeGiB + 1, nil
	}
	return backup.sizeGiB, nil
}

// warnOfSkippedZeros records the event for an incremental backup that is restored in one step.
func (c *creation) warnOfSkippedZeros(ctx context.Context) {
	c.warnUncertain(ctx, restoreRule, "The incremental backup "+c.backup.id+" is not restored into an existing volume. From OpenStack 2023.1, blocks that were "+
		"overwritten with zeros then get their earlier data back. Check the restored data. For an exact restore, "+allowRestore+", and restore the backup again")
}

// warnOfEarlierRestore records the events for a restore that an earlier call has begun, possibly in an earlier release.
func (c *creation) warnOfEarlierRestore(ctx context.Context, v block.Volume) (err error) {
	if c.backup.id != "" || !c.s.isRestored(c.request, v) {
		return nil
	}
	if c.backup, err = c.p.volumeCopy(ctx, c.request.sourceSnapshotID); err != nil {
		return err
	}
	c.warnOfPlainBackup(ctx, v)
	if !c.backup.stored.Incremental || v.Description == c.s.targetDescription(c.backup.id) {
		return nil
	}
	version, err := c.p.cinderVersion(ctx)
	if version.maySkipZeros() {
		c.warnOfSkippedZeros(ctx)
	}
	return err
}

func (c *creation) warnUncertain(ctx context.Context, topic, message string) {
	c.s.recordEvent(ctx, claimSubject(c.request.metadata), eventRestoreUncertain, topic, message)
}

// checkRestorable returns an error if another backup has overwritten this one, and otherwise its driver.
func (c *creation) checkRestorable(ctx context.Context, backup volumeCopy) (backupDriver, error) {
	b := backup.stored
	if driver := driverOf(b); driver == driverChunked || b.SnapshotID == "" && !b.Incremental {
		return driver, nil
	}
	all, err := c.p.backupsOf(ctx, b.VolumeID)
	if err != nil {
		return driverUnknown, err
	}
	warning, err := all.checkOwnData(b)
	if warning != "" {
		c.warnUncertain(ctx, b.ID, warning)
	}
	return all.driverOfMember(b), err
}

// isEncrypted reports whether a backup or, if it still exists, its volume shows encryption.
func (p *project) isEncrypted(ctx context.Context, backup volumeCopy) (bool, error) {
	if backup.stored.HasKey {
		return true, nil
	}
	v, err := p.volume(ctx, backup.volumeID)
	if err != nil {
		return false, readError(ctx, "read volume "+backup.volumeID, err)
	}
	return v.Encrypted, nil
}
