package explain

import (
	"cmp"
	"net/netip"
	"slices"

	"underlay/internal/advice"
	"underlay/internal/neutron"
	"underlay/internal/text"
)

// allowFlowFix returns the commands that make a port's security groups allow a flow. It prefers to add a group that the other
// nodes have and this port lacks. Its second choice is to add a rule to a group that only nodes use. source is the CIDR
// for the new rule, and may be wider than the flow's remote address.
func (n *network) allowFlowFix(port *neutron.Port, f neutron.Flow, source netip.Prefix) []text.Command {
	var own, shared *neutron.SecurityGroup
	for _, g := range n.userGroups { // the controller manager removes other rules from its own groups
		if !n.canAddGroup(g, port) {
			continue
		}
		switch {
		case slices.Contains(port.SecurityGroupIDs, g.ID) && n.onlyNodesHave(g.ID):
			own = cmp.Or(own, g)
		case slices.Contains(port.SecurityGroupIDs, g.ID):
			shared = cmp.Or(shared, g)
		case n.otherNodesHave(g.ID, port) && len(n.missingRules(g, f, source)) == 0:
			return []text.Command{advice.AddGroup(g.ID, port)}
		}
	}
	if f.Direction == neutron.Egress || source.Addr().IsPrivate() {
		// A group that other servers share is acceptable here, because the rule does not open them to the internet.
		own = cmp.Or(own, shared)
	}
	if own != nil {
		return n.missingRules(own, f, source)
	}
	return n.allowWithClusterGroup(port, f, source)
}

// allowWithClusterGroup is like allowFlowFix, but uses a group that is named after the cluster. The commands create that group if it
// does not exist.
func (n *network) allowWithClusterGroup(port *neutron.Port, f neutron.Flow, source netip.Prefix) []text.Command {
	name := n.clusterName + "-nodes"
	if g := n.groupsByName[name]; g != nil && n.onlyNodesHave(g.ID) && n.canAddGroup(g, port) {
		return n.allowWithGroup(g, port, f, source)
	} else if g != nil {
		name += "-" + port.ID[:min(8, len(port.ID))]
	}
	create := text.Commandf("openstack security group create %s", name)
	if n.byGroups.OfPort(port).Stateless {
		create += " --stateless"
	} else if n.someStateless {
		create += " --stateful" // the cloud has both kinds, and either may be its default
	}
	if f.Direction == neutron.Egress { // a new group allows all egress by default
		return []text.Command{create, advice.AddGroup(name, port)}
	}
	f.Remote = source
	return slices.Concat([]text.Command{create}, advice.Allow(f, name, name), []text.Command{advice.AddGroup(name, port)})
}

// allowWithGroup returns the commands that add the rules for a flow to g, and add g to the port, as far as that is needed.
func (n *network) allowWithGroup(g *neutron.SecurityGroup, port *neutron.Port, f neutron.Flow, source netip.Prefix) []text.Command {
	fix := n.missingRules(g, f, source)
	if !slices.Contains(port.SecurityGroupIDs, g.ID) {
		fix = append(fix, advice.AddGroup(g.ID, port))
	}
	return fix
}

// missingRules returns the commands that add the rules that a group needs to allow a flow. A stateless group also needs
// a rule for the replies.
func (n *network) missingRules(g *neutron.SecurityGroup, f neutron.Flow, source netip.Prefix) (fix []text.Command) {
	flows := []neutron.Flow{f}
	if g.Stateless && f.Direction == neutron.Ingress {
		flows = append(flows, f.Replies())
	}
	for _, one := range flows {
		if neutron.FilterOf(g).OneWay(one) != neutron.Admitted {
			one.Remote = source
			fix = append(fix, advice.Allow(one, g.ID, g.Name)...)
		}
	}
	return fix
}

// canAddGroup reports whether the group can be added to the port. Neutron does not allow stateful and stateless groups on the
// same port.
func (n *network) canAddGroup(g *neutron.SecurityGroup, port *neutron.Port) bool {
	return len(port.SecurityGroupIDs) == 0 || n.byGroups.OfPort(port).Stateless == g.Stateless
}

func (n *network) onlyNodesHave(groupID string) bool {
	return n.nodesOnly.Get(groupID, func() bool {
		return !slices.ContainsFunc(n.portIndex.WithGroup(groupID), func(p *neutron.Port) bool { return n.filters[p.ID] == nil })
	})
}

type groupOnNetwork struct{ groupID, networkID string }

// groupUsage describes which nodes have a security group. used is true if any node has it. without has the IDs of the node
// ports on one network that lack this group, but have other user-managed groups.
type groupUsage struct {
	used    bool
	without []string
}

// otherNodesHave reports whether some node has the group, and so does every other node that has user-managed groups.
// Adding a group that only some nodes have, such as the control plane's, would open ports that should stay closed.
func (n *network) otherNodesHave(groupID string, port *neutron.Port) bool {
	found := n.groupUsages.Get(groupOnNetwork{groupID, port.NetworkID}, func() (s groupUsage) {
		for _, p := range n.peers {
			has := slices.Contains(p.port.SecurityGroupIDs, groupID)
			hasUsersGroups := p.port.PortSecurity && !n.lacksUserGroups[p.port.ID]
			s.used = s.used || has
			if !has && hasUsersGroups && p.port.NetworkID == port.NetworkID {
				s.without = append(s.without, p.port.ID)
			}
		}
		return s
	})
	return found.used && !slices.ContainsFunc(found.without, func(id string) bool { return id != port.ID })
}

// podRange returns the CIDR to use in a rule for a node's pod CIDR. That is the cluster CIDR if it is known. Otherwise
// it is the smallest CIDR that contains the pod CIDRs of all nodes, or cidr itself if that would be implausibly large.
func (n *network) podRange(cidr netip.Prefix) netip.Prefix {
	if at := slices.IndexFunc(n.clusterCIDRs, func(p netip.Prefix) bool { return within(cidr, p) }); at >= 0 {
		return n.clusterCIDRs[at].Masked()
	}
	const mostBits = 12 // how much shorter than the node's prefix the result may be
	all := widenToContain(cidr, n.podRanges.Get(cidr.Addr().Is4(), func() netip.Prefix { return n.enclosingPodCIDR(cidr) }))
	if cidr.Bits()-all.Bits() > mostBits {
		return cidr
	}
	return all
}

// enclosingPodCIDR returns the smallest CIDR that contains all pod CIDRs in the address family of like. The result is
// invalid if there are none.
func (n *network) enclosingPodCIDR(like netip.Prefix) (all netip.Prefix) {
	for _, p := range n.peers {
		for _, cidr := range podCIDRs(p.node) {
			if sameFamily(cidr, like) {
				all = widenToContain(cidr, all)
			}
		}
	}
	return all
}

// widenToContain widens cidr until it contains other. It returns cidr unchanged if their address families differ.
func widenToContain(cidr, other netip.Prefix) netip.Prefix {
	for sameFamily(cidr, other) && !within(other, cidr) {
		cidr = netip.PrefixFrom(cidr.Addr(), cidr.Bits()-1).Masked()
	}
	return cidr
}

func listRulesCommand(groupID string) text.Command {
	return text.Commandf("openstack security group rule list %s", groupID)
}
