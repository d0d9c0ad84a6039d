package explain

import (
	"slices"

	"underlay/internal/neutron"
	"underlay/internal/step"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/tree"
)

// nodesHop checks the way from the load balancer to the nodes to which it sends, and their servers and ports.
func (f *serviceFacts) nodesHop(m *backends) Hop {
	if f.nodes.Err != nil {
		return unread(hopNodes, f.nodes.Err)
	}
	var hops []Hop
	seen := map[string]bool{}
	for i := range m.all {
		if b := &m.all[i]; b.host != nil && b.takes() && !seen[b.host.Name] {
			seen[b.host.Name], hops = true, append(hops, worst(f.hosts[b.host.Name].machine(), f.approachHop(b)))
		}
	}
	if len(hops) == 0 {
		return none(hopNodes, "no node is expected to receive traffic")
	}
	h := inParallel(hops)
	if h.State == OK {
		h.Evidence = step.Count(len(hops), "server") + " running and connected"
	}
	return h
}

// approachHop checks whether the packets of the load balancer get to the port of a member's node. An amphora has ports in
// the subnets of its VIP and its members. OVN sends from the network of the VIP.
func (f *serviceFacts) approachHop(b *backend) Hop {
	at := f.entrance(b)
	if at == nil { // the hop of the node says why
		return ok(hopNodes)
	}
	host, subnet := f.hosts[b.host.Name], subnetOf(at.port, at.address.Addr().String())
	if h := f.disabledHop(hopNodes, at.port.ID, at.port.NetworkID); h.Faulty() {
		return host.lift(hopNodes, h)
	}
	balancer, routers := f.balancer.Value, host.attached[subnet]
	sources := []string{f.proxySubnetID(b)}
	for _, vip := range f.vips() {
		sources = append(sources, vip.SubnetID)
	}
	if balancer.Provider == tree.OVN {
		sources = sources[1:]
	}
	if slices.Contains(sources, subnet) || balancer.Provider == tree.OVN && balancer.VIP.NetworkID == at.port.NetworkID ||
		balancer.Provider != tree.OVN && b.monitored && b.member.Operating == tree.Online {
		return ok(hopNodes)
	}
	const unseen = "the load balancer and the nodes are in different subnets, and no visible router connects them"
	for _, id := range sources {
		g := f.gateways[id]
		switch {
		case slices.ContainsFunc(g.Value, func(r *neutron.RouterState) bool { return slices.Contains(routers, r.ID) }):
			return ok(hopNodes)
		case g.Err != nil, len(routers) == 0, slices.ContainsFunc(g.Value, func(r *neutron.RouterState) bool { return len(f.table(r).Around(at.address, 0)) > 0 }),
			f.subnet(id) != nil && hasRouteTo(f.subnet(id).HostRoutes, at):
			return unchecked(hopNodes, unseen)
		}
	}
	fix := []text.Command{f.annotate("member-subnet-id", subnet)}
	if balancer.Provider == tree.OVN {
		fix = []text.Command{"# with the ovn provider, attach both subnets to the same router, or recreate the Service with this annotation:", text.Commandf("# loadbalancer.openstack.org/subnet-id: %s", subnet)}
	}
	return broken(hopNodes, "there is no route from "+f.cidr(sources[0]).String()+" to "+at.subnet.String(), "No router connects the load balancer's subnet to the nodes' subnet.", fix...)
}

func hasRouteTo(all []neutron.Route, to *peer) bool {
	return slices.ContainsFunc(all, func(r neutron.Route) bool { return within(to.address, prefixOf(r.Destination)) })
}

// hostsOf returns the nodes of the members that take connections and fit, each once.
func (f *serviceFacts) hostsOf(m *backends, fits func(*backend) bool) (all []*nodeFacts) {
	var names []string
	for i := range m.all {
		if b := &m.all[i]; b.host != nil && b.takes() && fits(b) {
			names = append(names, b.host.Name)
		}
	}
	for _, name := range distinct(names) {
		all = append(all, f.hosts[name])
	}
	return all
}
