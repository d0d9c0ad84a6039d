package loadbalancer

import (
	"maps"
	"slices"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/backoff"
	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/retry"
	"underlay/pkg/loadbalancer/tree"
)

const (
	// failurePause is the least time from a failed build to the next.
	failurePause = 15 * time.Second
	// buildResetAfter is the time without a build after which the backoff starts again.
	buildResetAfter = 30 * time.Minute
	// stalledAfter is when a build no longer holds up others. Octavia waits ten minutes for a new amphora.
	stalledAfter = 10 * time.Minute
	// workingFor is how long after a success Octavia counts as able to create load balancers.
	workingFor = 5 * time.Minute
	// claimPeriod is how long it may take until a granted build is listed, or a freed address is requested again.
	claimPeriod = time.Minute
)

// The time between the starts of two builds, for a Service that has clients, and for one that has never had an address.
var (
	repairBuilds = retry.Schedule{First: time.Minute, Limit: 5 * time.Minute}
	firstBuilds  = retry.Schedule{First: 5 * time.Minute, Limit: 9*time.Minute + 30*time.Second}
)

// buildHistory is what a Service remembers of its attempts to build a load balancer in place of another.
type buildHistory struct {
	count      int
	began, due time.Time
	// err is why the last attempt failed, or nil. requestFailed: the user had requested that one.
	err           error
	requestFailed bool
	// refusals counts the consecutive requests for the former private address that Octavia has refused.
	refusals int
	// rejected are the IDs of new load balancers that have failed.
	rejected []string

	// candidate is the ID of the load balancer that the other fields are about. stamp is its updated_at, which was first
	// seen at changed. started: it was seen ACTIVE. completeSince is when it first lacked nothing.
	candidate, stamp       string
	started                bool
	changed, completeSince time.Time
}

// begin notes a request to create a load balancer.
func (h *buildHistory) begin(service *v1.Service) {
	schedule := firstBuilds
	if assign.Served(service) {
		schedule = repairBuilds
	}
	if time.Since(h.began) > buildResetAfter {
		h.count = 0
	}
	h.began = time.Now()
	h.due = h.began.Add(backoff.Delay(schedule.First, schedule.Limit, h.count))
	h.count++
}

// fail notes the failure of an attempt. The pause lets other Services have their turn.
func (h *buildHistory) fail(err error, requested bool) {
	h.err, h.requestFailed = err, requested
	h.due = latest(h.due, time.Now().Add(failurePause))
}

// reject remembers a load balancer that has failed, and forgets those that no longer exist.
func (h *buildHistory) reject(id string, project []*tree.Balancer) {
	exists := func(id string) bool {
		return slices.ContainsFunc(project, func(b *tree.Balancer) bool { return b.ID == id })
	}
	h.rejected = append(lists.Filter(h.rejected, exists), id)
}

// forgetFailures is for a Service that was edited, or needs no further attempt.
func (h *buildHistory) forgetFailures() { h.err, h.requestFailed, h.refusals = nil, false, 0 }

// watch notes the state of the candidate, and reports whether it is ACTIVE for the first time.
func (h *buildHistory) watch(b *tree.Balancer, complete bool) (started bool) {
	if h.candidate != b.ID {
		h.candidate, h.started, h.changed, h.completeSince = b.ID, false, time.Now(), time.Time{}
	}
	if h.began.IsZero() { // an earlier process has created it
		h.began = time.Now()
	}
	if h.stamp != b.UpdatedAt {
		h.stamp, h.changed = b.UpdatedAt, time.Now()
	}
	if complete && h.completeSince.IsZero() {
		h.completeSince = time.Now()
	}
	started = !h.started && b.Provisioning == tree.Active
	h.started = h.started || started
	return started
}

// buildLimiter lets one Service at a time build a replacement, and all of them once one has started.
// Services are named by their keys. It is safe for concurrent use.
type buildLimiter struct {
	// wake is called for a Service that may ask again.
	wake func(service string)

	mu sync.Mutex
	// worked is when a replacement last became ACTIVE; zero after a failure.
	worked time.Time
	// building has since when replacements are being created, by ID. granted has when Services were allowed to begin one.
	building, granted map[string]time.Time
	// vacating has since when Services are between the deletion of a load balancer and the request for its address.
	vacating map[string]time.Time
	waiting  map[string]bool
}

func newBuildLimiter(wake func(service string)) *buildLimiter {
	return &buildLimiter{wake: wake, granted: map[string]time.Time{}, vacating: map[string]time.Time{}, waiting: map[string]bool{}}
}

// allow reports whether the Service may create a load balancer now. building are the IDs of the cluster's replacements in
// PENDING_CREATE. anyAddress: the new one could get an address that another Service has just freed.
func (l *buildLimiter) allow(service string, building []string, anyAddress bool) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	known := l.building
	l.building = map[string]time.Time{}
	busy := claimedByOthers(l.granted, service)
	for _, id := range building {
		if l.building[id] = known[id]; known[id].IsZero() {
			l.building[id] = time.Now()
		}
		busy = busy || time.Since(l.building[id]) < stalledAfter
	}
	oneAtATime := time.Since(l.worked) > workingFor
	mayTakeAddress := anyAddress && claimedByOthers(l.vacating, service)
	if busy && oneAtATime || mayTakeAddress {
		l.waiting[service] = true
		return false
	}
	l.granted[service] = time.Now()
	return true
}

func claimedByOthers(claims map[string]time.Time, service string) bool {
	maps.DeleteFunc(claims, func(_ string, at time.Time) bool { return time.Since(at) > claimPeriod })
	_, own := claims[service]
	return len(claims) > 1 || len(claims) == 1 && !own
}

// succeeded notes that a replacement has become ACTIVE.
func (l *buildLimiter) succeeded() {
	l.release(func() bool { l.worked = time.Now(); return true })
}

// failed notes that the build of a Service has failed.
func (l *buildLimiter) failed(service string) {
	l.release(func() bool {
		l.worked = time.Time{}
		delete(l.granted, service)
		return true
	})
}

// vacate notes that the Service deletes a load balancer, and is going to request its address.
func (l *buildLimiter) vacate(service string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.vacating[service] = time.Now()
}

// requested ends vacate.
func (l *buildLimiter) requested(service string) {
	l.release(func() bool {
		_, had := l.vacating[service]
		delete(l.vacating, service)
		return had && !claimedByOthers(l.vacating, service)
	})
}

// release makes a change, and wakes the waiting Services if that returns true.
func (l *buildLimiter) release(change func() bool) {
	var waiting []string
	l.mu.Lock()
	if change() {
		waiting = slices.Sorted(maps.Keys(l.waiting))
		clear(l.waiting)
	}
	l.mu.Unlock()
	for _, service := range waiting {
		l.wake(service)
	}
}
