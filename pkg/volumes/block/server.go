package block

// ServerStatus is the status of a Nova server (nova/api/openstack/compute/views,
// "vm status").
type ServerStatus string

// The server statuses that the driver distinguishes. Nova can attach and detach volumes in the first seven
// (nova/compute/api.py, attach_volume and detach_volume, check_instance_state).
const (
	ServerActive           ServerStatus = "ACTIVE"
	ServerPaused           ServerStatus = "PAUSED"
	ServerStopped          ServerStatus = "SHUTOFF"
	ServerResized          ServerStatus = "VERIFY_RESIZE"
	ServerSoftDeleted      ServerStatus = "SOFT_DELETED"
	ServerShelved          ServerStatus = "SHELVED"
	ServerShelvedOffloaded ServerStatus = "SHELVED_OFFLOADED"
	ServerSuspended        ServerStatus = "SUSPENDED"
	ServerRescue           ServerStatus = "RESCUE"
	ServerBuild            ServerStatus = "BUILD"
	ServerError            ServerStatus = "ERROR"
	ServerDeleted          ServerStatus = "DELETED"
	// ServerGone is not a status of Nova. The driver uses it for a server for which Nova returns 404.
	ServerGone ServerStatus = "gone"
)

// Server has the properties of a server that matter for volumes.
type Server struct {
	ID, Name         string
	Status           ServerStatus
	AvailabilityZone string
	// HostStatus is UP, UNKNOWN, DOWN, MAINTENANCE, or "" if the cloud does not show it
	// (microversion 2.16; a policy restricts it).
	HostStatus string
	// TaskState is the operation that is in progress, or "".
	TaskState string
	// Locked is true if only administrators may change the server (microversion 2.9).
	Locked bool
}

// MappedError means that Nova refuses to attach a volume because its block device mappings already have the volume on
// other servers, regardless of what Cinder reports. The message and the error class are those of Err.
type MappedError struct {
	ServerIDs []string
	Err       error
}

func (e *MappedError) Error() string { return e.Err.Error() }
func (e *MappedError) Unwrap() error { return e.Err }

// ServerVolume is an entry of os-volume_attachments of a server.
type ServerVolume struct {
	VolumeID string
	// AttachmentID is the ID of the attachment in Cinder (microversion 2.89), or "".
	AttachmentID string
	Device       string
}

// Message is the reason of a failed asynchronous operation (messages of the Block Storage API,
// microversion 3.3).
type Message struct {
	ResourceID, Text, EventID string
}

// Limits are the project's Cinder quotas and their usage. A maximum of -1 means that there is no limit.
type Limits struct {
	MaxVolumes, UsedVolumes                 int64
	MaxGigabytes, UsedGigabytes             int64
	MaxBackups, UsedBackups                 int64
	MaxBackupGigabytes, UsedBackupGigabytes int64
}

// QuotaError means that Cinder refused a write because of a quota, and that its message identifies the quota. The
// message and the error class are those of Err.
type QuotaError struct {
	// Quota is the flag of `openstack quota set` that raises the quota, such as "per-volume-gigabytes".
	Quota string
	Err   error
}

func (e *QuotaError) Error() string { return e.Err.Error() }
func (e *QuotaError) Unwrap() error { return e.Err }

// Type is a volume type that the project may use.
type Type struct {
	ID, Name    string
	Multiattach bool
	// ExtraSpecs are the extra specs that the project may read, including the one for multiattach. It is nil if Cinder
	// hides all of them, which is the default before Xena (policy access_types_extra_specs). Multiattach is then false
	// for every type.
	ExtraSpecs map[string]string
}
