package openstack

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"strings"
)

// Restores as cinder/backup/api.py (restore), cinder/backup/manager.py (restore_backup)
// and cinder/backup/driver.py (BackupMetadataAPI.put) have them.

// restoredPrefix begins the name of a volume that a restore has created and not named yet.
const restoredPrefix = "restore_backup_"

// cinderRestore is a restore that is under way.
type cinderRestore struct {
	backup *cinderBackup
	volume *cinderVolume
	// skipZeros: Cinder has created the volume for this restore, and so skips what is empty.
	skipZeros bool
	requestID string
}

// restoreBackup writes a backup into a volume, a new one if none is named.
func (c *cinder) restoreBackup(r *request, b *cinderBackup) (any, error) {
	var wanted struct {
		VolumeID *string `json:"volume_id"`
		Name     *string `json:"name"`
	}
	if err := r.decode("restore", &wanted); err != nil {
		return nil, errCinderBody
	}
	if b.Status != cinderAvailable {
		return nil, cinderErrorf(http.StatusBadRequest, "Invalid backup: Backup status must be available")
	}
	v, err := c.restoreTarget(r, b, given(wanted.VolumeID), given(wanted.Name))
	if err != nil {
		return nil, err
	}
	if c.noBackupService {
		return nil, cinderErrorf(http.StatusNotFound, noBackupService)
	}
	c.transitionTo(v, cinderRestoring)
	c.restore(cinderRestore{backup: b, volume: v, skipZeros: given(wanted.VolumeID) == "" && c.version.skipsZeros(), requestID: r.RequestID})
	return map[string]any{"restore": map[string]any{"backup_id": b.ID, "volume_id": v.ID, "volume_name": nullable(v.Name)}}, nil
}

func (c *cinder) restoreTarget(r *request, b *cinderBackup, id, name string) (*cinderVolume, error) {
	if id != "" {
		v, err := c.volume(r, id)
		switch {
		case err != nil:
			return nil, err
		case v.Status != cinderAvailable:
			return nil, invalidVolume("Volume to be restored to must be available")
		case v.size < b.size:
			return nil, invalidVolume(fmt.Sprintf("volume size %d is too small to restore backup of size %d.", v.size, b.size))
		}
		return v, nil
	}
	if err := c.checkVolumeQuota(r.Token.ProjectID, b.size); err != nil {
		return nil, err
	}
	v := &cinderVolume{
		cinderBase: c.newBase(r.Token.ProjectID, r.Token.UserID, cinderCreating), size: b.size, kind: c.types[0], zone: cmp.Or(b.zone, c.backends[0].zone),
	}
	if v.Name = name; name == "" {
		v.Name = restoredPrefix + b.ID
	}
	v.Description = "auto-created_from_restore_from_backup"
	v.host = c.schedule(v, cinderHints{})
	if err := c.devices.create(v); err != nil {
		return nil, err
	}
	c.volumes.add(v)
	return v, nil
}

// restore writes the content, then the record of the backed-up volume, and only after a moment
// src_backup_id and the status. Meanwhile the backup is "restoring".
func (c *cinder) restore(job cinderRestore) {
	b, v := job.backup, job.volume
	v.content = ""
	c.transitionTo(b, backupRestoring)
	rest := c.pace.Backup / 10
	c.later(v, c.pace.Backup-rest, func() {
		content, status := c.transfer(job)
		v.content, v.truncated = content, status == cinderAvailable && c.truncates(job)
		c.later(v, rest, func() {
			intoOriginal := b.volumeID == v.ID && v.Metadata["src_backup_id"] == ""
			if status != cinderBadRestore && !intoOriginal && c.version.recordsSourceBackup() {
				v.Metadata["src_backup_id"] = b.ID
			}
			c.transitionTo(v, status)
		})
	})
	// The backup is released even if a test has removed the volume.
	c.later(b, c.pace.Backup, func() { c.transitionTo(b, cinderAvailable) })
}

func (c *cinder) interruptRestores() {
	for _, v := range c.volumes.rows {
		switch b := c.backups.byID[v.backupID]; {
		case v.Status == cinderRestoring:
			c.forgetWork(v)
			c.transitionTo(v, cinderBadRestore)
		case v.Status == cinderCreating && b != nil && b.Status == backupRestoring:
			c.forgetWork(v)
		}
	}
	for _, b := range c.backups.where(func(b *cinderBackup) bool { return b.Status == backupRestoring }) {
		c.forgetWork(b)
		c.transitionTo(b, cinderAvailable)
	}
}

// transfer returns the content and the status in which a restore leaves its volume. The reason of
// a failure is a message about the backup, not about the volume.
func (c *cinder) transfer(job cinderRestore) (content, status string) {
	b, v := job.backup, job.volume
	if !c.ceph && b.Status != backupRestoring { // cancelled, for example by the end of another restore
		return "", cinderFailed
	}
	reason, failed := c.fails(RestoreBackup)
	if !failed {
		var found bool
		content, found = c.backupDriver.load(job)
		reason = "restore backup:Backup driver failed to restore backup."
		failed = !found || b.encrypted && v.kind != b.volume.kind || c.devices.copyTo(v.ID, b.ID) != nil || c.devices.grow(v.ID, v.size) != nil
	}
	if failed {
		c.addUserMessage(b.ProjectID, "VOLUME_BACKUP", b.ID, eventOther, reason, job.requestID)
		return "", cinderBadRestore
	}
	v.encrypted, v.Updated = b.encrypted, c.now()
	b.volume.applyTo(v)
	return content, cinderAvailable
}

// applyTo replaces all metadata of a volume, unless the backed-up volume had none, and names a volume without a name.
func (saved backedUpVolume) applyTo(v *cinderVolume) {
	if saved.name != "" && (v.Name == "" || strings.HasPrefix(v.Name, restoredPrefix)) {
		v.Name, v.Description = saved.name, saved.description
	}
	if len(saved.metadata) > 0 {
		v.Metadata = maps.Clone(saved.metadata)
	}
}

// SetFileVolumes makes the backend store each volume in a file, as NFS does. Cinder truncates that file before a restore,
// so a chunked backup driver can leave it too short. ReadVolume shows that until the volume is extended.
func (c *Cloud) SetFileVolumes(files bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cinder.settle()
	c.cinder.fileVolumes = files
}

// truncates reports whether a restore does not write the end of a file. Every volume is taken to end with zeros.
func (c *cinder) truncates(job cinderRestore) bool {
	_, chunked := c.backupDriver.(chunkedBackups)
	return c.fileVolumes && chunked && (job.skipZeros || job.volume.size > job.backup.sourceSize)
}
