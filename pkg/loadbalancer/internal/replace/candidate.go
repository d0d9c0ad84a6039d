package replace

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/internal/observe"
	"underlay/pkg/loadbalancer/internal/repair"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
)

// A candidate is a new load balancer that will replace an old one. Each Service on the old load balancer adds its own
// listeners and pools to the candidate. The first Service in sharingServices decides when the candidate is ready.

// guestTimeout limits how long the replacement of a shared load balancer waits for the other Services to add their
// listeners to the new one. It counts from the last change to the new load balancer, and applies only if the old one
// has no clients.
const guestTimeout = 90 * time.Second

// selectCandidate sets a.candidate to the new load balancer, if one exists, and a.missingConfig to the configuration it lacks.
func (a *Assessment) selectCandidate() {
	rs, observed, history := a.replacement, a.observed, a.history
	restores := !observed.Health.Broken && !rs.requested
	usable := lists.Filter(observed.Assigned.Standby, func(b *tree.Balancer) bool {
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
		if i > 0 && !plan.Serves(service.Desired, service.Actual) {
			// This Service has no listener on the old load balancer, so it loses nothing if the candidate has none for it.
			continue
		}
		onSpare := a.observationOnCandidate(service)
		desired := onSpare.Desired
		if service != observed {
			desired.Balancer.Listeners = lists.Map(desired.Balancer.Listeners, withoutCertificateRefs)
		}
		if missing := plan.ReplacementLacks(desired, onSpare.Actual, rs.inEffect); missing != "" {
			a.missingConfig = missing + " for Service " + keyOf(service.Kube.Service)
			a.guestTimedOut = i > 0 && history.candidateID == best.ID && time.Since(history.candidateChangedAt) > guestTimeout
			return
		}
	}
}

// candidateCreated reports whether a replacement exists and has left PENDING_CREATE.
func (a *Assessment) candidateCreated() bool {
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
func (a *Assessment) observationOnCandidate(service *observe.Observation) *observe.Observation {
	desired := a.replacement.desired[slices.Index(a.replacement.services, service)]
	// Leave out the TLS listeners that are not running on the old load balancer; they are added after traffic has moved.
	// Their settings are untested, and if HAProxy rejected them now, the whole candidate would be discarded.
	desired.Balancer.Listeners = lists.Filter(desired.Balancer.Listeners, func(l tree.Listener) bool {
		return l.Protocol != tree.TerminatedHTTPS || a.replacement.inEffect.Listener(l.Key()) != nil
	})
	return service.WithBalancer(a.candidate).WithDesired(desired)
}

// hasCandidate reports whether a new load balancer is being prepared for this Service.
func (a *Assessment) hasCandidate() bool {
	return a.candidate != nil && slices.Contains(a.replacement.services, a.observed)
}

func (a *Assessment) replacementProgress() repair.ReplacementState {
	switch {
	case a.candidate == nil:
		return repair.Absent
	case a.missingConfig != "", a.timeUntilFirstHealthChecks() > 0, a.failingPort != nil:
		return repair.Preparing
	default:
		return repair.Ready
	}
}

// candidateFailureError returns the reason to give up on the new load balancer, or nil if it can still become ready.
func (a *Assessment) candidateFailureError() error {
	switch b := a.candidate; {
	case b.Provisioning == tree.PendingCreate:
		return nil
	case b.Provisioning == tree.Active && b.HasFailedParts():
		return errors.New("listeners, pools or members of the new load balancer went to ERROR")
	case a.missingConfig != "" && time.Since(a.history.candidateChangedAt) > stalledAttemptTimeout:
		return fmt.Errorf("the new load balancer is still missing %s", a.missingConfig)
	case a.failingPort != nil:
		return fmt.Errorf("all members of port %s fail the health check of the new load balancer", a.failingPort)
	default:
		return nil
	}
}

var errNotStarted = errors.New("the new load balancer went to ERROR")
