package members

import (
	"cmp"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/ips"
	"underlay/pkg/loadbalancer/spec/internal/nodes"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/tree"
)

// configuredMemberSubnet returns the subnet configured for members, or "". If only a VIP subnet is configured, the
// members use the subnet that the VIP is actually in.
func (in *Input) configuredMemberSubnet() string {
	if in.SubnetID != "" || in.Placement.Requested.Subnet.Value == "" {
		return in.SubnetID
	}
	return cmp.Or(in.Placement.VIP.SubnetID, in.Placement.Requested.Subnet.Value)
}

// memberSubnetForFamily returns the ID of the configured member subnet if it has the IP family, and "" otherwise.
// chosen is the configured subnet, or nil if the project cannot see it. A subnet that is not visible is assumed to have
// the Service's preferred family.
func (in *Input) memberSubnetForFamily(family v1.IPFamily, chosen *neutron.Subnet) string {
	if chosen == nil && family == in.Families[0] || chosen != nil && chosen.IPv6 == (family == v1.IPv6Protocol) {
		return in.configuredMemberSubnet()
	}
	return ""
}

// memberSubnetChanged reports whether member-subnet-id is known to have changed since the last reconcile.
func (in *Input) memberSubnetChanged() bool {
	return in.Last.Exists() && !in.Last.MemberSubnetID.Is(in.SubnetSetting.Value)
}

// keptSubnets returns the subnet ID of each existing member that keeps its subnet. All do, unless the Service has a
// member-subnet-id annotation, or the configured member subnet has changed since the last reconcile.
func (in *Input) keptSubnets() map[tree.Target]*string {
	if in.Facts.CreatesBalancer() || in.SubnetSetting.Key != "" || in.memberSubnetChanged() {
		return nil
	}
	kept := map[tree.Target]*string{}
	for _, l := range in.Facts.Balancer.Listeners {
		for _, m := range ptr.Deref(l.Pool, tree.Pool{}).Members {
			kept[m.Target] = m.SubnetID
		}
	}
	return kept
}

// isWrongMemberSubnet reports whether a member in the subnet might fail because its node is on another network. port is
// the node's Neutron port; if it is nil, the result is false. The network matters in two cases:
//   - The subnet is external, and so usually has no route to the node.
//   - The provider is ovn, which looks for a monitored member's port in the subnet's network
//     (ovn_octavia_provider/helper.py, _get_member_lsp).
func (in *Input) isWrongMemberSubnet(subnetID string, port *neutron.Port) bool {
	if !isPortOutsideSubnet(port, subnetID) {
		return false
	}
	if in.Facts.IsExternalSubnet(subnetID) {
		return !in.Facts.IsExternalNetwork(port.NetworkID)
	}
	subnet := in.Facts.Subnet(subnetID)
	return in.Caps.Provider == tree.OVN && subnet != nil && subnet.NetworkID != port.NetworkID
}

// mayLackRouteToNode reports whether the member subnet might have no route to the node with the given Neutron port.
// That is assumed if the subnet is shared and has public addresses, and the port is neither in that subnet nor on an
// external network.
func (in *Input) mayLackRouteToNode(subnetID string, port *neutron.Port) bool {
	return isPortOutsideSubnet(port, subnetID) && in.Facts.IsSharedPublicSubnet(subnetID) && !in.Facts.IsExternalNetwork(port.NetworkID)
}

// isPortOutsideSubnet reports whether a port is known to have no address in the subnet.
func isPortOutsideSubnet(port *neutron.Port, subnetID string) bool {
	return port != nil && !slices.ContainsFunc(port.FixedIPs, func(ip neutron.FixedIP) bool { return ip.SubnetID == subnetID })
}

// canOverrideMemberSubnet reports whether new members are allowed to use their node's subnet in place of an unsuitable
// configured subnet. It is false in these cases:
//   - No subnet is configured, or it was set explicitly with member-subnet-id.
//   - Existing members use the configured subnet, and the provider is not ovn. Adding the nodes' subnet would then
//     change the address from which the load balancer connects to all members.
func (in *Input) canOverrideMemberSubnet(configured string) bool {
	if configured == "" || in.SubnetSetting.Value != "" {
		return false
	}
	return in.Caps.Provider == tree.OVN || !slices.ContainsFunc(in.existingMembers(), func(m *tree.Member) bool {
		return cmp.Or(ptr.Deref(m.SubnetID, ""), in.Facts.Balancer.VIP.SubnetID) == configured
	})
}

// NeedsPorts reports whether the configured member subnet might be wrong for some nodes. Their Neutron
// ports are then needed to find the right subnet. See memberSubnetForFamily and isWrongMemberSubnet.
func NeedsPorts(in Input) bool {
	public := in.Facts.IsExternalSubnet(in.configuredMemberSubnet()) || in.Facts.IsSharedPublicSubnet(in.configuredMemberSubnet())
	chosen := in.Facts.Subnet(in.configuredMemberSubnet())
	if chosen == nil {
		return public
	}
	outside := func(n nodes.Node) bool { return !slices.ContainsFunc(n.Addresses, chosen.Contains) }
	matters := public || in.Caps.Provider == tree.OVN
	if matters && slices.ContainsFunc(in.Nodes.Selected, outside) {
		return true
	}
	return slices.ContainsFunc(in.Families, func(family v1.IPFamily) bool { return family != ips.FamilyOfSubnet(chosen) })
}

// checkMemberSubnets warns about the first desired member whose subnet might have no route to its node.
func (a *assigner) checkMemberSubnets() {
	for _, l := range a.listeners {
		if l.Pool == nil || (a.Caps.Provider == tree.OVN && l.Pool.Monitor == nil) {
			continue
		}
		for _, m := range l.Pool.Members {
			b := a.backendAt(m.Address)
			if b == nil || m.SubnetID == nil {
				continue
			}
			if a.isWrongMemberSubnet(*m.SubnetID, b.Port) || a.mayLackRouteToNode(*m.SubnetID, b.Port) {
				a.warnAboutWrongMemberSubnet(b, *m.SubnetID)
				return
			}
		}
	}
}

// warnAboutWrongMemberSubnet warns that backend b might be unreachable from the given subnet. With ovn, it always warns
// if the subnet is known to be wrong. In all other cases it avoids false alarms by staying silent while any existing
// member is online.
func (a *assigner) warnAboutWrongMemberSubnet(b *Backend, subnetID string) {
	current := a.existingMembers()
	anyOnline := slices.ContainsFunc(current, func(m *tree.Member) bool { return m.Operating == tree.Online })
	fails := !anyOnline && slices.ContainsFunc(current, func(m *tree.Member) bool { return m.Operating == tree.Unhealthy })
	addNotice := func(affectsService bool) {
		a.report.Notify(affectsService, problem.WrongMemberSubnet, "node %s is a member in subnet %s, but its port is on network %s, so it may get no traffic; set %s to the subnet of the nodes",
			b.Name, subnetID, b.Port.NetworkID, setting.Prefix+setting.MemberSubnetID)
	}
	switch certain := a.isWrongMemberSubnet(subnetID, b.Port); {
	case certain && a.Caps.Provider == tree.OVN:
		addNotice(true)
	case certain && !anyOnline:
		addNotice(fails)
	case fails:
		addNotice(false)
	}
}
