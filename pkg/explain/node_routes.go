package explain

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/step"
	"underlay/internal/text"
	"underlay/pkg/routes"
)

// defaultRouteLimit is Neutron's max_routes, unless the cloud's operators raise it
// (neutron/conf/db/extraroute_db.py). The API does not tell it.
const defaultRouteLimit = 30

// routed reports whether the packets for pods cross a router.
func (f *nodeFacts) routed() bool { return f.config.Route.Present && !f.config.Route.AddressPairsOnly }

// pluginRoutes reports whether the network plugin routes between the nodes, so that neither the router nor on-link routes do.
func (f *nodeFacts) pluginRoutes() bool {
	return f.config.Route.AddressPairsOnly && !f.config.Route.OnLink
}

// router returns the one that has a route for the node's pods, else for those of another node, else the first, or nil.
func (f *nodeFacts) router() *neutron.RouterState {
	all := f.routers.Value
	if len(all) < 2 {
		return cmp.Or(all...)
	}
	routesNode := func(r *neutron.RouterState) bool {
		return slices.ContainsFunc(podCIDRs(f.node), func(cidr netip.Prefix) bool { return len(f.table(r).To(cidr)) > 0 })
	}
	routesOthers := func(r *neutron.RouterState) bool { return len(f.routedCIDRs(r)) > 0 }
	return cmp.Or(lists.Find(all, routesNode), lists.Find(all, routesOthers), all[0])
}

// owns reports whether the node or a port of its server has the address.
func (f *nodeFacts) owns(address string) bool {
	return slices.Contains(internalIPs(f.node), canonical(address)) || first(f.own, func(p *neutron.Port) bool { return subnetOf(p, address) != "" }) != nil
}

// nextHop returns the node's address for a pod CIDR with its port: that of the route, else one on a subnet of the
// router, else the first of the family. Without one the port is nil.
func (f *nodeFacts) nextHop(cidr netip.Prefix) (address string, port *neutron.Port) {
	r, candidates := f.router(), internalIPs(f.node)
	if r != nil {
		var routed, attached []string
		for _, route := range f.table(r).To(cidr) {
			routed = append(routed, canonical(route.NextHop))
		}
		for _, p := range f.peersOf[f.node.Name] {
			if address := p.address.Addr().String(); slices.Contains(f.attached[subnetOf(p.port, address)], r.ID) {
				attached = append(attached, address)
			}
		}
		candidates = slices.Concat(routed, attached, candidates)
	}
	for _, address := range candidates {
		if port := first(f.own, func(p *neutron.Port) bool { return subnetOf(p, address) != "" }); port != nil && sameFamily(prefixOf(address), cidr) {
			return address, port
		}
	}
	return "", nil
}

// detached returns the subnet of the next hop for a pod CIDR if the router has no interface there; else "".
func (f *nodeFacts) detached(cidr netip.Prefix) string {
	address, port := f.nextHop(cidr)
	if r := f.router(); port == nil || r != nil && (f.hasRoute(cidr) || slices.Contains(f.attached[subnetOf(port, address)], r.ID)) {
		return ""
	}
	return subnetOf(port, address)
}

// routerHop checks whether the router and the node reach each other.
func (f *nodeFacts) routerHop() Hop {
	r := f.router()
	switch {
	case f.routers.Err != nil:
		return unread(hopRouter, f.routers.Err)
	case r == nil:
		return none(hopRouter, "no router found")
	}
	var hops []Hop
	for _, p := range f.peersOf[f.node.Name] {
		if subnet := subnetOf(p.port, p.address.Addr().String()); slices.Contains(f.attached[subnet], r.ID) {
			h := f.forwardingHop(r, subnet, p.address)
			hops = append(hops, h.degradedIf(h.partial || !f.routed()))
		}
	}
	for _, cidr := range podCIDRs(f.node) {
		subnet := f.detached(cidr)
		if subnet == "" || !f.routed() {
			continue
		}
		evidence := routerName(r) + " has no interface on subnet " + subnet
		if others := f.attached[subnet]; len(others) > 0 {
			hops = append(hops, broken(hopRouter, evidence, "The nodes' subnet is attached to a different router from the one in cloud.conf.",
				text.Commandf("# set router-id=%s in [Route] of cloud.conf, then:", others[0]), f.controller.restart()))
			continue
		}
		hops = append(hops, broken(hopRouter, evidence, "The nodes' subnet was detached from the router.", append(addInterface(r.ID, subnet), f.addRoute(r.ID, cidr))...))
	}
	if len(hops) == 0 {
		return ok(hopRouter, routerName(r))
	}
	h := worst(hops...)
	if h.State == OK && r.GatewayNetworkID == "" {
		h.Evidence += ", which has no external gateway"
	}
	return h
}

// delivery is what the node's router does with the packets for a pod CIDR. Without a router it is empty.
func (f *nodeFacts) delivery(cidr netip.Prefix) neutron.Delivery {
	r := f.router()
	if r == nil {
		return neutron.Delivery{}
	}
	return f.table(r).Deliver(cidr, func(address netip.Addr) bool { return f.owns(address.String()) })
}

func (f *nodeFacts) hasRoute(cidr netip.Prefix) bool { return f.delivery(cidr).Routed }

// addRoute is "" if the node has no address for the CIDR.
func (f *nodeFacts) addRoute(routerID string, cidr netip.Prefix) text.Command {
	address, port := f.nextHop(cidr)
	if port == nil || routerID == "" {
		return ""
	}
	return f.routeFix.Add(routerID, neutron.Route{Destination: cidr.String(), NextHop: address})
}

// routesOff is a hop of pod routes where cloud.conf has no section for them, or is not known.
func (f *nodeFacts) routesOff(hop string) Hop {
	if f.configAssumed {
		return unchecked(hop, "cloud.conf could not be read")
	}
	return none(hop, "pod routes are off")
}

// routesDroppedHop is a hop that fails because of Reader.RoutesDropped.
func routesDroppedHop(hop, evidence, reason string) Hop {
	return broken(hop, evidence, "The cluster has pod routes, but the controller manager no longer manages them: "+reason+
		". Pods on new nodes cannot reach other nodes. A helm upgrade without the earlier values causes this.",
		"# with Helm, set cluster.cidr again. Otherwise, restore --cluster-cidr and [Route]",
		"# if you no longer use pod routes, set --configure-cloud-routes=false")
}

// routeHop checks whether the router sends the packets for pod CIDRs of the node, or for pods in them, there.
func (f *nodeFacts) routeHop(targets []netip.Prefix) Hop {
	switch {
	case !f.config.Route.Present:
		return f.routesOff(hopRoute)
	case f.config.Route.UsesOnLink() && len(targets) > 0:
		return f.onLinkHop(targets)
	case f.config.Route.AddressPairsOnly && len(targets) > 0, f.usesClusterCIDR(f.node):
		return none(hopRoute, "the network plugin routes between the nodes")
	case f.routers.Err != nil:
		return unknown(hopRoute, f.routers.Err)
	case len(targets) == 0:
		return broken(hopRoute, "the node has no pod CIDR", "kube-controller-manager allocates pod CIDRs: it has none left, or runs without --allocate-node-cidrs and --cluster-cidr.",
			"kubectl get events --all-namespaces --field-selector reason=CIDRNotAvailable")
	case f.router() == nil:
		return f.noRouter()
	}
	var hops []Hop
	for _, target := range targets {
		hops = append(hops, f.routeTo(target))
	}
	return inParallel(hops)
}

func (f *nodeFacts) noRouter() Hop {
	switch named := f.config.Route.RouterID; {
	case f.foreignRouter != "":
		return broken(hopRoute, "the router belongs to another project", "Routes cannot be added: "+f.foreignRouter+".", "openstack router list", "openstack subnet list --long")
	case named != "":
		return broken(hopRoute, "router "+named+" does not exist", "The project has no router with the router-id in cloud.conf.",
			"openstack router list", "# correct router-id in [Route] of cloud.conf, then:", f.controller.restart())
	case len(f.own) == 0:
		return affected(hopRoute, "no router found", "")
	}
	fix := []text.Command{}
	for _, cidr := range podCIDRs(f.node) {
		if subnet := f.detached(cidr); subnet != "" {
			fix = append(append(fix, addInterface(f.spareRouter, subnet)...), f.addRoute(f.spareRouter, cidr))
		}
	}
	return broken(hopRoute, "the node's subnet has no router", "Pod routes need a router, but none is attached to the node's subnet.", fix...)
}

// cidrOf returns the node's pod CIDR that has the target. It is not valid if there is none.
func (f *nodeFacts) cidrOf(target netip.Prefix) netip.Prefix {
	for _, cidr := range podCIDRs(f.node) {
		if within(target, cidr) {
			return cidr
		}
	}
	return netip.Prefix{}
}

func (f *nodeFacts) routeTo(target netip.Prefix) Hop {
	r, cidr := f.router(), f.cidrOf(target)
	external := f.externalOverlap(cidr)
	if !f.hasRoute(cidr) {
		if external.Faulty() {
			return external
		}
		return f.missingRoute(cidr)
	}
	hops := []Hop{ok(hopRoute, routerName(r)+" has a route for "+cidr.String(), f.outsideNote(cidr)), external.asWarning()}
	for _, route := range f.delivery(cidr).Astray {
		switch to := route.To; {
		case !to.Overlaps(target):
		case to == cidr:
			hops = append(hops, broken(hopRoute, "a second route for "+cidr.String()+" points to "+route.NextHop,
				"The route has a second next hop, and the router sends some or all packets there.", f.routeFix.Remove(r.ID, route.Route)).degradedIf(true))
		default:
			hops = append(hops, broken(hopRoute, "the route for "+to.String()+" points to "+route.NextHop,
				"A route with a longer prefix diverts traffic for the node's pods.", f.routeFix.Remove(r.ID, route.Route)).degradedIf(!within(target, to)))
		}
	}
	return worst(append(hops, f.shadowingSubnets(r, cidr, target)...)...)
}

// shadowingSubnets finds subnets of the router that have addresses of the pods, or tell their ports another way there.
func (f *nodeFacts) shadowingSubnets(r *neutron.RouterState, cidr, target netip.Prefix) (hops []Hop) {
	for _, port := range f.portIndex.OfDevice(r.ID) {
		for _, ip := range port.FixedIPs {
			subnet := f.subnet(ip.SubnetID)
			if !port.OfRouter() || subnet == nil {
				continue
			}
			if to := prefixOf(subnet.CIDR); within(to, cidr) && to.Overlaps(target) {
				hops = append(hops, broken(hopRoute, "the router is attached to the subnet "+subnet.CIDR, "A subnet on the router overlaps the node's pod CIDR and receives the traffic for its pods.",
					"# only if no server on that subnet needs the router, because this disconnects all of them:", text.Commandf("openstack router remove subnet %s %s", r.ID, subnet.ID)).degradedIf(!within(target, to)))
			}
			if !f.peerSubnets.Has(subnet.ID) {
				continue
			}
			for _, route := range neutron.RoutesInto(subnet.HostRoutes, target) {
				if !sameAddress(route.NextHop, ip.Address) && !f.owns(route.NextHop) {
					hops = append(hops, broken(hopRoute, "a host route sends "+route.To.String()+" to "+route.NextHop, "The nodes' subnet has a host route that makes pod traffic bypass the router.",
						removeHostRoute(subnet, route.Route)...).degradedIf(true))
				}
			}
		}
	}
	return hops
}

func (f *nodeFacts) missingRoute(cidr netip.Prefix) Hop {
	if conflict, found := f.conflictHop(cidr); found {
		return conflict
	}
	r, evidence := f.router(), "there is no route for "+cidr.String()
	var fix []text.Command
	for _, route := range f.table(r).To(cidr) {
		evidence = "the route for " + cidr.String() + " points to " + route.NextHop
		fix = append(fix, f.routeFix.Remove(r.ID, route.Route))
	}
	serverGone := f.server() == nil && f.servers.Err == nil
	nodeUnroutable := f.uninitialized() || serverGone || f.detached(cidr) != ""
	if f.full() || nodeUnroutable {
		return affected(hopRoute, evidence, "")
	}
	if f.routesDropped != "" {
		return routesDroppedHop(hopRoute, evidence, f.routesDropped)
	}
	if f.outsideClusterCIDRs(cidr) && !f.likeRoutedCIDR(cidr) {
		return broken(hopRoute, evidence, "The node's pod CIDR is outside the controller manager's --cluster-cidr, so it gets no route.",
			"# set --cluster-cidr to the same value as for kube-controller-manager", f.controller.pods())
	}
	add, why := f.addRoute(r.ID, cidr), latestMessage(f.warnings.Value, "FailedToCreateRoute", "RoutesBlocked", "ForeignNextHop")
	if fix = append(fix, add); add == "" || why != "" {
		fix = append(fix, f.log())
	}
	return broken(hopRoute, evidence, cmp.Or(why, "The router has no route to the node's pods, so they receive no packets from other nodes. If the controller manager is running, it adds one within a minute."), fix...)
}

// blockingPort is the port of the node that drops the packets of a pod CIDR or of a pod in it, or nil.
func (f *nodeFacts) blockingPort(target netip.Prefix) *neutron.Port {
	_, port := f.nextHop(f.cidrOf(target))
	if port == nil || port.Carries(target) {
		return nil
	}
	return port
}

// pairsHop checks whether the node's port lets the packets of pod CIDRs, or of pods in them, through.
func (f *nodeFacts) pairsHop(targets []netip.Prefix) Hop {
	switch {
	case !f.config.Route.Present:
		return f.routesOff(hopPairs)
	case f.ports.Err != nil:
		return unknown(hopPairs, f.ports.Err)
	case len(targets) == 0 && !f.usesClusterCIDR(f.node):
		return none(hopPairs, "the node has no pod CIDR")
	case len(f.own) == 0:
		return none(hopPairs, "no port found")
	case !slices.ContainsFunc(f.own, func(p routes.Port) bool { return p.PortSecurity }):
		return ok(hopPairs, "not needed, because port security is off")
	case f.usesClusterCIDR(f.node):
		return f.clusterPairsHop()
	}
	var hops []Hop
	for _, target := range targets {
		port, cidr := f.blockingPort(target), f.cidrOf(target).String()
		switch {
		case port == nil && !f.routed(): // else the hop of the route has the note
			hops = append(hops, ok(hopPairs, cidr+" is allowed", f.outsideNote(f.cidrOf(target))))
		case port == nil:
			hops = append(hops, ok(hopPairs, cidr+" is allowed"))
		case f.uninitialized() || latestMessage(f.warnings.Value, "AddressPairLimitReached") != "":
			hops = append(hops, affected(hopPairs, cidr+" is not allowed on port "+port.ID, ""))
		case f.routesDropped != "":
			hops = append(hops, routesDroppedHop(hopPairs, cidr+" is not allowed on port "+port.ID, f.routesDropped))
		default:
			hops = append(hops, broken(hopPairs, cidr+" is not allowed on port "+port.ID, "Without an allowed address pair, Neutron drops the packets of the node's pods. If the controller manager is running, it adds one within a minute.",
				text.Commandf("openstack port set --allowed-address ip-address=%s %s", cidr, port.ID)))
		}
	}
	return inParallel(hops)
}

// full reports whether a route is missing because the router has reached its limit.
func (f *nodeFacts) full() bool {
	r := f.router()
	if r == nil || !f.routed() || !slices.ContainsFunc(podCIDRs(f.node), func(cidr netip.Prefix) bool { return !f.hasRoute(cidr) }) {
		return false
	}
	other := latestMessage(f.warnings.Value, "FailedToCreateRoute")
	noOtherCause := other == "" || strings.Contains(other, "maximum")
	atDefaultLimit := len(r.Routes) == defaultRouteLimit && noOtherCause
	return atDefaultLimit || latestMessage(f.warnings.Value, "RouteLimitReached") != ""
}

func (f *nodeFacts) quotaHop() Hop {
	var port *neutron.Port
	for _, cidr := range podCIDRs(f.node) {
		port = cmp.Or(port, f.blockingPort(cidr))
	}
	r, pairs := f.router(), latestMessage(f.warnings.Value, "AddressPairLimitReached")
	switch {
	case !f.config.Route.Present:
		return f.routesOff(hopQuota)
	case f.full():
		return broken(hopQuota, fmt.Sprintf("the limit of %s is reached on %s", step.Count(len(r.Routes), "route"), routerName(r)),
			cmp.Or(latestMessage(f.warnings.Value, "RouteLimitReached"), fmt.Sprintf("Neutron allows %d routes per router, unless your OpenStack administrator raises the limit.", defaultRouteLimit)),
			text.Commandf("openstack router show -c routes %s", r.ID), "# remove unused routes, or ask your OpenStack administrator to raise max_routes in neutron.conf, or the router_route quota in OpenStack 2026.2 and later",
			"# or avoid routes on the router with underlay node-config --on-link: docs/how-to/route-on-the-link.md")
	case port != nil && pairs != "" && !f.config.Route.AllowClusterCIDR:
		return broken(hopQuota, fmt.Sprintf("port %s has reached its limit of %s", port.ID, step.Count(len(port.AddressPairs), "address pair")), pairs,
			text.Commandf("openstack port show -c allowed_address_pairs %s", port.ID), "# remove unused pairs, or ask your OpenStack administrator to raise max_allowed_address_pair")
	case f.config.Route.UsesOnLink():
		return none(hopQuota, "on-link routes do not count toward the router's limit")
	case r == nil:
		return none(hopQuota, "no router found")
	}
	return ok(hopQuota, fmt.Sprintf("%s; Neutron's default limit is %d", step.Count(len(r.Routes), "route"), defaultRouteLimit))
}
