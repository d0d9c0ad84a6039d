package controller

import (
	"maps"
	"sync"
	"time"
)

// recentIDs remembers IDs for as long as a sidecar may take to call again. The zero value is ready to use.
type recentIDs struct {
	mu    sync.Mutex
	added map[string]time.Time
}

func (r *recentIDs) add(id string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.added, func(_ string, at time.Time) bool { return time.Since(at) > forgetAfter })
	if r.added == nil {
		r.added = map[string]time.Time{}
	}
	r.added[id] = time.Now()
}

// firstAdded adds an ID unless it is there, and returns when it was added.
func (r *recentIDs) firstAdded(id string) time.Time {
	if !r.has(id) {
		r.add(id)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.added[id]
}

func (r *recentIDs) has(id string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, ok := r.added[id]
	return ok
}
