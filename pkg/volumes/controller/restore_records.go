package controller

import (
	"maps"
	"sync"
	"time"
)

// restoreRecord is what this process remembers about the restore of a backup into one requested volume, between the calls
// with which external-provisioner retries it. The volume in Cinder can be deleted and created again meanwhile.
type restoreRecord struct {
	// failedBackupID is the ID of the backup if Cinder has failed to restore it.
	failedBackupID string
	// unreportedFailure is the reason for a failure that no final error has reported yet, because the call ended before
	// the failed volume was deleted.
	unreportedFailure string
	// restarted is true if a volume was deleted to restore the backup again.
	restarted bool
	// notReducible is true if the volume must be restored at its requested size, rather than smaller and then extended.
	// notExtendable is true if Cinder could not extend it beyond that size. See restore_larger.go.
	notReducible, notExtendable bool
	// extendedVolumeID is the ID of the restored volume whose extension this process has requested.
	extendedVolumeID string

	lastUsed time.Time
}

// restoreRecords holds a restoreRecord for each name of a requested volume. A record can expire once it has not been used for
// forgetAfter. The zero value is ready to use.
type restoreRecords struct {
	mu     sync.Mutex
	byName map[string]restoreRecord
}

// get returns the record of a volume, or the zero value, and restarts the time until the record expires.
func (r *restoreRecords) get(name string) restoreRecord {
	r.mu.Lock()
	defer r.mu.Unlock()
	record, found := r.byName[name]
	if found {
		record.lastUsed = time.Now()
		r.byName[name] = record
	}
	return record
}

// update changes the record of a volume, and removes the expired records of other volumes.
func (r *restoreRecords) update(name string, change func(*restoreRecord)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	record := r.byName[name]
	change(&record)
	record.lastUsed = time.Now()
	if r.byName == nil {
		r.byName = map[string]restoreRecord{}
	}
	r.byName[name] = record
	maps.DeleteFunc(r.byName, func(_ string, old restoreRecord) bool { return time.Since(old.lastUsed) > forgetAfter })
}

// hasFailed reports whether Cinder has recently failed to restore the backup into any volume.
func (r *restoreRecords) hasFailed(backupID string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, record := range r.byName {
		if record.failedBackupID == backupID {
			return true
		}
	}
	return false
}

// restoreRecord returns the record of the requested restore.
func (c *creation) restoreRecord() restoreRecord { return c.p.restores.get(c.request.name) }

// recordRestore changes the record of the requested restore.
func (c *creation) recordRestore(change func(*restoreRecord)) {
	c.p.restores.update(c.request.name, change)
}
