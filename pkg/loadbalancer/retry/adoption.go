package retry

import (
	"slices"
	"sync"
	"time"
)

// adoptionPause is how long no other load balancer is tagged after one was, or may have been, in ERROR. It exceeds the
// ten minutes for which Octavia tries to reach an amphora.
const adoptionPause = 15 * time.Minute

// Adoptions lets the controller add the cluster's ownership tag to only one existing load balancer at a time. If amphorae
// are unreachable, this puts one load balancer into ERROR instead of all. The risk exists because Octavia sends the whole
// configuration to the amphora even for a tag update (octavia/controller/worker/v2/flows/load_balancer_flows.py,
// get_update_load_balancer_flow).
//
// Services are identified by namespace/name. The zero value is ready to use, and safe for concurrent use.
type Adoptions struct {
	mu sync.Mutex
	// current is the Service that may tag its load balancer now, or "".
	current string
	waiting []string
	// pausedBy is the ID of the load balancer passed to Pause. Only it may be tagged before pausedUntil.
	pausedBy    string
	pausedUntil time.Time
}

// Begin reports whether the Service may tag its load balancer now. If it returns true, the caller must call End.
func (a *Adoptions) Begin(service, balancerID string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if time.Now().Before(a.pausedUntil) && balancerID != a.pausedBy {
		return false
	}
	if a.current == "" {
		a.current = service
	}
	a.waiting = slices.DeleteFunc(a.waiting, func(key string) bool { return key == service })
	if a.current != service {
		a.waiting = append(a.waiting, service)
	}
	return a.current == service
}

// End releases the permission that Begin gave, and returns the next waiting Service, or "".
func (a *Adoptions) End() (next string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.current = ""
	if len(a.waiting) > 0 {
		next, a.waiting = a.waiting[0], a.waiting[1:]
	}
	return next
}

// Pause suspends the tagging of all other load balancers, because this one is in ERROR or may soon be.
func (a *Adoptions) Pause(balancerID string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.pausedBy, a.pausedUntil = balancerID, time.Now().Add(adoptionPause)
}

// Resume ends the pause if this load balancer caused it. Call it when the load balancer turns out to be ACTIVE.
func (a *Adoptions) Resume(balancerID string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.pausedBy == balancerID {
		a.pausedBy, a.pausedUntil = "", time.Time{}
	}
}
