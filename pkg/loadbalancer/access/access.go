// Package access determines which clients a port of a load balancer admits. It makes no API calls.
//
// Admitted takes either the actual or the desired state, and Clients.Beyond compares two results.
package access

import (
	"cmp"
	"slices"
	"strings"

	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/tree"
)

// Mechanism is the part of the cloud that decides which clients a port admits.
type Mechanism int

// The mechanisms.
const (
	// Unfiltered means that the cloud has no security groups, without which an amphora ignores its allowed CIDRs.
	Unfiltered Mechanism = iota
	// AllowedCIDRs are those of the listener.
	AllowedCIDRs
	// VIPGroups are the user's security groups on the VIP port.
	VIPGroups
	// MemberGroups are the security groups of the members. They decide with ovn, which preserves the client's address.
	MemberGroups
)

// Admission describes who can connect to a port, and why.
type Admission struct {
	// Clients are admitted while the port is enabled.
	Clients Clients
	By      Mechanism
	// Complete is false if security groups that cannot be evaluated may admit further clients.
	Complete bool
	// Disabled is true if the listener or its load balancer is disabled.
	Disabled bool
}

// AtLeast returns the clients that are known to be admitted now.
func (a Admission) AtLeast() Clients {
	if a.Disabled {
		return nil
	}
	return a.Clients
}

// AtMost returns the clients that may be admitted while the port is enabled.
func (a Admission) AtMost() Clients {
	if !a.Complete {
		return All()
	}
	return a.Clients
}

// Groups is what the caller knows about security groups. The zero value means that it knows nothing.
type Groups struct {
	// Filters has the groups of the project, and Ports has the Neutron ports on which the members can be.
	Filters *neutron.Filters
	Ports   []neutron.Port
	// managed, if not nil, is taken as the filter of every member.
	managed *neutron.Filter
}

// ManagedGroups returns the Groups of members that have only the given security groups of a Service.
func ManagedGroups(groups ...neutron.SecurityGroup) Groups {
	if len(groups) == 0 {
		return Groups{}
	}
	return Groups{managed: neutron.FilterOf(lists.Pointers(groups)...)}
}

// DesiredGroup is like ManagedGroups for the desired group, which may be nil.
func DesiredGroup(desired *tree.DesiredSecurityGroup) Groups {
	if desired == nil {
		return Groups{}
	}
	rules := lists.Map(desired.Rules, func(rule neutron.RuleMatch) neutron.GroupRule { return neutron.GroupRule{RuleMatch: rule} })
	return ManagedGroups(neutron.SecurityGroup{Rules: rules})
}

// Admitted returns the clients that the listener l of b admits. The result omits the servers that a rule admits by their
// security group. It does not cover an amphora's peer ports, which Octavia opens to all clients and does not report.
func Admitted(b *tree.Balancer, l *tree.Listener, groups Groups) Admission {
	a := Admission{Complete: true, Disabled: !ptr.Deref(b.AdminUp, true) || !ptr.Deref(l.Settings.AdminUp, true)}
	switch transport := l.Key().Transport; {
	case groups.Filters.NoGroups() && (b.Provider == tree.OVN || tree.IsAmphora(b.Provider)):
		a.Clients = All()
	case len(b.VIPSecurityGroupIDs) > 0:
		a.By = VIPGroups
		a.addSources(cmp.Or(groups.Filters, &neutron.Filters{}).OfGroups(b.VIPSecurityGroupIDs...), transport, neutron.PortRange{From: l.Port, To: l.Port})
	case b.Provider == tree.OVN:
		destinations := groups.destinationsOf(ptr.Deref(l.Pool, tree.Pool{}).Members)
		a.By, a.Complete = MemberGroups, len(destinations) > 0
		for d := range destinations {
			a.addSources(d.filter, transport, d.ports)
		}
	default:
		a.By, a.Clients = AllowedCIDRs, Listed(l.Settings.AllowedCIDRs)
	}
	a.Clients = Union(a.Clients...).At(b)
	return a
}

// addSources adds the clients that the filter admits to any of the ports.
func (a *Admission) addSources(filter *neutron.Filter, transport tree.Protocol, ports neutron.PortRange) {
	a.Complete = a.Complete && !filter.Hidden
	for _, family := range All() {
		if filter.Open {
			a.Clients = append(a.Clients, family)
		}
		for _, rule := range filter.Matching(neutron.Flow{Direction: neutron.Ingress, Protocol: strings.ToLower(string(transport)), Ports: ports, Remote: family}) {
			if rule.RemoteAddressGroupID != "" {
				a.Complete = false
			} else {
				a.Clients = append(a.Clients, rule.Remote)
			}
		}
	}
}

// destination is where members receive traffic. Most members of a pool have the same one.
type destination struct {
	filter *neutron.Filter
	ports  neutron.PortRange
}

// destinationsOf returns the destinations of the members. Without members, all rules of a managed group count.
func (g Groups) destinationsOf(members []tree.Member) map[destination]bool {
	if g.managed != nil && len(members) == 0 {
		return map[destination]bool{{g.managed, neutron.AllPorts}: true}
	}
	all := map[destination]bool{}
	for _, member := range members {
		ports := neutron.PortRange{From: member.Port, To: member.Port}
		if g.managed != nil {
			all[destination{g.managed, ports}] = true
		}
		for _, port := range lists.Pointers(g.Ports) {
			if hasMember(port, member) {
				all[destination{g.Filters.OfPort(port), ports}] = true
			}
		}
	}
	return all
}

// hasMember reports whether a server's port has the member's address or, if the member is a pod, an address pair for it.
// Several networks can use the same address, so a member that names its subnet must match that too.
func hasMember(port *neutron.Port, member tree.Member) bool {
	isFixedIP := slices.ContainsFunc(port.FixedIPs, func(ip neutron.FixedIP) bool {
		return ip.Address == member.Address && cmp.Or(ptr.Deref(member.SubnetID, ""), ip.SubnetID) == ip.SubnetID
	})
	return port.OfServer() && (isFixedIP || neutron.PairsCover(port.AddressPairs, neutron.ParseRange(member.Address)))
}
