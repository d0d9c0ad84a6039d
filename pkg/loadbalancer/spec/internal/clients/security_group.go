package clients

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/internal/subset"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/ips"
	"underlay/pkg/loadbalancer/spec/internal/members"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/tree"
)

// securityGroup returns the desired managed security group, which lets the load balancer reach the NodePorts or the
// pods on the nodes.
//
// A proxying provider such as amphora connects from its own address in the member subnet, so the group allows that
// subnet. ovn preserves the client's address, so the group allows the source ranges, the cluster's pods, and the member
// subnet, from which health checks come.
func (e *enforcer) securityGroup() *tree.DesiredSecurityGroup {
	if !e.Config.ManageSecurityGroups || e.Facts.NoSecurityGroups {
		return nil
	}
	desired := &tree.DesiredSecurityGroup{Name: owner.SecurityGroupName(e.Service), Description: e.Cluster.SecurityGroupDescription(e.Service)}
	if !e.Oversized { // the rules are not updated while the Service exceeds a size limit
		for _, family := range e.members.Families {
			desired.Rules = append(desired.Rules, e.rulesForFamily(family)...)
		}
	}
	slices.SortFunc(desired.Rules, neutron.RuleMatch.Compare)
	desired.Rules = slices.Compact(desired.Rules)
	if limited := (ipv4Access{e.service}).needsIPv4Restriction() || e.restrictsIPv6; limited && e.Caps.Provider == tree.OVN && e.HasIngress {
		desired.FirstSources = e.sourcesWithNodes(desired.Rules)
	}
	needed, others := e.nodeNeutronPorts()
	desired.PortIDs = filteredPortIDs(needed)
	if slices.ContainsFunc(lists.Pointers(e.Facts.Groups), e.hasUnmanagedRule) {
		desired.OtherPortIDs = filteredPortIDs(others)
	}
	return desired
}

// rulesForFamily returns the rules that let the traffic of one IP family reach the members.
func (e *enforcer) rulesForFamily(family v1.IPFamily) (rules []neutron.RuleMatch) {
	allow := func(transport tree.Protocol, port int, sources []netip.Prefix) {
		for _, source := range sources {
			rules = append(rules, neutron.RuleMatch{
				Direction: "ingress", EtherType: string(family), Protocol: strings.ToLower(string(transport)),
				PortMin: port, PortMax: port, RemotePrefix: source.String(),
			})
		}
	}
	subnets := e.memberSubnetCIDRs(family)
	sources := subnets
	if e.Caps.Provider == tree.OVN {
		sources = e.clientCIDRs(family, subnets)
	}
	for _, p := range lists.Pointers(e.Ports) {
		ofPort := sources
		if e.Caps.Provider == tree.OVN && family == v1.IPv4Protocol && e.policy.ipv4.appliesTo(p) {
			ofPort = e.policy.ipv4.clients
		}
		for _, port := range p.MemberPorts {
			allow(p.Key.Transport, port, ofPort)
		}
		if p.HealthCheckNodePort != 0 {
			allow(tree.TCP, p.HealthCheckNodePort, subnets)
		}
	}
	return rules
}

// sourcesWithNodes returns the remote prefixes of the rules that include the address of a node.
func (e *enforcer) sourcesWithNodes(rules []neutron.RuleMatch) []string {
	sources := lists.Unique(lists.Map(rules, func(rule neutron.RuleMatch) string { return rule.RemotePrefix }))
	return lists.Filter(sources, func(source string) bool {
		prefix := neutron.ParseRange(source)
		return slices.ContainsFunc(e.Backends, func(b members.Backend) bool { return neutron.Within(neutron.ParseRange(b.Address), prefix) })
	})
}

// filteredPortIDs returns the sorted IDs of the ports that are known and have port security.
func filteredPortIDs(ports []*neutron.Port) (ids []string) {
	for _, port := range ports {
		if port != nil && port.PortSecurity {
			ids = append(ids, port.ID)
		}
	}
	return lists.Unique(ids)
}

func (e *enforcer) hasUnmanagedRule(group *neutron.SecurityGroup) bool {
	return slices.ContainsFunc(group.Rules, func(rule neutron.GroupRule) bool { return !tree.IsManagedRule(e.Cluster, group, &rule) })
}

// needsGroup reports whether the port of a backend must have the managed security group. A node that is not a member needs
// it in two cases:
//   - The pool has room for all nodes. The node can then join as soon as it is usable.
//   - The node has the group, and the provider is not ovn. HAProxy keeps the open connections of a former member for as long
//     as they last.
func (e *enforcer) needsGroup(b *members.Backend) bool {
	selection := e.members.Selection
	if b.Role != subset.NoMember || selection.ByNodeStatus && !selection.Limited {
		return true
	}
	return e.Caps.Provider != tree.OVN && b.Port != nil && slices.ContainsFunc(lists.Pointers(e.Facts.Groups), func(g *neutron.SecurityGroup) bool {
		return slices.Contains(b.Port.SecurityGroupIDs, g.ID)
	})
}

// nodeNeutronPorts returns the Neutron ports that need the managed security group, and those of the other nodes. An entry
// is nil if the port is unknown, and a warning reports such members. If pods are members, all nodes count as members,
// because a pod can run on any node.
func (e *enforcer) nodeNeutronPorts() (needed, others []*neutron.Port) {
	if e.members.HasPods {
		for _, n := range e.Nodes.All {
			for _, address := range n.Addresses {
				if slices.Contains(e.members.Families, ips.FamilyOf(address)) {
					needed = append(needed, n.NeutronPort(e.Facts.PortIndex, address).Port)
				}
			}
		}
	}
	var unknown []string
	for _, m := range lists.Pointers(e.Backends) {
		switch {
		case !slices.Contains(e.members.Families, m.Family):
		case !e.needsGroup(m):
			others = append(others, m.Port)
		default:
			needed = append(needed, m.Port)
			if mustServe := m.Role == subset.Serving && !m.DrainingOrDown; mustServe && m.Initialized && m.Port == nil {
				unknown = append(unknown, m.Name)
			}
		}
	}
	if unknown = lists.Unique(unknown); len(unknown) > 0 {
		e.report.Advise(problem.NodesShutOut, "the managed security group cannot be added to %d of %d nodes, because their addresses do not match exactly one port: %s, …",
			len(unknown), len(e.Nodes.Selected), unknown[0])
	}
	return needed, others
}

// memberSubnets returns the subnet IDs of the desired members, which can differ from the subnets of the nodes. Pod
// members have no subnet ID. For them it returns the VIP's subnet or, while that is unknown, the nodes' subnets.
func (e *enforcer) memberSubnets(family v1.IPFamily) []string {
	ids, vipSubnetID, pods := sets.New[string](), e.Placement.SubnetID(family), e.members.HasPods
	for _, l := range e.members.Listeners {
		for _, m := range ptr.Deref(l.Pool, tree.Pool{}).Members {
			if id := cmp.Or(ptr.Deref(m.SubnetID, ""), vipSubnetID); !ids.Has(id) && (m.SubnetID != nil || !pods) && ips.FamilyOf(m.Address) == family {
				ids.Insert(id)
			}
		}
	}
	if pods && vipSubnetID != "" {
		ids.Insert(vipSubnetID)
	}
	for _, m := range e.Backends {
		mayBecomeMember := pods && vipSubnetID == "" || e.members.FollowsPods
		if mayBecomeMember && m.Family == family && m.SubnetID != "" {
			ids.Insert(m.SubnetID)
		}
	}
	return sets.List(ids)
}

// memberSubnetCIDRs returns the CIDRs of the subnets from which the load balancer connects to the members.
func (e *enforcer) memberSubnetCIDRs(family v1.IPFamily) []netip.Prefix {
	var all []netip.Prefix
	for _, id := range e.memberSubnets(family) {
		if s := e.Facts.Subnet(id); s == nil {
			e.report.Reject(setting.MemberSubnetID, id, "is not a subnet visible to the project, so security groups cannot be managed for it", "correct the ID, or set manage-security-groups=false")
		} else if prefix, err := netip.ParsePrefix(s.CIDR); err == nil {
			all = append(all, prefix.Masked())
		}
	}
	return ips.SortPrefixes(all)
}

// clientCIDRs returns the sources that the security group must allow if the provider preserves client addresses.
func (e *enforcer) clientCIDRs(family v1.IPFamily, subnets []netip.Prefix) []netip.Prefix {
	all := e.policy.ranges.ForFamilies(family)
	if !e.policy.ranges.BlocksSomeClients(family) {
		return all
	}
	monitored := slices.ContainsFunc(e.members.Listeners, func(l tree.Listener) bool { return l.Pool != nil && l.Pool.Monitor != nil })
	if monitored {
		all = append(all, subnets...)
	}
	cluster := append(ips.PrefixesOfFamily(e.internalClusterCIDRs(), family), subnets...)
	return ips.SortPrefixes(append(all, lists.Filter(cluster, e.shouldAllowUnlistedSource)...))
}

// shouldAllowUnlistedSource reports whether the Service's security group should allow a source that the source ranges do
// not list, such as the pod CIDR. It is false only if another controller created the group from the source ranges, and
// the group has no rule for that source yet.
func (e *enforcer) shouldAllowUnlistedSource(source netip.Prefix) bool {
	adopted := lists.Find(lists.Pointers(e.Facts.Groups), tree.IsAdoptedGroup)
	if adopted == nil || !e.NoImplicitSources {
		return true
	}
	return slices.ContainsFunc(adopted.Rules, func(rule neutron.GroupRule) bool { return rule.RemotePrefix == source.String() })
}
