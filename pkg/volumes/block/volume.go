package block

import (
	"strings"
	"time"
)

// Status is the status of a volume (cinder/objects/fields.py, VolumeStatus).
type Status string

// The volume statuses that the driver distinguishes.
const (
	StatusCreating         Status = "creating"
	StatusAvailable        Status = "available"
	StatusReserved         Status = "reserved"
	StatusAttaching        Status = "attaching"
	StatusDetaching        Status = "detaching"
	StatusInUse            Status = "in-use"
	StatusMaintenance      Status = "maintenance"
	StatusDeleting         Status = "deleting"
	StatusAwaitingTransfer Status = "awaiting-transfer"
	StatusBackingUp        Status = "backing-up"
	StatusRestoringBackup  Status = "restoring-backup"
	StatusDownloading      Status = "downloading"
	StatusUploading        Status = "uploading"
	StatusRetyping         Status = "retyping"
	StatusExtending        Status = "extending"
	StatusManaging         Status = "managing"
	StatusError            Status = "error"
	StatusErrorDeleting    Status = "error_deleting"
	StatusErrorExtending   Status = "error_extending"
	StatusErrorRestoring   Status = "error_restoring"
	StatusErrorBackingUp   Status = "error_backing-up"
	StatusErrorManaging    Status = "error_managing"
	StatusErrorAttaching   Status = "error_attaching"
	StatusErrorDetaching   Status = "error_detaching"
	// StatusGone is not a status of Cinder. The driver uses it for a volume for which Cinder returns 404.
	StatusGone Status = "gone"
)

// Volume is one Cinder volume.
type Volume struct {
	ID, Name, Description string
	Status                Status
	// SizeGiB is the size in GiB. Cinder has no smaller unit.
	SizeGiB int64
	// Type is the name of the volume type.
	Type             string
	AvailabilityZone string
	// These identify the source of the volume, and at most one is set. Cinder reports SourceBackupID only after the
	// restore has finished.
	SourceVolumeID, SourceSnapshotID, SourceBackupID string
	Encrypted, Multiattach                           bool
	GroupID                                          string
	// MigrationStatus is "" or "none" unless the volume is being moved. Not all clouds show it.
	MigrationStatus string
	Metadata        map[string]string
	Attachments     []Attachment
	CreatedAt       time.Time
	// UpdatedAt is the time of the last change, or zero if there was none. The volume has had its status at least since
	// then.
	UpdatedAt time.Time
}

// Attachment is an entry in the list of a volume's attachments. Cinder may omit an attachment that is still in
// progress.
type Attachment struct {
	// ID is the ID of the attachment in Cinder, ServerID that of the server in Nova.
	ID, ServerID string
	// Device is the device name of the hypervisor, e.g. "/dev/vdb". The guest may use another one.
	Device string
	// Host is the hypervisor, shown to administrators only.
	Host string
}

// AttachedTo returns the attachment to a server.
func (v Volume) AttachedTo(serverID string) (Attachment, bool) {
	for _, a := range v.Attachments {
		if a.ServerID == serverID {
			return a, true
		}
	}
	return Attachment{}, false
}

// HandedOverTo returns the name of the PersistentVolume to which `underlay handover` has moved the volume, or "". The name
// counts only if it contains the volume's ID, because a volume that is restored from a backup inherits the metadata but
// belongs to the cluster that restored it.
func (v Volume) HandedOverTo() string {
	if name := v.Metadata[MetadataHandedOverTo]; strings.Contains(name, v.ID) {
		return name
	}
	return ""
}

// IsTemporary reports whether the driver created the volume from a snapshot only to back it up. A volume that is
// restored without a name inherits the description, but has no source snapshot.
func (v Volume) IsTemporary() bool {
	return v.Description == TemporaryDescription && v.SourceSnapshotID != ""
}

// Statuses returns all named statuses of a volume, including StatusGone.
func Statuses() []Status {
	return []Status{
		StatusCreating, StatusAvailable, StatusReserved, StatusAttaching, StatusDetaching, StatusInUse, StatusMaintenance,
		StatusDeleting, StatusAwaitingTransfer, StatusBackingUp, StatusRestoringBackup, StatusDownloading, StatusUploading,
		StatusRetyping, StatusExtending, StatusManaging, StatusError, StatusErrorDeleting, StatusErrorExtending,
		StatusErrorRestoring, StatusErrorBackingUp, StatusErrorManaging, StatusErrorAttaching, StatusErrorDetaching, StatusGone,
	}
}

// VolumeRequest describes a volume to create. Empty fields are not sent.
type VolumeRequest struct {
	Name, Description, Type, AvailabilityZone        string
	SizeGiB                                          int64
	SourceVolumeID, SourceSnapshotID, SourceBackupID string
	GroupID                                          string
	Metadata                                         map[string]string
	// SameHost and DifferentHost are volume IDs for scheduler hints.
	SameHost, DifferentHost []string
}

// IdleStatus returns the status that the volume has when no operation runs or has failed. Nova attaches and detaches only
// in that status.
func (v Volume) IdleStatus() Status {
	if len(v.Attachments) > 0 {
		return StatusInUse
	}
	return StatusAvailable
}
