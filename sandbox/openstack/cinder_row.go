package openstack

import (
	"net/http"
	"slices"
	"time"
)

// cinderBase is what every row of Cinder has.
type cinderBase struct {
	ID, ProjectID, UserID  string
	Name, Description      string
	Status, previousStatus string
	Metadata               map[string]string
	Created, Updated       time.Time
	// number is the row's place in order of creation.
	number int
}

func (b *cinderBase) base() *cinderBase { return b }

// cinderRow is any row of Cinder.
type cinderRow interface{ base() *cinderBase }

// cinderTable holds the rows of one kind in order of creation.
type cinderTable[T cinderRow] struct {
	rows []T
	byID map[string]T
}

func (t *cinderTable[T]) add(row T) {
	if t.byID == nil {
		t.byID = map[string]T{}
	}
	t.rows = append(t.rows, row)
	t.byID[row.base().ID] = row
}

func (t *cinderTable[T]) remove(id string) {
	if _, found := t.byID[id]; !found {
		return
	}
	delete(t.byID, id)
	t.rows = slices.DeleteFunc(t.rows, func(row T) bool { return row.base().ID == id })
}

// visible finds a row that the caller may see.
func (t *cinderTable[T]) visible(r *request, what, id string) (T, error) {
	row, found := t.byID[id]
	if !found || row.base().ProjectID != r.Token.ProjectID && !r.Token.Admin {
		var none T
		return none, cinderNotFound(what, id)
	}
	return row, nil
}

// where are the rows for which something holds.
func (t *cinderTable[T]) where(holds func(T) bool) []T {
	var found []T
	for _, row := range t.rows {
		if holds(row) {
			found = append(found, row)
		}
	}
	return found
}

// of are the rows of a project.
func (t *cinderTable[T]) of(projectID string) []T {
	return t.where(func(row T) bool { return row.base().ProjectID == projectID })
}

// newBase is the base of a row that a caller makes.
func (c *cinder) newBase(projectID, userID, status string) cinderBase {
	c.count++
	return cinderBase{
		ID: newID(), ProjectID: projectID, UserID: userID, Status: status, Metadata: map[string]string{},
		Created: time.Now(), number: c.count,
	}
}

// transitionTo gives a row another status.
func (c *cinder) transitionTo(row cinderRow, status string) {
	b := row.base()
	b.Status, b.Updated = status, c.now()
}

// The statuses, as cinder/objects/fields.py and cinder/common/constants.py have them.
const (
	cinderCreating   = "creating"
	cinderAvailable  = "available"
	cinderReserved   = "reserved"
	cinderAttaching  = "attaching"
	cinderAttached   = "attached"
	cinderInUse      = "in-use"
	cinderDetaching  = "detaching"
	cinderExtending  = "extending"
	cinderRetyping   = "retyping"
	cinderDeleting   = "deleting"
	cinderBackingUp  = "backing-up"
	cinderRestoring  = "restoring-backup"
	backupRestoring  = "restoring"
	cinderUpdating   = "updating"
	cinderFailed     = "error"
	cinderBadDelete  = "error_deleting"
	cinderBadExtend  = "error_extending"
	cinderBadRestore = "error_restoring"
)

// cinderVolume is a volume.
type cinderVolume struct {
	cinderBase
	size int
	kind *cinderType
	zone string
	// host is the backend; "" until one has been found.
	host                           string
	snapshotID, sourceID, backupID string
	imageID, groupID               string
	bootable, multiattach          bool
	encrypted, readonly            bool
	migration                      string
	// content stands for the bytes; "" is an empty volume.
	content string
	// truncated: the file of the volume is shorter than its size.
	truncated bool
	// markedDetached: attach_status is "detached", although an administrator has reset the status to in-use.
	markedDetached bool
	// transferID is the ID of the transfer that the volume awaits, or "".
	transferID string
}

// cinderAttachment ties a volume to a server. Its status is "reserved",
// "attaching", "attached" or "detaching".
type cinderAttachment struct {
	cinderBase
	volume                       *cinderVolume
	serverID, device, host, mode string
	// connected: a connector has been given, so there is connection_info.
	connected  bool
	attachedAt time.Time
}

// cinderSnapshot is a snapshot of a volume.
type cinderSnapshot struct {
	cinderBase
	volumeID, groupSnapshotID string
	size                      int
	kind                      *cinderType
	content                   string
}

// cinderBackup is a backup of a volume or a snapshot.
type cinderBackup struct {
	cinderBase
	volumeID, snapshotID, zone, failReason, container string
	// parent is nil for a full backup; dependents counts the finished backups that have this one as their parent.
	parent        *cinderBackup
	dependents    int
	size, objects int
	encrypted     bool
	// dataAt is when the data were as they are in the backup.
	dataAt time.Time
	// content is what was read from the source, which had sourceSize GiB.
	content    string
	sourceSize int
	// volume is the volume's record as it was when the backup finished.
	volume backedUpVolume
}

// backedUpVolume is what a backup keeps of its volume besides the content.
type backedUpVolume struct {
	name, description string
	kind              *cinderType
	metadata          map[string]string
}

// cinderGroup is a generic volume group.
type cinderGroup struct {
	cinderBase
	kind  *cinderGroupType
	zone  string
	types []*cinderType
	// from is the group snapshot of which it was made.
	from string
}

// cinderGroupSnapshot is a snapshot of all volumes of a group.
type cinderGroupSnapshot struct {
	cinderBase
	groupID string
}

// cinderMessage is the reason of a failed asynchronous operation.
type cinderMessage struct {
	cinderBase
	resource, resourceID, event, text, requestID string
}

// attachmentsOf are a volume's, oldest first.
func (c *cinder) attachmentsOf(v *cinderVolume) []*cinderAttachment {
	return c.attachments.where(func(a *cinderAttachment) bool { return a.volume == v })
}

// snapshotsOf are a volume's.
func (c *cinder) snapshotsOf(v *cinderVolume) []*cinderSnapshot {
	return c.snapshots.where(func(n *cinderSnapshot) bool { return n.volumeID == v.ID })
}

// volume finds a volume for a caller.
func (c *cinder) volume(r *request, id string) (*cinderVolume, error) {
	return c.volumes.visible(r, "Volume", id)
}

// accepted is an answer without a body.
func accepted(err error) (any, error) { return nil, err }

// errCinderBody is a body that is none.
var errCinderBody = cinderErrorf(http.StatusBadRequest, "Malformed request body")
