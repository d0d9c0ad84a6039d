package explain

import (
	"net/netip"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/advice"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/tree"
)

// routerHop checks the router between the clients and the VIPs.
func (f *serviceFacts) routerHop() Hop {
	switch {
	case f.balancer.Err != nil:
		return none(hopRouter, "no load balancer found")
	case f.balancer.Value == nil:
		return f.missingHop(hopRouter)
	}
	var hops []Hop
	for _, vip := range f.vips() {
		hops = append(hops, f.vipRouterHop(vip))
	}
	return mergeParallel(hops)
}

func (f *serviceFacts) vipRouterHop(vip tree.VIP) Hop {
	g, address := f.gateways[vip.SubnetID], parsePrefix(vip.Address)
	floating := first(f.floatingIPs.Value, func(ip *tree.FloatingIP) bool { return ip.PortID == vip.PortID && sameAddress(ip.FixedIP, vip.Address) })
	// pending is true if the Service is waiting for a floating IP on this VIP.
	pending := floating == nil && (len(f.service.Status.LoadBalancer.Ingress) == 0 || f.detachedIP() != nil) && !f.internal() && address.Addr().Is4() && address.Addr().IsPrivate()
	switch {
	case g.Err != nil:
		return unknownUnlessDenied(hopRouter, g.Err)
	case len(g.Value) == 0:
		return f.noRouterHop(vip, floating != nil, pending || f.usesPodMembers())
	}
	r := g.Value[0]
	for _, other := range g.Value {
		if floating != nil && other.GatewayNetworkID == floating.NetworkID || floating == nil && r.GatewayNetworkID == "" {
			r = other
		}
	}
	h := f.forwardingHop(r, vip.SubnetID, address)
	switch {
	case floating != nil:
		return mergeWorst(h, f.externalNetworkHop(floating), f.defaultRoutesHop(r, address), f.hostRoutesHop(r, vip))
	case pending && r.GatewayNetworkID == "":
		return mergeWorst(h, broken(hopRouter, routerName(r)+" has no external gateway", "The router is not connected to an external network, so the Service cannot get a floating IP.", f.externalGatewayFix(r)...))
	}
	return h.degradedIf(h.partial || address.Addr().IsPrivate() && !pending) // clients in the VIP's subnet need no router
}

// noRouterHop checks a VIP whose subnet has no visible router. floating is true if the VIP has a floating IP, which
// proves that a router exists. needed is true if the Service cannot work without a router.
func (f *serviceFacts) noRouterHop(vip tree.VIP, floating, needed bool) Hop {
	switch g := f.gateways[vip.SubnetID]; {
	case floating || g.hidden && parsePrefix(vip.Address).Addr().IsPrivate():
		return unchecked(hopRouter, "no router on the VIP's subnet is visible to these credentials")
	case needed && !g.hidden:
		return broken(hopRouter, "there is no router on the subnet of "+vip.Address,
			"The load balancer's subnet has no router, so the load balancer cannot get a floating IP or reach other subnets.", addInterfaceFix(g.suggestedRouterID, vip.SubnetID)...)
	}
	return none(hopRouter, "there is no router on the subnet of "+vip.Address)
}

// detachedIP returns the floating IP in the Service's status if it is not associated with a port, and otherwise nil.
func (f *serviceFacts) detachedIP() *tree.FloatingIP {
	return first(f.floatingIPs.Value, func(ip *tree.FloatingIP) bool {
		return ip.PortID == "" && first(f.service.Status.LoadBalancer.Ingress, func(i *v1.LoadBalancerIngress) bool { return sameAddress(i.IP, ip.Address) }) != nil
	})
}

// refusesFloatingIP reports whether Neutron would refuse to associate a floating IP with the VIP. It does if the VIP's
// port no longer has the address, or if the subnet has no router with an external gateway.
func (f *serviceFacts) refusesFloatingIP(vip tree.VIP) bool {
	port := f.portIndex.Port(vip.PortID)
	g := f.gateways[vip.SubnetID]
	connected := first(g.Value, func(r **neutron.RouterState) bool { return (*r).GatewayNetworkID != "" }) != nil
	return port != nil && subnetOf(port, vip.Address) == "" || !connected && f.vipRouterHop(vip).State == Broken
}

// externalGatewayFix returns the commands that give the router an external gateway. It takes the network from the Service's
// floating IP or from floating-network-id. Without either, the operator must choose the network.
func (f *serviceFacts) externalGatewayFix(r *neutron.RouterState) []text.Command {
	id := f.config.LoadBalancer.FloatingNetworkID
	if ip := f.detachedIP(); ip != nil {
		id = ip.NetworkID
	}
	if id == "" {
		return []text.Command{"openstack network list --external", seeManual(manualServiceRouter)}
	}
	return advice.NewRepair("give router "+r.ID+" a gateway on the external network "+id,
		text.Commandf("openstack router set --external-gateway %s %s", id, r.ID),
		"every server behind the router gets a default route to the external network", manualServiceRouter).Lines(f.repairTarget(serviceRepair{mends: addressDown}))
}

// externalNetworkHop checks whether the external network of a floating IP is disabled.
func (f *serviceFacts) externalNetworkHop(ip *tree.FloatingIP) Hop {
	h := f.disabledHop(hopRouter, "", ip.NetworkID)
	if h.Faulty() {
		h.Fix = append([]string{"# the external network usually belongs to your OpenStack administrator:"}, h.Fix...)
	}
	return h
}

// defaultRoutesHop checks for a static default route that sends replies for internet clients to a device inside the project.
func (f *serviceFacts) defaultRoutesHop(r *neutron.RouterState, vip netip.Prefix) Hop {
	hops := []Hop{ok(hopRouter)}
	for _, route := range f.table(r).Defaults(vip) {
		hasNextHop := func(ip neutron.FixedIP) bool { return within(parsePrefix(route.NextHop), f.cidr(ip.SubnetID)) }
		leadsThere := func(p *neutron.Port) bool { return p.OfRouter() && slices.ContainsFunc(p.FixedIPs, hasNextHop) }
		if slices.ContainsFunc(f.portIndex.OfDevice(r.ID), leadsThere) {
			exists := len(f.portIndex.WithAddress(canonicalAddress(route.NextHop))) > 0
			hops = append(hops, broken(hopRouter, "the route for "+route.To.String()+" points to "+route.NextHop,
				"A static route sends replies for clients to a device inside the project. They are lost unless that device forwards them.", text.Commandf("openstack router show %s", r.ID), seeManual(manualServiceRouter)).degradedIf(exists))
		}
	}
	return mergeWorst(hops...)
}

// hostRoutesHop checks for a host route of the VIP's subnet that makes replies for internet clients bypass the router.
func (f *serviceFacts) hostRoutesHop(r *neutron.RouterState, vip tree.VIP) Hop {
	subnet := f.subnet(vip.SubnetID)
	own := lists.Find(f.portIndex.InterfacesOn(vip.SubnetID), func(p *neutron.Port) bool { return p.DeviceID == r.ID })
	if subnet == nil || own == nil {
		return ok(hopRouter)
	}
	hops := []Hop{ok(hopRouter)}
	for _, route := range subnet.HostRoutes {
		if to := parsePrefix(route.Destination); to.IsValid() && to.Bits() <= 1 && subnetOf(own, route.NextHop) == "" {
			hops = append(hops, broken(hopRouter, "a host route sends "+to.String()+" to "+route.NextHop,
				"A host route of the subnet sends replies for clients to a device other than the router. They are lost unless that device forwards them.", text.Commandf("openstack subnet show %s", subnet.ID), seeManual(manualServiceRouter)).degradedIf(true))
		}
	}
	return mergeWorst(hops...)
}
