package controller

import (
	"context"

	"underlay/pkg/volumes/block"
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
	// zed is the first version that may skip zeros in a restore. Zed itself does not, but 2023.1 and 2023.2 do, and they
	// report the same API version.
	zed cinderVersion = 70
)

func (v cinderVersion) recordsRestore() bool { return v >= ussuri }
func (v cinderVersion) maySkipZeros() bool   { return v >= zed }

// cinderVersion reads the minor version of Cinder's API.
func (p *project) cinderVersion(ctx context.Context) (cinderVersion, error) {
	minor, err := p.BackupMicroversion(ctx)
	if err != nil {
		return 0, readError(ctx, "read the version of Cinder", err)
	}
	return cinderVersion(minor), nil
}

// restoreFacts has what is known about a backup and its cloud, and determines how the backup is restored.
type restoreFacts struct {
	backup  volumeCopy
	driver  backupDriver
	version cinderVersion
	// encrypted is true if the backup is of an encrypted volume. It is determined only for the Ceph driver.
	encrypted bool
	// risks apply to every way of restoring the backup.
	risks []restoreRisk
	// overwritten is true if another backup has replaced the data of this one.
	overwritten bool
	// changing is the error to return while another backup may be replacing the data of this one, and otherwise nil.
	changing error
}

func (p *project) readRestoreFacts(ctx context.Context, backup volumeCopy) (_ *restoreFacts, err error) {
	b := backup.cinderBackup
	f := &restoreFacts{backup: backup, driver: driverOf(b)}
	if f.version, err = p.cinderVersion(ctx); err != nil {
		return nil, err
	}
	if f.driver != driverChunked && (b.SnapshotID != "" || b.Incremental) {
		all, err := p.backupsOf(ctx, b.VolumeID)
		if err != nil {
			return nil, err
		}
		f.risks, f.overwritten, f.changing = all.checkOwnData(b)
		f.driver = all.driverInChain(b)
	}
	if f.driver == driverCeph {
		f.encrypted, err = p.isEncrypted(ctx, backup)
	}
	if f.encrypted && b.SnapshotID != "" {
		f.risks = append(f.risks, restoreRisk{problem: "Cinder's Ceph backup driver may have left the last 2 MiB of the encrypted volume out of the backup", acceptedBy: allowInexact})
	}
	return f, err
}

// oneStepRisk says how a restore in one step may corrupt the data, or is "".
//
// The Ceph driver is correct for a backup of an unencrypted RBD volume that goes into another RBD volume, which it copies
// as a diff (cinder/backup/drivers/ceph.py, _restore_volume).
func (f *restoreFacts) oneStepRisk() string {
	switch b := f.backup.cinderBackup; {
	case !f.version.maySkipZeros() || f.driver == driverChunked && !b.Incremental:
		return ""
	case !f.backup.isBackup:
		return "the data of some backups are corrupt, and this one can no longer be examined"
	case f.driver != driverCeph:
		return "from OpenStack 2023.1, blocks of an incremental backup that were overwritten with zeros get their earlier data back"
	case b.SnapshotID != "" || f.encrypted:
		return "from OpenStack 2023.1, Cinder's Ceph backup driver writes the data of this backup to wrong offsets"
	default:
		return "Cinder's Ceph backup driver is correct only if the original and the new volume are in Ceph too"
	}
}

// oneStepRisk returns how the data of v may be corrupt because it is restored in one step, or "" if there is no such
// risk.
func (c *creation) oneStepRisk(v block.Volume) string {
	risk := c.facts.oneStepRisk()
	outlivedBackup := isMarkedReturned(v) && !c.facts.backup.isBackup
	if risk == "" || c.hasTwoSteps(v) || outlivedBackup {
		return ""
	}
	return "unless Cinder restores into an existing volume, " + risk
}

// planRestore completes the request for a volume that is restored from a backup, and returns the minimum size for the
// backup's data. It chooses two steps, unless they are impossible, or the StorageClass sets sparseRestore and one step
// is safe.
func (c *creation) planRestore(ctx context.Context, backup volumeCopy, request *block.VolumeRequest) (sizeGiB int64, err error) {
	f, err := c.p.readRestoreFacts(ctx, backup)
	if err != nil {
		return 0, err
	}
	if c.facts = f; f.changing != nil {
		return 0, f.changing
	}
	// After a failure, only two steps show whether the volume or the backup service is the cause.
	sparse := c.request.sparseRestore && f.oneStepRisk() == "" && !c.p.restores.hasFailed(backup.id)
	oneStep := sparse || !f.version.recordsRestore()
	if !oneStep && c.p.mayBeDeniedRestore(ctx) {
		if oneStep, err = c.p.isDeniedRestore(ctx, backup.id); err != nil {
			return 0, err
		}
	}
	request.Description = c.s.targetDescription(backup.id)
	if oneStep {
		request.SourceBackupID, request.Description = backup.id, c.s.restoreDescription(backup.id)
	}
	if f.driver != driverCeph {
		c.planExtension(request)
	}
	sizeGiB = backup.sizeGiB
	// The image of an encrypted volume is larger than the volume by its LUKS header, and the Ceph driver copies only as many
	// bytes as the target's size. It has done the same when it created a backup from a snapshot.
	if f.encrypted && backup.cinderBackup.SnapshotID == "" {
		sizeGiB++
	}
	return sizeGiB, c.checkBeforeRestore(ctx, block.Volume{Description: request.Description, SizeGiB: max(request.SizeGiB, sizeGiB)})
}

// isEncrypted reports whether a backup has an encryption key, or its volume still exists and is encrypted.
func (p *project) isEncrypted(ctx context.Context, backup volumeCopy) (bool, error) {
	if backup.cinderBackup.HasKey {
		return true, nil
	}
	v, err := p.volume(ctx, backup.volumeID)
	if err != nil {
		return false, readError(ctx, "read volume "+backup.volumeID, err)
	}
	return v.Encrypted, nil
}
