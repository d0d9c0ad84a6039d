package explain

import (
	"slices"

	"underlay/internal/advice"
	"underlay/internal/neutron"
	"underlay/internal/step"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// nodesHop checks the servers and ports of the member nodes, and whether the load balancer can reach them.
func (f *serviceFacts) nodesHop(m *backends) Hop {
	if f.nodes.Err != nil {
		return unknownUnlessDenied(hopNodes, f.nodes.Err)
	}
	var hops []Hop
	seen := map[string]bool{}
	for i := range m.all {
		if b := &m.all[i]; b.host != nil && b.shouldServe() && !seen[b.host.Name] {
			seen[b.host.Name], hops = true, append(hops, mergeWorst(f.hosts[b.host.Name].cachedMachineHop(), f.balancerToNodeHop(b, m)))
		}
	}
	if len(hops) == 0 {
		return none(hopNodes, "no node is expected to receive traffic")
	}
	h := mergeParallel(hops)
	if h.State == OK {
		h.Evidence = step.Count(len(hops), "server") + " running and connected"
	}
	return h
}

// balancerToNodeHop checks whether packets from the load balancer can reach the port of a member's node.
func (f *serviceFacts) balancerToNodeHop(b *backend, m *backends) Hop {
	if f.hosts[b.host.Name].inOtherCloud() && !b.monitored {
		return broken(hopNodes, b.host.Name+" is in another cloud or region, and no health monitor checks it",
			"The load balancer sends connections to a node outside its cloud, and counts it as healthy. These connections fail unless the networks of the two clouds are connected.",
			seeManual(manualOtherCloud)).asWarning()
	}
	at := f.receivingPeer(b)
	if at == nil { // the node's own checks report the cause
		return ok(hopNodes)
	}
	if h := f.disabledHop(hopNodes, at.port.ID, at.port.NetworkID); h.Faulty() {
		return f.hosts[b.host.Name].asHop(hopNodes, h)
	}
	h := f.routeToNodeHop(b)
	switch {
	case !h.Faulty():
		return h
	case f.balancer.Value.Provider == tree.OVN: // it sends from the VIP's network, whatever subnet the members have
		return broken(hopNodes, h.Evidence, h.Cause, seeManual(manualMemberRoutes))
	}
	annotation := spec.Prefix + "member-subnet-id=" + subnetOf(at.port, at.address.Addr().String())
	repair := advice.NewRepair("set the annotation "+annotation,
		text.Commandf("kubectl -n %s annotate service %s %s --overwrite", f.service.Namespace, f.service.Name, annotation),
		"all members of the Service are replaced", manualMemberRoutes)
	return broken(hopNodes, h.Evidence, h.Cause, repair.Lines(f.repairTarget(serviceRepair{mends: membersUnreachable, members: m}))...)
}

// routeToNodeHop checks whether the load balancer has a route to a member's node. The route can start in the VIP's
// subnet or the members' subnet for an amphora, but only in the VIP's network with the ovn provider. The result's Fix
// is empty; balancerToNodeHop adds the repair advice.
func (f *serviceFacts) routeToNodeHop(b *backend) Hop {
	at := f.receivingPeer(b)
	if at == nil {
		return ok(hopNodes)
	}
	host, subnet := f.hosts[b.host.Name], subnetOf(at.port, at.address.Addr().String())
	balancer, routers := f.balancer.Value, host.routerIDsBySubnet[subnet]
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
	return broken(hopNodes, "there is no route from "+f.cidr(sources[0]).String()+" to "+at.subnet.String(), "No router connects the load balancer's subnet to the nodes' subnet.")
}

func hasRouteTo(all []neutron.Route, to *peer) bool {
	return slices.ContainsFunc(all, func(r neutron.Route) bool { return within(to.address, parsePrefix(r.Destination)) })
}

// hostsOf returns the nodes of the matching members that should handle connections, without duplicates.
func (f *serviceFacts) hostsOf(m *backends, fits func(*backend) bool) (all []*nodeFacts) {
	var names []string
	for i := range m.all {
		if b := &m.all[i]; b.host != nil && b.shouldServe() && fits(b) {
			names = append(names, b.host.Name)
		}
	}
	for _, name := range sortedUnique(names) {
		all = append(all, f.hosts[name])
	}
	return all
}
