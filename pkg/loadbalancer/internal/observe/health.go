package observe

import (
	"context"
	"errors"
	"slices"
	"time"

	"underlay/internal/cloud"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/apply"
	"underlay/pkg/loadbalancer/certificates"
	"underlay/pkg/loadbalancer/internal/repair"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
)

// ReadTraffic classifies b's traffic according to its statistics. If fresh is true, it reads them even if the health
// tracker has a recent result.
func (o *Observer) ReadTraffic(ctx context.Context, b *tree.Balancer, fresh bool) repair.Traffic {
	return o.health.Traffic(b, fresh, func() (tree.Statistics, error) { return o.cloud.Statistics(ctx, b.ID) })
}

// RecordProbeResult records whether the amphora has responded to probed, a no-op update, and updates
// observed.Health. It does nothing if probed is nil.
func (o *Observer) RecordProbeResult(observed *Observation, probed *plan.UpdateListener) {
	b := observed.Actual.Balancer
	if probed == nil || b == nil || b.Provisioning != tree.Active {
		return
	}
	failed := slices.ContainsFunc(b.Listeners, func(l tree.Listener) bool { return l.ID == probed.ID && l.Provisioning == tree.Failed })
	goodTLS := observed.Children.TLSProven || certificates.AllStored(observed.Actual.Certificates, b)
	// A bad certificate can fail the update even if the amphora works, and a replacement would then fail in the same way.
	// So record a failure only if TLS cannot be the cause, or if a replacement could fall back to older certificates.
	if !failed || goodTLS {
		o.health.RecordProbe(b.ID, failed)
		observed.Health = o.health.Observe(b)
	}
}

// RecordJobResult records how long a job with these steps waited for Octavia, and whether it attempted a failover.
func (o *Observer) RecordJobResult(observed *Observation, steps []step.Step, result apply.Result) {
	target := observed.TargetBalancerID(steps)
	if target == "" || target != observed.BalancerID() {
		return
	}
	if result.Waited > 0 {
		o.health.RecordPending(target, result.Waited)
	}
	if plan.Has[plan.FailoverLoadBalancer](result.Done) || step.Is[plan.FailoverLoadBalancer](result.Failed) {
		o.health.RecordFailover(observed.Actual.Balancer, errors.Is(result.Err, apply.ErrFailoverDenied))
	}
}

// PruneHealth forgets the health of the load balancers that are not in existing.
func (o *Observer) PruneHealth(existing []*tree.Balancer) { o.health.Prune(existing) }

// HeartbeatPeriod is the time allowed for an amphora to report the results of its health checks to Octavia.
const HeartbeatPeriod = 10 * time.Second

// PortHealth summarizes the health monitor's results for the members behind one port.
type PortHealth int

const (
	// NotChecked means that the pool has no health monitor, or that the monitor has no result yet.
	NotChecked PortHealth = iota
	// SomePass means that a member passes its health checks.
	SomePass
	// AllFail means that members fail their health checks, and none passes.
	AllFail
)

// SummarizeHealth returns the PortHealth of a port with these members.
func SummarizeHealth(members []tree.Member) PortHealth {
	some := func(status tree.Operating) bool {
		return slices.ContainsFunc(members, func(m tree.Member) bool { return m.Operating == status })
	}
	switch {
	case some(tree.Online):
		return SomePass
	case some(tree.Unhealthy):
		return AllFail
	default:
		return NotChecked
	}
}

// ReadMemberStatuses returns the members of all pools by pool ID. That takes one API call, or one for each pool if the
// credential may not read the status tree.
func (o *Observer) ReadMemberStatuses(ctx context.Context, b *tree.Balancer) (all map[string][]tree.Member, err error) {
	if all, err = o.cloud.StatusMembers(ctx, b.ID); !cloud.Forbidden(err) {
		return all, err
	}
	all = map[string][]tree.Member{}
	for _, pool := range b.AllPools() {
		if all[pool.ID], err = o.cloud.Members(ctx, pool.ID); err != nil {
			return nil, err
		}
	}
	return all, nil
}
