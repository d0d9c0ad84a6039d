// Package retry decides when a failed operation for a Service is retried. Its state is in memory and only delays retries,
// so losing it in a restart costs one extra attempt and does not change the result.
package retry

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"time"

	"underlay/internal/backoff"
	"underlay/internal/cloud"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
)

// Schedule is an exponential backoff that starts at First and doubles up to Limit. The zero value means no delay: the
// request is retried in the next reconcile.
type Schedule struct{ First, Limit time.Duration }

// The schedules, by the cause of the failure.
var (
	// Invalid is for requests that the cloud rejects as invalid. They are still retried, because the cause may be a
	// temporary condition in the cloud.
	Invalid = Schedule{time.Minute, 30 * time.Minute}
	// Lacking is for a missing permission, an exceeded quota, an internal error of the provider driver, or an update
	// that had no effect or only a partial one.
	Lacking = Schedule{15 * time.Second, 5 * time.Minute}
	// Harmful is for requests that have put a load balancer's child resources into ERROR.
	Harmful = Schedule{5 * time.Minute, 6 * time.Hour}
)

// ScheduleOf returns the schedule for an error of the cloud.
func ScheduleOf(err error) Schedule {
	switch {
	case errors.Is(err, cloud.ErrQuota), errors.Is(err, cloudapi.ErrProvider), errors.Is(err, plan.ErrPartial), cloud.Forbidden(err):
		return Lacking
	case errors.Is(err, cloud.ErrInvalid), errors.Is(err, cloud.ErrUnsupported):
		return Invalid
	default:
		return Schedule{}
	}
}

// Memory records the failed requests of one Service and their backoff. The zero value is ready to use. It is not safe for
// concurrent use.
type Memory struct {
	backoffs       map[string]*requestBackoff
	childResources childResourceWatch
	resets         map[tree.Key]tlsResets
}

type requestBackoff struct {
	backoff.Entry
	// failedThisReconcile prevents a retry within the same reconcile.
	// neededThisReconcile is true if this reconcile has sent the request or checked its backoff. If it stays false,
	// Memory.End drops the backoff as obsolete.
	failedThisReconcile, neededThisReconcile bool
}

// Key returns the key under which the backoff of a planned API call is recorded. The key is a hash of the step, so a
// changed request starts without backoff. The hash omits fields whose changes must not reset the backoff: messages for
// users, and the listeners of a new load balancer.
func Key(s step.Step) string {
	switch same := s.(type) {
	case plan.CreateLoadBalancer:
		same.Why, same.Desired.Listeners = "", nil
		s = same
	case plan.SetMembers:
		s = plan.SetMembers{Pool: same.Pool, Members: same.Members}
	case plan.SetPortGroups:
		s = plan.SetPortGroups{PortID: same.PortID, Add: same.Add, Remove: same.Remove}
	}
	// Steps are plain values, so marshaling cannot fail.
	text, _ := json.Marshal(s)
	return fmt.Sprintf("%T %x", s, sha256.Sum256(text))
}

// Hold records that the request with this key has failed, and starts or extends its backoff according to the schedule.
func (m *Memory) Hold(key string, err error, schedule Schedule) {
	if m.backoffs == nil {
		m.backoffs = map[string]*requestBackoff{}
	}
	if m.backoffs[key] == nil {
		m.backoffs[key] = &requestBackoff{}
	}
	h := m.backoffs[key]
	h.failedThisReconcile, h.neededThisReconcile = true, true
	h.Fail(err, backoff.Delay(schedule.First, schedule.Limit, h.Count))
}

// Held returns the last error of a request that is still backing off, or nil if the request can be sent.
func (m *Memory) Held(key string) error {
	h := m.backoffs[key]
	if h == nil {
		return nil
	}
	if h.neededThisReconcile = true; h.failedThisReconcile || h.Wait() > 0 {
		return h.Err
	}
	return nil
}

// StepHeld returns the last error of a planned API call that is still backing off, or nil if it can be sent.
func (m *Memory) StepHeld(s step.Step) error {
	if len(m.backoffs) == 0 {
		return nil
	}
	return m.Held(Key(s))
}

// Failures returns how often a request has failed, and its last error.
func (m *Memory) Failures(key string) (int, error) {
	if h := m.backoffs[key]; h != nil {
		return h.Count, h.Err
	}
	return 0, nil
}

// Release calls matches with the last error of each request, and clears the request's backoff if it returns true.
func (m *Memory) Release(matches func(error) bool) {
	maps.DeleteFunc(m.backoffs, func(_ string, h *requestBackoff) bool { return matches(h.Err) })
}

// End finishes a reconcile, and returns the time until the earliest backoff expires, or 0. Set planned if the reconcile
// got as far as planning its API calls; End then forgets the requests that are no longer needed.
func (m *Memory) End(planned bool) (next time.Duration) {
	for key, h := range m.backoffs {
		if planned && !h.neededThisReconcile {
			delete(m.backoffs, key)
		} else if wait := h.Wait(); wait > 0 && (next == 0 || wait < next) {
			next = wait
		}
		h.failedThisReconcile, h.neededThisReconcile = false, false
	}
	return next
}
