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

// limitDelay is how long a full router is left alone when no route is freed.
const limitDelay = 5 * time.Minute

// LimitError means that the router has reached its limit of routes, with the numbers
// that decide what to do. It unwraps to the cloud's own error (cloud.ErrQuota).
type LimitError struct {
	RouterID string
	// Present is how many routes the router has, Own how many of them are this
	// cluster's, Wanted how many this cluster needs, Refused how many found no room.
	Present, Own, Wanted, Refused int
	// Limit is the limit that the cloud reports, or 0 if it reports none.
	Limit int
	Cause error
}

// Error returns the numbers and what to do.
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

// routeLimit remembers a router that was full, so that the framework's request every ten seconds does not cause a call
// every ten seconds.
type routeLimit struct {
	mu      sync.Mutex
	refusal backoff.Entry
	count   int // routes on the router when it refused one more
}

// reached records that the router refused another route when it had count routes.
func (l *routeLimit) reached(count int, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.refusal.Fail(err, limitDelay)
	l.count = count
	routeLimitGauge.Set(float64(count))
}

func (l *routeLimit) clear() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.forget()
}

func (l *routeLimit) forget() {
	l.refusal = backoff.Entry{}
	routeLimitGauge.Set(0)
}

// clearIfExceeded forgets the limit when the router holds more routes than at the refusal.
func (l *routeLimit) clearIfExceeded(count int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.refusal.Err != nil && count > l.count {
		l.forget()
	}
}

// room returns how many more routes may fit on a router with count routes, and
// the cloud's error at the limit.
func (l *routeLimit) room(count int) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.refusal.Wait() == 0 {
		return math.MaxInt, nil
	}
	return max(l.count-count, 0), l.refusal.Err
}

// known reports whether the router has refused a route that is still missing.
func (l *routeLimit) known() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.refusal.Err != nil
}

// probing reports whether the limit is old enough to be tested with one route.
func (l *routeLimit) probing() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.refusal.Err != nil && l.refusal.Wait() == 0
}

var numbers = regexp.MustCompile(`\d+`)

// parseLimit reads the limit from the cloud's message. Neutron's RoutesExhausted ends with it: "… exceeds the maximum
// 30." (neutron-lib, exceptions/l3.py); OverQuota names the resource only.
func parseLimit(err error) (int, bool) {
	var answer *cloud.Error
	if !errors.As(err, &answer) || answer.Type != "RoutesExhausted" {
		return 0, false
	}
	found := numbers.FindAllString(answer.Message, -1)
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
