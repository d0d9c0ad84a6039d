package neutron

import (
	"net/netip"
	"slices"
	"strings"
)

// Verdict is how much of a flow passes.
type Verdict int

// The verdicts, the least first.
const (
	Refused Verdict = iota
	// Partly admits some of the remote addresses.
	Partly
	// Unseen means that an address group, a security group that is not visible, or the cloud's firewall driver decides.
	Unseen
	Admitted
)

// Rule is a parsed rule of a security group.
type Rule struct {
	ID, GroupID         string
	Direction, Protocol string
	Ports               PortRange
	// Remote is all addresses of its family if the rule has no prefix.
	Remote                              netip.Prefix
	RemoteGroupID, RemoteAddressGroupID string
}

// concerns reports whether the rule is for some of the flow's remote addresses, in its direction.
func (r *Rule) concerns(f *Flow) bool {
	inGroup := r.RemoteGroupID == "" || slices.Contains(f.RemoteGroups, r.RemoteGroupID)
	return r.Direction == f.Direction && r.Remote.Overlaps(f.Remote) && inGroup
}

// protocolZero is every protocol to iptables, and the protocol with that number to OVN and to the firewall of Open vSwitch.
// Source: neutron/common/ovn/acl.py; neutron/agent/linux/openvswitch_firewall/rules.py.
const protocolZero = "0"

// unseen reports whether Neutron's API does not show what the rule admits.
func (r *Rule) unseen() bool { return r.RemoteAddressGroupID != "" || r.Protocol == protocolZero }

// matches reports whether the rule may be for some packets of the flow.
func (r *Rule) matches(f *Flow) bool {
	anyProtocol := r.Protocol == "" || r.Protocol == "any" || r.Protocol == protocolZero
	ofProtocol := anyProtocol || r.Protocol == f.Protocol
	return ofProtocol && r.Ports.overlaps(f.Ports) && r.concerns(f)
}

// Filter is what the security groups of a port let through: their rules add up. The zero value refuses everything.
type Filter struct {
	// Open: port security is off. Hidden: a group is another project's. Stateless: replies need rules, too.
	Open, Hidden, Stateless bool

	rules []*Rule
	// A node has rules for the NodePorts of every Service, so the rules for one port number are found by that number.
	byPort   map[int][]*Rule
	ofRanges []*Rule
}

// Add adds a rule.
func (fi *Filter) Add(r Rule) {
	fi.rules = append(fi.rules, &r)
	if r.Ports.From != r.Ports.To {
		fi.ofRanges = append(fi.ofRanges, &r)
		return
	}
	if fi.byPort == nil {
		fi.byPort = map[int][]*Rule{}
	}
	fi.byPort[r.Ports.From] = append(fi.byPort[r.Ports.From], &r)
}

// RemoteGroups returns the groups that rules name as their remote.
func (fi *Filter) RemoteGroups() (ids []string) {
	for _, r := range fi.rules {
		if r.RemoteGroupID != "" {
			ids = append(ids, r.RemoteGroupID)
		}
	}
	return ids
}

// Matching returns the rules that are for some packets of the flow.
func (fi *Filter) Matching(f Flow) (found []*Rule) {
	candidates := fi.rules
	if f.Ports.From == f.Ports.To {
		candidates = slices.Concat(fi.ofRanges, fi.byPort[f.Ports.From])
	}
	for _, r := range candidates {
		if r.matches(&f) {
			found = append(found, r)
		}
	}
	return found
}

// Check returns how much of a flow passes, with the flow that decides: itself, or that of the replies.
func (fi *Filter) Check(f Flow) (Verdict, Flow) {
	v := fi.OneWay(f)
	if fi.Stateless && v != Refused {
		if back := fi.OneWay(f.Replies()); back < v {
			return back, f.Replies()
		}
	}
	return v, f
}

// CheckAll is Check for TCP and UDP on all ports. some: one of the two passes.
func (fi *Filter) CheckAll(f Flow) (v Verdict, failed Flow, some bool) {
	f.Ports = AllPorts
	f.Protocol = "tcp"
	v, failed = fi.Check(f)
	f.Protocol = "udp"
	other, otherFailed := fi.Check(f)
	if other < v {
		return other, otherFailed, v == Admitted
	}
	return v, failed, other == Admitted
}

// OneWay returns the verdict of the flow's worst port, without its replies.
func (fi *Filter) OneWay(f Flow) Verdict {
	admitsAll := func(r *Rule) bool {
		whole := r.Ports == AllPorts && !r.unseen() && Within(f.Remote, r.Remote)
		return whole && r.matches(&f)
	}
	if fi.Open || slices.ContainsFunc(fi.ofRanges, admitsAll) {
		return Admitted
	}
	rules := fi.Matching(f)
	v := fi.at(f.Ports.From, f.Remote, rules)
	for _, r := range rules { // the verdict gets worse only where a rule ends
		if v != Refused && r.Ports.To < f.Ports.To {
			v = min(v, fi.at(r.Ports.To+1, f.Remote, rules))
		}
	}
	return v
}

func (fi *Filter) at(port int, remote netip.Prefix, rules []*Rule) Verdict {
	var prefixes []netip.Prefix
	hidden := fi.Hidden
	for _, r := range rules {
		switch {
		case port < r.Ports.From || port > r.Ports.To:
		case r.unseen():
			hidden = true
		default:
			prefixes = append(prefixes, r.Remote)
		}
	}
	switch {
	case Covered(remote, prefixes):
		return Admitted
	case hidden:
		return Unseen
	case len(prefixes) > 0:
		return Partly
	}
	return Refused
}

// Unwanted returns whether packets of the flow get in by any way but the wanted rules: Admitted, Unseen or Refused. The
// rule is the way; it is nil where port security is off or a group is hidden.
func (fi *Filter) Unwanted(f Flow, wanted func(*Rule) bool) (Verdict, *Rule) {
	if fi.Open {
		return Admitted, nil
	}
	var unseen *Rule
	for _, r := range fi.Matching(f) {
		switch {
		case wanted(r):
		case r.unseen():
			unseen = r
		default:
			return Admitted, r
		}
	}
	if unseen != nil || fi.Hidden {
		return Unseen, unseen
	}
	return Refused, nil
}

// AdmitsPublic reports whether some client with a public address may open the flow, and gets the replies.
func (fi *Filter) AdmitsPublic(f Flow) bool {
	return slices.ContainsFunc(slices.Concat(fi.Matching(f), fi.Matching(f.Replies())), func(r *Rule) bool {
		one := f
		one.Remote = r.Remote
		verdict, _ := fi.Check(one)
		return Within(r.Remote, f.Remote) && !r.Remote.Addr().IsPrivate() && verdict == Admitted
	})
}

// MayTunnel reports whether a rule is for a protocol that an overlay could use: any but TCP and ICMP.
func (fi *Filter) MayTunnel(f Flow) bool {
	return slices.ContainsFunc(fi.rules, func(r *Rule) bool {
		icmp := r.Protocol == "1" || r.Protocol == "58" || strings.Contains(r.Protocol, "icmp")
		return r.concerns(&f) && r.Protocol != "tcp" && !icmp
	})
}
