package loadbalancer

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/internal/repair"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/retry"
	"underlay/pkg/loadbalancer/tree"
)

// A candidate is a new load balancer on standby. Each Service adds its own parts to it, and the first of the sharers
// decides when it is ready.

const (
	// heartbeatPeriod is how long an amphora may take to report its health checks.
	heartbeatPeriod = 10 * time.Second
	// maxWarmUp limits the wait for the first health checks.
	maxWarmUp = 2 * time.Minute
)

// findCandidate chooses among the load balancers on standby, and checks what the choice lacks.
func (a *assessment) findCandidate(seen *observation, history *buildHistory) {
	bp := a.blueprint
	restores := !seen.health.Broken && !bp.requested
	usable := lists.Filter(seen.grant.Standby, func(b *tree.Balancer) bool {
		discarded := b.Provisioning == tree.Failed || b.Provisioning == tree.PendingDelete || slices.Contains(history.rejected, b.ID)
		rightAddress := !restores || b.HasVIP(bp.old.Origin().Restores)
		return !discarded && rightAddress && bp.matches(b)
	})
	if len(usable) == 0 {
		return
	}
	best := cmp.Or(lists.Find(usable, func(b *tree.Balancer) bool { return b.Provisioning != tree.PendingCreate }), usable[0])
	a.candidate = best
	if best.Provisioning != tree.Active || len(best.Unsettled()) > 0 {
		a.lacks = "changes that Octavia has not finished"
		return
	}
	for _, one := range bp.sharers {
		on := a.onCandidate(one)
		if one != seen {
			on.desired.Balancer.Listeners = lists.Map(on.desired.Balancer.Listeners, withAnyCertificate)
		}
		if what := plan.ReplacementLacks(on.desired, on.actual, bp.inEffect); what != "" {
			a.lacks = what + " for Service " + keyOf(one.query.Service)
		}
	}
}

// withAnyCertificate is for the listener of another Service, whose own reconcile knows which certificates were refused.
func withAnyCertificate(l tree.Listener) tree.Listener {
	l.Settings.DefaultTLSContainerRef, l.Settings.SNIContainerRefs = nil, nil
	return l
}

// onCandidate returns the observation of one of the sharers as if the candidate served it.
func (a *assessment) onCandidate(one *observation) *observation {
	on := one.with(a.candidate)
	on.desired = a.blueprint.desired[slices.Index(a.blueprint.sharers, one)]
	// TLS settings that HAProxy refuses fail the whole candidate. A port that is not served yet can wait until after the move.
	on.desired.Balancer.Listeners = lists.Filter(on.desired.Balancer.Listeners, func(l tree.Listener) bool {
		return l.Protocol != tree.TerminatedHTTPS || a.blueprint.inEffect.Listener(l.Key()) != nil
	})
	return on
}

// with returns an observation for the steps on a load balancer on standby, or on one to be created (nil).
func (seen *observation) with(b *tree.Balancer) *observation {
	on := *seen
	on.parts = retry.Parts{}
	on.actual.Balancer, on.actual.Former, on.actual.NeverCreated = nil, nil, nil
	if b != nil {
		on.actual.Balancer = new(*b)
		on.actual.Balancer.Name = "" // steps name it by its ID
		on.actual.Aliases = map[string][]string{b.ID: seen.actual.Aliases[seen.balancerID()]}
	}
	return &on
}

// hasCandidate reports whether the Service is to have its parts on a candidate.
func (seen *observation) hasCandidate() bool {
	return seen.repair.candidate != nil && slices.Contains(seen.repair.blueprint.sharers, seen)
}

// keepRulesOfCandidate lets the managed security group allow both load balancers.
func (seen *observation) keepRulesOfCandidate() {
	if !seen.hasCandidate() || seen.desired.SecurityGroup == nil {
		return
	}
	if next := seen.repair.onCandidate(seen).desired.SecurityGroup; next != nil {
		both := *seen.desired.SecurityGroup
		both.Rules = slices.Compact(slices.SortedFunc(slices.Values(slices.Concat(both.Rules, next.Rules)), tree.RuleMatch.Compare))
		seen.desired.SecurityGroup = &both
	}
}

// progress returns how far the candidate is.
func (a *assessment) progress(history *buildHistory) repair.Progress {
	switch {
	case a.candidate == nil:
		return repair.Absent
	case a.lacks != "", a.warmUpLeft(history) > 0, a.failsHealthChecks():
		return repair.Building
	default:
		return repair.Ready
	}
}

// warmUpLeft returns how long the health monitors of the candidate still need. A new load balancer counts all members as
// healthy, so one that still serves keeps the traffic until the first checks have run.
func (a *assessment) warmUpLeft(history *buildHistory) (left time.Duration) {
	if a.evidence.State != repair.Healthy && a.evidence.Traffic != repair.Flowing {
		return 0
	}
	for _, pool := range a.candidate.AllPools() {
		if m := pool.Monitor; m != nil {
			seconds := ptr.Deref(m.Delay, 0)*ptr.Deref(m.MaxRetriesDown, 0) + ptr.Deref(m.Timeout, 0)
			left = max(left, min(time.Duration(seconds)*time.Second+heartbeatPeriod, maxWarmUp))
		}
	}
	if history.candidate == a.candidate.ID && !history.completeSince.IsZero() {
		left -= time.Since(history.completeSince)
	}
	return left
}

// failsHealthChecks reports whether a pool of the candidate has no healthy member, unlike the working load balancer.
func (a *assessment) failsHealthChecks() bool {
	return a.evidence.State == repair.Healthy && a.candidate.Operating == tree.Unhealthy && a.blueprint.old.Operating != tree.Unhealthy
}

// defect returns why the candidate is not going to be ready, or nil.
func (a *assessment) defect(history *buildHistory) error {
	switch b := a.candidate; {
	case b.Provisioning == tree.PendingCreate:
		return nil
	case b.Provisioning == tree.Active && b.HasFailedParts():
		return errors.New("parts of the new load balancer went to ERROR")
	case a.lacks != "" && time.Since(history.changed) > stalledAfter:
		return fmt.Errorf("the new load balancer still lacks %s", a.lacks)
	case a.lacks == "" && a.warmUpLeft(history) <= 0 && a.failsHealthChecks():
		return errors.New("all members of a pool fail the health check of the new load balancer")
	default:
		return nil
	}
}

var errNotStarted = errors.New("the new load balancer went to ERROR")
