package spec

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/tree"
)

// securityGroup sets the desired managed group, which lets the load balancer reach the nodes' NodePorts, or pods on
// them.
//
// A proxy connects from its own address in the members' subnet. Open vSwitch does not change the client's address: then
// the group allows the source ranges, the cluster's pods, and the subnet, from which health checks come.
func (r *resolver) securityGroup() {
	if !r.config.ManageSecurityGroups {
		return
	}
	intent := &tree.DesiredSecurityGroup{Name: owner.SecurityGroupName(r.service), Description: r.cluster.SecurityGroupDescription(r.service)}
	r.desired.SecurityGroup = intent
	families := r.groupFamilies()
	for _, family := range families {
		subnets := r.memberCIDRs(family)
		sources := subnets
		if r.caps.Provider == tree.OVN {
			sources = r.clientCIDRs(family, subnets)
		}
		for i, p := range r.ports {
			for _, port := range r.targetPorts(&r.ports[i]) {
				intent.Rules = append(intent.Rules, rules(family, p.key.Transport, port, sources)...)
			}
		}
		if r.checkPort != 0 {
			intent.Rules = append(intent.Rules, rules(family, tree.TCP, r.checkPort, subnets)...)
		}
	}
	slices.SortFunc(intent.Rules, tree.RuleMatch.Compare)
	intent.Rules = slices.Compact(intent.Rules)
	for _, port := range append(r.podPorts(families), r.memberPorts(families)...) {
		if port.PortSecurity {
			intent.PortIDs = append(intent.PortIDs, port.ID)
		}
	}
	slices.Sort(intent.PortIDs)
	intent.PortIDs = slices.Compact(intent.PortIDs)
}

// memberPorts are the ports of the members. A notice names members whose port is not known.
func (r *resolver) memberPorts(families []v1.IPFamily) []*tree.Port {
	var ports []*tree.Port
	var unknown []string
	for _, m := range r.members.all {
		switch {
		case !slices.Contains(families, m.family):
		case m.port != nil:
			ports = append(ports, m.port)
		case !m.leaving:
			unknown = append(unknown, m.name)
		}
	}
	slices.Sort(unknown)
	if unknown = slices.Compact(unknown); len(unknown) > 0 {
		r.notice(NodesShutOut, "the managed security group cannot be added to %d of %d nodes, because their address is on no port or on several: %s, …",
			len(unknown), len(r.nodes), unknown[0])
	}
	return ports
}

// groupFamilies are the families of all pools' members.
func (r *resolver) groupFamilies() []v1.IPFamily {
	var all []v1.IPFamily
	for i := range r.ports {
		all = append(all, r.members.memberFamilies(&r.ports[i])...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// memberSubnets returns the members' subnets, which may differ from the nodes' own, and the subnets from which the load
// balancer reaches pods, whose members have none.
func (r *resolver) memberSubnets(family v1.IPFamily) []string {
	ids, home, pods := sets.New(r.podSources(family)...), r.vipSubnet(family), r.servesPods()
	for _, l := range r.desired.Balancer.Listeners {
		if l.Pool == nil {
			continue
		}
		for _, m := range l.Pool.Members {
			if id := cmp.Or(valueOf(m.SubnetID), home); !ids.Has(id) && (m.SubnetID != nil || !pods) && familyOfText(m.Address) == family {
				ids.Insert(id)
			}
		}
	}
	return sets.List(ids)
}

func valueOf(text *string) string {
	if text == nil {
		return ""
	}
	return *text
}

// memberCIDRs are the subnets from which a load balancer reaches the members.
func (r *resolver) memberCIDRs(family v1.IPFamily) []netip.Prefix {
	var all []netip.Prefix
	for _, id := range r.memberSubnets(family) {
		s := r.facts.subnet(id)
		if s == nil {
			r.reject(memberSubnetID, id, "is not a subnet visible to the project, so security groups cannot be managed for it", "correct the ID, or set manage-security-groups=false")
			continue
		}
		if prefix, err := netip.ParsePrefix(s.CIDR); err == nil {
			all = append(all, prefix.Masked())
		}
	}
	return sortPrefixes(all)
}

// clientCIDRs are the sources of packets that keep the client's address.
func (r *resolver) clientCIDRs(family v1.IPFamily, subnets []netip.Prefix) []netip.Prefix {
	all := r.ranges.of([]v1.IPFamily{family})
	if !r.ranges.restricted([]v1.IPFamily{family}) {
		return all
	}
	for _, p := range r.clusterCIDRs {
		if familyOf(p.Addr()) == family {
			all = append(all, p.Masked())
		}
	}
	return sortPrefixes(append(all, subnets...))
}

func rules(family v1.IPFamily, transport tree.Protocol, port int, sources []netip.Prefix) []tree.RuleMatch {
	var all []tree.RuleMatch
	for _, source := range sources {
		all = append(all, tree.RuleMatch{
			Direction: "ingress", EtherType: string(family), Protocol: strings.ToLower(string(transport)),
			PortMin: port, PortMax: port, RemotePrefix: source.String(),
		})
	}
	return all
}
