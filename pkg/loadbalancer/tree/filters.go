package tree

import (
	"cmp"
	"net/netip"
	"strings"
	"sync"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/owner"
)

// FilterOf returns a filter that combines the rules of the security groups. A nil element stands for a group that is
// not visible to the project.
func FilterOf(groups ...*SecurityGroup) *neutron.Filter {
	filter := &neutron.Filter{}
	for _, g := range groups {
		if g == nil {
			filter.Hidden = true
			continue
		}
		filter.Stateless = g.Stateless
		for i := range g.Rules {
			filter.Add(g.Rules[i].toNeutronRule(g.ID))
		}
	}
	return filter
}

var anyCIDRByEtherType = map[string]string{"IPv4": "0.0.0.0/0", "IPv6": "::/0"}

// Remote returns the rule's remote prefix, or all addresses of its IP family if it has none.
func (r *Rule) Remote() netip.Prefix {
	return ParseRange(cmp.Or(r.RemotePrefix, anyCIDRByEtherType[r.EtherType]))
}

func (r *Rule) toNeutronRule(groupID string) neutron.Rule {
	parsed := neutron.Rule{
		ID: r.ID, GroupID: groupID, Direction: r.Direction, Protocol: r.Protocol, Ports: neutron.AllPorts,
		Remote: r.Remote(), RemoteGroupID: r.RemoteGroupID, RemoteAddressGroupID: r.RemoteAddressGroupID,
	}
	if r.PortMin != 0 {
		parsed.Ports = neutron.PortRange{From: r.PortMin, To: max(r.PortMin, r.PortMax)}
	}
	return parsed
}

// ParseRange parses a CIDR or a single IP address. For any other text it returns an invalid prefix, which contains no
// address.
func ParseRange(text string) netip.Prefix {
	if prefix, err := netip.ParsePrefix(text); err == nil {
		return prefix.Masked()
	}
	address, _ := netip.ParseAddr(text)
	return netip.PrefixFrom(address.Unmap(), address.Unmap().BitLen())
}

// Adopted reports whether a Service's security group was created by openstack-cloud-controller-manager.
func (g *SecurityGroup) Adopted() bool { return !owner.HasClusterMark(g.Description) }

// Manages reports whether a controller, rather than a user, created a rule in a Service's security group. Only such
// rules are allowed to be deleted. They are:
//   - a rule whose description is the cluster's tag, which this controller writes, or ReplyRuleDescription;
//   - a single-port ingress rule without a description, in a group that openstack-cloud-controller-manager created.
func (g *SecurityGroup) Manages(cluster owner.Cluster, r *Rule) bool {
	toOnePort := r.Direction == neutron.Ingress && r.PortMin != 0 && r.PortMin == r.PortMax
	adopted := toOnePort && r.Description == "" && g.Adopted()
	return adopted || cluster.IsTag(strings.TrimPrefix(r.Description, replyRulePrefix))
}

const replyRulePrefix = "Replies for "

// ReplyRuleDescription returns the description of the egress rules that a stateless group needs for replies. It is not
// just the cluster's tag, because release 0.8.0 would delete such rules after a rollback.
func ReplyRuleDescription(cluster owner.Cluster) string { return replyRulePrefix + cluster.Tag() }

// Allows reports whether the group is certain to allow all traffic that the rule allows.
func (g *SecurityGroup) Allows(rule *Rule) bool {
	var remotes []netip.Prefix
	for _, r := range lists.Pointers(g.Rules) {
		allPorts := r.PortMin == 0 && r.PortMax == 0
		samePorts := r.PortMin == rule.PortMin && r.PortMax == rule.PortMax
		// For ICMP, PortMin and PortMax are a type and a code instead of a range.
		widerRange := (r.Protocol == "tcp" || r.Protocol == "udp" || r.Protocol == "sctp") && r.PortMin <= rule.PortMin && rule.PortMax <= r.PortMax
		protocol := r.Protocol == "" || r.Protocol == rule.Protocol && (allPorts || samePorts || widerRange)
		remoteGroups := (r.RemoteGroupID == "" || r.RemoteGroupID == rule.RemoteGroupID) &&
			(r.RemoteAddressGroupID == "" || r.RemoteAddressGroupID == rule.RemoteAddressGroupID)
		if r.Direction == rule.Direction && protocol && remoteGroups {
			remotes = append(remotes, r.Remote())
		}
	}
	return neutron.Covered(rule.Remote(), remotes)
}

// Filters caches the combined security group rules of each port, for one snapshot of the ports and security groups.
// Ports with the same groups share a filter. It is safe for concurrent use.
type Filters struct {
	groups map[string]*SecurityGroup

	mu               sync.Mutex
	byPort, byGroups map[string]*neutron.Filter
}

// NewFilters returns an empty filter cache for the security groups of a project.
func NewFilters(groups []*SecurityGroup) *Filters {
	f := &Filters{groups: make(map[string]*SecurityGroup, len(groups)), byPort: map[string]*neutron.Filter{}, byGroups: map[string]*neutron.Filter{}}
	for _, g := range groups {
		f.groups[g.ID] = g
	}
	return f
}

var allowAllFilter = &neutron.Filter{Open: true}

// Group returns the security group with the given ID, or nil if it is not visible to the project.
func (f *Filters) Group(id string) *SecurityGroup { return f.groups[id] }

// OfGroups returns a filter that combines the rules of the security groups with the given IDs.
func (f *Filters) OfGroups(ids ...string) *neutron.Filter {
	return FilterOf(lists.Map(ids, f.Group)...)
}

// OfPort returns a filter that combines the rules of the port's security groups. Without port security, the filter
// allows all traffic.
func (f *Filters) OfPort(port *Port) *neutron.Filter {
	if !port.PortSecurity {
		return allowAllFilter
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.byPort[port.ID] == nil {
		key := strings.Join(port.SecurityGroupIDs, " ")
		if f.byGroups[key] == nil {
			f.byGroups[key] = f.OfGroups(port.SecurityGroupIDs...)
		}
		f.byPort[port.ID] = f.byGroups[key]
	}
	return f.byPort[port.ID]
}
