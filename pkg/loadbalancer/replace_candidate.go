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

// A candidate is a replacement load balancer that has not taken over yet. Each Service that shares the old load balancer
// adds its own child resources to the candidate. The leader (see sharingServices) decides when it is ready.

// guestTimeout is how long a replacement waits for a guest Service to add its ports, if the old load balancer has no
// clients.
const guestTimeout = 90 * time.Second

// findCandidate selects the standby load balancer that is to take over, and records which configuration it is missing.
func (a *assessment) findCandidate(observed *observation, history *replacementHistory) {
	rs := a.replacement
	restores := !observed.health.Broken && !rs.requested
	usable := lists.Filter(observed.assigned.Standby, func(b *tree.Balancer) bool {
		discarded := b.Provisioning == tree.Failed || b.Provisioning == tree.PendingDelete || slices.Contains(history.failedIDs, b.ID)
		rightAddress := !restores || b.HasVIP(rs.old.Origin().Restores)
		return !discarded && rightAddress && rs.matches(b)
	})
	if len(usable) == 0 {
		return
	}
	best := cmp.Or(lists.Find(usable, func(b *tree.Balancer) bool { return b.Provisioning != tree.PendingCreate }), usable[0])
	a.candidate = best
	if best.Provisioning != tree.Active || len(best.Unsettled()) > 0 {
		a.missing = "changes that Octavia has not applied yet"
		return
	}
	for i, service := range rs.services {
		if i > 0 && !plan.Serves(service.desired, service.actual) {
			// The old load balancer does not serve this guest Service either, so it can add its ports after the takeover.
			continue
		}
		onStandby := a.observationOnCandidate(service)
		if service != observed {
			onStandby.desired.Balancer.Listeners = lists.Map(onStandby.desired.Balancer.Listeners, withAnyCertificate)
		}
		if missing := plan.ReplacementLacks(onStandby.desired, onStandby.actual, rs.inEffect); missing != "" {
			a.missing = missing + " for Service " + keyOf(service.kube.Service)
			a.guestTimedOut = i > 0 && history.candidate == best.ID && time.Since(history.changed) > guestTimeout
			return
		}
	}
}

// candidateCreated reports whether a replacement exists and has left PENDING_CREATE.
func (a *assessment) candidateCreated() bool {
	return a.candidate != nil && a.candidate.Provisioning != tree.PendingCreate
}

// withAnyCertificate clears the listener's certificate references, so that a comparison ignores them. It is used for the
// listeners of other Services, because only their own reconciles know which certificates were rejected.
func withAnyCertificate(l tree.Listener) tree.Listener {
	l.Settings.DefaultTLSContainerRef, l.Settings.SNIContainerRefs = nil, nil
	return l
}

// observationOnCandidate returns a copy of a Service's observation whose actual and desired states refer to the
// replacement instead of the old load balancer.
func (a *assessment) observationOnCandidate(service *observation) *observation {
	onStandby := service.withBalancer(a.candidate)
	onStandby.desired = a.replacement.desired[slices.Index(a.replacement.services, service)]
	// If HAProxy rejects TLS settings, the whole replacement fails. So TLS ports that the old load balancer does not
	// serve yet are added only after the takeover.
	onStandby.desired.Balancer.Listeners = lists.Filter(onStandby.desired.Balancer.Listeners, func(l tree.Listener) bool {
		return l.Protocol != tree.TerminatedHTTPS || a.replacement.inEffect.Listener(l.Key()) != nil
	})
	return onStandby
}

// withBalancer returns a copy of the observation in which the standby b is the actual load balancer. b is nil if the
// standby has yet to be created.
func (observed *observation) withBalancer(b *tree.Balancer) *observation {
	onStandby := *observed
	onStandby.children = retry.Parts{}
	onStandby.actual.Balancer, onStandby.actual.Former, onStandby.actual.NeverCreated = nil, nil, nil
	if b != nil {
		onStandby.actual.Balancer = new(*b)
		// Without a name, step descriptions use the ID, which distinguishes the standby from the serving load balancer.
		onStandby.actual.Balancer.Name = ""
		onStandby.actual.Aliases = map[string][]string{b.ID: observed.actual.Aliases[observed.balancerID()]}
	}
	return &onStandby
}

// hasCandidate reports whether there is a replacement to which this Service has to add its child resources.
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
		both.Rules = slices.Compact(slices.SortedFunc(slices.Values(slices.Concat(both.Rules, next.Rules)), tree.RuleMatch.Compare))
		observed.desired.SecurityGroup = &both
	}
}

// progress returns whether the replacement is absent, still being prepared, or ready to take over.
func (a *assessment) progress(history *replacementHistory) repair.Progress {
	switch {
	case a.candidate == nil:
		return repair.Absent
	case a.missing != "", a.warmUpLeft(history) > 0, a.failingPort != nil:
		return repair.Preparing
	default:
		return repair.Ready
	}
}

// candidateFailure returns an error if the replacement has failed and will not become ready.
func (a *assessment) candidateFailure(history *replacementHistory) error {
	switch b := a.candidate; {
	case b.Provisioning == tree.PendingCreate:
		return nil
	case b.Provisioning == tree.Active && b.HasFailedParts():
		return errors.New("listeners, pools or members of the new load balancer went to ERROR")
	case a.missing != "" && time.Since(history.changed) > stalledAfter:
		return fmt.Errorf("the new load balancer is still missing %s", a.missing)
	case a.failingPort != nil:
		return fmt.Errorf("all members of port %s fail the health check of the new load balancer", a.failingPort)
	default:
		return nil
	}
}

var errNotStarted = errors.New("the new load balancer went to ERROR")
