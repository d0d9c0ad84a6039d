package openstack

import (
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"time"
)

// Backups as cinder/api/contrib/backups.py, cinder/api/v3/backups.py and
// cinder/backup/api.py have them.

// noBackupService is the message of ServiceNotFound in cinder/exception.py.
const noBackupService = "Service cinder-backup could not be found."

// SetBackupService starts or stops cinder-backup, which runs by default. Without it, new backups fail, and no backup can
// be restored or deleted.
func (c *Cloud) SetBackupService(running bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cinder.settle()
	c.cinder.noBackupService = !running
}

// RestartBackupService interrupts all backups and restores, and changes their statuses as cinder-backup does when it
// starts (cinder/backup/manager.py, _cleanup_one_backup). A volume that Cinder creates from a backup stays in creating,
// and up to 2024.1 the snapshot of a backup stays in backing-up.
func (c *Cloud) RestartBackupService() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cinder.settle()
	if !c.cinder.noBackupService {
		c.cinder.interruptRestores()
		c.cinder.interruptBackups()
	}
}

func (c *cinder) interruptBackups() {
	for _, b := range c.backups.where(func(b *cinderBackup) bool { return b.Status == cinderCreating }) {
		c.forgetWork(b)
		if v := c.volumes.byID[b.volumeID]; v != nil && v.Status == cinderBackingUp {
			c.transitionTo(v, v.previousStatus)
		}
		if n := c.snapshots.byID[b.snapshotID]; n != nil && c.version.resetsSnapshots() {
			c.transitionTo(n, cinderAvailable)
		}
		b.failReason = "incomplete backup reset on manager restart"
		c.transitionTo(b, cinderFailed)
	}
}

func (c *cinder) registerBackups(t routeTable) {
	list := cinderList[*cinderBackup]{
		cloud: c.cloud, links: "backups_links",
		name: "backups", what: "Backup", table: &c.backups, brief: backupBrief, detail: backupDetail,
		filters: map[string]func(*cinderBackup) string{"volume_id": func(b *cinderBackup) string { return b.volumeID }},
		keys:    map[string]func(*cinderBackup) string{"volume_id": func(b *cinderBackup) string { return b.volumeID }},
	}
	c.on(t, "POST /backups", 0, http.StatusAccepted, c.createBackup)
	c.on(t, "GET /backups", 0, http.StatusOK, list.serve)
	c.on(t, "GET /backups/detail", 0, http.StatusOK, list.serve)
	c.on(t, "GET /backups/{id}", 0, http.StatusOK, c.oneBackup(func(r *request, b *cinderBackup) (any, error) {
		return map[string]any{"backup": backupDetail(r, b)}, nil
	}))
	c.on(t, "PUT /backups/{id}", 9, http.StatusOK, c.oneBackup(c.updateBackup))
	c.on(t, "DELETE /backups/{id}", 0, http.StatusAccepted, c.oneBackup(c.deleteBackup))
	c.on(t, "POST /backups/{id}/restore", 0, http.StatusAccepted, c.oneBackup(c.restoreBackup))
	c.on(t, "POST /backups/{id}/action", 0, http.StatusAccepted, c.oneBackup(c.resetBackup))
}

func (c *cinder) oneBackup(run func(r *request, b *cinderBackup) (any, error)) cinderOperation {
	return func(r *request) (any, error) {
		b, err := c.backups.visible(r, "Backup", r.Vars["id"])
		if err != nil {
			return nil, err
		}
		return run(r, b)
	}
}

func backupBrief(r *request, b *cinderBackup) map[string]any {
	return map[string]any{"id": b.ID, "name": nullable(b.Name), "links": cinderLinks(r, "/backups/"+b.ID)}
}

func backupDetail(r *request, b *cinderBackup) map[string]any {
	view := map[string]any{
		"id": b.ID, "name": nullable(b.Name), "description": nullable(b.Description), "status": b.Status, "size": b.size, "object_count": b.objects,
		"availability_zone": nullable(b.zone), "container": nullable(b.container), "created_at": cinderTime(b.Created), "updated_at": cinderTime(b.Updated),
		"fail_reason": nullable(b.failReason), "volume_id": b.volumeID, "snapshot_id": nullable(b.snapshotID), "links": cinderLinks(r, "/backups/"+b.ID),
		"is_incremental": b.parent != nil, "has_dependent_backups": b.dependents > 0, "data_timestamp": cinderTime(b.dataAt),
	}
	if r.since(43) {
		view["metadata"] = maps.Clone(b.Metadata)
	}
	if r.since(56) {
		view["user_id"] = b.UserID
	}
	if r.since(64) && b.encrypted {
		view["encryption_key_id"] = b.ID // any UUID
	}
	if r.Token.Admin {
		view["os-backup-project-attr:project_id"] = b.ProjectID
	}
	return view
}

type backupBody struct {
	VolumeID    string         `json:"volume_id"`
	SnapshotID  *string        `json:"snapshot_id"`
	Name        *string        `json:"name"`
	Description *string        `json:"description"`
	Container   *string        `json:"container"`
	Force       bool           `json:"force"`
	Incremental bool           `json:"incremental"`
	Zone        *string        `json:"availability_zone"`
	Metadata    cinderMetadata `json:"metadata"`
}

var backupKeys = map[string]int{
	"volume_id": 0, "snapshot_id": 0, "name": 0, "description": 0, "container": 0, "force": 0, "incremental": 0,
	"metadata": 43, "availability_zone": 51,
}

func (c *cinder) createBackup(r *request) (any, error) {
	var wanted backupBody
	if err := checkCinderKeys(r, "backup", backupKeys); err != nil {
		return nil, err
	}
	if err := r.decode("backup", &wanted); err != nil || !uuidText.MatchString(wanted.VolumeID) {
		return nil, badCinderField("backup", "'volume_id' is a required property")
	}
	if err := wanted.Metadata.check(); err != nil {
		return nil, err
	}
	v, err := c.volume(r, wanted.VolumeID)
	if err != nil {
		return nil, err
	}
	source, err := c.backupSource(r, v, &wanted)
	if err != nil {
		return nil, err
	}
	if c.noBackupService && !c.version.schedulesBackups() {
		return nil, cinderErrorf(http.StatusServiceUnavailable, noBackupService)
	}
	if err := c.checkBackupQuota(v.ProjectID, v.size); err != nil {
		return nil, err
	}
	b := &cinderBackup{
		cinderBase: c.newBase(v.ProjectID, r.Token.UserID, cinderCreating), volumeID: v.ID, snapshotID: given(wanted.SnapshotID),
		zone: given(wanted.Zone), container: given(wanted.Container), size: v.size, encrypted: v.encrypted,
	}
	b.Name, b.Description = given(wanted.Name), given(wanted.Description)
	maps.Copy(b.Metadata, wanted.Metadata)
	if b.snapshotID != "" {
		b.dataAt = source.base().Created
	} else { // the API saves the record a second time
		b.dataAt, b.Updated = b.Created, b.Created
	}
	if b.zone == "" && c.version.fillsBackupZone() && !c.noBackupService {
		b.zone = v.zone
	}
	if err := c.chain(b, wanted.Incremental); err != nil {
		return nil, err
	}
	if err := c.devices.copyTo(b.ID, source.base().ID); err != nil {
		return nil, err
	}
	c.backups.add(b)
	c.backUp(b, v, source, r.RequestID)
	return map[string]any{"backup": backupBrief(r, b)}, nil
}

// backupSource is what is copied: the volume, in use only by force, or a snapshot of it.
func (c *cinder) backupSource(r *request, v *cinderVolume, wanted *backupBody) (cinderSource, error) {
	if id := given(wanted.SnapshotID); id != "" {
		n, err := c.snapshots.visible(r, "Snapshot", id)
		switch {
		case err != nil:
			return nil, err
		case n.volumeID != v.ID:
			return nil, invalidVolume("Volume ", v.ID, " does not match with snapshot.volume_id ", n.volumeID, ".")
		case n.Status != cinderAvailable:
			return nil, cinderErrorf(http.StatusBadRequest, "Invalid snapshot: Snapshot to be backed up must be available, but the current status is \"",
				n.Status, "\".")
		}
		return n, nil
	}
	switch {
	case v.Status == cinderInUse && !wanted.Force:
		return nil, invalidVolume("Backing up an in-use volume must use the force flag.")
	case v.Status != cinderAvailable && v.Status != cinderInUse:
		return nil, invalidVolume("Volume to be backed up must be available or in-use, but the current status is \"", v.Status, "\".")
	}
	return v, nil
}

// chain finds the backup upon which an incremental one builds: the available one with the latest data,
// of a snapshot with the latest from before it (cinder/backup/api.py, create).
func (c *cinder) chain(b *cinderBackup, incremental bool) error {
	if !incremental {
		return nil
	}
	var parent *cinderBackup
	var latest time.Time
	for _, other := range c.backups.rows {
		if other.volumeID != b.volumeID {
			continue
		}
		at := other.dataAt
		if other.Status != cinderAvailable || b.snapshotID != "" && !at.Before(b.dataAt) {
			at = time.Time{}
		}
		if parent == nil || at.After(latest) {
			parent, latest = other, at
		}
	}
	if parent == nil || parent.Status != cinderAvailable {
		return cinderErrorf(http.StatusBadRequest, "Invalid backup: No backups available to do an incremental backup.")
	}
	b.parent = parent
	return nil
}

// backUp reads the source some time after the request; meanwhile the source is "backing-up". The size
// of a backup is that of its volume, even if it is read from a smaller snapshot (cinder/backup/manager.py).
func (c *cinder) backUp(b *cinderBackup, v *cinderVolume, source cinderSource, requestID string) {
	source.base().previousStatus = source.base().Status
	c.transitionTo(source, cinderBackingUp)
	if c.noBackupService {
		c.later(b, c.pace.Create/2, func() {
			// The scheduler resets the volume even if the source is a snapshot. That stays "backing-up", and the volume
			// usually has no status afterwards (cinder/scheduler/manager.py, create_backup).
			status := v.Status
			c.transitionTo(v, v.previousStatus)
			v.previousStatus = status
			c.failBackup(b, "Service not found for creating backup.", "create backup:Backup failed to schedule. Service not found for creating backup.", requestID)
		})
		return
	}
	c.later(b, min(c.pace.Create, c.pace.Backup)/2, func() { b.Updated = c.now() }) // the scheduler stores the host
	size := b.size
	c.later(b, c.pace.Backup/2, func() {
		b.content, b.sourceSize = source.read()
		size, b.Updated = v.size, c.now()
	})
	c.later(b, c.pace.Backup, func() {
		if source.base().Status == cinderBackingUp {
			c.transitionTo(source, source.base().previousStatus)
		}
		if reason, failed := c.fails(CreateBackup); failed {
			c.backupDriver.abort(b)
			c.failBackup(b, reason, reason, requestID)
			return
		}
		if reason := c.backupDriver.store(b); reason != "" {
			c.failBackup(b, reason, "create backup:Backup driver failed to create backup.", requestID)
			return
		}
		b.size, b.volume = size, backedUpVolume{v.Name, v.Description, v.kind, maps.Clone(v.Metadata)}
		c.transitionTo(b, cinderAvailable)
		if b.parent != nil {
			b.parent.dependents++
			b.parent.Updated = c.now()
		}
	})
}

func (c *cinder) failBackup(b *cinderBackup, reason, message, requestID string) {
	b.failReason = reason
	c.transitionTo(b, cinderFailed)
	c.addUserMessage(b.ProjectID, "VOLUME_BACKUP", b.ID, eventOther, message, requestID)
}

func (c *cinder) updateBackup(r *request, b *cinderBackup) (any, error) {
	var wanted backupBody
	if err := r.decode("backup", &wanted); err != nil {
		return nil, errCinderBody
	}
	if wanted.Name != nil {
		b.Name, b.Updated = *wanted.Name, c.now()
	}
	if wanted.Description != nil {
		b.Description, b.Updated = *wanted.Description, c.now()
	}
	if wanted.Metadata != nil && r.since(43) {
		b.Metadata = maps.Clone(wanted.Metadata)
	}
	return map[string]any{"backup": backupBrief(r, b)}, nil
}

func (c *cinder) deleteBackup(_ *request, b *cinderBackup) (any, error) {
	switch {
	case b.Status != cinderAvailable && b.Status != cinderFailed:
		return nil, cinderErrorf(http.StatusBadRequest, "Invalid backup: Backup status must be available or error")
	case slices.ContainsFunc(c.backups.rows, func(other *cinderBackup) bool { return other.parent == b }):
		return nil, cinderErrorf(http.StatusBadRequest, "Invalid backup: Incremental backups exist for this backup.")
	case c.noBackupService:
		return nil, cinderErrorf(http.StatusNotFound, noBackupService)
	}
	c.transitionTo(b, cinderDeleting)
	c.later(b, c.pace.Backup, func() {
		if reason, failed := c.fails(DeleteBackup); failed {
			b.failReason = reason
			c.transitionTo(b, cinderBadDelete)
			return
		}
		c.backupDriver.remove(b)
		c.backups.remove(b.ID)
		c.devices.remove(b.ID)
		if b.parent != nil && b.parent.dependents > 0 { // even if b has failed and was never counted
			b.parent.dependents--
			b.parent.Updated = c.now()
		}
	})
	return accepted(nil)
}

// resetBackup is an admin's.
func (c *cinder) resetBackup(r *request, b *cinderBackup) (any, error) {
	var body struct {
		Reset *struct {
			Status string `json:"status"`
		} `json:"os-reset_status"`
	}
	switch err := json.Unmarshal(r.Body, &body); {
	case err != nil || body.Reset == nil:
		return nil, cinderErrorf(http.StatusBadRequest, "There is no such action: None")
	case !r.Token.Admin:
		return nil, cinderPolicy("volume_extension:backup_admin_actions:reset_status")
	}
	c.forgetWork(b)
	c.transitionTo(b, body.Reset.Status)
	return accepted(nil)
}
