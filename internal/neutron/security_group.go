package neutron

import (
	"cmp"
	"net/netip"
	"time"

	"underlay/internal/lists"
)

// SecurityGroup is a Neutron security group with its rules.
type SecurityGroup struct {
	ID, Name, Description string
	Rules                 []GroupRule
	// Stateless is true if Neutron does not track connections for the group. A port cannot have both stateful and
	// stateless groups.
	Stateless bool
}

// GroupRule is one security group rule. Neutron treats two rules with an equal RuleMatch as duplicates, and rejects the
// second (409 SecurityGroupRuleExists).
type GroupRule struct {
	ID string
	RuleMatch
	Description string
	// RemoteAddressGroupID limits the rule to the addresses of an address group.
	RemoteAddressGroupID string
	// CreatedWithGroup is true if the rule has the same creation time as its group.
	CreatedWithGroup bool
	// CreatedAt is the zero time if Neutron has no timestamps.
	CreatedAt time.Time
}

// RuleMatch describes the traffic that a security group rule allows.
type RuleMatch struct {
	Direction        string // ingress, egress
	EtherType        string // IPv4, IPv6
	Protocol         string // tcp, udp, sctp, … or "" for any
	PortMin, PortMax int    // 0 for any port
	RemotePrefix     string // canonical CIDR, or ""
	RemoteGroupID    string
}

// Compare orders rules by all their fields.
func (r RuleMatch) Compare(other RuleMatch) int {
	return cmp.Or(
		cmp.Compare(r.Direction, other.Direction), cmp.Compare(r.EtherType, other.EtherType), cmp.Compare(r.Protocol, other.Protocol),
		cmp.Compare(r.PortMin, other.PortMin), cmp.Compare(r.PortMax, other.PortMax),
		cmp.Compare(r.RemotePrefix, other.RemotePrefix), cmp.Compare(r.RemoteGroupID, other.RemoteGroupID))
}

// FilterOf returns a filter that combines the rules of the security groups. A nil element stands for a group that is
// not visible to the project.
func FilterOf(groups ...*SecurityGroup) *Filter {
	filter := &Filter{}
	for _, g := range groups {
		if g == nil {
			filter.Hidden = true
			continue
		}
		filter.Stateless = g.Stateless
		for i := range g.Rules {
			filter.Add(g.Rules[i].parse(g.ID))
		}
	}
	return filter
}

var anyCIDRByEtherType = map[string]string{"IPv4": "0.0.0.0/0", "IPv6": "::/0"}

// Remote returns the rule's remote prefix, or all addresses of its IP family if it has none.
func (r RuleMatch) Remote() netip.Prefix {
	return ParseRange(cmp.Or(r.RemotePrefix, anyCIDRByEtherType[r.EtherType]))
}

func (r *GroupRule) parse(groupID string) Rule {
	parsed := Rule{
		ID: r.ID, GroupID: groupID, Direction: r.Direction, Protocol: r.Protocol, Ports: AllPorts,
		Remote: r.Remote(), RemoteGroupID: r.RemoteGroupID, RemoteAddressGroupID: r.RemoteAddressGroupID,
	}
	if r.PortMin != 0 {
		parsed.Ports = PortRange{From: r.PortMin, To: max(r.PortMin, r.PortMax)}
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

// Allows reports whether the group is certain to allow all traffic that the rule allows.
func (g *SecurityGroup) Allows(rule *GroupRule) bool {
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
	return Covered(rule.Remote(), remotes)
}
