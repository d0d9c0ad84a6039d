// Package health remembers what Octavia does not report about a load balancer: whether its amphora accepts changes,
// which configuration is in effect, and whether it has traffic. The Services that share a load balancer share that
// knowledge. A process that has lost it observes again before it acts.
package health

import (
	"maps"
	"slices"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/pkg/loadbalancer/tree"
)

const (
	// SlowWrite is the duration from which a failed write means that Octavia cannot reach the amphora. An amphora
	// refuses a configuration within seconds, and by default Octavia tries to connect for ten minutes.
	SlowWrite = time.Minute
	// maxPause limits the pause after a failed write, which is twice as long as that write has locked the load balancer.
	maxPause = time.Hour
	// probePause is the pause after a probe that has failed quickly.
	probePause = 5 * time.Minute
	// failoverPeriod is the least time between two failovers of a load balancer.
	failoverPeriod = 30 * time.Minute
)

// Status is the health of one load balancer.
type Status struct {
	// Broken: it was in ERROR or unresponsive when Octavia last finished an operation.
	Broken bool
	// Unresponsive: it was ACTIVE then, but its amphora accepted no change.
	Unresponsive bool
	// Paused: it is unresponsive, and is not to be written now. An administrator can fail it over meanwhile.
	Paused bool
	// CanFailOver is false after a denied or a recent failover.
	CanFailOver bool
	// InEffect is the load balancer when all its parts were last ACTIVE, or else when it was first seen. Octavia also
	// shows the values of a change that has failed.
	InEffect *tree.Balancer
}

// Tracker has the health of all load balancers. The zero value is ready to use, and safe for concurrent use.
type Tracker struct {
	mu      sync.Mutex
	entries map[string]*entry
	// failoverDenied are the providers whose load balancers the credentials may not fail over.
	failoverDenied []string
}

type entry struct {
	inError, partsFailed, unresponsive bool
	inEffect                           *tree.Balancer
	traffic                            trafficWatch
	// The load balancer is known to have been PENDING from lockedFrom to lockedUntil; both are zero if it is not.
	lockedFrom, lockedUntil time.Time
	pausedUntil, failedOver time.Time
}

func (t *Tracker) update(id string, change func(*entry)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.entries == nil {
		t.entries = map[string]*entry{}
	}
	if t.entries[id] == nil {
		t.entries[id] = &entry{}
	}
	change(t.entries[id])
}

// Observe takes a load balancer with its parts (nil: none), and returns its health.
func (t *Tracker) Observe(b *tree.Balancer) (s Status) {
	if b == nil || b.Provisioning == tree.PendingCreate || b.Provisioning == tree.PendingDelete {
		return Status{InEffect: b}
	}
	t.update(b.ID, func(e *entry) {
		e.observe(b)
		s = Status{
			Broken: e.inError || e.unresponsive, Unresponsive: e.unresponsive, InEffect: e.inEffect,
			Paused:      e.unresponsive && time.Now().Before(e.pausedUntil),
			CanFailOver: !slices.Contains(t.failoverDenied, b.Provider) && time.Since(e.failedOver) >= failoverPeriod,
		}
	})
	if s.InEffect == nil {
		s.InEffect = b
	}
	return s
}

func (e *entry) observe(b *tree.Balancer) {
	if b.Provisioning.Pending() {
		e.noteLocked(time.Now())
		retryHangs := e.partsFailed && e.lockedUntil.Sub(e.lockedFrom) >= 2*SlowWrite
		e.unresponsive = e.unresponsive || retryHangs
		return
	}
	locked := e.lockedUntil.Sub(e.lockedFrom)
	e.lockedFrom, e.lockedUntil = time.Time{}, time.Time{}
	e.inError = b.Provisioning == tree.Failed
	e.partsFailed = !e.inError && b.Provider != tree.OVN && b.HasFailedParts()
	switch {
	case !e.partsFailed:
		e.unresponsive = false
	case locked >= SlowWrite:
		e.unresponsive = true
		e.pausedUntil = time.Now().Add(min(2*locked, maxPause))
	}
	if settled := !e.inError && len(b.Unsettled()) == 0; settled || e.inEffect == nil {
		e.inEffect, e.traffic = b, trafficWatch{}
	}
}

func (e *entry) noteLocked(since time.Time) {
	if e.lockedFrom.IsZero() {
		e.lockedFrom = since
	}
	e.lockedUntil = time.Now()
}

// Waited notes that a write has locked a load balancer for this long, until now.
func (t *Tracker) Waited(id string, d time.Duration) {
	t.update(id, func(e *entry) { e.noteLocked(time.Now().Add(-d)) })
}

// Resume notes that a load balancer has a replacement. If an earlier process has begun that, parts in ERROR need no further
// write to show that it is unresponsive.
func (t *Tracker) Resume(b *tree.Balancer) {
	t.update(b.ID, func(e *entry) { e.unresponsive = e.unresponsive || e.inEffect == nil && b.HasFailedParts() })
}

// Probed notes whether a write that changes nothing has failed.
func (t *Tracker) Probed(id string, failed bool) {
	t.update(id, func(e *entry) {
		if e.unresponsive = failed; failed && time.Now().After(e.pausedUntil) {
			e.pausedUntil = time.Now().Add(probePause)
		}
	})
}

// FailedOver notes a request for a failover, and whether the cloud has denied it.
func (t *Tracker) FailedOver(b *tree.Balancer, denied bool) {
	t.update(b.ID, func(e *entry) {
		e.failedOver = time.Now()
		if denied && !slices.Contains(t.failoverDenied, b.Provider) {
			t.failoverDenied = append(t.failoverDenied, b.Provider)
		}
	})
}

// Retain forgets all other load balancers.
func (t *Tracker) Retain(existing []*tree.Balancer) {
	ids := sets.New[string]()
	for _, b := range existing {
		ids.Insert(b.ID)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.entries, func(id string, _ *entry) bool { return !ids.Has(id) })
}
