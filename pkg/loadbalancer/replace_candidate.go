package loadbalancer

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/internal/repair"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/retry"
	"underlay/pkg/loadbalancer/tree"
)

// A candidate is a new load balancer that will replace an old one. Each Service on the old load balancer adds its own
// listeners and pools to the candidate. The first Service in sharingServices decides when the candidate is ready.

// guestTimeout limits how long the replacement of a shared load balancer waits for the other Services to add their
// listeners to the new one. It counts from the last change to the new load balancer, and applies only if the old one
// has no clients.
const guestTimeout = 90 * time.Second

// selectCandidate sets a.candidate to the new load balancer, if one exists, and a.missing to the configuration it lacks.
func (a *repairAssessment) selectCandidate(observed *observation, history *replacementHistory) {
	rs := a.replacement
	restores := !observed.health.Broken && !rs.requested
	usable := lists.Filter(observed.assigned.Standby, func(b *tree.Balancer) bool {
		discarded := b.Provisioning == tree.Failed || b.Provisioning == tree.PendingDelete || slices.Contains(history.failedIDs, b.ID)
		rightAddress := !restores || b.HasVIP(rs.old.Origin().Restores)
		return !discarded && rightAddress && rs.isUsableReplacement(b)
	})
	if len(usable) == 0 {
		return
	}
	best := cmp.Or(lists.Find(usable, func(b *tree.Balancer) bool { return b.Provisioning != tree.PendingCreate }), usable[0])
	a.candidate = best
	if best.Provisioning != tree.Active || len(best.Unsettled()) > 0 {
		a.missingConfig = "changes that Octavia has not applied yet"
		return
	}
	for i, service := range rs.services {
		if i > 0 && !plan.Serves(service.desired, service.actual) {
			// This Service has no listener on the old load balancer, so it loses nothing if the candidate has none for it.
			continue
		}
		onSpare := a.observationOnCandidate(service)
		if service != observed {
			onSpare.desired.Balancer.Listeners = lists.Map(onSpare.desired.Balancer.Listeners, withoutCertificateRefs)
		}
		if missing := plan.ReplacementLacks(onSpare.desired, onSpare.actual, rs.inEffect); missing != "" {
			a.missingConfig = missing + " for Service " + keyOf(service.kube.Service)
			a.guestTimedOut = i > 0 && history.candidateID == best.ID && time.Since(history.candidateChangedAt) > guestTimeout
			return
		}
	}
}

// candidateCreated reports whether a replacement exists and has left PENDING_CREATE.
func (a *repairAssessment) candidateCreated() bool {
	return a.candidate != nil && a.candidate.Provisioning != tree.PendingCreate
}

// withoutCertificateRefs returns l without its certificates, so that a comparison ignores them. It is used for other
// Services' listeners: this reconcile does not know which of their certificates were rejected, so it cannot tell which
// ones those listeners should have.
func withoutCertificateRefs(l tree.Listener) tree.Listener {
	l.Settings.DefaultTLSContainerRef, l.Settings.SNIContainerRefs = nil, nil
	return l
}

// observationOnCandidate returns a copy of a Service's actual and desired state, for planning on the new load balancer.
func (a *repairAssessment) observationOnCandidate(service *observation) *observation {
	onSpare := service.withBalancer(a.candidate)
	onSpare.desired = a.replacement.desired[slices.Index(a.replacement.services, service)]
	// Leave out the TLS listeners that are not running on the old load balancer; they are added after traffic has moved.
	// Their settings are untested, and if HAProxy rejected them now, the whole candidate would be discarded.
	onSpare.desired.Balancer.Listeners = lists.Filter(onSpare.desired.Balancer.Listeners, func(l tree.Listener) bool {
		return l.Protocol != tree.TerminatedHTTPS || a.replacement.inEffect.Listener(l.Key()) != nil
	})
	return onSpare
}

// withBalancer returns a copy of observed for planning on b instead of the serving load balancer. Pass nil to plan for
// a load balancer that has yet to be created.
func (observed *observation) withBalancer(b *tree.Balancer) *observation {
	onSpare := *observed
	onSpare.children = retry.Parts{}
	onSpare.actual.Balancer, onSpare.actual.Former, onSpare.actual.NeverCreated = nil, nil, nil
	if b != nil {
		onSpare.actual.Balancer = new(*b)
		// Clear the name so that messages show the ID, because the old and the new load balancer can have the same name.
		onSpare.actual.Balancer.Name = ""
		onSpare.actual.Aliases = map[string][]string{b.ID: observed.actual.Aliases[observed.balancerID()]}
	}
	return &onSpare
}

// hasCandidate reports whether a new load balancer is being prepared for this Service.
func (observed *observation) hasCandidate() bool {
	return observed.repair.candidate != nil && slices.Contains(observed.repair.replacement.services, observed)
}

// addSecurityRulesForCandidate extends the desired security group, so that it allows traffic from both the old load
// balancer and its replacement.
func (observed *observation) addSecurityRulesForCandidate() {
	if !observed.hasCandidate() || observed.desired.SecurityGroup == nil {
		return
	}
	if next := observed.repair.observationOnCandidate(observed).desired.SecurityGroup; next != nil {
		both := *observed.desired.SecurityGroup
		both.Rules = slices.Compact(slices.SortedFunc(slices.Values(slices.Concat(both.Rules, next.Rules)), neutron.RuleMatch.Compare))
		observed.desired.SecurityGroup = &both
	}
}

func (a *repairAssessment) replacementProgress(history *replacementHistory) repair.ReplacementState {
	switch {
	case a.candidate == nil:
		return repair.Absent
	case a.missingConfig != "", a.timeUntilFirstHealthChecks(history) > 0, a.failingPort != nil:
		return repair.Preparing
	default:
		return repair.Ready
	}
}

// candidateFailureError returns the reason to give up on the new load balancer, or nil if it can still become ready.
func (a *repairAssessment) candidateFailureError(history *replacementHistory) error {
	switch b := a.candidate; {
	case b.Provisioning == tree.PendingCreate:
		return nil
	case b.Provisioning == tree.Active && b.HasFailedParts():
		return errors.New("listeners, pools or members of the new load balancer went to ERROR")
	case a.missingConfig != "" && time.Since(history.candidateChangedAt) > stalledAttemptTimeout:
		return fmt.Errorf("the new load balancer is still missing %s", a.missingConfig)
	case a.failingPort != nil:
		return fmt.Errorf("all members of port %s fail the health check of the new load balancer", a.failingPort)
	default:
		return nil
	}
}

var errNotStarted = errors.New("the new load balancer went to ERROR")
