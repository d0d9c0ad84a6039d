package plan

import (
	"slices"

	"underlay/internal/step"
	"underlay/pkg/loadbalancer/tree"
)

// Plan lists the steps from actual to desired. Their order opens nothing too early and keeps traffic flowing: a floating
// IP is removed first and attached last, source ranges come before whatever restores traffic, rules that allow traffic
// before whatever sends it, members before their listeners, and nothing is deleted before its replacement. A new load
// balancer is requested first, because it takes longest.
//
// What Check objects to is left alone; the rest of the plan stands. A nil
// desired value is left as it is; a nil actual value is taken as equal.
func Plan(desired tree.Desired, actual tree.Actual) []step.Step {
	v := newView(desired, actual)
	return v.withCertificates(append(v.inherit(), v.steps()...))
}

func (v *view) steps() []step.Step {
	switch {
	case v.desired.Gone:
		return v.deleteService()
	case v.unusable():
		return nil
	}
	first := v.removeFromFormer(v.exposes)
	last := v.removeFromFormer(func(b *tree.Balancer) bool { return !v.exposes(b) && !v.stillServes(b) })
	var closing, opening []step.Step
	if v.desired.FloatingIP == nil && !v.recreate() {
		closing = v.planFloatingIP()
	} else {
		opening = v.planFloatingIP()
	}
	if v.needsCreate() {
		if v.desired.ReplacementListeners != nil {
			v.desired.Balancer.Listeners = v.desired.ReplacementListeners
		}
		return slices.Concat(first, closing, v.makeBalancer(), v.updateRules(), opening, v.describePort(), v.ensureSecurityGroup(), v.makeParts(), v.pruneSecurityGroups(), last)
	}
	return slices.Concat(first, closing, v.failover(), v.changeBalancer(), v.updateAllowedCIDRs(), v.updateRules(),
		v.ensureSecurityGroup(), v.ensureListeners(), v.dropParts(), v.pruneSecurityGroups(), opening, v.describePort(), last)
}

// exposes reports whether a Service that has become internal is still known by a floating IP of the load balancer.
func (v *view) exposes(b *tree.Balancer) bool {
	return v.desired.FloatingIP == nil && slices.ContainsFunc(v.actual.FloatingIPs, func(f tree.FloatingIP) bool {
		return f.PortID == b.Public().PortID && f.Address == v.desired.KnownAddress
	})
}

// unusable reports whether the Service cannot use the load balancer: the named one does not exist, a new one would take
// the address of another Service, or it is in ERROR and only its owner can repair it.
func (v *view) unusable() bool {
	if v.balancer == nil {
		return v.desired.Shared != "" || v.checkVIPs() != nil
	}
	return v.broken()
}

// broken reports whether the load balancer is in ERROR and not ours.
func (v *view) broken() bool {
	return v.needsRepair() && !v.actual.Owned && !v.madeByCluster(v.balancer)
}
