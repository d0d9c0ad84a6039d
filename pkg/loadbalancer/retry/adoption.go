package retry

import (
	"slices"
	"sync"
	"time"
)

// adoptionPause is how long Pause suspends the tagging of other load balancers. It exceeds the ten minutes for which
// Octavia tries to reach an amphora.
const adoptionPause = 15 * time.Minute

// Adoptions lets the controller add the cluster's ownership tag to only one existing load balancer at a time. Even for
// a tag update, Octavia sends the whole configuration to the amphora
// (octavia/controller/worker/v2/flows/load_balancer_flows.py, get_update_load_balancer_flow). If amphorae are
// unreachable, tagging one at a time therefore puts one load balancer into ERROR instead of all.
//
// Services are identified by namespace/name. The zero value is ready to use, and safe for concurrent use.
type Adoptions struct {
	mu sync.Mutex
	// current is the Service that is allowed to tag its load balancer now, or "".
	current string
	// waiting are the Services that Begin has turned away because another Service was tagging, in the order of their
	// last calls.
	waiting []string
	// pausedBy is the ID of the load balancer passed to Pause. Until pausedUntil, only that load balancer can be
	// tagged.
	pausedBy    string
	pausedUntil time.Time
}

// Begin reports whether the Service is allowed to tag its load balancer now. If it returns true, the caller must call
// End.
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

// Pause suspends the tagging of all other load balancers for adoptionPause. Call it if the load balancer with this ID
// is in ERROR, or might soon be.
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
