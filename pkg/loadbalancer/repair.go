package loadbalancer

import (
	"fmt"
	"slices"

	"underlay/internal/text"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
)

// needsRepair reports whether the Service is to be served by a load balancer that is in ERROR.
func (seen *observation) needsRepair() bool {
	b := seen.actual.Balancer
	return !seen.desired.Gone && b != nil && b.Provisioning == tree.Failed
}

// chooseRepair sets how a load balancer in ERROR is repaired, or returns an error while that has to wait. An intact
// one is never recreated: it is failed over, or kept as it is.
func (r *reconcile) chooseRepair(seen *observation) error {
	if !seen.needsRepair() {
		return nil
	}
	b := seen.actual.Balancer
	recreate, err := r.repairs.Choose(&r.memory, b)
	if r.intact(seen) {
		seen.kept = r.whyKept(b, err != nil)
		return nil
	}
	seen.desired.Recreate = recreate
	if err == nil && plan.Recreates(seen.desired, seen.actual) {
		err = r.repairs.AllowRecreate(&r.memory, b)
	}
	return err
}

// noteInEffect remembers a load balancer whose parts are all settled. Octavia also shows the values of a change that has
// failed, so only such an observation tells what the amphora serves. Until there is one, the first has to do.
func (rec *record) noteInEffect(b *tree.Balancer) {
	if b == nil || b.Provisioning.Pending() {
		return
	}
	first := rec.inEffect == nil || rec.inEffect.ID != b.ID
	settled := b.Provisioning == tree.Active && len(b.Unsettled()) == 0
	if first || settled {
		rec.inEffect = b
	}
}

// intact reports whether a load balancer of the cluster that is in ERROR serves, and lacks nothing of its Service. A dead
// one has failed to take a change of its parts, and is judged by what it had before.
func (r *reconcile) intact(seen *observation) bool {
	b := seen.actual.Balancer
	if ours := seen.actual.Owned || r.cluster.Marked(b.Tags, b.Description); !ours {
		return false // plan.Check refers to its owner
	}
	served := seen.actual
	if r.dead {
		served.Balancer = r.inEffect
	}
	return b.Serves() && plan.Lacks(seen.desired, served) == ""
}

// updateFailed reports whether ERROR comes from an update of the load balancer itself, which marks its listeners too.
// Its amphora then runs on with the previous configuration. A failover would delete that amphora, and the cause may keep
// the next one from starting.
func updateFailed(b *tree.Balancer) bool {
	return len(b.Listeners) > 0 && !slices.ContainsFunc(b.Listeners, func(l tree.Listener) bool { return l.Provisioning != tree.Failed })
}

// whyKept says why an intact load balancer stays in ERROR, and how that ends; nil if it is to be failed over. attempted:
// the last repair was too recent for another.
func (r *reconcile) whyKept(b *tree.Balancer, attempted bool) error {
	var why string
	switch {
	case r.dead:
		why = "parts of it stay in ERROR, and their last change may not be in effect"
	case updateFailed(b):
		why = "it is in ERROR after an update that has not reached its amphora"
	case r.repairs.FailoverDenied(b):
		why = "it is in ERROR, and a failover is denied"
	case attempted:
		why = "it is in ERROR, and the last repair has not helped"
	default:
		return nil
	}
	return fmt.Errorf("load balancer %s takes no change: %s. It is kept, because Octavia reports that it serves. "+
		"Ask the cloud's operators to repair it. If it does not answer, get a new one with the same addresses: %s",
		b.Label(), why, text.Commandf("openstack loadbalancer delete --cascade %s", b.ID))
}
