package clients

import (
	"slices"

	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/spec/internal/facts"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/spec/internal/source"
	"underlay/pkg/loadbalancer/tree"
)

// Policy says which ports are opened, and to whom.
type Policy struct {
	// VIPGroupIDs are the security groups to set on the VIP port, or nil to keep the existing ones.
	VIPGroupIDs []string
	// AdmittedPorts and Refusal are the values of the same name in tree.Desired.
	AdmittedPorts []tree.Key
	Refusal       error
	// Omitted has the refused ports, which get no listener. It is empty if all are refused, because the Service is then invalid.
	Omitted map[tree.Key]bool

	// ranges are the source ranges after the restriction of a global IPv6 address.
	ranges source.Ranges
	ipv4   ipv4Restriction
	legacy legacyIPv6Restriction
}

// Decide returns the Service's policy. invalid is true if an earlier part has found a problem. The refusal of some ports is
// then a problem too.
func Decide(in Input, invalid bool) (Policy, problem.Report) {
	s := newService(&in)
	v4, v6 := ipv4Access{s}, ipv6Access{s}
	policy := Policy{VIPGroupIDs: s.vipGroupIDs(), ranges: in.Ranges, ipv4: v4.restriction(), legacy: v6.findLegacyRestriction()}
	if v6.restrictsIPv6() {
		policy.ranges = v6.restrictIPv6Ranges(in.Ranges, policy.legacy)
	}
	g := &gate{service: s, policy: policy}
	var all findings
	all.add(
		s.checkUnknownKeys(), s.checkVIPGroups(), s.checkTLSToMembers(),
		rangeCheck{s, in.Ranges}.checkEnforced(policy.ranges),
		v6.checkGlobalVIP(), policy.legacy.warn(in.Request),
		v4.checkPublicVIP(policy.ipv4), v4.checkPublicNodePorts(policy.ipv4), v4.checkInternalRequest(),
		g.checkPeerPorts(),
	)
	policy, report := g.admitPorts(all.missing, invalid || len(all.Problems) > 0)
	report.Add(all.Report)
	return policy, report
}

// Checks returns the optional cloud state that Decide should get. in needs no backends.
func Checks(in Input) facts.Checks {
	s := newService(&in)
	v4, v6 := ipv4Access{s}, ipv6Access{s}
	global := v6.needsIPv6Restriction() || len(v6.findLegacyRestriction()) > 0
	restricted := in.Ranges.BlocksSomeClients(in.Placement.Families...)
	mayBeInternalOnly := in.Internal && in.Facts.UsableNetworks != nil
	byManagedGroup := s.means.ManagedGroup && (restricted || mayBeInternalOnly)
	internalIPv4 := v4.needsIPv4Restriction()
	publicVIP := internalIPv4 && in.Placement.PublicIPv4NetworkID != ""
	byAnyGroup := (global || publicVIP) && (in.Caps.Provider == tree.OVN || s.means.VIPGroups)
	filters := byManagedGroup || byAnyGroup || v4.checksPublicNodePorts()
	limitsClients := restricted || global || mayBeInternalOnly || publicVIP
	return facts.Checks{
		UsableNetworks: global || internalIPv4 && slices.ContainsFunc(in.Facts.Subnets, v4.mayNeedOwnRule),
		Ports:          filters,
		Filters:        filters,
		GroupAPI:       tree.IsAmphora(in.Caps.Provider) && limitsClients,
	}
}

// Record returns the entries of the load-balancer-settings annotation that say how access to the existing load balancer
// is restricted. in needs backends only if the Service is internal and may have a global IPv6 address.
func Record(in Input) (entries stored.Settings) {
	s := newService(&in)
	s.recordRangeEnforcement(&entries)
	ipv6Access{s}.recordGlobalIPv6Access(&entries)
	ipv4Access{s}.recordOpenIPv4Ports(&entries)
	return entries
}

// recordRangeEnforcement saves where clients are filtered: on the listeners or in the nodes' security groups. A later
// reconcile uses this to tell whether a recreated load balancer would let in more clients.
func (s *service) recordRangeEnforcement(applied *stored.Settings) {
	switch {
	case !s.Caps.Has(tree.AllowedCIDRs) && s.Internal:
		applied.LimitedBy.Set(stored.ByNodesInternal)
	case !s.Caps.Has(tree.AllowedCIDRs):
		applied.LimitedBy.Set(stored.ByNodes)
	case s.HasSourceRanges || ipv6Access{s}.needsIPv6Restriction():
		applied.LimitedBy.Set(stored.ByListeners)
	}
}
