package controller

import (
	"maps"
	"sync"
	"time"
)

// recentIDs is a set of IDs or names. An entry expires after forgetAfter, the longest time that a sidecar takes to
// retry. The zero value is ready to use.
type recentIDs struct {
	mu    sync.Mutex
	added map[string]time.Time
}

func (r *recentIDs) add(id string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.addLocked(id)
}

func (r *recentIDs) addLocked(id string) {
	maps.DeleteFunc(r.added, func(_ string, at time.Time) bool { return time.Since(at) > forgetAfter })
	if r.added == nil {
		r.added = map[string]time.Time{}
	}
	r.added[id] = time.Now()
}

// firstAdded adds an ID unless the set already has it, and returns when it was added.
func (r *recentIDs) firstAdded(id string) time.Time {
	if !r.has(id) {
		r.add(id)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.added[id]
}

// hasAndRenew reports whether the set has an ID, and if so restarts the time until it expires.
func (r *recentIDs) hasAndRenew(id string) bool {
	found := r.has(id)
	if found {
		r.add(id)
	}
	return found
}

func (r *recentIDs) remove(id string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.added, id)
}

func (r *recentIDs) has(id string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, ok := r.added[id]
	return ok
}

// addedWithin reports whether an ID was added less than d ago.
func (r *recentIDs) addedWithin(id string, d time.Duration) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return time.Since(r.added[id]) < d
}

// addUnlessWithin adds an ID unless it was added less than d ago, and reports whether it did.
func (r *recentIDs) addUnlessWithin(id string, d time.Duration) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.added[id]) < d {
		return false
	}
	r.addLocked(id)
	return true
}
