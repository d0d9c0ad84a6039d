package explain

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/tree"
)

func flowTo(transport tree.Protocol, port int, from netip.Prefix) neutron.Flow {
	return neutron.FlowTo(string(transport), port, from)
}

// groupsHop checks whether the security groups of the member nodes allow traffic from the load balancer.
func (f *serviceFacts) groupsHop(m *backends) Hop {
	if len(m.all) == 0 {
		return none(hopGroups, "no members found")
	}
	if err := cmp.Or(f.ports.Err, f.groups.Err, f.subnets.Err, f.nodes.Err); err != nil {
		allAnswer := m.anyHealthy() && !m.anyFailing()
		if allAnswer && !f.hasLocalPolicy() && f.balancer.Value.Provider != tree.OVN {
			return ok(hopGroups, "the members pass their health checks, so traffic from the load balancer is allowed")
		}
		return unknown(hopGroups, err)
	}
	var hops []Hop
	var refusing []string
	open := true
	for i := range m.all {
		b := &m.all[i]
		if !b.shouldServe() || b.host == nil {
			continue
		}
		at := f.receivingPeer(b)
		if at == nil { // nodesHop reports the cause
			continue
		}
		h := f.memberGroupsHop(b, at)
		if hops, open = append(hops, h), open && f.filters[at.port.ID].Open; h.Faulty() {
			refusing = append(refusing, b.host.Name)
		}
	}
	switch {
	case len(hops) == 0 && len(f.peers) == 0 && len(f.hostsOf(m, func(*backend) bool { return true })) > 0:
		return Hop{Hop: hopGroups, State: Unknown, Evidence: "could not be read: the nodes' ports are not visible to these credentials"}
	case len(hops) == 0:
		return none(hopGroups, "no member is expected to receive traffic")
	case open:
		return mergeWorst(ok(hopGroups, f.unfiltered()), f.nodeExposureHop())
	}
	h := mergeParallel(hops)
	if h.Faulty() {
		h.Evidence = joinTruncated(sortedUnique(refusing)) + ": " + h.Evidence
		if why := f.groupQuotaCause(); why != "" {
			return broken(hopGroups, h.Evidence, why, quotaCommands("")...).degradedIf(h.State == Degraded)
		}
		return h
	}
	return mergeWorst(h, f.nodeExposureHop())
}

// nodeExposureHop checks whether the nodes allow clients that the Service does not. This applies only to the ovn provider,
// which preserves the clients' addresses.
func (f *serviceFacts) nodeExposureHop() Hop {
	if f.balancer.Value.Provider != tree.OVN {
		return ok(hopGroups)
	}
	return f.exposureHop(hopGroups)
}

// receivingPeer returns the node address that receives the packets for a member, or nil.
func (f *serviceFacts) receivingPeer(b *backend) *peer {
	own, address := f.peersOf[b.host.Name], parsePrefix(b.member.Address)
	if host := f.hosts[b.host.Name]; b.node == nil {
		if hop, port := host.nextHop(host.cidrOf(address)); port != nil {
			address = parsePrefix(hop)
		}
	}
	return cmp.Or(first(own, func(p *peer) bool { return p.address == address }), first(own, func(p *peer) bool { return sameFamily(p.address, address) }))
}

// proxySubnet returns the CIDR of the subnet from which the load balancer sends connections and health checks to a
// member.
func (f *serviceFacts) proxySubnet(b *backend) netip.Prefix { return f.cidr(f.proxySubnetID(b)) }

// proxySubnetID returns the ID of the subnet that proxySubnet describes, or "" if it is not visible.
func (f *serviceFacts) proxySubnetID(b *backend) string {
	address := parsePrefix(b.member.Address)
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

// sources returns the source addresses of the connections to a member. The ovn provider preserves the clients'
// addresses. For an internal Service without source ranges, the clients are assumed to be in the load balancer's
// subnet.
func (f *serviceFacts) sources(b *backend) []netip.Prefix {
	if f.balancer.Value.Provider != tree.OVN || f.internal() && len(f.sourceRanges()) == 0 {
		return []netip.Prefix{f.proxySubnet(b)}
	}
	return lists.Filter(f.requiredClients(b.key), allAddresses(parsePrefix(b.member.Address)).Overlaps)
}

func (f *serviceFacts) memberGroupsHop(b *backend, at *peer) Hop {
	hops := []Hop{ok(hopGroups, "traffic from the load balancer is allowed")}
	for _, source := range f.sources(b) {
		hops = append(hops, f.balancerFlowHop(b, at, flowTo(b.key.Transport, b.member.Port, source)))
	}
	h := mergeWorst(hops...)
	h = h.degradedIf(slices.ContainsFunc(hops[1:], func(h Hop) bool { return h.State == OK }))
	if !b.monitored {
		return h
	}
	check := flowTo(b.key.Transport, b.member.Port, f.proxySubnet(b))
	if port := ptr.Deref(b.member.MonitorPort, 0); port != 0 {
		check = flowTo(tree.TCP, port, check.Remote)
	}
	return mergeWorst(h, f.balancerFlowHop(b, at, check))
}

// balancerFlowHop checks whether the security groups of a node's port allow one flow from the load balancer.
func (f *serviceFacts) balancerFlowHop(b *backend, at *peer, in neutron.Flow) Hop {
	if !in.Remote.IsValid() {
		return unchecked(hopGroups, "the subnet of the load balancer is not visible")
	}
	proxy := in.Remote == f.proxySubnet(b)
	if vip := f.portIndex.Port(f.balancer.Value.VIP.PortID); vip != nil && f.balancer.Value.Provider != tree.OVN {
		in.RemoteGroups = vip.SecurityGroupIDs // the ports of amphorae have the same groups as the VIP port
	}
	own := f.filters[at.port.ID]
	v, failed := own.Check(in)
	monitorGetsThrough := proxy && b.monitored && b.member.Operating == tree.Online
	switch {
	case v == neutron.Admitted, v != neutron.Refused && monitorGetsThrough:
		return ok(hopGroups)
	case v == neutron.Unseen:
		return unchecked(hopGroups, unseenGroups)
	case v == neutron.Partly && proxy && !b.failsHealthChecks():
		return unchecked(hopGroups, "only part of "+in.Remote.String()+" is allowed, and the load balancer's source address in that subnet is not visible")
	case v == neutron.Partly && in.Remote.Bits() == 0 && own.AdmitsPublic(in):
		return ok(hopGroups, "only some clients are allowed")
	case v == neutron.Partly && !proxy && !f.knowsClients():
		return f.notPlannedHop(hopGroups, "only part of "+in.Remote.String()+" is allowed, and it is not known whether that is intended")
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
		return broken(hopGroups, evidence, cause, f.allowWithGroup(g, at.port, failed, in.Remote)...)
	}
	return broken(hopGroups, evidence, cause, f.allowFlowFix(at.port, failed, in.Remote)...)
}

// vipGroupsHop checks the security groups that the user has chosen for the VIP. They may restrict the clients on
// purpose, so it is a fault only if they allow no client at all, and the fix does not suggest a CIDR.
func (f *serviceFacts) vipGroupsHop(vip tree.VIP, port *neutron.Port) Hop {
	ids := f.balancer.Value.VIPSecurityGroupIDs
	if len(ids) == 0 || len(f.listenerKeys()) == 0 {
		return ok(hopVIP)
	}
	if f.groups.Err != nil {
		return unknownUnlessDenied(hopVIP, f.groups.Err)
	}
	own := f.byGroups.OfGroups(ids...)
	var hops []Hop
	for _, key := range f.listenerKeys() {
		in := flowTo(key.Transport, key.Port, allAddresses(parsePrefix(vip.Address)))
		in.RemoteGroups = own.RemoteGroups() // a client may be in any group
		switch v, _ := own.Check(in); v {
		case neutron.Refused:
			hops = append(hops, broken(hopVIP, "port "+port.ID+" allows no traffic to "+key.String(), "No security group of the VIP has a rule for this port of the Service.",
				listRulesCommand(ids[0]), "# add a rule to this security group for the clients that need access"))
		case neutron.Unseen:
			hops = append(hops, unchecked(hopVIP, unseenGroups))
		default:
			hops = append(hops, ok(hopVIP))
		}
	}
	return mergeParallel(hops)
}
