package plan

import (
	"slices"

	"underlay/internal/lists"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/tree"
)

// MoveFloatingIP takes a floating IP from a load balancer to its replacement, in one call.
type MoveFloatingIP struct {
	ID, Address, FromPortID string
	To                      tree.VIP
}

func (s MoveFloatingIP) String() string {
	return "move floating IP " + s.Address + " to the new load balancer, which closes open connections"
}

// Alone reports whether the Service owns the load balancer and shares it with no other Service.
func Alone(desired tree.Desired, actual tree.Actual) bool {
	return actual.Owned && len(newPlanner(desired, actual).otherServices) == 0
}

// AtAddressesOf returns the desired load balancer with the VIP addresses of old, unless it specifies different VIPs.
func AtAddressesOf(desired tree.Balancer, old *tree.Balancer) tree.Balancer {
	desired.VIP, desired.AdditionalVIPs = replacementVIPs(&desired, old)
	return desired
}

// AvailableListeners returns the desired listeners whose ports are not taken by another Service.
func AvailableListeners(desired tree.Desired, actual tree.Actual) []tree.Listener {
	pl := newPlanner(desired, actual)
	return slices.DeleteFunc(slices.Clone(desired.Balancer.Listeners), func(l tree.Listener) bool {
		return pl.balancer != nil && pl.balancer.Listener(l.Key()) != nil && !pl.mayUseListener(pl.balancer.Listener(l.Key()))
	})
}

// CreateReplacement returns the step that creates a new load balancer to replace the Service's current one. Prepare later
// adds the TLS listeners, and any others that the provider cannot create in the same call.
func CreateReplacement(desired tree.Desired, why string) CreateLoadBalancer {
	b := desired.Balancer
	b.Listeners = lists.Filter(newPlanner(desired, tree.Actual{}).listenersInCreateRequest(), func(l tree.Listener) bool { return l.Protocol != tree.TerminatedHTTPS })
	return CreateLoadBalancer{Desired: b, Why: why}
}

// Prepare returns the steps that make actual.Balancer, a replacement load balancer, ready to serve the Service's
// traffic. The steps remove nothing that the old load balancer needs.
func Prepare(desired tree.Desired, actual tree.Actual) []step.Step {
	pl := newPlanner(desired, actual)
	steps := slices.Concat(pl.updateAllowedCIDRs(), pl.allowTrafficToNodes(), pl.ensureListeners(), pl.deleteObsoleteChildren())
	return slices.DeleteFunc(pl.withCertificateSteps(steps), step.Is[DeleteCertificate])
}

// allowTrafficToNodes returns the steps that add the managed security group and its rules where they are missing.
func (pl *planner) allowTrafficToNodes() (steps []step.Step) {
	if group := pl.findManagedGroups().groupToKeep; group != nil {
		steps = append(pl.deleteDefaultRulesFirst(), pl.createMissingRules(group)...)
	}
	return append(steps, pl.ensureSecurityGroup()...)
}

// ReplacementLacks describes what the new load balancer (actual.Balancer) still needs before it can replace old, or
// returns "" if it is ready. A desired listener that neither load balancer has is ignored, so that a port that Octavia
// always rejects does not block the replacement.
func ReplacementLacks(desired tree.Desired, actual tree.Actual, old *tree.Balancer) string {
	wanted := desired.Balancer.Listeners
	desired.Balancer.Listeners = lists.Filter(wanted, func(l tree.Listener) bool {
		return old.Listener(l.Key()) != nil || actual.Balancer.Listener(l.Key()) != nil
	})
	if len(desired.Balancer.Listeners) == 0 {
		desired.Balancer.Listeners = wanted
	}
	// A missing security group rule delays the replacement only if the new load balancer needs different rules than the
	// old one. With the same provider and VIP subnet it does not: traffic reaches the nodes from the same source
	// ranges.
	sameSources := actual.Balancer.Provider == old.Provider && actual.Balancer.VIP.SubnetID == old.VIP.SubnetID
	if !sameSources && len(newPlanner(desired, actual).allowTrafficToNodes()) > 0 {
		return "the rules of the security group"
	}
	return Lacks(desired, actual)
}

// MarkFloatingIPs returns the steps that write the owning Service into the descriptions of its floating IPs. Apply them
// before replacing the load balancer. Without that description, a floating IP that another controller created can be
// traced to the Service only while it is attached to the old load balancer.
func MarkFloatingIPs(desired tree.Desired, actual tree.Actual) []step.Step {
	pl := newPlanner(desired, actual)
	// The floating IPs of a load balancer that the Service shares or does not own keep their descriptions.
	pl.replacesBalancer = pl.balancer != nil && !desired.Gone && actual.Owned && len(pl.otherServices) == 0
	return pl.prepareFloatingIPsForDeletion()
}
