package controller

import (
	"context"

	"underlay/pkg/volumes/block"
)

// This file has the interface of the controller service to the cloud. Every method makes one API call unless its
// comment says otherwise, and the caller may modify all returned values.
//
// Errors wrap the error classes of internal/cloud. A write that the volume's status does not allow (400 or 409 from
// Cinder) returns cloud.ErrBusy. An exceeded quota (413 or 403) returns cloud.ErrQuota, and a lost response returns
// cloud.ErrAmbiguous.

// Volumes reads and writes volumes.
type Volumes interface {
	// Volume returns cloud.ErrNotFound if the volume does not exist.
	Volume(ctx context.Context, id string) (block.Volume, error)
	// VolumesNamed lists the volumes with exactly this name. Cinder allows several.
	VolumesNamed(ctx context.Context, name string) ([]block.Volume, error)
	// VolumePage lists up to limit volumes after marker, oldest first. A limit of 0 selects the cloud's default page
	// size, and a marker of "" selects the first page. next is the marker for the next page, or "" after the last one.
	VolumePage(ctx context.Context, marker string, limit int) (page []block.Volume, next string, err error)
	CreateVolume(ctx context.Context, request block.VolumeRequest) (block.Volume, error)
	DeleteVolume(ctx context.Context, id string) error
	// ExtendVolume extends a volume. An attached one needs microversion 3.42, without which the
	// error is cloud.ErrUnsupported.
	ExtendVolume(ctx context.Context, id string, sizeGiB int64) error
}

// VolumeChanger modifies volumes.
type VolumeChanger interface {
	// Retype changes the volume type; migrate allows Cinder to move the volume to another backend.
	Retype(ctx context.Context, id, volumeType string, migrate bool) error
	// SetMetadata sets these keys and keeps the others.
	SetMetadata(ctx context.Context, id string, metadata map[string]string) error
	// ResetError sets the status back to available. It returns cloud.ErrDenied in most clouds, which allow
	// os-reset_status only to administrators.
	ResetError(ctx context.Context, id string) error
	// Type returns a volume type by name or ID.
	Type(ctx context.Context, nameOrID string) (block.Type, error)
}

// Attacher attaches volumes to servers through Nova.
type Attacher interface {
	Server(ctx context.Context, id string) (block.Server, error)
	// Attach requests the attachment, and the volume becomes in-use some seconds later. It returns cloud.ErrQuota if
	// the server has its maximum number of disks, and a block.MappedError if Nova already lists the volume on a server.
	Attach(ctx context.Context, serverID, volumeID string) error
	// Detach requests the detachment and does not wait for it.
	Detach(ctx context.Context, serverID, volumeID string) error
	// ServerVolumes lists the volumes that Nova has attached to the server.
	ServerVolumes(ctx context.Context, serverID string) ([]block.ServerVolume, error)
	// Attachments lists all of Cinder's attachments of a volume (microversion 3.27). Unlike block.Volume.Attachments,
	// the list includes incomplete and failed ones.
	Attachments(ctx context.Context, volumeID string) ([]block.Attachment, error)
	// DeleteAttachment deletes an attachment in Cinder. A project may do that only if Nova no
	// longer has the server or the attachment (cinder/volume/api.py, attachment_deletion_allowed).
	DeleteAttachment(ctx context.Context, attachmentID string) error
}

// Snapshots reads and writes snapshots.
type Snapshots interface {
	Snapshot(ctx context.Context, id string) (block.Snapshot, error)
	SnapshotsNamed(ctx context.Context, name string) ([]block.Snapshot, error)
	// SnapshotPage pages like VolumePage; a volumeID of "" lists the snapshots of all volumes.
	SnapshotPage(ctx context.Context, volumeID, marker string, limit int) (page []block.Snapshot, next string, err error)
	CreateSnapshot(ctx context.Context, request block.SnapshotRequest) (block.Snapshot, error)
	DeleteSnapshot(ctx context.Context, id string) error
}

// Backups reads and writes backups.
type Backups interface {
	Backup(ctx context.Context, id string) (block.Backup, error)
	BackupsNamed(ctx context.Context, name string) ([]block.Backup, error)
	// BackupPage pages like VolumePage; a volumeID of "" lists the backups of all volumes.
	BackupPage(ctx context.Context, volumeID, marker string, limit int) (page []block.Backup, next string, err error)
	CreateBackup(ctx context.Context, request block.BackupRequest) (block.Backup, error)
	DeleteBackup(ctx context.Context, id string) error
	// NewestBackups lists up to limit of the project's newest backups, oldest first. more is true if there may be older ones.
	NewestBackups(ctx context.Context, limit int) (backups []block.Backup, more bool, err error)
	// RestoreBackup starts to overwrite an available volume with the data of a backup, and does not wait for the result.
	RestoreBackup(ctx context.Context, backupID, volumeID string) error
	// RulesAllowRestore is false if the credential has access rules and none of them allows RestoreBackup. It makes no call.
	RulesAllowRestore(ctx context.Context) bool
	// BackupMicroversion returns the minor version of Cinder's API. The version is negotiated by the other methods of
	// Backups, so one of them must have been called before.
	BackupMicroversion(ctx context.Context) (int, error)
}

// Groups reads and writes volume groups and their snapshots (microversions 3.13, 3.14).
type Groups interface {
	Group(ctx context.Context, id string) (block.Group, error)
	GroupsNamed(ctx context.Context, name string) ([]block.Group, error)
	// AllGroups lists the groups of the project with their volumes, with one call for each page.
	AllGroups(ctx context.Context) ([]block.Group, error)
	// CreateGroup creates an empty group. The group type is a name or an ID.
	CreateGroup(ctx context.Context, request block.Group) (block.Group, error)
	// SetGroupVolumes adds and removes volumes.
	SetGroupVolumes(ctx context.Context, id string, add, remove []string) error
	DeleteGroup(ctx context.Context, id string) error
	GroupSnapshot(ctx context.Context, id string) (block.GroupSnapshot, error)
	GroupSnapshotsNamed(ctx context.Context, name string) ([]block.GroupSnapshot, error)
	CreateGroupSnapshot(ctx context.Context, name, groupID string) (block.GroupSnapshot, error)
	DeleteGroupSnapshot(ctx context.Context, id string) error
	// SnapshotsOfGroup lists the snapshots of one group snapshot.
	SnapshotsOfGroup(ctx context.Context, groupSnapshotID string) ([]block.Snapshot, error)
}

// Project reads the limits of the project and the reasons of failures.
type Project interface {
	Limits(ctx context.Context) (block.Limits, error)
	// Messages lists why asynchronous operations on a resource failed, newest first; nil if the
	// cloud keeps no messages.
	Messages(ctx context.Context, resourceID string) ([]block.Message, error)
	// Zones lists the availability zones of Cinder. The result is cached.
	Zones(ctx context.Context) ([]string, error)
	// AllZones returns the availability zones of Cinder, of Nova and of the project's servers. The result is cached.
	AllZones(ctx context.Context) (block.Zones, error)
}

// Cloud is one project of one cloud.
type Cloud interface {
	Volumes
	VolumeChanger
	Attacher
	Snapshots
	Backups
	Groups
	Project
}
