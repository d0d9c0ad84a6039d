// Package retry decides when something that failed for a Service is tried again. What it remembers only delays: a
// process that has forgotten it tries once more, and comes to the same result.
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

// Schedule is the time from a first failure to the next attempt, which doubles up to Limit. With the zero value the
// next reconcile tries again.
type Schedule struct{ First, Limit time.Duration }

// The schedules, by the cause of the failure.
var (
	// Invalid is for requests that the cloud refuses as they are. The cause may lie in the cloud, and end.
	Invalid = Schedule{time.Minute, 30 * time.Minute}
	// Lacking is for a missing right, a full quota, and a change that has no effect.
	Lacking = Schedule{15 * time.Second, 5 * time.Minute}
	// Harmful is for requests that have put a load balancer's parts into ERROR.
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

// Memory has the failures of one Service. The zero value has none. It is not safe for concurrent use.
type Memory struct {
	holds  map[string]*hold
	parts  partWatch
	resets map[tree.Key]resets
	// repair has the attempts to repair the load balancer; failedSince is when it was first seen in ERROR.
	repair      backoff.Entry
	failedSince time.Time
}

// hold keeps one request back.
type hold struct {
	backoff.Entry
	// current: it failed in this reconcile, which does not try it again. asked: this reconcile has wanted it.
	current, asked bool
}

// Key identifies the request of a step, whatever it says for people and whichever members a new load balancer gets.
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
	text, _ := json.Marshal(s) // steps are plain values
	return fmt.Sprintf("%T %x", s, sha256.Sum256(text))
}

// Hold records a failure, and keeps the request back as the schedule says.
func (m *Memory) Hold(key string, err error, schedule Schedule) {
	if m.holds == nil {
		m.holds = map[string]*hold{}
	}
	if m.holds[key] == nil {
		m.holds[key] = &hold{}
	}
	h := m.holds[key]
	h.current, h.asked = true, true
	h.Fail(err, backoff.Delay(schedule.First, schedule.Limit, h.Count))
}

// Held returns the error of a request that is not to be sent now.
func (m *Memory) Held(key string) error {
	h := m.holds[key]
	if h == nil {
		return nil
	}
	if h.asked = true; h.current || h.Wait() > 0 {
		return h.Err
	}
	return nil
}

// StepHeld is Held for a step.
func (m *Memory) StepHeld(s step.Step) error {
	if len(m.holds) == 0 {
		return nil
	}
	return m.Held(Key(s))
}

// Failures returns how often a request has failed, and its last error.
func (m *Memory) Failures(key string) (int, error) {
	if h := m.holds[key]; h != nil {
		return h.Count, h.Err
	}
	return 0, nil
}

// Release lets the requests be sent again whose error matches.
func (m *Memory) Release(matches func(error) bool) {
	maps.DeleteFunc(m.holds, func(_ string, h *hold) bool { return matches(h.Err) })
}

// End ends a reconcile, and returns the time until the first held request is due; 0 if there is none. If the reconcile
// got as far as a plan, the requests that it did not want are forgotten.
func (m *Memory) End(planned bool) (next time.Duration) {
	for key, h := range m.holds {
		if planned && !h.asked {
			delete(m.holds, key)
		} else if wait := h.Wait(); wait > 0 && (next == 0 || wait < next) {
			next = wait
		}
		h.current, h.asked = false, false
	}
	return next
}
