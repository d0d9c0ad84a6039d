package spec

import (
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/spec/internal/facts"
	"underlay/pkg/loadbalancer/spec/internal/ips"
	"underlay/pkg/loadbalancer/tree"
)

// Checks says which optional parts of Facts the caller should read so that Resolve can validate a Service. Subnets and
// external networks are not covered. The caller can omit any part that it fails to read, whereas the parts in Needs are
// required.
type Checks struct {
	// UsableNetworks and Ports are true if the list of the same name in Facts should be read.
	UsableNetworks, Ports bool
	// Filters is true if Facts.Filters should be read, because security group rules determine which clients can reach
	// the Service.
	Filters bool
	// GroupAPI is true if Resolve needs to know whether Neutron has the security group API.
	GroupAPI bool
}

// Checks returns which optional cloud state the caller should read for this Service. f must already contain the
// required state (see Needs), and the subnets if they can be read.
func (intent Intent) Checks(f facts.Facts) Checks {
	r := intent.newResolver(f)
	r.resolveBalancer()
	ovn := r.caps.Provider == tree.OVN
	global := r.needsIPv6Restriction() || len(findLegacyIPv6Restriction(r)) > 0
	restricted := r.ranges.BlocksSomeClients(r.vipFamilies...)
	mayBeInternalOnly := r.internal && f.UsableNetworks != nil
	byManagedGroup := r.managedGroupEnforcesRanges() && (restricted || mayBeInternalOnly)
	internalIPv4 := r.needsIPv4Restriction()
	publicVIP := internalIPv4 && r.publicIPv4Network() != ""
	byAnyGroup := (global || publicVIP) && (ovn || r.hasVIPSecurityGroups())
	filters := byManagedGroup || byAnyGroup || r.checksPublicNodePorts()
	limitsClients := restricted || global || mayBeInternalOnly || publicVIP
	return Checks{
		UsableNetworks: global || internalIPv4 && slices.ContainsFunc(f.Subnets, func(s neutron.Subnet) bool { return mayNeedOwnIPv4Rule(f, s) }),
		Ports:          filters || r.needsPortsForMemberSubnets(),
		Filters:        filters,
		GroupAPI:       tree.IsAmphora(r.caps.Provider) && limitsClients,
	}
}

// mayNeedOwnIPv4Rule reports whether the subnet could have internal clients that the private ranges do not cover.
func mayNeedOwnIPv4Rule(f facts.Facts, s neutron.Subnet) bool {
	return !s.IPv6 && !f.IsExternalNetwork(s.NetworkID) && !neutron.Private(neutron.ParseRange(s.CIDR))
}

// needsPortsForMemberSubnets reports whether the configured member subnet might be wrong for some nodes. Their Neutron
// ports are then needed to find the right subnet. See memberSubnetForFamily and isWrongMemberSubnet.
func (r *resolver) needsPortsForMemberSubnets() bool {
	public := r.facts.IsExternalSubnet(r.configuredMemberSubnet()) || r.facts.IsSharedPublicSubnet(r.configuredMemberSubnet())
	chosen := r.facts.Subnet(r.configuredMemberSubnet())
	if chosen == nil {
		return public
	}
	outside := func(n node) bool { return !slices.ContainsFunc(n.addresses, chosen.Contains) }
	matters := public || r.caps.Provider == tree.OVN
	if matters && slices.ContainsFunc(r.nodes, outside) {
		return true
	}
	return slices.ContainsFunc(r.families, func(family v1.IPFamily) bool { return family != ips.FamilyOfSubnet(chosen) })
}
