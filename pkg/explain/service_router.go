package explain

import (
	"net/netip"
	"slices"

	v1 "k8s.io/api/core/v1"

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
		hops = append(hops, f.routerOf(vip))
	}
	return inParallel(hops)
}

func (f *serviceFacts) routerOf(vip tree.VIP) Hop {
	g, address := f.gateways[vip.SubnetID], prefixOf(vip.Address)
	floating := first(f.floating.Value, func(ip *tree.FloatingIP) bool { return ip.PortID == vip.PortID && sameAddress(ip.FixedIP, vip.Address) })
	// pending: the Service waits for a floating IP on this VIP.
	pending := floating == nil && (len(f.service.Status.LoadBalancer.Ingress) == 0 || f.detachedIP() != nil) && !f.internal() && address.Addr().Is4() && address.Addr().IsPrivate()
	switch {
	case g.Err != nil:
		return unread(hopRouter, g.Err)
	case len(g.Value) == 0:
		return f.withoutRouter(vip, floating != nil, pending || f.byPods())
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
		return worst(h, f.disabledOutside(floating), f.repliesHop(r, address), f.hostRoutesHop(r, vip))
	case pending && r.GatewayNetworkID == "":
		return worst(h, broken(hopRouter, routerName(r)+" has no external gateway", "The router is not connected to an external network, so the Service cannot get a floating IP.", f.connect(r)...))
	}
	return h.degradedIf(h.partial || address.Addr().IsPrivate() && !pending) // clients in the VIP's subnet need no router
}

// withoutRouter checks a VIP whose subnet has no visible router. floating: it has a floating IP, which Neutron attaches
// only through a router.
func (f *serviceFacts) withoutRouter(vip tree.VIP, floating, needed bool) Hop {
	switch g := f.gateways[vip.SubnetID]; {
	case floating || g.hidden && prefixOf(vip.Address).Addr().IsPrivate():
		return unchecked(hopRouter, "no router on the VIP's subnet is visible to these credentials")
	case needed && !g.hidden:
		return broken(hopRouter, "there is no router on the subnet of "+vip.Address,
			"The load balancer's subnet has no router, so the load balancer cannot get a floating IP or reach other subnets.", addInterface(g.spare, vip.SubnetID)...)
	}
	return none(hopRouter, "there is no router on the subnet of "+vip.Address)
}

// detachedIP returns the floating IP in the Service's status if it has no port; else nil.
func (f *serviceFacts) detachedIP() *tree.FloatingIP {
	return first(f.floating.Value, func(ip *tree.FloatingIP) bool {
		return ip.PortID == "" && first(f.service.Status.LoadBalancer.Ingress, func(i *v1.LoadBalancerIngress) bool { return sameAddress(i.IP, ip.Address) }) != nil
	})
}

// refusesFloatingIP reports whether Neutron is known to refuse one on the VIP: its port has lost the address, or no
// router with a gateway is on its subnet.
func (f *serviceFacts) refusesFloatingIP(vip tree.VIP) bool {
	port := f.portIndex.Port(vip.PortID)
	g := f.gateways[vip.SubnetID]
	connected := first(g.Value, func(r **neutron.RouterState) bool { return (*r).GatewayNetworkID != "" }) != nil
	return port != nil && subnetOf(port, vip.Address) == "" || !connected && f.routerOf(vip).State == Broken
}

// connect is only advice without a floating IP or floating-network-id: which network is meant is the operator's choice.
func (f *serviceFacts) connect(r *neutron.RouterState) []text.Command {
	id := f.config.LoadBalancer.FloatingNetworkID
	if ip := f.detachedIP(); ip != nil {
		id = ip.NetworkID
	}
	if id != "" {
		return []text.Command{text.Commandf("openstack router set --external-gateway %s %s", id, r.ID)}
	}
	return []text.Command{"openstack network list --external", text.Commandf("# connect the router %s to one of these networks with: openstack router set --external-gateway", r.ID)}
}

// disabledOutside checks the network of a floating IP.
func (f *serviceFacts) disabledOutside(ip *tree.FloatingIP) Hop {
	h := f.disabledHop(hopRouter, "", ip.NetworkID)
	if h.Faulty() {
		h.Fix = append([]string{"# the external network usually belongs to your OpenStack administrator:"}, h.Fix...)
	}
	return h
}

// repliesHop checks whether routes take the replies to clients on the internet back into the project.
func (f *serviceFacts) repliesHop(r *neutron.RouterState, vip netip.Prefix) Hop {
	hops := []Hop{ok(hopRouter)}
	for _, route := range f.table(r).Defaults(vip) {
		hasNextHop := func(ip neutron.FixedIP) bool { return within(prefixOf(route.NextHop), f.cidr(ip.SubnetID)) }
		leadsThere := func(p *neutron.Port) bool { return p.OfRouter() && slices.ContainsFunc(p.FixedIPs, hasNextHop) }
		if slices.ContainsFunc(f.portIndex.OfDevice(r.ID), leadsThere) {
			exists := len(f.portIndex.WithAddress(canonical(route.NextHop))) > 0
			hops = append(hops, broken(hopRouter, "the route for "+route.To.String()+" points to "+route.NextHop,
				"A static route sends replies for clients to a device inside the project. They are lost unless that device forwards them.", f.routeFix.Remove(r.ID, route.Route)).degradedIf(exists))
		}
	}
	return worst(hops...)
}

// hostRoutesHop checks whether the VIP's subnet sends the replies to clients on the internet past the router.
func (f *serviceFacts) hostRoutesHop(r *neutron.RouterState, vip tree.VIP) Hop {
	subnet := f.subnet(vip.SubnetID)
	own := lists.Find(f.portIndex.InterfacesOn(vip.SubnetID), func(p *neutron.Port) bool { return p.DeviceID == r.ID })
	if subnet == nil || own == nil {
		return ok(hopRouter)
	}
	hops := []Hop{ok(hopRouter)}
	for _, route := range subnet.HostRoutes {
		if to := prefixOf(route.Destination); to.IsValid() && to.Bits() <= 1 && subnetOf(own, route.NextHop) == "" {
			hops = append(hops, broken(hopRouter, "a host route sends "+to.String()+" to "+route.NextHop,
				"A host route of the subnet sends replies for clients to a device other than the router. They are lost unless that device forwards them.", removeHostRoute(subnet, route)...).degradedIf(true))
		}
	}
	return worst(hops...)
}
