package openstack

import "fmt"

// SetCeph makes Cinder behave as with the RBD volume driver and the Ceph backup driver of 2025.1, faults included:
//
//   - All backups from snapshots of one volume share one image. The second fails, and deleting any of them
//     erases the image.
//   - Such a backup, or an encrypted one, is corrupt when it is restored into a volume that Cinder creates for it.
//   - The snapshots of a group are taken one after another.
//
// Call it before the first backup. The faults show in ReadVolume, not in the devices of UseVolumeDevices.
func (c *Cloud) SetCeph(on bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cinder.settle()
	if on == c.cinder.ceph {
		return
	}
	c.cinder.ceph, c.cinder.backupDriver = on, chunkedBackups{}
	if on {
		c.cinder.backupDriver = &cephBackups{images: map[string]*rbdImage{}, imageOf: map[string]string{}}
	}
}

// cephBackups is cinder/backup/drivers/ceph.py. A backup of a volume is an RBD snapshot in an image
// that belongs to its chain. A backup of a snapshot is a whole image, which is named after the volume alone.
type cephBackups struct {
	images map[string]*rbdImage
	// imageOf is the image of each finished backup of a volume, by the backup's ID (service_metadata).
	imageOf map[string]string
}

// rbdImage is an image in the pool of backups.
type rbdImage struct {
	content string
	// snapshots is the content of backups by their IDs.
	snapshots map[string]string
}

func sharedImage(b *cinderBackup) string { return "volume-" + b.volumeID + ".backup.base" }

// imageName is _get_backup_base_name.
func (d *cephBackups) imageName(b *cinderBackup) string {
	switch {
	case d.imageOf[b.ID] != "":
		return d.imageOf[b.ID]
	case b.parent == nil:
		return "volume-" + b.volumeID + ".backup." + b.ID
	case d.imageOf[b.parent.ID] != "":
		return d.imageOf[b.parent.ID]
	default:
		return sharedImage(b)
	}
}

func (d *cephBackups) store(b *cinderBackup) (failReason string) {
	if b.container == "" {
		b.container = "backups"
	}
	if b.snapshotID != "" {
		if d.images[sharedImage(b)] != nil {
			return "[errno 17] RBD image already exists (error creating image)"
		}
		d.images[sharedImage(b)] = &rbdImage{content: b.content}
		return ""
	}
	name := d.imageName(b)
	if b.parent == nil {
		d.images[name] = &rbdImage{snapshots: map[string]string{}}
	} else if reason := d.checkParent(b.parent, name); reason != "" {
		d.abort(b)
		return reason
	}
	image := d.images[name]
	image.content, image.snapshots[b.ID], d.imageOf[b.ID] = b.content, b.content, name
	return ""
}

// checkParent fails unless the image has the RBD snapshot of an incremental backup's parent.
func (d *cephBackups) checkParent(parent *cinderBackup, name string) (failReason string) {
	image := d.images[name]
	if image == nil {
		return fmt.Sprintf("Can't find base name image %s.", name)
	}
	if _, found := image.snapshots[parent.ID]; !found {
		return fmt.Sprintf("Can't find snapshot from parent %s and base name image %s.", parent.ID, name)
	}
	return ""
}

// abort deletes a failed backup of a volume from the pool, with the effects of remove.
func (d *cephBackups) abort(b *cinderBackup) {
	if b.snapshotID == "" {
		d.remove(b)
	}
}

// load imitates Cinder's bug 2155612: a restore that copies the whole image into a new volume skips empty
// chunks without advancing. A differential restore is not affected, but needs an RBD snapshot and a
// volume without extents; an encrypted volume has its LUKS header.
func (d *cephBackups) load(job cinderRestore) (content string, found bool) {
	b := job.backup
	image := d.images[d.imageName(b)]
	if shared := d.images[sharedImage(b)]; b.snapshotID != "" && shared != nil {
		image = shared
	}
	if image == nil {
		return "", false
	}
	content, differential := image.snapshots[b.ID]
	if !differential {
		content = image.content
	}
	if job.skipZeros && content != "" && (!differential || job.volume.encrypted) {
		return "shifted blocks of " + content, true
	}
	return content, true
}

// remove takes the shared image for that of a backup which has none, and deletes an image without RBD snapshots.
func (d *cephBackups) remove(b *cinderBackup) {
	name := d.imageName(b)
	if d.images[name] == nil {
		name = sharedImage(b)
	}
	delete(d.imageOf, b.ID)
	if image := d.images[name]; image != nil {
		if delete(image.snapshots, b.ID); len(image.snapshots) == 0 {
			delete(d.images, name)
		}
	}
}
