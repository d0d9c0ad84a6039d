package routes

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"sync"
	"time"

	"underlay/internal/backoff"
	"underlay/internal/cloud"
	"underlay/internal/step"
)

// limitRetryDelay is how long the controller stops adding routes after the router has reached its limit. Removing a
// route makes room for a new one before the delay ends.
const limitRetryDelay = 5 * time.Minute

// LimitError means that the router has reached its limit of routes. It has the numbers that an operator needs to choose a
// fix, and unwraps to the cloud's own error (cloud.ErrQuota).
type LimitError struct {
	RouterID string
	// Present is the number of routes on the router, and Own is how many of them belong to this cluster. Wanted is the
	// number of routes that this cluster needs, and Refused is how many could not be added.
	Present, Own, Wanted, Refused int
	// Limit is the limit that the cloud reports, or 0 if it reports none.
	Limit int
	Cause error
}

// Error describes the limit and the numbers of routes, and says how to make room.
func (e *LimitError) Error() string {
	limit := "its route limit (the cloud does not report the value)"
	if e.Limit > 0 {
		limit = fmt.Sprintf("the limit of %d", e.Limit)
	}
	return fmt.Sprintf("router %s is at %s: it has %s, %d of them from this cluster, which needs %d; no room for %d: raise "+
		"max_routes in neutron.conf (since 2026.2, the router_route quota), or use on-link routes, which do not use the router "+
		"(underlay node-config --on-link --cluster-cidr CIDR, with address-pairs-only): %v",
		e.RouterID, limit, step.Count(e.Present, "route"), e.Own, e.Wanted, e.Refused, e.Cause)
}

// Unwrap returns the cloud's error.
func (e *LimitError) Unwrap() error { return e.Cause }

// routeLimit remembers that the router is at its limit of routes, so that the framework's retries every ten seconds do
// not each cause an API call.
type routeLimit struct {
	mu      sync.Mutex
	refusal backoff.Entry
	count   int // routes on the router when it refused one more
}

// recordRefusal records that the router refused another route when it had count routes.
func (l *routeLimit) recordRefusal(count int, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.refusal.Fail(err, limitRetryDelay)
	l.count = count
	routeLimitGauge.Set(float64(count))
}

func (l *routeLimit) clear() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.clearLocked()
}

func (l *routeLimit) clearLocked() {
	l.refusal = backoff.Entry{}
	routeLimitGauge.Set(0)
}

// clearIfExceeded forgets the router's limit if the router now has more routes than it had when it refused one. That
// shows that the limit no longer applies.
func (l *routeLimit) clearIfExceeded(count int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.refusal.Err != nil && count > l.count {
		l.clearLocked()
	}
}

// freeCapacity returns how many more routes may fit on a router that has count routes. It also returns the error with
// which the router last refused a route. If no route was refused within the last limitRetryDelay, the capacity is
// unlimited.
func (l *routeLimit) freeCapacity(count int) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.refusal.Wait() == 0 {
		return math.MaxInt, nil
	}
	return max(l.count-count, 0), l.refusal.Err
}

// isReached reports whether the router has refused a route that is still missing.
func (l *routeLimit) isReached() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.refusal.Err != nil
}

// dueForProbe reports whether limitRetryDelay has passed since the router last refused a route. The caller should then
// send one route to test whether the limit still applies.
func (l *routeLimit) dueForProbe() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.refusal.Err != nil && l.refusal.Wait() == 0
}

var numberPattern = regexp.MustCompile(`\d+`)

// parseLimit reads the router's maximum number of routes from Neutron's error. The message of RoutesExhausted ends with
// that number: "… exceeds the maximum 30." (neutron-lib, exceptions/l3.py). The message of OverQuota has no such
// number, because it names only the resource.
func parseLimit(err error) (int, bool) {
	var answer *cloud.Error
	if !errors.As(err, &answer) || answer.Type != "RoutesExhausted" {
		return 0, false
	}
	found := numberPattern.FindAllString(answer.Message, -1)
	if len(found) == 0 {
		return 0, false
	}
	limit, convErr := strconv.Atoi(found[len(found)-1])
	return limit, convErr == nil && limit > 0
}

// limitError describes a router that had no room for the refused routes.
func (w *routerWriter) limitError(refused int, cause error) *LimitError {
	w.mu.Lock()
	router := w.router
	w.mu.Unlock()
	own, desired := w.hooks.countRoutes(router)
	limit, _ := parseLimit(cause)
	return &LimitError{RouterID: router.ID, Present: len(router.Routes), Own: own, Wanted: desired,
		Refused: refused, Limit: limit, Cause: cause}
}
