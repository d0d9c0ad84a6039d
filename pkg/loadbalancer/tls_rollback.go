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

var errHarmful = errors.New("the load balancer refuses these TLS settings, so they were reverted; Octavia's log has the reason")

// tlsTrial follows a write of TLS settings, which Octavia accepts and HAProxy may refuse.
type tlsTrial struct {
	// unverified wrote them to before, the load balancer at that time. undo takes them back. Each may be nil.
	unverified, undo step.Step
	before           *tree.Balancer
}

// noteJob begins a trial if a job has written TLS settings, or may have.
func (t *tlsTrial) noteJob(observed *observation, result apply.Result) {
	unanswered := errors.Is(result.Err, cloud.ErrAmbiguous)
	if t.undo != nil {
		outage := unanswered || errors.Is(result.Err, cloud.ErrUnavailable)
		if len(result.Done) > 0 || !outage {
			t.undo = nil
		}
		return
	}
	written := slices.Clone(result.Done)
	if unanswered && !observed.parts.Failed {
		written = append(written, result.Failed)
	}
	for _, s := range lists.Filter(written, plan.WritesTLS) {
		t.unverified = s
		t.before = observed.actual.Balancer
	}
}

// judge ends a trial when Octavia has finished. If the settings have put the listeners into ERROR, the certificate or
// else the whole step counts as refused, and is to be taken back.
func (t *tlsTrial) judge(observed *observation, set *certificates.Set, memory *retry.Memory) {
	s := t.unverified
	b := observed.actual.Balancer
	onStandby := t.before != nil && t.before.ID != observed.balancerID()
	if onStandby {
		b = lists.Find(observed.assigned.Standby, func(b *tree.Balancer) bool { return b.ID == t.before.ID })
	} else if observed.health.Unresponsive {
		*t = tlsTrial{} // any write fails
		return
	}
	busy := b != nil && b.Provisioning.Pending()
	if s == nil || busy || observed.parts.Pending > 0 {
		return
	}
	undo, harmful := plan.Undo(s, t.before, b)
	if *t = (tlsTrial{}); !onStandby { // a replacement that has failed is deleted
		t.undo = undo
	}
	if harmful && !set.Blame(plan.Refs(s), errHarmful, retry.Harmful) && undo != nil {
		memory.Hold(retry.Key(s), fmt.Errorf("%s: %w", s, errHarmful), retry.Harmful)
	}
}
