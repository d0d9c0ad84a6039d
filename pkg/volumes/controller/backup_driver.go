package controller

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	"underlay/internal/lists"
	"underlay/pkg/volumes/block"
)

// backupDriver is the family of Cinder's backup drivers that stores a backup. Cinder reports the driver only to
// administrators, so it is derived from finished backups.
type backupDriver int

const (
	driverUnknown backupDriver = iota
	// driverChunked is posix, NFS, GlusterFS, Swift, S3 or GCS, which store each backup in its own objects
	// (cinder/backup/chunkeddriver.py).
	driverChunked
	// driverCeph stores all backups that are created directly from snapshots of one volume in the same RBD image
	// (cinder/backup/drivers/ceph.py, _full_backup). Such a backup fails while the image exists, and the deletion of any
	// of them, even a failed one, removes the image.
	driverCeph
)

// imageExists is part of the reason for which the Ceph driver fails a backup before it has written anything.
const imageExists = "RBD image already exists"

// driverOf infers the driver from the fields of one backup. The Ceph driver always reports an object count of 0.
// Chunked drivers report a higher one, except for an incremental backup without changes, whose driver is therefore
// unknown.
func driverOf(b block.Backup) backupDriver {
	switch {
	case strings.Contains(b.FailReason, imageExists):
		return driverCeph
	case b.IsComplete() && !b.NoObjects:
		return driverChunked
	case b.NoObjects && !b.Incremental:
		return driverCeph
	default:
		return driverUnknown
	}
}

// backupList is a list of backups, sorted oldest first.
type backupList []block.Backup

// driver returns the driver of the newest backup whose driver can be inferred.
func (l backupList) driver() backupDriver {
	for _, b := range slices.Backward(l) {
		if driver := driverOf(b); driver != driverUnknown {
			return driver
		}
	}
	return driverUnknown
}

// inZone returns the backups of an availability zone. Each zone has its own backup service.
func (l backupList) inZone(zone string) backupList {
	return lists.Filter(l, func(b block.Backup) bool { return b.AvailabilityZone == zone })
}

// fromSnapshots returns the backups that were created directly from a snapshot.
func (l backupList) fromSnapshots() backupList {
	return lists.Filter(l, func(b block.Backup) bool { return b.SnapshotID != "" })
}

// firstInProgress returns the first backup from a snapshot that is being created or deleted, or nil.
func (l backupList) firstInProgress() *block.Backup {
	return lists.First(l.fromSnapshots(), func(b block.Backup) bool {
		return b.Status == block.SnapshotCreating || b.Status == block.SnapshotDeleting
	})
}

// driverInChain returns the driver of b, given that l lists the backups of the same volume. An incremental backup has
// the driver of its base.
func (l backupList) driverInChain(b block.Backup) backupDriver {
	if driver := driverOf(b); driver != driverUnknown || !b.Incremental || !b.IsComplete() {
		return driver
	}
	return backupList(lists.Filter(l, func(other block.Backup) bool { return other.IsComplete() && !other.DataAt.After(b.DataAt) })).driver()
}

// defaultMaxIncrementals is the default limit on the incremental backups that follow one full backup. With chains of five
// backups, a retention of five still fits into Cinder's default quota of ten. An expired backup stays until all
// incremental backups that are based on it have expired too.
const defaultMaxIncrementals = 4

// metadataSnapshotSize in the metadata of a backup from a snapshot is the size of the snapshot in GiB. Cinder gives the
// backup the size of the volume, which may have been expanded in between.
const metadataSnapshotSize = "underlay/snapshot-size"

// continuesChain reports whether the backup of a snapshot can be incremental, given that l lists the backups of its
// volume.
//
// Cinder bases an incremental backup on the newest backup with earlier data. If that one is not available, Cinder
// either refuses or skips it, depending on the release (cinder/backup/api.py, create). The new backup fails if its base
// is smaller (cinder/backup/chunkeddriver.py, backup). Cinder ignores zones when it chooses the base, so every backup
// that could be part of the chain must be in the zone of the new backup.
func (l backupList) continuesChain(source block.Volume, snapshot volumeCopy, maxIncrementals int, inZone zoneFilter) bool {
	if source.Status == block.StatusExtending { // it still shows the old size
		return false
	}
	earlier := lists.Filter(l, func(b block.Backup) bool { return b.DataAt.Before(snapshot.created) })
	slices.SortStableFunc(earlier, func(a, b block.Backup) int { return b.DataAt.Compare(a.DataAt) })
	incrementals := slices.IndexFunc(earlier, func(b block.Backup) bool { return !b.Incremental })
	if incrementals < 0 || incrementals >= maxIncrementals {
		return false
	}
	if !earlier[0].IsComplete() && earlier[0].Status != block.SnapshotCreating {
		return false
	}
	for _, base := range earlier {
		if dataSize(base) != source.SizeGiB {
			return false
		}
		if base.Status == block.SnapshotAvailable {
			break
		}
	}
	for _, base := range earlier {
		if !inZone(base) {
			return false
		}
		if base.Status == block.SnapshotAvailable && !base.Incremental {
			break
		}
	}
	return true
}

// dataSize returns how many GiB of its volume a backup covers.
func dataSize(b block.Backup) int64 {
	if size, err := strconv.ParseInt(b.Metadata[metadataSnapshotSize], 10, 64); err == nil {
		return size
	}
	return b.SizeGiB
}

// backupsOf lists the backups whose volume_id is volumeID, or all backups of the project if it is "". For a backup of a
// temporary volume, volume_id is that of the temporary volume.
func (p *project) backupsOf(ctx context.Context, volumeID string) (backupList, error) {
	var all backupList
	for marker := ""; ; {
		page, next, err := p.BackupPage(ctx, volumeID, marker, 0)
		if err != nil {
			return nil, readError(ctx, "list backups", err)
		}
		all = append(all, lists.Filter(page, func(b block.Backup) bool { return volumeID == "" || b.VolumeID == volumeID })...)
		if marker = next; marker == "" {
			return all, nil
		}
	}
}

// zoneFilter reports whether a backup is known to be in the zone in which the next backup will be created.
type zoneFilter func(block.Backup) bool

// newZoneFilter returns the zoneFilter for a zone. Zones matter because each may have another backup driver, or no backup
// service.
//
// From Ussuri to 2023.2, a backup that was requested without a zone reports none
// (https://bugs.launchpad.net/cinder/+bug/1942154). Such a backup is in the zone of its volume, so the filter reads the
// volume if Cinder has several zones.
func (p *project) newZoneFilter(ctx context.Context, source block.Volume, zone string) zoneFilter {
	byVolume := map[string]string{source.ID: source.AvailabilityZone}
	return func(b block.Backup) bool {
		if known := cmp.Or(b.AvailabilityZone, byVolume[b.SourceVolumeID()]); known != "" {
			return known == zone
		}
		if all, _ := p.Zones(ctx); len(all) == 1 {
			return all[0] == zone
		}
		if _, read := byVolume[b.SourceVolumeID()]; !read && len(byVolume) <= newestBackups {
			v, _ := p.volume(ctx, b.SourceVolumeID())
			byVolume[b.SourceVolumeID()] = v.AvailabilityZone
		}
		return byVolume[b.SourceVolumeID()] == zone
	}
}

// driverFor returns the driver that will store the next backup of a volume.
func (l backupList) driverFor(volumeID string, inZone zoneFilter) backupDriver {
	for _, b := range slices.Backward(l) {
		if driver := driverOf(b); driver != driverUnknown && inZone(b) {
			return driver
		}
	}
	// A backup without a zone may be in any, and several zones may share one Ceph pool.
	isCeph := func(b block.Backup) bool { return driverOf(b) == driverCeph }
	if slices.ContainsFunc(l.inZone(""), isCeph) || l.ofVolume(volumeID).fromSnapshots().driver() == driverCeph {
		return driverCeph
	}
	return driverUnknown
}

// snapshotTimedOut reports whether the backup of a snapshot has failed with a timeout inside Cinder. Up to Xena, that
// happens if the backend copies the snapshot slowly (https://bugs.launchpad.net/cinder/+bug/1916843).
func (l backupList) snapshotTimedOut() bool {
	return slices.ContainsFunc(l.fromSnapshots(), func(b block.Backup) bool { return strings.Contains(b.FailReason, "Timed out waiting for a reply") })
}

// ofVolume returns the backups whose volume_id is id.
func (l backupList) ofVolume(id string) backupList {
	return lists.Filter(l, func(b block.Backup) bool { return b.VolumeID == id })
}

// newestBackups is how many of the project's backups are read first to find the driver. It also limits the volumes that
// are read for their zones.
const newestBackups = 50

// relevantBackups lists the backups of a volume, and as many of the project's other backups as driverFor needs to infer
// the driver.
func (p *project) relevantBackups(ctx context.Context, source block.Volume, inZone zoneFilter) (backupList, error) {
	newest, more, err := p.NewestBackups(ctx, newestBackups)
	if err != nil {
		return nil, readError(ctx, "list backups", err)
	}
	if !more {
		return newest, nil
	}
	found, err := p.backupsOf(ctx, source.ID)
	if err != nil {
		return nil, err
	}
	found = append(found, lists.Filter(newest, func(b block.Backup) bool { return b.VolumeID != source.ID })...)
	slices.SortStableFunc(found, func(a, b block.Backup) int { return a.CreatedAt.Compare(b.CreatedAt) })
	if found.driverFor(source.ID, inZone) == driverUnknown {
		return p.backupsOf(ctx, "")
	}
	return found, nil
}

// lockBackupsOf keeps this process from creating or deleting other backups of a volume.
func (p *project) lockBackupsOf(ctx context.Context, volumeID string) (unlock func(), err error) {
	if unlock, err = p.backupLocks.Lock(ctx, volumeID); err != nil {
		return nil, readError(ctx, "wait for another request for the backups of volume "+volumeID, err)
	}
	return unlock, nil
}
