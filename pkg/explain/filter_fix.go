package explain

import (
	"cmp"
	"net/netip"
	"slices"

	"underlay/internal/advice"
	"underlay/internal/neutron"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/tree"
)

// allow returns the commands that let a flow through a port. They prefer a group that the port lacks and other nodes
// have, and then a rule in a group that only nodes have. source is the rule's, which may be wider than the flow's.
func (n *network) allow(port *neutron.Port, f neutron.Flow, source netip.Prefix) []text.Command {
	var own, shared *tree.SecurityGroup
	for _, g := range n.usersGroups { // the controller manager removes other rules from its own groups
		if !n.fits(g, port) {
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
		own = cmp.Or(own, shared) // but other servers are not opened to the internet
	}
	if own != nil {
		return n.missingRules(own, f, source)
	}
	return n.allowByOwnGroup(port, f, source)
}

// allowByOwnGroup is allow with a group that has the cluster's name, and is created if it does not exist.
func (n *network) allowByOwnGroup(port *neutron.Port, f neutron.Flow, source netip.Prefix) []text.Command {
	name := n.clusterName + "-nodes"
	if g := n.groupsByName[name]; g != nil && n.onlyNodesHave(g.ID) && n.fits(g, port) {
		return n.allowBy(g, port, f, source)
	} else if g != nil {
		name += "-" + port.ID[:min(8, len(port.ID))]
	}
	create := text.Commandf("openstack security group create %s", name)
	if n.filters[port.ID].Stateless {
		create += " --stateless"
	} else if n.someStateless {
		create += " --stateful" // the cloud has both kinds, and either may be its default
	}
	if f.Direction == neutron.Egress { // a new group allows that
		return []text.Command{create, advice.AddGroup(name, port)}
	}
	f.Remote = source
	return slices.Concat([]text.Command{create}, advice.Allow(f, name, name), []text.Command{advice.AddGroup(name, port)})
}

// allowBy returns the commands that let a flow through a port by one group.
func (n *network) allowBy(g *tree.SecurityGroup, port *neutron.Port, f neutron.Flow, source netip.Prefix) []text.Command {
	fix := n.missingRules(g, f, source)
	if !slices.Contains(port.SecurityGroupIDs, g.ID) {
		fix = append(fix, advice.AddGroup(g.ID, port))
	}
	return fix
}

// missingRules returns the commands that make a group admit a flow. A stateless one has to let the replies out, too.
func (n *network) missingRules(g *tree.SecurityGroup, f neutron.Flow, source netip.Prefix) (fix []text.Command) {
	flows := []neutron.Flow{f}
	if g.Stateless && f.Direction == neutron.Ingress {
		flows = append(flows, f.Replies())
	}
	for _, one := range flows {
		if tree.FilterOf(g).OneWay(one) != neutron.Admitted {
			one.Remote = source
			fix = append(fix, advice.Allow(one, g.ID, g.Name)...)
		}
	}
	return fix
}

// fits reports whether a port can have a group: Neutron refuses stateful and stateless ones together.
func (n *network) fits(g *tree.SecurityGroup, port *neutron.Port) bool {
	return len(port.SecurityGroupIDs) == 0 || n.filters[port.ID].Stateless == g.Stateless
}

func (n *network) onlyNodesHave(groupID string) bool {
	return n.nodesOnly.Get(groupID, func() bool {
		return !slices.ContainsFunc(n.portIndex.WithGroup(groupID), func(p *neutron.Port) bool { return n.filters[p.ID] == nil })
	})
}

type groupOnNetwork struct{ groupID, networkID string }

// spread says which nodes have a group. used: some node has it. without are the IDs of the nodes' ports on one network
// that have only other groups of the user's.
type spread struct {
	used    bool
	without []string
}

// otherNodesHave reports whether every other node that has groups of the user's has this one, and there is such a node.
// A group of only some nodes, as for the control plane, would open ports that were closed.
func (n *network) otherNodesHave(groupID string, port *neutron.Port) bool {
	found := n.spreads.Get(groupOnNetwork{groupID, port.NetworkID}, func() (s spread) {
		for _, p := range n.peers {
			has := slices.Contains(p.port.SecurityGroupIDs, groupID)
			hasUsersGroups := p.port.PortSecurity && !n.bare[p.port.ID]
			s.used = s.used || has
			if !has && hasUsersGroups && p.port.NetworkID == port.NetworkID {
				s.without = append(s.without, p.port.ID)
			}
		}
		return s
	})
	return found.used && !slices.ContainsFunc(found.without, func(id string) bool { return id != port.ID })
}

// podRange returns the CIDR that a rule for a node's pods should name: the cluster's, else the smallest one around all
// nodes' if that is of a plausible size.
func (n *network) podRange(cidr netip.Prefix) netip.Prefix {
	if at := slices.IndexFunc(n.clusterCIDRs, func(p netip.Prefix) bool { return within(cidr, p) }); at >= 0 {
		return n.clusterCIDRs[at].Masked()
	}
	const mostBits = 12 // by which it may be wider than a node's
	all := around(cidr, n.podRanges.Get(cidr.Addr().Is4(), func() netip.Prefix { return n.aroundPodCIDRs(cidr) }))
	if cidr.Bits()-all.Bits() > mostBits {
		return cidr
	}
	return all
}

// aroundPodCIDRs returns the smallest CIDR around the nodes' pod CIDRs in the family of like. It is not valid without any.
func (n *network) aroundPodCIDRs(like netip.Prefix) (all netip.Prefix) {
	for _, p := range n.peers {
		for _, cidr := range podCIDRs(p.node) {
			if sameFamily(cidr, like) {
				all = around(cidr, all)
			}
		}
	}
	return all
}

// around widens a CIDR until it has the other one, if that is of its family.
func around(cidr, other netip.Prefix) netip.Prefix {
	for sameFamily(cidr, other) && !within(other, cidr) {
		cidr = netip.PrefixFrom(cidr.Addr(), cidr.Bits()-1).Masked()
	}
	return cidr
}

func showRules(groupID string) text.Command {
	return text.Commandf("openstack security group rule list %s", groupID)
}
