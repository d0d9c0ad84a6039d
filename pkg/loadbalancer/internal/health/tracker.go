// Package health tracks facts about a load balancer that Octavia does not report: whether its amphora accepts changes,
// which configuration is in effect, and whether it has traffic. The facts are kept in memory per load balancer, not per
// Service. After a restart, the controller collects them again before it acts.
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
	// UnreachableThreshold separates the two causes of a failed update. If the update took at least this long, Octavia
	// could not reach the amphora: by default it tries to connect for ten minutes. If the update failed sooner, the
	// amphora rejected the configuration, which takes only seconds.
	UnreachableThreshold = time.Minute
	// maxPause limits how long writes to a load balancer are suspended after Octavia could not reach its amphora.
	maxPause = time.Hour
	// probePause is how long writes are suspended after a no-op update, sent to test the amphora, has failed.
	probePause = 5 * time.Minute
	// failoverPeriod is the minimum time between two failovers of a load balancer.
	failoverPeriod = 30 * time.Minute
)

// Status is the health of one load balancer.
type Status struct {
	// Broken is true if the load balancer is in ERROR or Unresponsive. It stays true while an operation is PENDING.
	Broken bool
	// Unresponsive is true if the load balancer is not in ERROR itself, but its amphora does not accept changes.
	Unresponsive bool
	// Paused is true while the controller suspends writes to an unresponsive load balancer. Each write would keep the
	// load balancer PENDING for minutes, during which an administrator could not fail it over.
	Paused bool
	// CanFailOver is false if the cloud has denied a failover for this provider, or if one was requested recently.
	CanFailOver bool
	// InEffect is the configuration that the amphora is assumed to run: the last observed state in which nothing was
	// PENDING or in ERROR, or else the first state observed. Octavia's API does not show the running configuration,
	// because it also returns the values of a failed update.
	InEffect *tree.Balancer
}

// Tracker tracks the health of all load balancers. The zero value is ready to use, and safe for concurrent use.
type Tracker struct {
	mu      sync.Mutex
	entries map[string]*balancerState
	// failoverDenied lists the Octavia providers for which a failover request was forbidden.
	failoverDenied []string
}

// balancerState is what the Tracker remembers about one load balancer.
type balancerState struct {
	inError, childResourcesFailed, unresponsive bool
	inEffect                                    *tree.Balancer
	traffic                                     trafficWatch
	// pendingFrom is when the current PENDING state is known to have begun, and pendingUntil is when it was last
	// observed. Both are zero if the load balancer is not PENDING.
	pendingFrom, pendingUntil time.Time
	pausedUntil, lastFailover time.Time
}

func (t *Tracker) updateState(id string, change func(*balancerState)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.entries == nil {
		t.entries = map[string]*balancerState{}
	}
	if t.entries[id] == nil {
		t.entries[id] = &balancerState{}
	}
	change(t.entries[id])
}

// Observe records the current state of a load balancer and its child resources, and returns its health. b can be nil.
func (t *Tracker) Observe(b *tree.Balancer) (s Status) {
	if b == nil || b.Provisioning == tree.PendingCreate || b.Provisioning == tree.PendingDelete {
		return Status{InEffect: b}
	}
	t.updateState(b.ID, func(e *balancerState) {
		e.updateFrom(b)
		s = Status{
			Broken: e.inError || e.unresponsive, Unresponsive: e.unresponsive, InEffect: e.inEffect,
			Paused:      e.unresponsive && time.Now().Before(e.pausedUntil),
			CanFailOver: !slices.Contains(t.failoverDenied, b.Provider) && time.Since(e.lastFailover) >= failoverPeriod,
		}
	})
	if s.InEffect == nil {
		s.InEffect = b
	}
	return s
}

// updateFrom updates the state from an observation of b. It marks the amphora as unresponsive in two cases:
//   - An update took at least UnreachableThreshold, and left child resources in ERROR.
//   - Child resources were already in ERROR, and another update has been PENDING for twice UnreachableThreshold.
func (e *balancerState) updateFrom(b *tree.Balancer) {
	if b.Provisioning.Pending() {
		e.markPending(time.Now())
		retryHangs := e.childResourcesFailed && e.pendingUntil.Sub(e.pendingFrom) >= 2*UnreachableThreshold
		e.unresponsive = e.unresponsive || retryHangs
		return
	}
	pendingFor := e.pendingUntil.Sub(e.pendingFrom)
	e.pendingFrom, e.pendingUntil = time.Time{}, time.Time{}
	e.inError = b.Provisioning == tree.Failed
	e.childResourcesFailed = !e.inError && b.Provider != tree.OVN && b.HasFailedParts()
	switch {
	case !e.childResourcesFailed:
		e.unresponsive = false
	case pendingFor >= UnreachableThreshold:
		e.unresponsive = true
		e.pausedUntil = time.Now().Add(min(2*pendingFor, maxPause))
	}
	if settled := !e.inError && len(b.Unsettled()) == 0; settled || e.inEffect == nil {
		e.inEffect, e.traffic = b, trafficWatch{}
	}
}

func (e *balancerState) markPending(since time.Time) {
	if e.pendingFrom.IsZero() {
		e.pendingFrom = since
	}
	e.pendingUntil = time.Now()
}

// RecordPending records that the load balancer has been PENDING for d.
func (t *Tracker) RecordPending(id string, d time.Duration) {
	t.updateState(id, func(e *balancerState) { e.markPending(time.Now().Add(-d)) })
}

// RestoreUnresponsive marks b as unresponsive again after a controller restart, without testing the amphora. It does so
// only if b has child resources in ERROR and has not been observed since the restart. Call it before Observe if a
// replacement for b already exists.
func (t *Tracker) RestoreUnresponsive(b *tree.Balancer) {
	t.updateState(b.ID, func(e *balancerState) { e.unresponsive = e.unresponsive || e.inEffect == nil && b.HasFailedParts() })
}

// RecordProbe records the result of a probe, which is a no-op update that tests whether the amphora responds.
func (t *Tracker) RecordProbe(id string, failed bool) {
	t.updateState(id, func(e *balancerState) {
		if e.unresponsive = failed; failed && time.Now().After(e.pausedUntil) {
			e.pausedUntil = time.Now().Add(probePause)
		}
	})
}

// RecordFailover records that a failover was requested, and whether the cloud denied it.
func (t *Tracker) RecordFailover(b *tree.Balancer, denied bool) {
	t.updateState(b.ID, func(e *balancerState) {
		e.lastFailover = time.Now()
		if denied && !slices.Contains(t.failoverDenied, b.Provider) {
			t.failoverDenied = append(t.failoverDenied, b.Provider)
		}
	})
}

// Prune drops the state of all load balancers that are not in existing.
func (t *Tracker) Prune(existing []*tree.Balancer) {
	ids := sets.New[string]()
	for _, b := range existing {
		ids.Insert(b.ID)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.entries, func(id string, _ *balancerState) bool { return !ids.Has(id) })
}
