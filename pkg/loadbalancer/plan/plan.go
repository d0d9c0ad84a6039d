package plan

import (
	"slices"

	"underlay/internal/step"
	"underlay/pkg/loadbalancer/tree"
)

// Plan returns the steps that turn the actual state into the desired state. Their order keeps traffic flowing and never
// allows access too early. A floating IP is removed first and attached last. Source ranges are set before any step that
// restores traffic, security group rules before any step that sends traffic to the nodes, and members before their
// listeners. Nothing is deleted before its replacement exists. A new load balancer is requested first, because it takes
// longest.
//
// Changes for which Check returns an error are skipped, and the rest of the plan remains valid. A field that is nil in
// the desired or the actual state causes no change.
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

// exposesInternalService reports whether the Service has become internal while its published address is still a
// floating IP that is attached to b.
func (v *view) exposes(b *tree.Balancer) bool {
	return v.desired.FloatingIP == nil && slices.ContainsFunc(v.actual.FloatingIPs, func(f tree.FloatingIP) bool {
		return f.PortID == b.Public().PortID && f.Address == v.desired.KnownAddress
	})
}

// cannotUseBalancer reports whether the Service can neither use nor create a load balancer. That is the case if the
// load balancer that it refers to does not exist, if a new one would take the address of another Service, or if the
// load balancer needs a repair that this cluster may not perform.
func (v *view) unusable() bool {
	if v.balancer == nil {
		return v.desired.Shared != "" || v.checkVIPs() != nil
	}
	return v.broken()
}

// needsExternalRepair reports whether the load balancer is in ERROR or unresponsive, and not managed by this cluster.
func (v *view) broken() bool {
	return v.needsRepair() && !v.actual.Owned && !v.madeByCluster(v.balancer)
}
