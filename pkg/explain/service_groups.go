package explain

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"k8s.io/utils/ptr"

	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/tree"
)

func flowTo(transport tree.Protocol, port int, from netip.Prefix) neutron.Flow {
	return neutron.FlowTo(string(transport), port, from)
}

// groupsHop checks whether the ports of the members' nodes let the load balancer in.
func (f *serviceFacts) groupsHop(m *backends) Hop {
	if len(m.all) == 0 {
		return none(hopGroups, "no members found")
	}
	if err := cmp.Or(f.ports.Err, f.groups.Err, f.subnets.Err, f.nodes.Err); err != nil {
		allAnswer := m.answering() && !m.failing()
		if allAnswer && !f.local() && f.balancer.Value.Provider != tree.OVN {
			return ok(hopGroups, "the members pass their health checks, so traffic from the load balancer is allowed")
		}
		return unknown(hopGroups, err)
	}
	var hops []Hop
	var refusing []string
	open := true
	for i := range m.all {
		b := &m.all[i]
		if !b.takes() || b.host == nil {
			continue
		}
		at := f.entrance(b)
		if at == nil { // the hop of the nodes says why
			continue
		}
		h := f.memberGroupsHop(b, at)
		if hops, open = append(hops, h), open && !at.port.PortSecurity; h.Faulty() {
			refusing = append(refusing, b.host.Name)
		}
	}
	switch {
	case len(hops) == 0 && len(f.peers) == 0 && len(f.hostsOf(m, func(*backend) bool { return true })) > 0:
		return Hop{Hop: hopGroups, State: Unknown, Evidence: "could not be read: the nodes' ports are not visible to these credentials"}
	case len(hops) == 0:
		return none(hopGroups, "no member is expected to receive traffic")
	case open:
		return worst(ok(hopGroups, "port security is off, so traffic is not filtered"), f.unwantedAtNodes(m))
	}
	h := inParallel(hops)
	if h.Faulty() {
		h.Evidence = joinTruncated(distinct(refusing)) + ": " + h.Evidence
		if why := f.fullGroupQuota(); why != "" {
			return broken(hopGroups, h.Evidence, why, quotaCommands("")...).degradedIf(h.State == Degraded)
		}
		return h
	}
	return worst(h, f.unwantedAtNodes(m))
}

// entrance returns the address of the node at whose port the packets for a member arrive, or nil.
func (f *serviceFacts) entrance(b *backend) *peer {
	own, address := f.peersOf[b.host.Name], prefixOf(b.member.Address)
	if host := f.hosts[b.host.Name]; b.node == nil {
		if hop, port := host.nextHop(host.cidrOf(address)); port != nil {
			address = prefixOf(hop)
		}
	}
	return cmp.Or(first(own, func(p *peer) bool { return p.address == address }), first(own, func(p *peer) bool { return sameFamily(p.address, address) }))
}

// proxySubnet is the one from which the load balancer connects to a member, or checks it.
func (f *serviceFacts) proxySubnet(b *backend) netip.Prefix { return f.cidr(f.proxySubnetID(b)) }

// proxySubnetID is "" if that subnet is not visible.
func (f *serviceFacts) proxySubnetID(b *backend) string {
	address := prefixOf(b.member.Address)
	ids := []string{ptr.Deref(b.member.SubnetID, "")}
	for _, vip := range f.vips() {
		ids = append(ids, vip.SubnetID)
	}
	for _, id := range ids {
		if sameFamily(f.cidr(id), address) {
			return id
		}
	}
	return ""
}

// sources are the addresses from which connections reach a member. With the provider ovn they are the clients' own:
// for an internal Service without source ranges, those of its subnet at least.
func (f *serviceFacts) sources(b *backend) []netip.Prefix {
	if f.balancer.Value.Provider != tree.OVN || f.internal() && len(f.clients()) == 0 {
		return []netip.Prefix{f.proxySubnet(b)}
	}
	for _, vip := range f.vips() {
		if sameFamily(prefixOf(vip.Address), prefixOf(b.member.Address)) {
			return f.wantedAt(vip)
		}
	}
	return f.clientsAt(prefixOf(b.member.Address))
}

func (f *serviceFacts) memberGroupsHop(b *backend, at *peer) Hop {
	hops := []Hop{ok(hopGroups, "traffic from the load balancer is allowed")}
	for _, source := range f.sources(b) {
		hops = append(hops, f.admission(b, at, flowTo(b.key.Transport, b.member.Port, source)))
	}
	h := worst(hops...)
	h = h.degradedIf(slices.ContainsFunc(hops[1:], func(h Hop) bool { return h.State == OK }))
	if !b.monitored {
		return h
	}
	check := flowTo(b.key.Transport, b.member.Port, f.proxySubnet(b))
	if port := ptr.Deref(b.member.MonitorPort, 0); port != 0 {
		check = flowTo(tree.TCP, port, check.Remote)
	}
	return worst(h, f.admission(b, at, check))
}

// admission checks one flow from the load balancer at the port of a node.
func (f *serviceFacts) admission(b *backend, at *peer, in neutron.Flow) Hop {
	if !in.Remote.IsValid() {
		return unchecked(hopGroups, "the subnet of the load balancer is not visible")
	}
	proxy := in.Remote == f.proxySubnet(b)
	if vip := f.portIndex.Port(f.balancer.Value.VIP.PortID); vip != nil && f.balancer.Value.Provider != tree.OVN {
		in.RemoteGroups = vip.SecurityGroupIDs // the ports of amphorae have them, too
	}
	own := f.filters[at.port.ID]
	v, failed := own.Check(in)
	monitorGetsThrough := proxy && b.monitored && b.member.Operating == tree.Online
	switch {
	case v == neutron.Admitted, v != neutron.Refused && monitorGetsThrough:
		return ok(hopGroups)
	case v == neutron.Unseen:
		return unchecked(hopGroups, unseenGroups)
	case v == neutron.Partly && proxy && !b.fails():
		return unchecked(hopGroups, "only part of "+in.Remote.String()+" is allowed, and the load balancer's source address in that subnet is not visible")
	case v == neutron.Partly && in.Remote.Bits() == 0 && own.AdmitsPublic(in):
		return ok(hopGroups, "only some clients are allowed")
	}
	evidence := fmt.Sprintf("no rule allows traffic from %s to %s", in.Remote, in)
	switch {
	case failed.Direction == neutron.Egress:
		evidence = fmt.Sprintf("the security groups are stateless, and no rule allows replies to %s", in.Remote)
	case v == neutron.Partly:
		evidence = fmt.Sprintf("only part of %s can reach %s", in.Remote, in)
	}
	cause := "No security group on the node's port allows traffic from the load balancer."
	if !proxy {
		cause = "No security group on the node's port allows traffic from the clients. The ovn provider preserves their source addresses."
	}
	name := owner.SecurityGroupName(owner.Service{Namespace: f.service.Namespace, Name: f.service.Name, UID: string(f.service.UID)})
	if g := f.groupsByName[name]; g != nil {
		return broken(hopGroups, evidence, cause, f.allowBy(g, at.port, failed, in.Remote)...)
	}
	return broken(hopGroups, evidence, cause, f.allow(at.port, failed, in.Remote)...)
}

// vipGroupsHop checks the groups that the user has chosen for the VIP. They may limit the clients, so only a port that
// admits none is a fault, and the fix names none.
func (f *serviceFacts) vipGroupsHop(vip tree.VIP, port *tree.Port) Hop {
	ids := f.balancer.Value.VIPSecurityGroupIDs
	if len(ids) == 0 || len(f.keys()) == 0 {
		return ok(hopVIP)
	}
	if f.groups.Err != nil {
		return unread(hopVIP, f.groups.Err)
	}
	own := f.byGroups.OfGroups(ids...)
	var hops []Hop
	for _, key := range f.keys() {
		in := flowTo(key.Transport, key.Port, everywhere(prefixOf(vip.Address)))
		in.RemoteGroups = own.RemoteGroups() // a client may be in any group
		switch v, _ := own.Check(in); v {
		case neutron.Refused:
			hops = append(hops, broken(hopVIP, "port "+port.ID+" allows no traffic to "+key.String(), "No security group of the VIP has a rule for this port of the Service.",
				showRules(ids[0]), "# add a rule to this security group for the clients that need access"))
		case neutron.Unseen:
			hops = append(hops, unchecked(hopVIP, unseenGroups))
		default:
			hops = append(hops, ok(hopVIP))
		}
	}
	return inParallel(hops)
}
