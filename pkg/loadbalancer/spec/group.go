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
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/tree"
)

// securityGroup sets the desired managed group, which lets the load balancer reach the nodes' NodePorts, or pods on
// them.
//
// A proxy connects from its own address in the members' subnet. Open vSwitch does not change the client's address: then
// the group allows the source ranges, the cluster's pods, and the subnet, from which health checks come.
func (r *resolver) securityGroup() {
	if !r.config.ManageSecurityGroups || r.facts.NoSecurityGroups {
		return
	}
	intent := &tree.DesiredSecurityGroup{Name: owner.SecurityGroupName(r.service), Description: r.cluster.SecurityGroupDescription(r.service)}
	r.desired.SecurityGroup = intent
	var families []v1.IPFamily // of all pools' members
	for i := range r.ports {
		families = lists.Unique(append(families, r.memberFamilies(&r.ports[i])...))
	}
	for _, family := range families {
		if r.oversized {
			break // its rules stay as they are
		}
		allow := func(transport tree.Protocol, port int, sources []netip.Prefix) {
			for _, source := range sources {
				intent.Rules = append(intent.Rules, tree.RuleMatch{
					Direction: "ingress", EtherType: string(family), Protocol: strings.ToLower(string(transport)),
					PortMin: port, PortMax: port, RemotePrefix: source.String(),
				})
			}
		}
		subnets := r.memberCIDRs(family)
		sources := subnets
		if r.caps.Provider == tree.OVN {
			sources = r.clientCIDRs(family, subnets)
		}
		for i, p := range r.ports {
			for _, port := range r.targetPorts(&r.ports[i]) {
				allow(p.key.Transport, port, sources)
			}
			if p.checkPort != 0 {
				allow(tree.TCP, p.checkPort, subnets)
			}
		}
	}
	slices.SortFunc(intent.Rules, tree.RuleMatch.Compare)
	intent.Rules = slices.Compact(intent.Rules)
	for _, port := range r.memberPorts(families) {
		if port != nil && port.PortSecurity {
			intent.PortIDs = append(intent.PortIDs, port.ID)
		}
	}
	intent.PortIDs = lists.Unique(intent.PortIDs)
}

// memberPorts are the ports of the members, nil for each that is not known; a notice names those. Pods may be on any
// node.
func (r *resolver) memberPorts(families []v1.IPFamily) (ports []*tree.Port) {
	if r.servesPods() {
		for _, n := range r.allNodes {
			for _, address := range n.addresses {
				if slices.Contains(families, familyOfText(address)) {
					ports = append(ports, r.facts.portOf(n, address).port)
				}
			}
		}
	}
	var unknown []string
	for _, m := range r.backends {
		if slices.Contains(families, m.family) {
			ports = append(ports, m.port)
			if m.port == nil && m.initialized && !m.leaving {
				unknown = append(unknown, m.name)
			}
		}
	}
	if unknown = lists.Unique(unknown); len(unknown) > 0 {
		r.advise(NodesShutOut, "the managed security group cannot be added to %d of %d nodes, because their addresses do not match exactly one port: %s, …",
			len(unknown), len(r.nodes), unknown[0])
	}
	return ports
}

// memberSubnets returns the members' subnets, which may differ from the nodes' own. Pods have none: the load balancer
// reaches them from its own subnet or, while that is not known, from the nodes'.
func (r *resolver) memberSubnets(family v1.IPFamily) []string {
	ids, home, pods := sets.New[string](), r.vipSubnet(family), r.servesPods()
	for _, l := range r.desired.Balancer.Listeners {
		for _, m := range ptr.Deref(l.Pool, tree.Pool{}).Members {
			if id := cmp.Or(ptr.Deref(m.SubnetID, ""), home); !ids.Has(id) && (m.SubnetID != nil || !pods) && familyOfText(m.Address) == family {
				ids.Insert(id)
			}
		}
	}
	if pods && home != "" {
		ids.Insert(home)
	}
	for _, m := range r.backends {
		if pods && home == "" && m.family == family && m.subnet != "" {
			ids.Insert(m.subnet)
		}
	}
	return sets.List(ids)
}

// memberCIDRs are the subnets from which a load balancer reaches the members.
func (r *resolver) memberCIDRs(family v1.IPFamily) []netip.Prefix {
	var all []netip.Prefix
	for _, id := range r.memberSubnets(family) {
		if s := r.facts.subnet(id); s == nil {
			r.reject(memberSubnetID, id, "is not a subnet visible to the project, so security groups cannot be managed for it", "correct the ID, or set manage-security-groups=false")
		} else if prefix, err := netip.ParsePrefix(s.CIDR); err == nil {
			all = append(all, prefix.Masked())
		}
	}
	return sortPrefixes(all)
}

// clientCIDRs are the sources of packets that keep the client's address.
func (r *resolver) clientCIDRs(family v1.IPFamily, subnets []netip.Prefix) []netip.Prefix {
	all := r.ranges.of(family)
	if !r.ranges.restricted(family) {
		return all
	}
	monitored := slices.ContainsFunc(r.desired.Balancer.Listeners, func(l tree.Listener) bool { return l.Pool != nil && l.Pool.Monitor != nil })
	if monitored {
		all = append(all, subnets...)
	}
	cluster := append(ofFamily(r.clusterRanges(), family), subnets...)
	return sortPrefixes(append(all, lists.Filter(cluster, r.mayAdmitUnasked)...))
}

// mayAdmitUnasked reports whether the Service's group may have a source that no setting names. A group that was adopted
// with source ranges keeps such sources, and gets no new one.
func (r *resolver) mayAdmitUnasked(source netip.Prefix) bool {
	theirs := lists.Find(lists.Pointers(r.facts.Groups), (*tree.SecurityGroup).Adopted)
	if theirs == nil || !r.notes.Has(stored.OnlyNamedSources) {
		return true
	}
	return slices.ContainsFunc(theirs.Rules, func(rule tree.Rule) bool { return rule.RemotePrefix == source.String() })
}
