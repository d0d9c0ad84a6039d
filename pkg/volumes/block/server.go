package block

// ServerStatus is the status of a Nova server (nova/api/openstack/compute/views,
// "vm status").
type ServerStatus string

// The statuses on which decisions depend. Nova attaches and detaches in the first seven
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
	// ServerGone is not a status of Nova: it means a 404.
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

// MappedError is Nova's refusal to attach a volume that it lists at other servers, whatever Cinder
// says. It has the text and the class of Err.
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

// Limits are the quotas of the project and their use. -1 is no limit.
type Limits struct {
	MaxVolumes, UsedVolumes     int64
	MaxGigabytes, UsedGigabytes int64
	// MaxBackups and MaxBackupGigabytes are 0 unless Cinder shows a limit.
	MaxBackups, UsedBackups                 int64
	MaxBackupGigabytes, UsedBackupGigabytes int64
	// ZeroBackups and ZeroBackupGigabytes are true if Cinder shows the limit 0, which allows no backup.
	ZeroBackups, ZeroBackupGigabytes bool
}

// QuotaError is Cinder's refusal of a write that would exceed a known quota. It has the text and the class of Err.
type QuotaError struct {
	// Quota is its name in `openstack quota set`, such as "per-volume-gigabytes".
	Quota string
	Err   error
}

func (e *QuotaError) Error() string { return e.Err.Error() }
func (e *QuotaError) Unwrap() error { return e.Err }

// Type is a volume type that the project may use.
type Type struct {
	ID, Name    string
	Multiattach bool
	// ExtraSpecs are the extra specs that the project sees, including that for multiattach. nil
	// means that Cinder shows none to projects (access_types_extra_specs, for administrators only
	// before Xena).
	ExtraSpecs map[string]string
}
