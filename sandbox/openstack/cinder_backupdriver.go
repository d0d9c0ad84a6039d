package openstack

import (
	"cmp"
	"strings"
)

// backupDriver stores the content of backups, as a driver of cinder-backup does.
type backupDriver interface {
	// store keeps what was read for a backup. It returns "" if that has succeeded.
	store(b *cinderBackup) (failReason string)
	// abort cleans up after a backup that has failed for another reason.
	abort(b *cinderBackup)
	// load returns what a restore writes.
	load(job cinderRestore) (content string, found bool)
	remove(b *cinderBackup)
}

// chunkedBackups is cinder/backup/chunkeddriver.py, on which the posix, NFS, Swift and S3 drivers
// are built. No backup affects the content of another.
type chunkedBackups struct{}

// objectsPerGiB follows from the size of a chunk, which differs by driver.
const objectsPerGiB = 20

func (chunkedBackups) store(b *cinderBackup) (failReason string) {
	switch {
	case b.parent == nil:
		b.objects = b.sourceSize * objectsPerGiB
	case b.size > b.parent.size:
		return "Invalid backup: Volume size increased since the last backup. Do a full backup."
	case b.sourceSize > b.parent.sourceSize: // the parent was read from a snapshot that was smaller than its volume
		return "list index out of range"
	case b.content != b.parent.content: // without a change there is no object
		b.objects = 1
	}
	return ""
}

func (chunkedBackups) abort(*cinderBackup) {}

func (chunkedBackups) load(job cinderRestore) (content string, found bool) {
	if !job.skipZeros {
		return job.backup.content, true
	}
	// Zeros are skipped in every backup of the chain, so a block that became zero keeps its earlier data (_write_volume).
	blocks := strings.Split(job.backup.content, blockSeparator)
	for base := job.backup.parent; base != nil; base = base.parent {
		earlier := strings.Split(base.content, blockSeparator)
		for i := range min(len(blocks), len(earlier)) {
			blocks[i] = cmp.Or(blocks[i], earlier[i])
		}
	}
	return strings.Join(blocks, blockSeparator), true
}

func (chunkedBackups) remove(*cinderBackup) {}
