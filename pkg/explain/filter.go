package explain

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/tree"
)

const (
	ingress = "ingress"
	egress  = "egress"
)

// portRange is a range of TCP, UDP or SCTP ports.
type portRange struct{ from, to int }

var (
	allPorts = portRange{1, 65535}
	// clientPorts are those from which Linux connects (net.ipv4.ip_local_port_range).
	clientPorts = portRange{32768, 60999}
)

// flow is the connections that a port accepts or opens.
type flow struct {
	direction string
	protocol  string // tcp, udp or sctp
	ports     portRange
	// remote is the other end. remoteGroups are those of the port that has it as a fixed address.
	remote       netip.Prefix
	remoteGroups []string
}

// String is "TCP/80", or "TCP" for all ports.
func (f flow) String() string {
	switch protocol := strings.ToUpper(f.protocol); {
	case f.ports == allPorts:
		return protocol
	case f.ports.from == f.ports.to:
		return fmt.Sprintf("%s/%d", protocol, f.ports.from)
	default:
		return fmt.Sprintf("%s/%d-%d", protocol, f.ports.from, f.ports.to)
	}
}

// replies returns the flow in the other direction, which a stateless group sees as one of its own.
func (f flow) replies() flow {
	f.direction = map[string]string{ingress: egress, egress: ingress}[f.direction]
	if f.ports != allPorts {
		f.ports = clientPorts
	}
	return f
}

// verdict is how much of a flow passes, the least first.
type verdict int

const (
	refused verdict = iota
	// partly: from or to some of the remote addresses.
	partly
	// unseen: a group that is not visible, or an address group, decides.
	unseen
	admitted
)

// filter is what the security groups of a port let through.
type filter struct {
	rules []rule
	// open: port security is off. hidden: a group is another project's. stateless: replies need rules, too.
	open, hidden, stateless bool
	// users: a group is not one that the controller manager manages.
	users bool
}

var noFilter = &filter{open: true}

type rule struct {
	*tree.Rule
	// remote is all addresses of its family if the rule has no prefix.
	remote netip.Prefix
	ports  portRange
}

func (n *network) filter(groupIDs []string) *filter {
	f := &filter{}
	for _, id := range groupIDs {
		g := first(n.groups.value, func(g *tree.SecurityGroup) bool { return g.ID == id })
		if g == nil {
			f.hidden, f.users = true, true
			continue
		}
		f.stateless, f.users = g.Stateless, f.users || !managed(g)
		for i := range g.Rules {
			r := rule{Rule: &g.Rules[i], ports: allPorts}
			r.remote = prefixOf(cmp.Or(r.RemotePrefix, map[string]string{"IPv4": "0.0.0.0/0", "IPv6": "::/0"}[r.EtherType]))
			if r.PortMin != 0 {
				r.ports = portRange{r.PortMin, max(r.PortMin, r.PortMax)}
			}
			f.rules = append(f.rules, r)
		}
	}
	return f
}

func (r *rule) anyProtocol() bool {
	return r.Protocol == "" || r.Protocol == "any" || r.Protocol == "0"
}

// concerns reports whether the rule is for some of the flow's remote addresses, in its direction.
func (r *rule) concerns(f *flow) bool {
	return r.Direction == f.direction && r.remote.Overlaps(f.remote) && (r.RemoteGroupID == "" || slices.Contains(f.remoteGroups, r.RemoteGroupID))
}

// check returns how much of a flow passes, with the flow that decides: itself, or that of the replies.
func (fi *filter) check(f flow) (verdict, flow) {
	v := fi.oneWay(&f)
	if fi.stateless && v != refused {
		replies := f.replies()
		if back := fi.oneWay(&replies); back < v {
			return back, replies
		}
	}
	return v, f
}

// oneWay returns the verdict of the flow's worst port.
func (fi *filter) oneWay(f *flow) verdict {
	if fi.open {
		return admitted
	}
	var rules []*rule
	for i := range fi.rules {
		r := &fi.rules[i]
		if r.ports.from > f.ports.to || r.ports.to < f.ports.from || r.Protocol != f.protocol && !r.anyProtocol() || !r.concerns(f) {
			continue
		}
		if r.ports == allPorts && r.RemoteAddressGroupID == "" && within(f.remote, r.remote) {
			return admitted
		}
		rules = append(rules, r)
	}
	v := fi.at(f.ports.from, f.remote, rules)
	for _, r := range rules { // the verdict gets worse only where a rule ends
		if v != refused && r.ports.to < f.ports.to {
			v = min(v, fi.at(r.ports.to+1, f.remote, rules))
		}
	}
	return v
}

func (fi *filter) at(port int, remote netip.Prefix, rules []*rule) verdict {
	var prefixes []netip.Prefix
	hidden := fi.hidden
	for _, r := range rules {
		switch {
		case port < r.ports.from || port > r.ports.to:
		case r.RemoteAddressGroupID != "":
			hidden = true
		default:
			prefixes = append(prefixes, r.remote)
		}
	}
	switch {
	case covered(remote, prefixes):
		return admitted
	case hidden:
		return unseen
	case len(prefixes) > 0:
		return partly
	}
	return refused
}

// admitsPublic reports whether some client with a public address may open the flow.
func (fi *filter) admitsPublic(f flow) bool {
	return slices.ContainsFunc(fi.rules, func(r rule) bool {
		one := f
		one.remote = r.remote
		return within(r.remote, f.remote) && !r.remote.Addr().IsPrivate() && fi.oneWay(&one) == admitted
	})
}

// mayTunnel reports whether a rule is for a protocol that an overlay could use: any but TCP and ICMP.
func (fi *filter) mayTunnel(f flow) bool {
	return slices.ContainsFunc(fi.rules, func(r rule) bool {
		return r.concerns(&f) && r.Protocol != "tcp" && r.Protocol != "1" && r.Protocol != "58" && !strings.Contains(r.Protocol, "icmp")
	})
}

const unseenGroups = "a security group of another project, or an address group, decides"

// managed reports whether the group is one of a Service.
func managed(g *tree.SecurityGroup) bool { return strings.HasPrefix(g.Name, owner.SecurityGroupPrefix) }
