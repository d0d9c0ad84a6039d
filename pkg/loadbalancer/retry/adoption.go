package retry

import (
	"slices"
	"sync"
	"time"
)

// adoptionPause is how long no load balancer is tagged after one was last seen in ERROR, or after a tag with an unknown
// outcome. Octavia tries for ten minutes to reach an amphora.
const adoptionPause = 15 * time.Minute

// Adoptions lets one Service at a time write the cluster's tag to a load balancer. Octavia sends the whole configuration
// to the amphora for a tag too, and sets ERROR if that fails (octavia/controller/worker/v2/flows/load_balancer_flows.py,
// get_update_load_balancer_flow). So a hidden fault of all amphorae puts one load balancer into ERROR, not all.
//
// Services are named by their keys. The zero value is ready to use, and safe for concurrent use.
type Adoptions struct {
	mu sync.Mutex
	// current has the turn; "" if no Service has.
	current string
	waiting []string
	// suspect is the id of the load balancer for which the others pause.
	suspect     string
	pausedUntil time.Time
}

// Begin reports whether the Service may tag its load balancer now, and then must call End.
func (a *Adoptions) Begin(service, balancerID string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if time.Now().Before(a.pausedUntil) && balancerID != a.suspect {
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

// End ends the current turn, and returns the Service that is next; "" if none waits.
func (a *Adoptions) End() (next string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.current = ""
	if len(a.waiting) > 0 {
		next, a.waiting = a.waiting[0], a.waiting[1:]
	}
	return next
}

// Pause holds back all other load balancers, because this one is in ERROR or may be about to be.
func (a *Adoptions) Pause(balancerID string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.suspect, a.pausedUntil = balancerID, time.Now().Add(adoptionPause)
}

// Resume ends the pause for a load balancer that is ACTIVE after all.
func (a *Adoptions) Resume(balancerID string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.suspect == balancerID {
		a.suspect, a.pausedUntil = "", time.Time{}
	}
}
