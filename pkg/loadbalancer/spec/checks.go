package spec

import (
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/loadbalancer/tree"
)

// Checks are the lists of Facts by which Resolve checks a Service, beside subnets and external networks. Unlike those
// of Needs, they may be missing.
type Checks struct {
	UsableNetworks, Ports bool
	// Filters: the rules of security groups decide who reaches the Service.
	Filters bool
	// GroupAPI: it matters whether the cloud has security groups.
	GroupAPI bool
}

// Checks returns the lists that are worth reading. f has those of Needs, and the subnets if they can be read.
func (intent Intent) Checks(f Facts) Checks {
	r := intent.resolver(f)
	r.balancer()
	ovn := r.caps.Provider == tree.OVN
	global := r.internalAtGlobalVIP() || len(findLegacyConfinement(r)) > 0
	restricted := r.ranges.restricted(r.vipFamilies...)
	mayBeConfined := r.internal && f.UsableNetworks != nil
	byManagedGroup := r.groupLimits() && (restricted || mayBeConfined)
	byAnyGroup := global && (ovn || r.hasVIPGroups())
	filters := byManagedGroup || byAnyGroup
	limitsClients := restricted || global || mayBeConfined
	return Checks{
		UsableNetworks: global,
		Ports:          filters || r.membersMayBeElsewhere(),
		Filters:        filters,
		GroupAPI:       tree.IsAmphora(r.caps.Provider) && limitsClients,
	}
}

// membersMayBeElsewhere reports whether a node is outside the chosen subnet, where that matters: see memberSubnet and
// misplaced.
func (r *resolver) membersMayBeElsewhere() bool {
	public := r.facts.external(r.chosenSubnet()) || r.facts.sharedPublic(r.chosenSubnet())
	chosen := r.facts.subnet(r.chosenSubnet())
	if chosen == nil {
		return public
	}
	outside := func(n node) bool { return !slices.ContainsFunc(n.addresses, chosen.Contains) }
	matters := public || r.caps.Provider == tree.OVN
	if matters && slices.ContainsFunc(r.nodes, outside) {
		return true
	}
	return slices.ContainsFunc(r.families, func(family v1.IPFamily) bool { return family != familyOfSubnet(chosen) })
}
