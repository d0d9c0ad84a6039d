package spec

import (
	"cmp"
	"net/netip"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/loadbalancer/tree"
)

var noPrefix netip.Prefix

// backend is a node's address as a member.
type backend struct {
	name, address string
	family        v1.IPFamily
	// subnet is "" where none is known.
	subnet string
	// port is the node's port that has the address, nil where it is not visible.
	port *tree.Port
	// leaving and draining are the node's.
	leaving, draining bool
	weight            int
}

// backends are the future members, by address.
type backends struct {
	*resolver
	all []backend
	// kept are the subnets of existing members.
	kept map[tree.Target]*string
}

// backends finds an address, a port and a subnet for each node and family.
func (r *resolver) backends() backends {
	b := backends{resolver: r, kept: map[tree.Target]*string{}}
	for _, family := range r.families {
		b.all = append(b.all, r.backendsOf(family)...)
	}
	slices.SortFunc(b.all, func(x, y backend) int { return cmp.Compare(x.address, y.address) })
	allDrain := !slices.ContainsFunc(b.all, func(m backend) bool { return !m.draining })
	for i := range b.all {
		if m := &b.all[i]; allDrain || !m.draining { // a draining node is better than none
			m.draining, m.weight = false, 1
		}
	}
	if len(b.all) == 0 && slices.ContainsFunc(r.ports, func(p portIntent) bool { return !p.servedByPods }) {
		r.notice(NoMembers, "no node can serve the Service: %s", cmp.Or(r.whyNoNodes, "no node has an address of its IP families"))
	}
	if at := r.facts.Balancer; at != nil && at.Provisioning != tree.Failed && !r.vip.memberSubnetAsked {
		for _, l := range r.facts.Balancer.Listeners {
			if l.Pool == nil {
				continue
			}
			for _, m := range l.Pool.Members {
				b.kept[m.Target] = m.SubnetID
			}
		}
	}
	return b
}

// backendsOf finds the addresses of one family; of nodes with the same address the first that is not leaving is used.
func (r *resolver) backendsOf(family v1.IPFamily) []backend {
	chosen := r.facts.subnet(r.chosenSubnet())
	var within netip.Prefix
	if chosen != nil {
		within, _ = netip.ParsePrefix(chosen.CIDR)
	}
	all, index := make([]backend, 0, len(r.nodes)), make(map[string]int, len(r.nodes))
	configured, home := r.memberSubnet(family, chosen), r.vipSubnet(family)
	for _, n := range r.nodes {
		m := backend{name: n.name, address: n.address(family, within), family: family, leaving: n.leaving, draining: n.draining}
		if m.address == "" {
			continue
		}
		held := r.nodePorts.portOf(n, m.address)
		m.port = held.port
		m.subnet = cmp.Or(configured, held.subnet, home)
		switch i, taken := index[m.address]; {
		case !taken:
			all, index[m.address] = append(all, m), len(all)
		case all[i].leaving && !m.leaving, all[i].draining && !m.draining:
			all[i] = m
		}
	}
	return all
}

// memberSubnet is the chosen subnet where it fits the family; a subnet that is not visible is assumed to be of the
// preferred family.
func (r *resolver) memberSubnet(family v1.IPFamily, chosen *tree.Subnet) string {
	fits := family == r.families[0]
	if chosen != nil {
		fits = chosen.IPv6 == (family == v1.IPv6Protocol)
	}
	if !fits {
		return ""
	}
	return r.chosenSubnet()
}

// chosenSubnet returns the members' subnet if one is configured, for them or for the VIP. An existing load balancer
// keeps its subnet.
func (r *resolver) chosenSubnet() string {
	if r.vip.memberSubnet != "" || r.vip.subnet.value == "" {
		return r.vip.memberSubnet
	}
	return cmp.Or(r.desired.Balancer.VIP.SubnetID, r.vip.subnet.value)
}

// vipSubnet is the subnet of the VIP of a family, or "".
func (r *resolver) vipSubnet(family v1.IPFamily) string {
	b := &r.desired.Balancer
	for i, vip := range b.VIPs() {
		own := familyOfText(vip.Address)
		if own == "" && i < len(r.vipFamilies) {
			own = r.vipFamilies[i]
		}
		if own == family && vip.SubnetID != "" {
			return vip.SubnetID
		}
	}
	return ""
}

// of returns the members of a port, sorted; never nil.
func (b backends) of(p *portIntent, monitor *tree.Monitor) []tree.Member {
	if p.servedByPods {
		return b.podMembers(p)
	}
	var monitorPort *int
	if b.caps.Has(tree.MonitorPort) {
		monitorPort = pointer(0)
		if monitor != nil && monitor.Type == "HTTP" {
			monitorPort = pointer(b.checkPort)
		}
	}
	members, families := make([]tree.Member, 0, len(b.all)), b.memberFamilies(p)
	for i := range b.all {
		if m := &b.all[i]; slices.Contains(families, m.family) && (!m.draining || b.caps.Has(tree.Weights)) {
			member := b.member(m, int(p.port.NodePort))
			member.MonitorPort = monitorPort
			members = append(members, member)
		}
	}
	return members
}

// member returns the member for a node and port. An existing member keeps its subnet.
func (b backends) member(m *backend, port int) tree.Member {
	member := tree.Member{Target: tree.Target{Address: m.address, Port: port}, Name: m.name, Weight: &m.weight}
	if m.subnet != "" {
		member.SubnetID = &m.subnet
	}
	if kept, ok := b.kept[member.Target]; ok {
		member.SubnetID = kept
	}
	return member
}

// memberFamilies are the families of a pool's members. A proxy reaches members
// of one family from clients of both; LVS, which carries UDP and SCTP, and Open
// vSwitch need members of the client's own family.
func (b backends) memberFamilies(p *portIntent) []v1.IPFamily {
	if p.key.Transport == tree.TCP && b.caps.Provider != tree.OVN {
		return b.families[:1]
	}
	var both []v1.IPFamily
	for _, family := range b.families {
		if slices.Contains(b.vipFamilies, family) {
			both = append(both, family)
		}
	}
	if len(both) == 0 {
		return b.families[:1]
	}
	return both
}
