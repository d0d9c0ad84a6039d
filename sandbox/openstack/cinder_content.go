package openstack

import (
	"maps"
	"time"
)

// The content of volumes, snapshots and backups, for tests. These functions do not count as calls.

// cinderSource is a volume or a snapshot, from which content is copied.
type cinderSource interface {
	cinderRow
	read() (content string, sizeGiB int)
}

func (v *cinderVolume) read() (content string, sizeGiB int)   { return v.content, v.size }
func (n *cinderSnapshot) read() (content string, sizeGiB int) { return n.content, n.size }

// blockSeparator divides a token into blocks.
const blockSeparator = "|"

// WriteVolume replaces the content of a volume with a token that stands for its bytes. Snapshots, clones and
// backups copy the token when Cinder would read the bytes, which is some time after it has answered. It
// panics when there is no such volume.
//
// A token can have several blocks, separated by "|". An empty block stands for zeros.
func (c *Cloud) WriteVolume(id, data string) {
	c.changeVolume("write volume "+id, id, func(v *cinderVolume) { v.content = data })
}

// ReadVolume returns the token that a volume holds: "" if the volume is empty, does not exist, or its
// restore has not succeeded, and a token that nobody wrote if the restore was corrupt.
func (c *Cloud) ReadVolume(id string) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cinder.settle()
	switch v := c.cinder.volumes.byID[id]; {
	case v == nil, v.Status == cinderRestoring, v.Status == cinderCreating && v.backupID != "":
		return ""
	case v.truncated:
		return "truncated " + v.content
	default:
		return v.content
	}
}

// SnapshotState is a snapshot as it is now.
type SnapshotState struct {
	ID, Name, Status          string
	VolumeID, GroupSnapshotID string
	SizeGiB                   int
	Metadata                  map[string]string
	Created                   time.Time
}

// Snapshots are all snapshots of all projects, oldest first.
func (c *Cloud) Snapshots() []SnapshotState {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cinder.settle()
	all := make([]SnapshotState, 0, len(c.cinder.snapshots.rows))
	for _, n := range c.cinder.snapshots.rows {
		all = append(all, SnapshotState{
			ID: n.ID, Name: n.Name, Status: n.Status, VolumeID: n.volumeID, GroupSnapshotID: n.groupSnapshotID,
			SizeGiB: n.size, Metadata: maps.Clone(n.Metadata), Created: n.Created,
		})
	}
	return all
}

// BackupState is a backup as it is now.
type BackupState struct {
	ID, Name, Status, FailReason string
	VolumeID, SnapshotID         string
	SizeGiB                      int
	Incremental                  bool
	Metadata                     map[string]string
	Created                      time.Time
	// ParentID is the backup on which an incremental one is based.
	ParentID string
}

// Backups are all backups of all projects, oldest first.
func (c *Cloud) Backups() []BackupState {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cinder.settle()
	all := make([]BackupState, 0, len(c.cinder.backups.rows))
	for _, b := range c.cinder.backups.rows {
		state := BackupState{
			ID: b.ID, Name: b.Name, Status: b.Status, FailReason: b.failReason, VolumeID: b.volumeID, SnapshotID: b.snapshotID,
			SizeGiB: b.size, Incremental: b.parent != nil, Metadata: maps.Clone(b.Metadata), Created: b.Created,
		}
		if b.parent != nil {
			state.ParentID = b.parent.ID
		}
		all = append(all, state)
	}
	return all
}
