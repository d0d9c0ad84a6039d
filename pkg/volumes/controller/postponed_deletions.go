package controller

import (
	"maps"
	"sync"
	"time"
)

// recheckAfter is how long a postponed deletion is refused without a call to Cinder. The sidecar repeats it every 30
// seconds, often for days.
const recheckAfter = 10 * time.Minute

// postponedDeletions records the backups whose deletion was requested, but has to wait for other backups of the same
// volume. The zero value is ready to use.
type postponedDeletions struct {
	mu   sync.Mutex
	byID map[string]*postponedDeletion
}

type postponedDeletion struct {
	backup  volumeCopy
	refusal error
	checked time.Time
	// outdated is true if the deletion of another backup of the volume was requested after the check.
	outdated bool
}

// add records why a backup cannot be deleted yet, and returns that error.
func (d *postponedDeletions) add(backup volumeCopy, refusal error) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.DeleteFunc(d.byID, func(_ string, other *postponedDeletion) bool { return time.Since(other.checked) > forgetAfter })
	if d.byID == nil {
		d.byID = map[string]*postponedDeletion{}
	}
	if d.byID[backup.id] == nil {
		d.outdate(backup.volumeID)
	}
	d.byID[backup.id] = &postponedDeletion{backup: backup, refusal: refusal, checked: time.Now()}
	return refusal
}

// remove forgets a backup that is deleted. The other backups of its volume are checked again.
func (d *postponedDeletions) remove(backup volumeCopy) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.byID, backup.id)
	d.outdate(backup.volumeID)
}

func (d *postponedDeletions) outdate(volumeID string) {
	for _, other := range d.byID {
		if other.backup.volumeID == volumeID {
			other.outdated = true
		}
	}
}

// has reports whether the deletion of a backup is still being requested.
func (d *postponedDeletions) has(id string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.byID[id] != nil && time.Since(d.byID[id].checked) <= forgetAfter
}

// recent returns a backup and the error with which its deletion was recently postponed. The error is nil if there is no
// such record, or if Cinder has to be checked again.
func (d *postponedDeletions) recent(id string) (volumeCopy, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if found := d.byID[id]; found != nil && !found.outdated && time.Since(found.checked) < recheckAfter {
		return found.backup, found.refusal
	}
	return volumeCopy{}, nil
}

// recentRefusal is postponedDeletions.recent for all clouds.
func (s *Service) recentRefusal(id string) (volumeCopy, error) {
	for _, p := range s.projects {
		if backup, refusal := p.postponed.recent(id); refusal != nil {
			return backup, refusal
		}
	}
	return volumeCopy{}, nil
}
