package block

import (
	"cmp"
	"time"
)

// SnapshotStatus is the status of a snapshot, a backup or a group snapshot
// (cinder/objects/fields.py, SnapshotStatus, BackupStatus, GroupSnapshotStatus).
type SnapshotStatus string

// The statuses that the driver distinguishes.
const (
	SnapshotCreating      SnapshotStatus = "creating"
	SnapshotAvailable     SnapshotStatus = "available"
	SnapshotDeleting      SnapshotStatus = "deleting"
	SnapshotBackingUp     SnapshotStatus = "backing-up"
	SnapshotRestoring     SnapshotStatus = "restoring"
	SnapshotError         SnapshotStatus = "error"
	SnapshotErrorDeleting SnapshotStatus = "error_deleting"
	// SnapshotGone is not a status of Cinder. The driver uses it for an object for which Cinder returns 404.
	SnapshotGone SnapshotStatus = "gone"
)

// SnapshotStatuses returns all named statuses of a snapshot, including SnapshotGone.
func SnapshotStatuses() []SnapshotStatus {
	return []SnapshotStatus{
		SnapshotCreating, SnapshotAvailable, SnapshotDeleting, SnapshotBackingUp,
		SnapshotRestoring, SnapshotError, SnapshotErrorDeleting, SnapshotGone,
	}
}

// Snapshot is a snapshot of a volume.
type Snapshot struct {
	ID, Name, Description, VolumeID string
	Status                          SnapshotStatus
	// SizeGiB is the size of the volume when the snapshot was taken.
	SizeGiB int64
	// GroupSnapshotID is the group snapshot to which the snapshot belongs, or "".
	GroupSnapshotID string
	Metadata        map[string]string
	CreatedAt       time.Time
	// UpdatedAt is the time of the last change, or zero if there was none.
	UpdatedAt time.Time
}

// SnapshotRequest describes a snapshot to create.
type SnapshotRequest struct {
	Name, Description, VolumeID string
	// Force allows a snapshot of a volume in use. It is implied from microversion 3.66 on.
	Force    bool
	Metadata map[string]string
}

// Backup is a backup of a volume.
type Backup struct {
	ID, Name, Description, VolumeID, SnapshotID string
	Status                                      SnapshotStatus
	SizeGiB                                     int64
	AvailabilityZone                            string
	// FailReason is why Status is error.
	FailReason string
	Metadata   map[string]string
	CreatedAt  time.Time
	// DataAt is the point in time that the backup's data represent. For a backup of a snapshot, it is when the snapshot
	// was taken.
	DataAt time.Time
	// UpdatedAt is the time of the last change, or zero if there was none.
	UpdatedAt time.Time
	// Incremental is true if the backup is based on the one before it.
	Incremental bool
	// HasKey is true if Cinder reports an encryption key for the backup. It does so for the backup of an encrypted
	// volume from microversion 3.64, unless the whole cloud uses one fixed key (cinder/api/v3/views/backups.py).
	HasKey bool
	// NoObjects is true if the backup is complete and its object_count is 0, which is always the case with the Ceph
	// backup driver.
	NoObjects bool
}

// IsComplete reports whether Cinder has finished the backup and can restore it.
func (b Backup) IsComplete() bool {
	return b.Status == SnapshotAvailable || b.Status == SnapshotRestoring
}

// NeverScheduled reports whether the backup failed because Cinder found no backup service for it
// (cinder/scheduler/manager.py, create_backup). It holds no data.
func (b Backup) NeverScheduled() bool {
	return b.Status == SnapshotError && b.FailReason == "Service not found for creating backup."
}

// SourceVolumeID returns the volume whose data the backup holds. VolumeID differs from it if the backup was created
// from a temporary volume.
func (b Backup) SourceVolumeID() string {
	return cmp.Or(b.Metadata[MetadataSourceVolume], b.VolumeID)
}

// BackupRequest describes a backup to create. SnapshotID may be empty.
type BackupRequest struct {
	Name, Description, VolumeID, SnapshotID, AvailabilityZone string
	Force                                                     bool
	// Incremental bases the backup on the latest one of the volume, which must exist.
	Incremental bool
	Metadata    map[string]string
}

// GroupSnapshot is a consistent snapshot of all volumes of a group.
type GroupSnapshot struct {
	ID, Name, Description, GroupID string
	Status                         SnapshotStatus
	CreatedAt                      time.Time
}

// Group is a generic volume group.
type Group struct {
	ID, Name, Description, Type, AvailabilityZone string
	Status                                        Status
	VolumeTypes                                   []string
	VolumeIDs                                     []string
}
