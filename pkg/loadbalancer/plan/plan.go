package plan

import (
	"slices"

	"underlay/internal/step"
	"underlay/pkg/loadbalancer/tree"
)

// Plan returns the steps that turn the actual state into the desired state. Their order keeps traffic flowing and never
// allows access too early:
//   - The floating IP of a Service that has become internal is removed first. A floating IP is attached only after the
//     source ranges are set.
//   - A new load balancer is requested early, because it takes longest.
//   - Source ranges and security group rules are set before traffic can flow.
//   - Members are created before their listeners.
//   - Nothing is deleted before its replacement exists.
//
// Changes for which Check returns an error are skipped, and the rest of the plan remains valid. A field that is nil in
// the desired or the actual state causes no change.
func Plan(desired tree.Desired, actual tree.Actual) []step.Step {
	pl := newPlanner(desired, actual)
	steps := pl.withCertificateSteps(append(pl.takeOverOrphanedFloatingIPs(), pl.buildOrderedSteps()...))
	return append(steps, pl.updateKeepRequests()...)
}

// buildOrderedSteps returns the steps of the plan in the order that Plan describes. Plan adds the steps for
// certificates and for the descriptions of floating IPs.
func (pl *planner) buildOrderedSteps() []step.Step {
	switch {
	case pl.desired.Gone:
		return pl.cleanupSteps()
	case pl.cannotUseBalancer():
		return nil
	}
	// Clean up a previous load balancer first if it makes an internal Service public. Clean up the others last, so that
	// they serve traffic until the current load balancer is ready.
	first := pl.removeFromPreviousBalancers(pl.exposesInternalService)
	last := pl.removeFromPreviousBalancers(func(b *tree.Balancer) bool { return !pl.exposesInternalService(b) && !pl.mustKeepPreviousBalancer(b) })
	var removeFloatingIP, attachFloatingIP []step.Step
	if pl.desired.FloatingIP == nil {
		removeFloatingIP = pl.planFloatingIP()
	} else {
		attachFloatingIP = pl.planFloatingIP()
	}
	if pl.balancer == nil {
		// With ovn, the new VIP is open to all that the rules allow. But a previous load balancer may still need them.
		create := slices.Concat(pl.updateSecurityGroupRules(), pl.createBalancer())
		if len(pl.actual.Former) > 0 {
			create = slices.Concat(pl.createBalancer(), pl.updateSecurityGroupRules())
		}
		meanwhile := slices.Concat(attachFloatingIP, pl.updatePortDescription(), pl.ensureSecurityGroup())
		if pl.desired.Capabilities.Provider == tree.OVN {
			// The floating IP has to wait for the load balancer, but the security group does not.
			meanwhile = slices.Concat(pl.ensureSecurityGroup(), attachFloatingIP, pl.updatePortDescription())
		}
		return slices.Concat(first, removeFloatingIP, create, meanwhile, pl.createRemainingChildren(), pl.pruneSecurityGroups(), last)
	}
	return slices.Concat(first, removeFloatingIP, pl.failoverIfNeeded(), pl.updateBalancer(), pl.updateAllowedCIDRs(), pl.updateSecurityGroupRules(),
		pl.ensureSecurityGroup(), pl.ensureListeners(), pl.deleteObsoleteChildren(), pl.pruneSecurityGroups(), attachFloatingIP, pl.updatePortDescription(), last)
}

// exposesInternalService reports whether b still has the floating IP of a Service that has become internal.
func (pl *planner) exposesInternalService(b *tree.Balancer) bool {
	return pl.desired.FloatingIP == nil && slices.ContainsFunc(pl.actual.FloatingIPs, func(f tree.FloatingIP) bool {
		return f.PortID == b.Public().PortID && f.Address == pl.desired.KnownAddress
	})
}

// cannotUseBalancer reports whether the Service can neither use an existing load balancer nor create one.
func (pl *planner) cannotUseBalancer() bool {
	if pl.balancer == nil {
		return pl.desired.Shared != "" || pl.checkVIPs() != nil
	}
	return pl.needsExternalRepair()
}

// needsExternalRepair reports whether the load balancer is in ERROR or unresponsive, and someone else has to repair it
// because neither the Service owns it nor this cluster created it.
func (pl *planner) needsExternalRepair() bool {
	return pl.balancerNeedsRepair() && !pl.actual.Owned && !pl.createdByCluster(pl.balancer)
}
