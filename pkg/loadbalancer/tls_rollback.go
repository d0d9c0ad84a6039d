package loadbalancer

import (
	"errors"
	"fmt"
	"slices"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/apply"
	"underlay/pkg/loadbalancer/certificates"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/retry"
	"underlay/pkg/loadbalancer/tree"
)

var errTLSReverted = errors.New("the load balancer refuses these TLS settings, so they were reverted; Octavia's log has the reason")

// tlsRollback tracks a change of TLS settings so that it can be reverted. Octavia may accept settings that HAProxy then
// rejects.
type tlsRollback struct {
	// unverified is a TLS change that Octavia has not finished yet.
	// undo is the step that reverts a failed change.
	// before is the load balancer before the change. Each may be nil.
	unverified, undo step.Step
	before           *tree.Balancer
}

// recordWrites remembers a TLS change that was just sent to Octavia, or that its rollback has been attempted.
func (t *tlsRollback) recordWrites(observed *observation, result apply.Result) {
	unanswered := errors.Is(result.Err, cloud.ErrAmbiguous)
	if t.undo != nil {
		outage := unanswered || errors.Is(result.Err, cloud.ErrUnavailable)
		if len(result.Done) > 0 || !outage {
			t.undo = nil
		}
		return
	}
	written := slices.Clone(result.Done)
	if unanswered && !observed.children.Failed {
		written = append(written, result.Failed)
	}
	for _, s := range lists.Filter(written, plan.WritesTLS) {
		t.unverified = s
		t.before = observed.actual.Balancer
	}
}

// prepareIfChangeFailed prepares a rollback if the last TLS change put listeners into ERROR. It also delays the next
// attempt to use that certificate or those settings.
func (t *tlsRollback) prepareIfChangeFailed(observed *observation, set *certificates.Set, memory *retry.Memory) {
	s := t.unverified
	b := observed.actual.Balancer
	onSpare := t.before != nil && t.before.ID != observed.balancerID()
	if onSpare {
		b = lists.Find(observed.assigned.Standby, func(b *tree.Balancer) bool { return b.ID == t.before.ID })
	} else if observed.health.Unresponsive {
		*t = tlsRollback{} // every write fails, so the TLS settings are not the cause
		return
	}
	busy := b != nil && b.Provisioning.Pending()
	if s == nil || busy || observed.children.Pending > 0 {
		return
	}
	undo, harmful := plan.Undo(s, t.before, b)
	if *t = (tlsRollback{}); !onSpare { // a failed replacement load balancer is deleted, so it needs no rollback
		t.undo = undo
	}
	if harmful && !set.Blame(plan.Refs(s), errTLSReverted, retry.Harmful) && undo != nil {
		memory.Hold(retry.Key(s), fmt.Errorf("%s: %w", s, errTLSReverted), retry.Harmful)
	}
}
