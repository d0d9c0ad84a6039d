package explain

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/owner"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/tree"
)

// nodeEntry is the protocol and port at which the load balancer connects to a node.
type nodeEntry struct {
	protocol string // tcp, udp or sctp
	port     int
	// health is true for the healthCheckNodePort, which only the health monitor asks.
	health bool
}

// refusal is a nodeEntry that the node's port does not allow.
type refusal struct {
	node      string
	port      *tree.Port
	nodeEntry nodeEntry
	source    netip.Prefix
}

// groupsHop checks whether the ports of the members' nodes let the load balancer in.
func (f *serviceFacts) groupsHop(m *backends) Hop {
	if len(m.all) == 0 {
		return none(hopGroups, "no member")
	}
	if err := cmp.Or(f.ports.err, f.groups.err, f.subnets.err, f.nodes.err); err != nil {
		if m.answering() && !m.failing() && !f.local() {
			return ok(hopGroups, "the members answer, so they let the load balancer in")
		}
		return unknown(hopGroups, err)
	}
	var refused []refusal
	judged, open, missingHop := map[string]bool{}, map[string]bool{}, map[string]bool{}
	for i := range m.all {
		b := &m.all[i]
		port := f.portOf(b.host)
		switch {
		case port == nil:
			missingHop[b.label()] = true
			continue
		case !b.expected:
			continue
		case !port.PortSecurity:
			open[b.label()] = true
		}
		judged[b.label()] = true
		if b.member.Operating != tree.Online || f.local() {
			refused = append(refused, f.refusals(b, port)...)
		}
	}
	if len(refused) > 0 {
		return f.refusedHop(refused, len(judged))
	}
	switch {
	case len(judged) == 0 && len(missingHop) > 0:
		return Hop{Hop: hopGroups, State: Unknown, Evidence: "could not be read: no port of the nodes is visible to these credentials"}
	case len(judged) == 0:
		return none(hopGroups, "no member that should answer")
	case len(open) == len(judged):
		return ok(hopGroups, "port security is off on the nodes' ports: nothing is filtered")
	}
	return ok(hopGroups, fmt.Sprintf("the ports of %d of %d nodes let the load balancer in", len(judged), len(judged)+len(missingHop)))
}

// portOf returns the port of the node's server that has an address of the node.
func (f *serviceFacts) portOf(n *v1.Node) *tree.Port {
	if n == nil {
		return nil
	}
	for _, address := range n.Status.Addresses {
		for i := range f.ports.value {
			p := &f.ports.value[i]
			if p.OfServer() && slices.ContainsFunc(p.FixedIPs, func(ip tree.FixedIP) bool { return sameAddress(ip.Address, address.Address) }) {
				return p
			}
		}
	}
	return nil
}

func (f *serviceFacts) refusals(b *backend, port *tree.Port) []refusal {
	entrances := []nodeEntry{{protocol: strings.ToLower(string(b.key.Transport)), port: b.member.Port}}
	if check := int(f.service.Spec.HealthCheckNodePort); f.local() && check != 0 && b.node != nil {
		entrances = append(entrances, nodeEntry{protocol: "tcp", port: check, health: true})
	}
	var all []refusal
	for _, e := range entrances {
		if source, admitted := f.admits(port, b.member.Address, e); !admitted {
			all = append(all, refusal{node: b.host.Name, port: port, nodeEntry: e, source: source})
		}
	}
	return all
}

// admits reports whether the port's security groups allow traffic to e, and otherwise returns the blocked source. A
// group of another project is not visible and may allow the traffic.
func (f *serviceFacts) admits(port *tree.Port, member string, e nodeEntry) (netip.Prefix, bool) {
	if !port.PortSecurity {
		return netip.Prefix{}, true
	}
	family, sources := "IPv4", f.sources(port, member, e)
	if address, err := netip.ParseAddr(member); err == nil && !address.Unmap().Is4() {
		family = "IPv6"
	}
	if len(sources) == 0 {
		return netip.Prefix{}, true // the subnet cannot be seen
	}
	own := f.vipGroups()
	for _, id := range port.SecurityGroupIDs {
		at := slices.IndexFunc(f.groups.value, func(g tree.SecurityGroup) bool { return g.ID == id })
		if at < 0 {
			return netip.Prefix{}, true
		}
		for i := range f.groups.value[at].Rules {
			rule := &f.groups.value[at].Rules[i].RuleMatch
			if rule.EtherType == family && ruleCovers(rule, e) && (admitsSource(rule, sources) || rule.RemoteGroupID != "" && slices.Contains(own, rule.RemoteGroupID)) {
				return netip.Prefix{}, true
			}
		}
	}
	return sources[0], false
}

// ruleCovers reports whether the rule applies to e.
func ruleCovers(rule *tree.RuleMatch, e nodeEntry) bool {
	return rule.Direction == "ingress" && (rule.Protocol == "" || rule.Protocol == "any" || rule.Protocol == e.protocol) &&
		(rule.PortMin == 0 && rule.PortMax == 0 || rule.PortMin <= e.port && e.port <= rule.PortMax)
}

// admitsSource reports whether the rule lets in all of one source.
func admitsSource(rule *tree.RuleMatch, sources []netip.Prefix) bool {
	if rule.RemoteGroupID != "" {
		return false
	}
	remote, err := netip.ParsePrefix(rule.RemotePrefix)
	return rule.RemotePrefix == "" || err == nil && slices.ContainsFunc(sources, func(s netip.Prefix) bool {
		return remote.Bits() <= s.Bits() && remote.Contains(s.Addr())
	})
}

// sources are where the load balancer comes from: an address in the subnet of the member, or in its
// own. With the provider ovn packets keep the client's address; health checks come from the subnet there, too.
func (f *serviceFacts) sources(port *tree.Port, member string, e nodeEntry) []netip.Prefix {
	address, err := netip.ParseAddr(member)
	if err != nil {
		return nil
	}
	if f.balancer.value.Provider == tree.OVN && !e.health {
		for _, text := range f.service.Spec.LoadBalancerSourceRanges {
			if prefix, err := netip.ParsePrefix(text); err == nil && prefix.Addr().Is4() == address.Is4() {
				return []netip.Prefix{prefix.Masked()}
			}
		}
		return []netip.Prefix{netip.PrefixFrom(address, 0).Masked()}
	}
	ids := []string{}
	for _, ip := range port.FixedIPs {
		ids = append(ids, ip.SubnetID)
	}
	for _, vip := range f.vips() {
		ids = append(ids, vip.SubnetID)
	}
	var all []netip.Prefix
	for _, id := range ids {
		for i := range f.subnets.value {
			prefix, err := netip.ParsePrefix(f.subnets.value[i].CIDR)
			if f.subnets.value[i].ID == id && err == nil && prefix.Addr().Is4() == address.Is4() && !slices.Contains(all, prefix) {
				all = append(all, prefix)
			}
		}
	}
	return all
}

// vipGroups returns the security groups of the VIP port, which the amphora ports also have.
func (f *serviceFacts) vipGroups() []string {
	for i := range f.ports.value {
		if f.ports.value[i].ID == f.balancer.value.VIP.PortID {
			return f.ports.value[i].SecurityGroupIDs
		}
	}
	return nil
}

func (f *serviceFacts) refusedHop(refused []refusal, judged int) Hop {
	var nodes []string
	var fix []text.Command
	for _, r := range refused {
		nodes = append(nodes, r.node)
		if command := f.allowCommand(r); !slices.Contains(fix, command) {
			fix = append(fix, command)
		}
	}
	slices.Sort(nodes)
	nodes = slices.Compact(nodes)
	first := refused[0]
	entered := fmt.Sprintf("%s/%d", strings.ToUpper(first.nodeEntry.protocol), first.nodeEntry.port)
	return broken(hopGroups, fmt.Sprintf("%s: nothing from %s gets to %s", joinTruncated(nodes), first.source, entered),
		fmt.Sprintf("No security group on the port of the node lets the load balancer in (%s).", first.port.ID), fix...).degradedIf(len(nodes) < judged)
}

// allowCommand is the command that lets the load balancer in: the managed group on the port, or a rule.
func (f *serviceFacts) allowCommand(r refusal) text.Command {
	managed := owner.SecurityGroupName(owner.Service{Namespace: f.service.Namespace, Name: f.service.Name, UID: string(f.service.UID)})
	group := "GROUP"
	if len(r.port.SecurityGroupIDs) > 0 {
		group = r.port.SecurityGroupIDs[0]
	}
	for i := range f.groups.value {
		g := &f.groups.value[i]
		switch {
		case g.Name != managed:
		case slices.Contains(r.port.SecurityGroupIDs, g.ID):
			group = g.ID
		default:
			return text.Commandf("openstack port set --security-group %s %s", g.ID, r.port.ID)
		}
	}
	family := "IPv4"
	if !r.source.Addr().Is4() {
		family = "IPv6"
	}
	return text.Commandf("openstack security group rule create --ingress --ethertype %s --protocol %s --dst-port %s --remote-ip %s %s",
		family, r.nodeEntry.protocol, r.nodeEntry.port, r.source, group)
}
