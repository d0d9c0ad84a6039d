package clients

import (
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/facts"
	"underlay/pkg/loadbalancer/tree"
)

// Means says what can restrict the clients of a load balancer.
type Means struct {
	// VIPGroups is true if the VIP port has, or will have, user-defined security groups.
	VIPGroups bool
	// Listeners is true if the listeners' allowed_cidrs can restrict clients in every IP family of the load balancer.
	Listeners bool
	// ManagedGroup is true if the source ranges are enforced by the Service's managed security group on the nodes. This
	// works with ovn, which preserves client addresses. Other security groups on the nodes might still allow more clients.
	ManagedGroup bool
}

// FindMeans returns the means of a load balancer with VIPs of the given IP families. groups is Input.VIPGroups.
func FindMeans(f facts.Facts, caps tree.Capabilities, families []v1.IPFamily, groups setting.Value[[]string], manageGroups bool) Means {
	m := Means{VIPGroups: f.Balancer != nil && len(f.Balancer.VIPSecurityGroupIDs) > 0, ManagedGroup: caps.Provider == tree.OVN && manageGroups}
	if groups.Key != "" && !f.Shared {
		m.VIPGroups = len(groups.Value) > 0
	}
	inAllFamilies := len(families) == 1 || caps.Has(tree.DualStackCIDRs)
	m.Listeners = caps.Has(tree.AllowedCIDRs) && !m.VIPGroups && inAllFamilies
	return m
}

// vipGroupIDs returns the user-defined security groups to set on the VIP port. It returns nil, which keeps the existing
// groups, if the annotation is absent or the Service does not own the load balancer.
func (s *service) vipGroupIDs() []string {
	if groups := s.VIPGroups; !s.Facts.Shared && groups.Key != "" && (s.Caps.Has(tree.VIPSecurityGroups) || len(groups.Value) > 0) {
		return groups.Value
	}
	return nil
}

// checkVIPGroups rejects security groups that cannot be set on the VIP port. Source ranges are rejected whenever the port
// has such groups, because Octavia does not accept allowed_cidrs together with them.
func (s *service) checkVIPGroups() (result findings) {
	isMissing := func(id string) bool { return !slices.Contains(s.Facts.Balancer.VIPSecurityGroupIDs, id) }
	switch groups := s.VIPGroups; {
	case s.Facts.Shared && slices.ContainsFunc(groups.Value, isMissing):
		result.Reject(groups.Key, "", "cannot change a load balancer that the Service does not own", "set it on the Service that the load balancer was created for, or remove it")
	case !s.Facts.Shared && len(groups.Value) > 0 && !s.Caps.Has(tree.VIPSecurityGroups):
		result.RejectUnsupported(s.Caps, setting.VIPGroups, groups.Key)
	}
	if s.means.VIPGroups && s.Ranges.BlocksSomeClients(s.Placement.Families...) {
		result.Reject(s.Ranges.Key, "", "cannot be used together with security groups on the VIP port", "restrict the sources in those groups, or remove them with an empty "+setting.VIPGroups)
	}
	return result
}
