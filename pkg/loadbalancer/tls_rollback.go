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
	"underlay/pkg/loadbalancer/internal/observe"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/retry"
	"underlay/pkg/loadbalancer/tree"
)

var errTLSReverted = errors.New("the load balancer refuses these TLS settings, so they were reverted; Octavia's log has the reason")

// tlsRollback tracks a change of TLS settings so that it can be reverted. Octavia may accept settings that HAProxy then
// rejects.
type tlsRollback struct {
	// unverified is the last step that changed TLS settings. It is nil once the result of that step is known.
	// undo is the step that reverts a failed TLS change. It is nil if no rollback is pending.
	unverified, undo step.Step
	// before is the state of the load balancer before the last TLS change (t.unverified), or nil.
	before *tree.Balancer
}

// recordWrites updates t after steps were applied. Normally, it remembers the last step that changed TLS settings.
// During a rollback, it marks the rollback as done instead. The rollback stays pending only if no step succeeded and
// the cloud was unavailable or did not respond.
func (t *tlsRollback) recordWrites(observed *observe.Observation, result apply.Result) {
	unanswered := errors.Is(result.Err, cloud.ErrAmbiguous)
	if t.undo != nil {
		outage := unanswered || errors.Is(result.Err, cloud.ErrUnavailable)
		if len(result.Done) > 0 || !outage {
			t.undo = nil
		}
		return
	}
	written := slices.Clone(result.Done)
	if unanswered && !observed.Children.Failed {
		written = append(written, result.Failed)
	}
	for _, s := range lists.Filter(written, plan.WritesTLS) {
		t.unverified = s
		t.before = observed.Actual.Balancer
	}
}

// prepareUndoIfFailed sets t.undo if the last TLS change put a listener or a pool into ERROR. To prevent an immediate retry of
// that change, it starts a backoff: for the certificate (set.Blame) if that is the likely cause, and otherwise for the
// step (memory.Hold).
func (t *tlsRollback) prepareUndoIfFailed(observed *observe.Observation, set *certificates.Set, memory *retry.Memory) {
	s := t.unverified
	b := observed.Actual.Balancer
	onSpare := t.before != nil && t.before.ID != observed.BalancerID()
	if onSpare {
		b = lists.Find(observed.Assigned.Standby, func(b *tree.Balancer) bool { return b.ID == t.before.ID })
	} else if observed.Health.Unresponsive {
		*t = tlsRollback{} // every write fails, so the TLS settings are not the cause
		return
	}
	busy := b != nil && b.Provisioning.Pending()
	if s == nil || busy || observed.Children.Pending > 0 {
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
