package loadbalancer

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/internal/repair"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/retry"
	"underlay/pkg/loadbalancer/tree"
)

// A candidate is a new load balancer on standby. Each Service adds its own parts to it, and the first of the sharers
// decides when it is ready.

// guestWait is how long a replacement waits for the ports of a guest, if the old load balancer serves nobody.
const guestWait = 90 * time.Second

// findCandidate chooses among the load balancers on standby, and checks what the choice lacks.
func (a *assessment) findCandidate(observed *observation, history *buildHistory) {
	rs := a.replacement
	restores := !observed.health.Broken && !rs.requested
	usable := lists.Filter(observed.assigned.Standby, func(b *tree.Balancer) bool {
		discarded := b.Provisioning == tree.Failed || b.Provisioning == tree.PendingDelete || slices.Contains(history.rejected, b.ID)
		rightAddress := !restores || b.HasVIP(rs.old.Origin().Restores)
		return !discarded && rightAddress && rs.matches(b)
	})
	if len(usable) == 0 {
		return
	}
	best := cmp.Or(lists.Find(usable, func(b *tree.Balancer) bool { return b.Provisioning != tree.PendingCreate }), usable[0])
	a.candidate = best
	if best.Provisioning != tree.Active || len(best.Unsettled()) > 0 {
		a.lacks = "changes that Octavia has not applied yet"
		return
	}
	for i, one := range rs.sharers {
		if i > 0 && !plan.Serves(one.desired, one.actual) {
			continue // it can add its ports after the move
		}
		on := a.onCandidate(one)
		if one != observed {
			on.desired.Balancer.Listeners = lists.Map(on.desired.Balancer.Listeners, withAnyCertificate)
		}
		if what := plan.ReplacementLacks(on.desired, on.actual, rs.inEffect); what != "" {
			a.lacks = what + " for Service " + keyOf(one.kube.Service)
			a.guestIsLate = i > 0 && history.candidate == best.ID && time.Since(history.changed) > guestWait
			return
		}
	}
}

// hasStarted reports whether there is a candidate that Octavia has created.
func (a *assessment) hasStarted() bool {
	return a.candidate != nil && a.candidate.Provisioning != tree.PendingCreate
}

// withAnyCertificate is for the listener of another Service, whose own reconcile knows which certificates were refused.
func withAnyCertificate(l tree.Listener) tree.Listener {
	l.Settings.DefaultTLSContainerRef, l.Settings.SNIContainerRefs = nil, nil
	return l
}

// onCandidate returns the observation of one of the sharers as if the candidate served it.
func (a *assessment) onCandidate(one *observation) *observation {
	on := one.with(a.candidate)
	on.desired = a.replacement.desired[slices.Index(a.replacement.sharers, one)]
	// TLS settings that HAProxy refuses fail the whole candidate. A port that is not served yet can wait until after the move.
	on.desired.Balancer.Listeners = lists.Filter(on.desired.Balancer.Listeners, func(l tree.Listener) bool {
		return l.Protocol != tree.TerminatedHTTPS || a.replacement.inEffect.Listener(l.Key()) != nil
	})
	return on
}

// with returns an observation for the steps on a load balancer on standby, or on one to be created (nil).
func (observed *observation) with(b *tree.Balancer) *observation {
	on := *observed
	on.parts = retry.Parts{}
	on.actual.Balancer, on.actual.Former, on.actual.NeverCreated = nil, nil, nil
	if b != nil {
		on.actual.Balancer = new(*b)
		on.actual.Balancer.Name = "" // steps name it by its ID
		on.actual.Aliases = map[string][]string{b.ID: observed.actual.Aliases[observed.balancerID()]}
	}
	return &on
}

// hasCandidate reports whether the Service is to have its parts on a candidate.
func (observed *observation) hasCandidate() bool {
	return observed.repair.candidate != nil && slices.Contains(observed.repair.replacement.sharers, observed)
}

// keepRulesOfCandidate lets the managed security group allow both load balancers.
func (observed *observation) keepRulesOfCandidate() {
	if !observed.hasCandidate() || observed.desired.SecurityGroup == nil {
		return
	}
	if next := observed.repair.onCandidate(observed).desired.SecurityGroup; next != nil {
		both := *observed.desired.SecurityGroup
		both.Rules = slices.Compact(slices.SortedFunc(slices.Values(slices.Concat(both.Rules, next.Rules)), tree.RuleMatch.Compare))
		observed.desired.SecurityGroup = &both
	}
}

// progress returns how far the candidate is.
func (a *assessment) progress(history *buildHistory) repair.Progress {
	switch {
	case a.candidate == nil:
		return repair.Absent
	case a.lacks != "", a.warmUpLeft(history) > 0, a.failingPort != nil:
		return repair.Building
	default:
		return repair.Ready
	}
}

// defect returns why the candidate is not going to be ready, or nil.
func (a *assessment) defect(history *buildHistory) error {
	switch b := a.candidate; {
	case b.Provisioning == tree.PendingCreate:
		return nil
	case b.Provisioning == tree.Active && b.HasFailedParts():
		return errors.New("listeners, pools or members of the new load balancer went to ERROR")
	case a.lacks != "" && time.Since(history.changed) > stalledAfter:
		return fmt.Errorf("the new load balancer is still missing %s", a.lacks)
	case a.failingPort != nil:
		return fmt.Errorf("all members of port %s fail the health check of the new load balancer", a.failingPort)
	default:
		return nil
	}
}

var errNotStarted = errors.New("the new load balancer went to ERROR")
