package spec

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
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/internal/subset"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/ips"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/tree"
)

// resolveSecurityGroup sets the desired managed security group, which lets the load balancer reach the NodePorts or the
// pods on the nodes.
//
// A proxying provider such as amphora connects from its own address in the member subnet, so the group allows that
// subnet. ovn preserves the client's address, so the group allows the source ranges, the cluster's pods, and the member
// subnet, from which health checks come.
func (r *resolver) resolveSecurityGroup() {
	if !r.config.ManageSecurityGroups || r.facts.NoSecurityGroups {
		return
	}
	desired := &tree.DesiredSecurityGroup{Name: owner.SecurityGroupName(r.service), Description: r.cluster.SecurityGroupDescription(r.service)}
	r.desired.SecurityGroup = desired
	var families []v1.IPFamily // the IP families of the members of all pools
	for i := range r.ports {
		families = lists.Unique(append(families, r.memberFamilies(&r.ports[i])...))
	}
	for _, family := range families {
		if r.oversized {
			break // the rules are not updated while the Service exceeds a size limit
		}
		allow := func(transport tree.Protocol, port int, sources []netip.Prefix) {
			for _, source := range sources {
				desired.Rules = append(desired.Rules, neutron.RuleMatch{
					Direction: "ingress", EtherType: string(family), Protocol: strings.ToLower(string(transport)),
					PortMin: port, PortMax: port, RemotePrefix: source.String(),
				})
			}
		}
		subnets := r.memberSubnetCIDRs(family)
		sources := subnets
		if r.caps.Provider == tree.OVN {
			sources = r.clientCIDRs(family, subnets)
		}
		for i, p := range r.ports {
			sources := sources
			if r.caps.Provider == tree.OVN && family == v1.IPv4Protocol && r.ipv4Restriction.appliesTo(&r.ports[i]) {
				sources = r.ipv4Restriction.clients
			}
			for _, port := range r.memberPortNumbers(&r.ports[i]) {
				allow(p.Key.Transport, port, sources)
			}
			if p.HealthCheckNodePort != 0 {
				allow(tree.TCP, p.HealthCheckNodePort, subnets)
			}
		}
	}
	slices.SortFunc(desired.Rules, neutron.RuleMatch.Compare)
	desired.Rules = slices.Compact(desired.Rules)
	if limited := r.needsIPv4Restriction() || r.restrictsIPv6(); limited && r.caps.Provider == tree.OVN && r.hasIngress {
		desired.FirstSources = r.sourcesWithNodes(desired.Rules)
	}
	members, others := r.nodeNeutronPorts(families)
	desired.PortIDs = filteredPortIDs(members)
	if slices.ContainsFunc(lists.Pointers(r.facts.Groups), r.hasUnmanagedRule) {
		desired.OtherPortIDs = filteredPortIDs(others)
	}
}

// sourcesWithNodes returns the remote prefixes of the rules that include the address of a node.
func (r *resolver) sourcesWithNodes(rules []neutron.RuleMatch) []string {
	sources := lists.Unique(lists.Map(rules, func(rule neutron.RuleMatch) string { return rule.RemotePrefix }))
	return lists.Filter(sources, func(source string) bool {
		prefix := neutron.ParseRange(source)
		return slices.ContainsFunc(r.backends, func(b backend) bool { return neutron.Within(neutron.ParseRange(b.address), prefix) })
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

func (r *resolver) hasUnmanagedRule(group *neutron.SecurityGroup) bool {
	return slices.ContainsFunc(group.Rules, func(rule neutron.GroupRule) bool { return !tree.IsManagedRule(r.cluster, group, &rule) })
}

// needsGroup reports whether the port of a backend must have the managed security group. A node that is not a member needs
// it in two cases:
//   - The pool has room for all nodes. The node can then join as soon as it is usable.
//   - The node has the group, and the provider is not ovn. HAProxy keeps the open connections of a former member for as long
//     as they last.
func (r *resolver) needsGroup(b *backend) bool {
	selection := r.desired.Selection
	if b.role != subset.NoMember || selection.ByNodeStatus && !selection.Limited {
		return true
	}
	return r.caps.Provider != tree.OVN && b.port != nil && slices.ContainsFunc(lists.Pointers(r.facts.Groups), func(g *neutron.SecurityGroup) bool {
		return slices.Contains(b.port.SecurityGroupIDs, g.ID)
	})
}

// nodeNeutronPorts returns the Neutron ports that need the managed security group, and those of the other nodes. An entry
// is nil if the port is unknown, and a warning reports such members. If pods are members, all nodes count as members,
// because a pod can run on any node.
func (r *resolver) nodeNeutronPorts(families []v1.IPFamily) (members, others []*neutron.Port) {
	if r.hasPodMembers() {
		for _, n := range r.allNodes {
			for _, address := range n.addresses {
				if slices.Contains(families, ips.FamilyOf(address)) {
					members = append(members, n.neutronPort(r.facts.PortIndex, address).port)
				}
			}
		}
	}
	var unknown []string
	for _, m := range lists.Pointers(r.backends) {
		switch {
		case !slices.Contains(families, m.family):
		case !r.needsGroup(m):
			others = append(others, m.port)
		default:
			members = append(members, m.port)
			if mustServe := m.role == subset.Serving && !m.drainingOrDown; mustServe && m.initialized && m.port == nil {
				unknown = append(unknown, m.name)
			}
		}
	}
	if unknown = lists.Unique(unknown); len(unknown) > 0 {
		r.report.Advise(problem.NodesShutOut, "the managed security group cannot be added to %d of %d nodes, because their addresses do not match exactly one port: %s, …",
			len(unknown), len(r.nodes), unknown[0])
	}
	return members, others
}

// memberSubnets returns the subnet IDs of the desired members, which can differ from the subnets of the nodes. Pod
// members have no subnet ID. For them it returns the VIP's subnet or, while that is unknown, the nodes' subnets.
func (r *resolver) memberSubnets(family v1.IPFamily) []string {
	ids, vipSubnetID, pods := sets.New[string](), r.desiredVIPSubnetID(family), r.hasPodMembers()
	for _, l := range r.desired.Balancer.Listeners {
		for _, m := range ptr.Deref(l.Pool, tree.Pool{}).Members {
			if id := cmp.Or(ptr.Deref(m.SubnetID, ""), vipSubnetID); !ids.Has(id) && (m.SubnetID != nil || !pods) && ips.FamilyOf(m.Address) == family {
				ids.Insert(id)
			}
		}
	}
	if pods && vipSubnetID != "" {
		ids.Insert(vipSubnetID)
	}
	for _, m := range r.backends {
		mayBecomeMember := pods && vipSubnetID == "" || r.followsPods && r.hasLocalPolicy()
		if mayBecomeMember && m.family == family && m.subnet != "" {
			ids.Insert(m.subnet)
		}
	}
	return sets.List(ids)
}

// memberSubnetCIDRs returns the CIDRs of the subnets from which the load balancer connects to the members.
func (r *resolver) memberSubnetCIDRs(family v1.IPFamily) []netip.Prefix {
	var all []netip.Prefix
	for _, id := range r.memberSubnets(family) {
		if s := r.facts.Subnet(id); s == nil {
			r.report.Reject(setting.MemberSubnetID, id, "is not a subnet visible to the project, so security groups cannot be managed for it", "correct the ID, or set manage-security-groups=false")
		} else if prefix, err := netip.ParsePrefix(s.CIDR); err == nil {
			all = append(all, prefix.Masked())
		}
	}
	return ips.SortPrefixes(all)
}

// clientCIDRs returns the sources that the security group must allow if the provider preserves client addresses.
func (r *resolver) clientCIDRs(family v1.IPFamily, subnets []netip.Prefix) []netip.Prefix {
	all := r.ranges.ForFamilies(family)
	if !r.ranges.BlocksSomeClients(family) {
		return all
	}
	monitored := slices.ContainsFunc(r.desired.Balancer.Listeners, func(l tree.Listener) bool { return l.Pool != nil && l.Pool.Monitor != nil })
	if monitored {
		all = append(all, subnets...)
	}
	cluster := append(ips.PrefixesOfFamily(r.internalClusterCIDRs(), family), subnets...)
	return ips.SortPrefixes(append(all, lists.Filter(cluster, r.shouldAllowUnlistedSource)...))
}

// shouldAllowUnlistedSource reports whether the Service's security group should allow a source that the source ranges do
// not list, such as the pod CIDR. It is false only if another controller created the group from the source ranges, and
// the group has no rule for that source yet.
func (r *resolver) shouldAllowUnlistedSource(source netip.Prefix) bool {
	adopted := lists.Find(lists.Pointers(r.facts.Groups), tree.IsAdoptedGroup)
	if adopted == nil || !r.manualSettings.HasServiceWideValue(stored.NoImplicitSources) {
		return true
	}
	return slices.ContainsFunc(adopted.Rules, func(rule neutron.GroupRule) bool { return rule.RemotePrefix == source.String() })
}
