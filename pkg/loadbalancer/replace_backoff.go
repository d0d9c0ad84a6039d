package loadbalancer

import (
	"errors"
	"slices"
	"time"

	"underlay/internal/backoff"
	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/retry"
	"underlay/pkg/loadbalancer/tree"
)

const (
	// failurePause is the least time from a failed build to the next.
	failurePause = 15 * time.Second
	// buildResetAfter is the time without a build after which the backoff starts again.
	buildResetAfter = 30 * time.Minute
	// stalledAfter is when a build that does not end is repeated. Octavia waits ten minutes for a new amphora.
	stalledAfter = 10 * time.Minute
	// slowAfter is when a build no longer holds up those of other Services, or one with other settings.
	slowAfter = 3 * time.Minute
)

// The time between the starts of two builds: for a Service that may be down, for one that is served meanwhile, and for one
// that has never had an address.
var (
	urgentBuilds = retry.Schedule{First: failurePause, Limit: time.Minute}
	repairBuilds = retry.Schedule{First: time.Minute, Limit: 5 * time.Minute}
	firstBuilds  = retry.Schedule{First: 5 * time.Minute, Limit: 9*time.Minute + 30*time.Second}
)

// buildHistory is what a Service remembers of its attempts to build a load balancer in place of another.
type buildHistory struct {
	count int
	// began is when the last attempt began, and failed when it failed; zero if it has not. requested: it was for a request.
	began, failed time.Time
	requested     bool
	// edited: the Service has changed since the last attempt began.
	edited bool
	// err is the last failure, or nil. notCreated: Octavia refused that load balancer, or could not start it.
	err        error
	notCreated bool
	// refusals counts the consecutive requests for the former private address that Octavia has refused.
	refusals int
	// refusedPolicy is a QoS policy that Octavia has refused during the current replacement, or "".
	refusedPolicy string
	// passed is when a new load balancer was last seen ready.
	passed time.Time
	// rejected are the IDs of new load balancers that have failed.
	rejected []string

	// candidate is the ID of the load balancer that the other fields are about. stamp is its updated_at, which was first
	// seen at changed. started: it was seen ACTIVE. completeSince is when it last got something that it lacked.
	candidate, stamp       string
	started                bool
	changed, completeSince time.Time
}

// begin notes an attempt that has begun at the given time.
func (h *buildHistory) begin(at time.Time, requested bool) {
	if time.Since(h.began) > buildResetAfter {
		h.count = 0
	}
	h.count++
	h.began, h.failed, h.requested, h.edited = at, time.Time{}, requested, false
}

// fail notes the failure of an attempt.
func (h *buildHistory) fail(err error, requested, notCreated bool) {
	h.err, h.notCreated = err, notCreated
	h.failed, h.requested, h.edited = time.Now(), requested, false
}

// untilNext returns the time until the next attempt, which begins at least pause after a failure.
func (h *buildHistory) untilNext(schedule retry.Schedule, pause time.Duration) time.Duration {
	if h.edited {
		return 0
	}
	due := h.failed.Add(pause)
	if h.count > 0 {
		due = latest(due, h.began.Add(backoff.Delay(schedule.First, schedule.Limit, h.count-1)))
	}
	return time.Until(due)
}

// isTurnOfRequest reports whether a request is tried now, rather than a repair with the old settings. The two alternate:
// each keeps its turn until its attempt has failed or is slow.
func (h *buildHistory) isTurnOfRequest() bool {
	if h.edited || h.began.IsZero() && h.failed.IsZero() {
		return true
	}
	over := !h.failed.IsZero() || time.Since(h.began) > slowAfter
	return h.requested != over
}

// needsTest reports whether no new load balancer has been ready recently, although the quota has room for one.
func (h *buildHistory) needsTest() bool {
	return time.Since(h.passed) > workingFor && !errors.Is(h.err, cloud.ErrQuota)
}

// reject remembers a load balancer that has failed, and forgets those that no longer exist.
func (h *buildHistory) reject(id string, project []*tree.Balancer) {
	exists := func(id string) bool {
		return slices.ContainsFunc(project, func(b *tree.Balancer) bool { return b.ID == id })
	}
	h.rejected = append(lists.Filter(h.rejected, exists), id)
}

// forgetFailures is for a Service that was edited, or needs no further attempt.
func (h *buildHistory) forgetFailures() { h.err, h.notCreated, h.refusals = nil, false, 0 }

// watch notes the state of a candidate, and reports whether it is ACTIVE for the first time.
func (h *buildHistory) watch(a *assessment) (started bool) {
	b := a.candidate
	if h.candidate != b.ID {
		h.candidate, h.started, h.changed, h.completeSince = b.ID, false, time.Now(), time.Time{}
	}
	if h.began.IsZero() { // an earlier process has created it
		h.began, h.requested = time.Now(), a.replacement.requested
	}
	if h.stamp != b.UpdatedAt {
		h.stamp, h.changed = b.UpdatedAt, time.Now()
	}
	switch complete := a.lacks == ""; {
	case complete && h.completeSince.IsZero():
		h.completeSince = time.Now()
	case !complete && time.Since(h.began) < stalledAfter: // pods that change all the time must not put the move off indefinitely
		h.completeSince = time.Time{}
	}
	started = !h.started && b.Provisioning == tree.Active
	h.started = h.started || started
	return started
}
