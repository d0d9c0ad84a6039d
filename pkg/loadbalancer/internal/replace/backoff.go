package replace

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
	// failurePause is the minimum time between a failed attempt to create a replacement and the next attempt.
	failurePause = 15 * time.Second
	// maxUrgentDelay is the longest time between two attempts for a Service that may be down.
	maxUrgentDelay = time.Minute
	// createBackoffResetAfter is the time without an attempt after which the backoff is reset.
	createBackoffResetAfter = 30 * time.Minute
	// stalledAttemptTimeout is how long to wait for an unfinished replacement before creating another one. It matches the
	// ten minutes that Octavia waits for a new amphora.
	stalledAttemptTimeout = 10 * time.Minute
	// slowAttemptThreshold is how long an unfinished attempt to create a replacement blocks other attempts. After this
	// time, other Services can create their replacements (see createLimiter), and the same Service can switch between an
	// automatic repair and a replacement that the user requested (see isUserRequestNext).
	slowAttemptThreshold = 3 * time.Minute
)

// Schedule returns the delays between the starts of failing attempts to replace or recreate a load balancer. They double
// from 15 seconds to 5 minutes. Urgent attempts stop at maxUrgentDelay, and all others start there. Shorter delays for those
// would not help: a replacement that the user requests to end an outage has to wait for a running attempt.
func Schedule(urgent bool) retry.Schedule {
	schedule := retry.Lacking
	if urgent {
		schedule.Limit = maxUrgentDelay
	} else {
		schedule.First = maxUrgentDelay
	}
	return schedule
}

// History is the in-memory record of a Service's attempts to create a replacement load balancer. The zero value is
// ready to use.
type History struct {
	// count is the number of attempts since the backoff was last reset.
	count int
	// beganAt and failed are the times at which the last attempt started and failed, or zero.
	beganAt, failedAt time.Time
	// requested is true if the last attempt was for a replacement that the user requested.
	requested bool
	// edited is true if the Service has changed since the last attempt began.
	edited bool
	// err is the last failure, or nil.
	err error
	// notCreated is true if, in the last failure, Octavia rejected or could not start the new load balancer.
	notCreated bool
	// addressRejections counts how often in a row Octavia has refused to create a load balancer with the private VIP
	// that the Service had before the replacement.
	addressRejections int
	// rejectedQoSPolicy is the ID of a QoS policy that Octavia has rejected during the current replacement, or "".
	rejectedQoSPolicy string
	// lastReady is when a replacement was last observed to be ready to take over.
	lastReady time.Time
	// failedIDs are the IDs of new load balancers that have failed and must not be used.
	failedIDs []string

	// candidateID is the ID of the new load balancer that is being prepared, and updatedAt is its updated_at value in
	// Octavia.
	candidateID, updatedAt string
	// candidateStartedAt is when the controller first observed the candidate ACTIVE, or zero.
	candidateStartedAt time.Time
	// candidateChangedAt is when the controller first observed the candidate's current updatedAt value.
	// completeSince is when the candidate got all the configuration that its Services need, or zero.
	candidateChangedAt, completeSince time.Time
	// monitorIDs are the health monitors that the candidate had when it was last observed.
	monitorIDs []string
}

// RecordEdit lets the next attempt start at once, because the edit of the Service may have removed the cause of a failure.
func (h *History) RecordEdit() {
	h.forgetFailures()
	h.edited = true
}

func (h *History) beginAttempt(at time.Time, requested bool) {
	if time.Since(h.beganAt) > createBackoffResetAfter {
		h.count = 0
	}
	h.count++
	h.beganAt, h.failedAt, h.requested, h.edited = at, time.Time{}, requested, false
}

func (h *History) failAttempt(err error, requested, notCreated bool) {
	h.err, h.notCreated = err, notCreated
	h.failedAt, h.requested, h.edited = time.Now(), requested, false
}

// timeUntilNextAttempt returns the time until the next attempt. pause is the minimum delay after a failure.
func (h *History) timeUntilNextAttempt(schedule retry.Schedule, pause time.Duration) time.Duration {
	if h.edited {
		return 0
	}
	due := h.failedAt.Add(pause)
	if h.count > 0 {
		return max(time.Until(due), time.Until(h.beganAt.Add(backoff.Delay(schedule.First, schedule.Limit, h.count-1))))
	}
	return time.Until(due)
}

// isUserRequestNext reports whether the next attempt is for the replacement that the user requested, rather than for an
// automatic repair with the old load balancer's settings. The user's request goes first. After that, the two alternate
// whenever an attempt fails or takes longer than slowAttemptThreshold.
func (h *History) isUserRequestNext() bool {
	if h.edited || h.beganAt.IsZero() && h.failedAt.IsZero() {
		return true
	}
	over := !h.failedAt.IsZero() || time.Since(h.beganAt) > slowAttemptThreshold
	return h.requested != over
}

// needsAmphoraTest reports whether to create a test load balancer before a failover, to check that Octavia can start
// new amphorae. It returns false if a recent replacement has already shown that, or if the last attempt hit a quota.
func (h *History) needsAmphoraTest() bool {
	return time.Since(h.lastReady) > createSuccessTTL && !errors.Is(h.err, cloud.ErrQuota)
}

// addFailedID records a load balancer that has failed, and drops the IDs that no longer exist in the project.
func (h *History) addFailedID(id string, project []*tree.Balancer) {
	exists := func(id string) bool {
		return slices.ContainsFunc(project, func(b *tree.Balancer) bool { return b.ID == id })
	}
	h.failedIDs = append(lists.Filter(h.failedIDs, exists), id)
}

// forgetFailures clears the last failure. It is called when the Service is edited or needs no further attempt.
func (h *History) forgetFailures() {
	h.err, h.notCreated, h.addressRejections = nil, false, 0
}

// recordCandidateState records the progress of the new load balancer, a.candidate. It returns true the first time that
// it finds that load balancer ACTIVE.
func (h *History) recordCandidateState(a *Assessment) (started bool) {
	b := a.candidate
	if h.candidateID != b.ID {
		h.candidateID, h.candidateStartedAt, h.candidateChangedAt, h.completeSince = b.ID, time.Time{}, time.Now(), time.Time{}
	}
	// The start time is unknown if the attempt began before the controller restarted.
	if h.beganAt.IsZero() {
		h.beganAt, h.requested = time.Now(), a.replacement.requested
	}
	if h.updatedAt != b.UpdatedAt {
		h.updatedAt, h.candidateChangedAt = b.UpdatedAt, time.Now()
	}
	if h.hasNewMonitor(b) {
		h.completeSince = time.Time{}
	}
	h.monitorIDs = monitorIDs(b)
	switch complete := a.missingConfig == ""; {
	case complete && h.completeSince.IsZero():
		h.completeSince = time.Now()
	// The candidate lacks some configuration, so restart the wait for its first health checks. Stop restarting that wait
	// once the attempt is older than stalledAttemptTimeout, or frequent pod changes could delay the switch forever.
	case !complete && time.Since(h.beganAt) < stalledAttemptTimeout:
		h.completeSince = time.Time{}
	}
	if started = h.candidateStartedAt.IsZero() && b.Provisioning == tree.Active; started {
		h.candidateStartedAt = time.Now()
	}
	return started
}
