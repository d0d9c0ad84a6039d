package replace

import (
	"context"
	"slices"
	"time"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/internal/repair"
	"underlay/pkg/loadbalancer/tree"
)

// Progress is the state of an attempt to create a replacement.
type Progress struct {
	// Failed is true if the attempt has just been found to have failed. The Assessment is then outdated.
	Failed bool
	// RecheckAfter is when the Service must be reconciled again, if it is positive.
	RecheckAfter time.Duration
}

// childResourcePollInterval is the minimum time between checks of a new load balancer's unfinished child resources.
const childResourcePollInterval = 3 * time.Second

// RecordProgress checks the new load balancer of a replacement, and records its progress or failure in the Service's
// History and in the limiter.
func (p *Replacer) RecordProgress(ctx context.Context, a *Assessment) (progress Progress) {
	observed, history := a.observed, a.history
	for _, b := range observed.Assigned.Standby {
		p.requeueWhenNotPending(ctx, keyOf(observed.Kube.Service), b)
	}
	if a.Reason == repair.NothingToDo && a.assessErr == nil && !observed.AwaitsBalancerCreation() {
		history.forgetFailures()
	}
	if b := observed.Actual.Balancer; b != nil && b.Provisioning == tree.Active && slices.Contains(history.failedIDs, b.Origin().Replaces) {
		// b is ACTIVE and has replaced a load balancer that failed to start, which shows that creates work again.
		history.failedIDs = nil
		p.limiter.recordSuccess(kindOf(b))
	}
	if !a.leadsReplacement {
		return progress
	}
	if b := a.findNewCreateFailure(); b != nil {
		history.addFailedID(b.ID, observed.ProjectBalancers)
		history.failAttempt(errNotStarted, a.replacement.requested, true)
		p.limiter.recordFailure(keyOf(observed.Kube.Service), kindOf(b))
		return Progress{Failed: true}
	}
	if a.evidence.Replacement == repair.Ready {
		history.lastReady = time.Now()
	}
	if a.candidate == nil {
		return progress
	}
	if history.recordCandidateState(a) {
		p.limiter.recordSuccess(kindOf(a.candidate))
	}
	if err := a.candidateFailureError(); err != nil {
		p.failAttempt(a, err)
		return Progress{Failed: true}
	}
	if a.missingConfig == "" {
		progress.RecheckAfter = a.timeUntilFirstHealthChecks()
	} else if a.candidate.Provisioning == tree.Active && len(a.candidate.Unsettled()) > 0 {
		progress.RecheckAfter = max(childResourcePollInterval, time.Since(history.candidateChangedAt)/2)
	}
	return progress
}

// findNewCreateFailure returns a load balancer that went to ERROR during creation, and whose ID is not yet in
// history.failedIDs. It returns nil if there is none.
func (a *Assessment) findNewCreateFailure() *tree.Balancer {
	observed, history := a.observed, a.history
	failed := lists.Filter(observed.Assigned.Standby, func(b *tree.Balancer) bool {
		return b.Provisioning == tree.Failed && b.Origin().Replaces == observed.BalancerID()
	})
	if a.evidence.State == repair.NeverStarted {
		failed = append(failed, observed.Actual.Balancer)
	}
	return lists.Find(failed, func(b *tree.Balancer) bool { return !slices.Contains(history.failedIDs, b.ID) })
}

// failAttempt records that the current attempt to replace the load balancer has failed. If the attempt created a new
// load balancer, the next iteration deletes it.
func (p *Replacer) failAttempt(a *Assessment, err error) {
	a.history.failAttempt(err, a.replacement.requested, !a.candidateCreated())
	p.limiter.recordFailure(keyOf(a.observed.Kube.Service), a.replacement.kind())
	if a.candidateCreated() {
		a.history.addFailedID(a.candidate.ID, a.replacement.services[0].ProjectBalancers)
	}
}
