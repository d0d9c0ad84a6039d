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

// defaultRouteLimit is the default of Neutron's max_routes (neutron/conf/db/extraroute_db.py). The API does not show
// the actual value.
const defaultRouteLimit = 30

// usesRouter reports whether pod traffic between nodes uses routes on a Neutron router.
func (f *nodeFacts) usesRouter() bool {
	return f.config.Route.Present && !f.config.Route.AddressPairsOnly
}

// pluginRoutes reports whether the network plugin routes between the nodes, so that neither the router nor on-link routes do.
func (f *nodeFacts) pluginRoutes() bool {
	return f.config.Route.AddressPairsOnly && !f.config.Route.OnLink
}

// router returns the node's router, or nil. Among several, it prefers one that has a route for the node's pods, and
// then one that has routes for other nodes.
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

// ownsAddress reports whether the node or a port of its server has the address.
func (f *nodeFacts) ownsAddress(address string) bool {
	return slices.Contains(internalIPs(f.node), canonicalAddress(address)) || first(f.ownPorts, func(p *neutron.Port) bool { return subnetOf(p, address) != "" }) != nil
}

// nextHop returns the node's address for a pod CIDR, and the port that has the address. It prefers the next hop of an
// existing route, then the one that the controller manager would choose, and then an address on a subnet that is not
// attached to the router. If the node has no address of that IP family, the port is nil.
func (f *nodeFacts) nextHop(cidr netip.Prefix) (address string, port *neutron.Port) {
	own := lists.Pointers(f.ownPorts)
	hops := routes.NextHops(f.node, cidr, own, routes.AnySubnet)
	if r := f.router(); r != nil {
		routed := lists.Filter(hops, func(hop routes.NextHop) bool {
			return slices.ContainsFunc(f.table(r).To(cidr), func(route neutron.TableRoute) bool { return sameAddress(route.NextHop, hop.Address.String()) })
		})
		onRouter := func(subnetID string) bool {
			return !f.usesRouter() || slices.Contains(f.routerIDsBySubnet[subnetID], r.ID)
		}
		hops = slices.Concat(routed, routes.NextHops(f.node, cidr, own, onRouter), hops)
	}
	if len(hops) == 0 {
		return "", nil
	}
	return hops[0].Address.String(), hops[0].Port
}

// detachedSubnet returns the ID of the next hop's subnet if the router has no interface on it, and otherwise "".
func (f *nodeFacts) detachedSubnet(cidr netip.Prefix) string {
	address, port := f.nextHop(cidr)
	if r := f.router(); port == nil || r != nil && (f.hasRoute(cidr) || slices.Contains(f.routerIDsBySubnet[subnetOf(port, address)], r.ID)) {
		return ""
	}
	return subnetOf(port, address)
}

// routerHop checks whether the router and the node reach each other.
func (f *nodeFacts) routerHop() Hop {
	r := f.router()
	switch {
	case f.routers.Err != nil:
		return unknownUnlessDenied(hopRouter, f.routers.Err)
	case r == nil:
		return none(hopRouter, "no router found")
	}
	var hops []Hop
	for _, p := range f.peersOf[f.node.Name] {
		if subnet := subnetOf(p.port, p.address.Addr().String()); slices.Contains(f.routerIDsBySubnet[subnet], r.ID) {
			h := f.interfaceHop(r, subnet, p.address)
			if f.usesRouter() || !f.hasGateway(subnet) { // without pod routes, any gateway serves the node
				h = mergeWorst(h, f.gatewayHop(r, subnet))
			}
			hops = append(hops, h.degradedIf(h.partial || !f.usesRouter()))
		}
	}
	for _, cidr := range podCIDRs(f.node) {
		subnet := f.detachedSubnet(cidr)
		if subnet == "" || !f.usesRouter() {
			continue
		}
		evidence := routerName(r) + " has no interface on subnet " + subnet
		if others := f.routerIDsBySubnet[subnet]; len(others) > 0 {
			hops = append(hops, broken(hopRouter, evidence, "The nodes' subnet is attached to a different router from the one in cloud.conf.",
				text.Commandf("# set router-id=%s in [Route] of cloud.conf", others[0]), seeManual(manualCloudConf)))
			continue
		}
		hops = append(hops, broken(hopRouter, evidence, "The nodes' subnet was detached from the router.", append(addInterfaceFix(r.ID, subnet), f.addRouteCommand(r.ID, cidr))...))
	}
	if len(hops) == 0 {
		return ok(hopRouter, routerName(r))
	}
	h := mergeWorst(hops...)
	if h.State == OK && r.GatewayNetworkID == "" {
		h.Evidence += ", which has no external gateway"
	}
	return h
}

// delivery returns where the node's router sends the packets for a pod CIDR. It returns the zero value if there is no
// router.
func (f *nodeFacts) delivery(cidr netip.Prefix) neutron.Delivery {
	r := f.router()
	if r == nil {
		return neutron.Delivery{}
	}
	return f.table(r).Deliver(cidr, func(address netip.Addr) bool { return f.ownsAddress(address.String()) })
}

func (f *nodeFacts) hasRoute(cidr netip.Prefix) bool { return f.delivery(cidr).Routed }

// addRouteCommand returns the command that adds the route for a pod CIDR, or "" if the router or the next hop is unknown.
func (f *nodeFacts) addRouteCommand(routerID string, cidr netip.Prefix) text.Command {
	address, port := f.nextHop(cidr)
	if port == nil || routerID == "" {
		return ""
	}
	return f.routeFix.Add(routerID, neutron.Route{Destination: cidr.String(), NextHop: address})
}

// routesOffHop returns the hop for a check of pod routes if cloud.conf has no [Route] section, or could not be read.
func (f *nodeFacts) routesOffHop(hop string) Hop {
	if f.configAssumed {
		return unchecked(hop, "cloud.conf could not be read")
	}
	return none(hop, "pod routes are off")
}

// routesDroppedHop returns a hop that fails because the controller manager no longer manages pod routes. reason is
// Reader.RoutesDropped.
func routesDroppedHop(hop, evidence, reason string) Hop {
	return broken(hop, evidence, "The cluster has pod routes, but the controller manager no longer manages them: "+reason+
		". Pods on new nodes cannot reach other nodes. Upgrading with Helm without the earlier values causes this.",
		"# with Helm, set cluster.cidr again. Otherwise, restore --cluster-cidr and [Route]",
		"# if you no longer use pod routes, set --configure-cloud-routes=false")
}

// routeHop checks whether the packets for targets are routed to the node. Each target is a pod CIDR of the node, or the
// address of one of its pods.
func (f *nodeFacts) routeHop(targets []netip.Prefix) Hop {
	switch {
	case !f.config.Route.Present:
		return f.routesOffHop(hopRoute)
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
		return f.noRouterHop()
	}
	var hops []Hop
	for _, target := range targets {
		hops = append(hops, f.routeTo(target))
	}
	return mergeParallel(hops)
}

func (f *nodeFacts) noRouterHop() Hop {
	switch named := f.config.Route.RouterID; {
	case f.foreignRouter != "":
		return broken(hopRoute, "the router belongs to another project", "Routes cannot be added: "+f.foreignRouter+".", "openstack router list", "openstack subnet list --long")
	case named != "":
		return broken(hopRoute, "router "+named+" does not exist", "The project has no router with the router-id in cloud.conf.",
			"openstack router list", "# correct router-id in [Route] of cloud.conf", seeManual(manualCloudConf))
	case len(f.ownPorts) == 0:
		return affected(hopRoute, "no router found", "")
	}
	fix := []text.Command{}
	for _, cidr := range podCIDRs(f.node) {
		if subnet := f.detachedSubnet(cidr); subnet != "" {
			fix = append(append(fix, addInterfaceFix(f.suggestedRouterID, subnet)...), f.addRouteCommand(f.suggestedRouterID, cidr))
		}
	}
	return broken(hopRoute, "the node's subnet has no router", "Pod routes need a router, but none is attached to the node's subnet.", fix...)
}

// cidrOf returns the node's pod CIDR that contains the target. The result is invalid if there is none.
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
	external := f.externalOverlapHop(cidr)
	if !f.hasRoute(cidr) {
		if external.Faulty() {
			return external
		}
		return f.missingRouteHop(cidr)
	}
	hops := []Hop{ok(hopRoute, routerName(r)+" has a route for "+cidr.String(), f.outsideNote(cidr)), external.asWarning()}
	for _, route := range f.delivery(cidr).Astray {
		switch to := route.To; {
		case !to.Overlaps(target):
		case to == cidr:
			hops = append(hops, broken(hopRoute, "a second route for "+cidr.String()+" points to "+route.NextHop,
				"The route has a second next hop, and the router sends some or all packets there.", seeManual(manualStaleRoute)).degradedIf(true))
		default:
			hops = append(hops, broken(hopRoute, "the route for "+to.String()+" points to "+route.NextHop,
				"A route with a longer prefix diverts traffic for the node's pods.", seeManual(manualStaleRoute)).degradedIf(!within(target, to)))
		}
	}
	return mergeWorst(append(hops, f.shadowingSubnets(r, cidr, target)...)...)
}

// shadowingSubnets checks for subnets of the router that overlap the pods' addresses, or that have a host route which
// makes pod traffic bypass the router.
func (f *nodeFacts) shadowingSubnets(r *neutron.RouterState, cidr, target netip.Prefix) (hops []Hop) {
	for _, port := range f.portIndex.OfDevice(r.ID) {
		for _, ip := range port.FixedIPs {
			subnet := f.subnet(ip.SubnetID)
			if !port.OfRouter() || subnet == nil {
				continue
			}
			if to := parsePrefix(subnet.CIDR); within(to, cidr) && to.Overlaps(target) {
				hops = append(hops, broken(hopRoute, "the router is attached to the subnet "+subnet.CIDR, "A subnet on the router overlaps the node's pod CIDR and receives the traffic for its pods.",
					seeManual(manualDivertingSubnet)).degradedIf(!within(target, to)))
			}
			if !f.peerSubnets.Has(subnet.ID) {
				continue
			}
			for _, route := range neutron.RoutesInto(subnet.HostRoutes, target) {
				if !sameAddress(route.NextHop, ip.Address) && !f.ownsAddress(route.NextHop) {
					hops = append(hops, broken(hopRoute, "a host route sends "+route.To.String()+" to "+route.NextHop, "The nodes' subnet has a host route that makes pod traffic bypass the router.",
						seeManual(manualDivertingSubnet)).degradedIf(true))
				}
			}
		}
	}
	return hops
}

func (f *nodeFacts) missingRouteHop(cidr netip.Prefix) Hop {
	if conflict, found := f.conflictHop(cidr); found {
		return conflict
	}
	r, evidence := f.router(), "there is no route for "+cidr.String()
	for _, route := range f.table(r).To(cidr) {
		evidence = "the route for " + cidr.String() + " points to " + route.NextHop
	}
	serverGone := f.server() == nil && f.servers.Err == nil
	nodeUnroutable := f.uninitialized() || serverGone || f.detachedSubnet(cidr) != ""
	if f.routeLimitReached() || nodeUnroutable {
		return affected(hopRoute, evidence, "")
	}
	if f.routesDropped != "" {
		return routesDroppedHop(hopRoute, evidence, f.routesDropped)
	}
	if f.outsideClusterCIDRs(cidr) && !f.poolHasRoute(cidr) {
		return broken(hopRoute, evidence, "The node's pod CIDR is outside the controller manager's --cluster-cidr, so it gets no route.",
			"# set --cluster-cidr to the same value as for kube-controller-manager", f.controller.listPodsCommand())
	}
	var fix []text.Command
	add, why := f.addRouteCommand(r.ID, cidr), latestMessage(f.warnings.Value, "FailedToCreateRoute", "RoutesBlocked", "ForeignNextHop")
	if add == "" || why != "" {
		fix = append(fix, f.grepLogsCommand())
	}
	fix = append(fix, f.replaceRoutesFix(cidr, add)...)
	return broken(hopRoute, evidence, cmp.Or(why, "The router has no route to the node's pods, so they receive no packets from other nodes. If the controller manager is running, it adds one within a minute."), fix...)
}

// replaceRoutesFix returns add, the command that adds the route for a pod CIDR, after the removal of the routes that send the
// CIDR elsewhere. While one of those remains, add would only give the route a second next hop.
func (f *nodeFacts) replaceRoutesFix(cidr netip.Prefix, add text.Command) (fix []text.Command) {
	r := f.router()
	wrong := f.table(r).To(cidr)
	if len(wrong) == 0 {
		return []text.Command{add}
	}
	for i, route := range wrong {
		repair := f.routeFix.Remove(r.ID, route.Route)
		if i == len(wrong)-1 && add != "" {
			repair = repair.FollowedBy(add)
		}
		fix = append(fix, repair.Lines(f.repairTarget(podsUnrouted))...)
	}
	return fix
}

// blockingPort returns the node's port if it lacks an allowed address pair for target, and otherwise nil. target is a
// pod CIDR or the address of a pod.
func (f *nodeFacts) blockingPort(target netip.Prefix) *neutron.Port {
	_, port := f.nextHop(f.cidrOf(target))
	if port == nil || port.Carries(target) {
		return nil
	}
	return port
}

// pairsHop checks whether the allowed address pairs of the node's port cover targets. Each target is a pod CIDR or the
// address of a pod.
func (f *nodeFacts) pairsHop(targets []netip.Prefix) Hop {
	switch {
	case !f.config.Route.Present:
		return f.routesOffHop(hopPairs)
	case f.ports.Err != nil:
		return unknown(hopPairs, f.ports.Err)
	case len(targets) == 0 && !f.usesClusterCIDR(f.node):
		return none(hopPairs, "the node has no pod CIDR")
	case len(f.ownPorts) == 0:
		return none(hopPairs, "no port found")
	case !slices.ContainsFunc(f.ownPorts, func(p neutron.Port) bool { return p.PortSecurity }):
		return ok(hopPairs, "not needed, because port security is off")
	case f.usesClusterCIDR(f.node):
		return f.clusterPairsHop()
	}
	var hops []Hop
	for _, target := range targets {
		port, cidr := f.blockingPort(target), f.cidrOf(target).String()
		switch {
		case port == nil && !f.usesRouter(): // with routes on a router, routeHop adds this note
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
	return mergeParallel(hops)
}

// routeLimitReached reports whether a route is missing because the router has reached its limit.
func (f *nodeFacts) routeLimitReached() bool {
	r := f.router()
	if r == nil || !f.usesRouter() || !slices.ContainsFunc(podCIDRs(f.node), func(cidr netip.Prefix) bool { return !f.hasRoute(cidr) }) {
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
		return f.routesOffHop(hopQuota)
	case f.routeLimitReached():
		return broken(hopQuota, fmt.Sprintf("the limit of %s is reached on %s", step.Count(len(r.Routes), "route"), routerName(r)),
			cmp.Or(latestMessage(f.warnings.Value, "RouteLimitReached"), fmt.Sprintf("Neutron allows %d routes per router, unless your OpenStack administrator raises the limit.", defaultRouteLimit)),
			text.Commandf("openstack router show -c routes %s", r.ID), "# remove unused routes, or ask your OpenStack administrator to raise max_routes in neutron.conf, or the router_route quota in OpenStack 2026.2 and later",
			"# or avoid routes on the router with underlay node-config --on-link: docs/how-to/run-without-a-cni-plugin.md")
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
