package contract_test

import (
	"maps"
	"net/http"
	"strings"
	"testing"

	"underlay/internal/testing/skip"
)

// backupDriver is a driver of cinder-backup, which a request selects by its zone.
type backupDriver struct {
	name string
	// zone is "" for the cloud's default.
	zone string
}

var (
	cephDriver    = backupDriver{name: "ceph"}
	chunkedDriver = backupDriver{name: "chunked"}
)

func (d backupDriver) isCeph() bool { return d.name == cephDriver.name }

// onEachDriver runs a case once for each backup driver of the cloud.
func onEachDriver(run func(t *testing.T, c *cloud, d backupDriver)) func(*testing.T, *cloud) {
	return func(t *testing.T, c *cloud) {
		for _, d := range c.backupDrivers {
			t.Run(d.name, func(t *testing.T) { run(t, c, d) })
		}
	}
}

// backUp requests a backup, and returns it as it is when it has finished or failed.
func (c *cloud) backUp(t *testing.T, d backupDriver, volume string, spec obj) answer {
	t.Helper()
	body := obj{"volume_id": volume}
	if d.zone != "" {
		body["availability_zone"] = d.zone
	}
	maps.Copy(body, spec)
	return c.backupSettles(t, c.thing(t, "backup", "3.51", body, false))
}

// availableBackup is backUp for a backup that must succeed.
func (c *cloud) availableBackup(t *testing.T, d backupDriver, volume string, spec obj) answer {
	t.Helper()
	a := c.backUp(t, d, volume, spec)
	if a.text("backup.status") != "available" {
		t.Fatalf("got %s, want an available backup", a.raw)
	}
	return a
}

func (c *cloud) backup(t *testing.T, id string) answer {
	t.Helper()
	return c.cinder(t, http.MethodGet, "/backups/"+id, nil, "3.51").want(t, http.StatusOK)
}

func (c *cloud) backupSettles(t *testing.T, id string) (a answer) {
	t.Helper()
	within(t, copyTime, "backup "+id+" comes to rest", func() bool {
		a = c.backup(t, id)
		return !strings.HasSuffix(a.text("backup.status"), "ing")
	})
	return a
}

func wantFailed(t *testing.T, backup answer, reason string) {
	t.Helper()
	if backup.text("backup.status") != "error" || !strings.Contains(backup.text("backup.fail_reason"), reason) {
		t.Fatalf("got %s, want a backup that has failed with %q", backup.raw, reason)
	}
	backup.field(t, "backup.object_count", 0)
}

func (c *cloud) restore(t *testing.T, backup, volume string) answer {
	t.Helper()
	return c.cinder(t, http.MethodPost, "/backups/"+backup+"/restore", obj{"restore": obj{"volume_id": volume}})
}

// restoreEnds waits for a restore, and returns its volume, which must have a status.
func (c *cloud) restoreEnds(t *testing.T, backup, volume, status string) (a answer) {
	t.Helper()
	c.backupSettles(t, backup).field(t, "backup.status", "available")
	a = c.cinder(t, http.MethodGet, "/volumes/"+volume, nil).want(t, http.StatusOK)
	a.field(t, "volume.status", status)
	return a
}

// restored restores a backup into a new, empty volume, which must end in a status.
func (c *cloud) restored(t *testing.T, backup string, spec obj, status string) answer {
	t.Helper()
	volume := c.volume(t, spec)
	c.restore(t, backup, volume).want(t, http.StatusAccepted)
	return c.restoreEnds(t, backup, volume, status)
}

// extend grows a volume that is not attached.
func (c *cloud) extend(t *testing.T, volume string, size int) {
	t.Helper()
	c.action(t, volume, obj{"os-extend": obj{"new_size": size}}).want(t, http.StatusAccepted)
	c.volumeBecomes(t, volume, "available")
}

var restoreCases = []contractCase{
	{"cinder/a backup of a temporary volume outlives it, and a restore replaces the metadata of its target", onEachDriver(func(t *testing.T, c *cloud, d backupDriver) {
		snapshot := c.snapshotOf(t, c.volume(t, obj{"metadata": obj{"of": "source"}}), obj{"metadata": obj{"of": "snapshot"}})
		temporary := c.volume(t, obj{"snapshot_id": snapshot, "description": "temporary", "metadata": obj{"temporary": "true"}})
		taken := c.availableBackup(t, d, temporary, nil)
		backup := taken.text("backup.id")
		if got := taken.number("backup.object_count"); (got == 0) != d.isCeph() || got < 0 {
			t.Errorf("object_count: got %d, want 0 only on Ceph", got)
		}
		c.removeFor(t, "/volumes/"+temporary)
		c.removeFor(t, "/snapshots/"+snapshot)
		c.backup(t, backup).field(t, "backup.volume_id", temporary)

		target := c.volume(t, obj{"name": "target", "description": "d", "size": 2, "metadata": obj{"own": "true"}})
		c.restore(t, backup, target).want(t, http.StatusAccepted).field(t, "restore.volume_id", target)
		c.restore(t, backup, target).says(t, http.StatusBadRequest, "Backup status must be available")
		c.cinder(t, http.MethodDelete, "/backups/"+backup, nil).says(t, http.StatusBadRequest, "must be available or error")
		during := c.cinder(t, http.MethodGet, "/volumes/"+target, nil)
		during.field(t, "volume.status", "restoring-backup")
		during.field(t, "volume.metadata.src_backup_id", nil)
		c.backup(t, backup).field(t, "backup.status", "restoring")
		after := c.restoreEnds(t, backup, target, "available")
		for path, want := range map[string]any{
			"name": "target", "description": "d", "size": 2, "metadata": obj{"temporary": "true", "src_backup_id": backup},
		} {
			after.field(t, "volume."+path, want)
		}
		if before, now := taken.text("backup.updated_at"), c.backup(t, backup).text("backup.updated_at"); now <= before {
			t.Errorf("updated_at after a restore: got %s, want later than %s", now, before)
		}
	})},
	{"cinder/backups of snapshots of one volume share an image on Ceph only", onEachDriver(func(t *testing.T, c *cloud, d backupDriver) {
		volume := c.volume(t, nil)
		first := c.availableBackup(t, d, volume, obj{"snapshot_id": c.snapshotOf(t, volume, nil)}).text("backup.id")
		later := c.snapshotOf(t, volume, nil)
		second := c.backUp(t, d, volume, obj{"snapshot_id": later, "incremental": true})
		second.field(t, "backup.is_incremental", true)
		second.field(t, "backup.object_count", 0) // also with a chunked driver, since nothing has changed
		c.backup(t, first).field(t, "backup.has_dependent_backups", !d.isCeph())
		c.cinder(t, http.MethodDelete, "/backups/"+first, nil).says(t, http.StatusBadRequest, "Incremental backups exist")
		c.removeVersioned(t, "/backups/"+second.text("backup.id"), "3.51")
		if !d.isCeph() {
			second.field(t, "backup.status", "available")
			// The backed-up volume had no metadata.
			c.restored(t, first, obj{"metadata": obj{"own": "true"}}, "available").field(t, "volume.metadata", obj{"own": "true", "src_backup_id": first})
			return
		}
		wantFailed(t, second, "RBD image already exists")
		failed := c.restored(t, first, obj{"metadata": obj{"own": "true"}}, "error_restoring")
		failed.field(t, "volume.metadata", obj{"own": "true"})
		c.cinder(t, http.MethodGet, "/messages?resource_uuid="+failed.text("volume.id"), nil, "3.5").field(t, "messages", []any{})
		c.cinder(t, http.MethodGet, "/messages?resource_uuid="+first, nil, "3.5").
			field(t, "messages.0.user_message", "restore backup:Backup driver failed to restore backup.")

		third := c.availableBackup(t, d, volume, obj{"snapshot_id": later}).text("backup.id")
		c.restored(t, first, nil, "available") // from the image of the third
		wantFailed(t, c.backUp(t, d, volume, obj{"incremental": true}), "Can't find snapshot from parent "+third)
		c.restoreEnds(t, third, c.restoring(t, third), "error_restoring")
	})},
	{"cinder/an incremental backup of a volume that has grown fails, except on Ceph", onEachDriver(func(t *testing.T, c *cloud, d backupDriver) {
		volume := c.volume(t, nil)
		c.availableBackup(t, d, volume, nil)
		c.extend(t, volume, 2)
		if d.isCeph() {
			c.availableBackup(t, d, volume, obj{"incremental": true})
			return
		}
		wantFailed(t, c.backUp(t, d, volume, obj{"incremental": true}), "Volume size increased since the last backup")
	})},
	{"cinder/a backup of a snapshot has the size of the volume, and no smaller volume takes it", onEachDriver(func(t *testing.T, c *cloud, d backupDriver) {
		volume, small := c.volume(t, nil), c.volume(t, nil)
		snapshot := c.snapshotOf(t, volume, nil)
		c.extend(t, volume, 2)
		c.cinder(t, http.MethodPost, "/backups", obj{"backup": obj{"volume_id": small, "snapshot_id": snapshot}}).
			says(t, http.StatusBadRequest, "does not match with snapshot.volume_id")
		taken := c.availableBackup(t, d, volume, obj{"snapshot_id": snapshot})
		taken.field(t, "backup.size", 2)
		c.restore(t, taken.text("backup.id"), small).says(t, http.StatusBadRequest, "too small to restore")
		c.restore(t, taken.text("backup.id"), nobody).want(t, http.StatusNotFound, "itemNotFound")
	})},
	{"cinder/a backup is restoring while a volume is created from it", func(t *testing.T, c *cloud) {
		backup := c.availableBackup(t, c.backupDrivers[0], c.volume(t, nil), nil).text("backup.id")
		volume := c.restoring(t, backup)
		c.cinder(t, http.MethodPost, "/volumes", obj{"volume": obj{"backup_id": backup}}, "3.47").says(t, http.StatusBadRequest, "status must be one of 'available'")
		during := c.cinder(t, http.MethodGet, "/volumes/"+volume, nil)
		during.field(t, "volume.status", "creating")
		during.field(t, "volume.metadata", obj{})
		c.restoreEnds(t, backup, volume, "available").field(t, "volume.metadata", obj{"src_backup_id": backup})
	}},
	{"cinder/a backup of an encrypted volume is restored only into its type", func(t *testing.T, c *cloud) {
		if c.catalog["key-manager"] == "" {
			skip.Missing(t, "openstack", "this OpenStack has no key-manager service")
		}
		backup := c.availableBackup(t, c.backupDrivers[0], c.volume(t, obj{"volume_type": encryptedType}), nil).text("backup.id")
		c.restored(t, backup, nil, "error_restoring")
		c.restored(t, backup, obj{"volume_type": encryptedType}, "available").field(t, "volume.encrypted", true)
	}},
}

// restoring creates a volume from a backup, and returns it as soon as the restore has begun.
func (c *cloud) restoring(t *testing.T, backup string) string {
	t.Helper()
	volume := c.newVolume(t, obj{"backup_id": backup}).text("volume.id")
	eventually(t, "backup "+backup+" is restoring", func() bool {
		return c.backup(t, backup).text("backup.status") == "restoring" || c.volumeStatus(t, volume) != "creating"
	})
	return volume
}
