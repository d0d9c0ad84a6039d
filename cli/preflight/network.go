package preflight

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
)

// defaultRouteLimit is Neutron's max_routes unless the cloud's operators raise it. The API does not show it.
const defaultRouteLimit = 30

const routesOff = "pod routes are off: no [Route] section, and no --cluster-cidr"

func (p *project) wantsRoutes() bool { return p.Config.Route.Present || len(p.ClusterCIDRs) > 0 }

func (p *project) needsRouter() bool { return p.wantsRoutes() && !p.Config.Route.AddressPairsOnly }

func (p *project) needsFloatingIPs() bool {
	return p.Config.LoadBalancer.Enabled && !p.Config.LoadBalancer.InternalLB
}

// usesFloatingIPQuota reports whether the controller manager requests floating IPs. On a shared network with public
// addresses it does, unless floating-network-id names that network or there is no external one.
func (p *project) usesFloatingIPQuota() bool {
	named := p.Config.LoadBalancer.FloatingNetworkID
	noneExternal := named == "" && p.externals.Err == nil && len(p.externals.Value) == 0
	publishesVIPs := p.isSharedPublic(named) || noneExternal && p.onSharedPublic()
	return p.needsFloatingIPs() && !publishesVIPs
}

// isSharedPublic reports whether the nodes may be on this network, which is shared and has public addresses.
func (p *project) isSharedPublic(networkID string) bool {
	return slices.ContainsFunc(p.candidateSubnets(), func(s neutron.Subnet) bool { return s.SharedPublic && s.NetworkID == networkID })
}

// onSharedPublic reports whether the nodes are on shared subnets with public addresses, and no router is visible. That
// is only a guess that they need none: it may replace a warning, but never a failure.
func (p *project) onSharedPublic() bool {
	subnets := lists.Filter(p.candidateSubnets(), func(s neutron.Subnet) bool { return !s.IPv6 })
	return len(p.routers.Value) == 0 && len(subnets) > 0 && !slices.ContainsFunc(subnets, func(s neutron.Subnet) bool { return !s.SharedPublic })
}

func (p *project) extensions() Result {
	has := p.features.Value
	switch {
	case p.features.Err != nil:
		return unread(p.features.Err)
	case !p.wantsRoutes():
		return result(Skipped, routesOff)
	case p.needsRouter() && !has.Routes:
		return result(Fails, "Neutron lacks extraroute, so routers take no pod routes",
			"# ask your OpenStack administrator for it, or let the network plugin route: address-pairs-only=true in [Route]")
	case !has.AddressPairs:
		return result(Warning, "Neutron lacks allowed-address-pairs, so ports with port security drop the packets of pods",
			"# see docs/how-to/troubleshoot-nodes-and-routes.md#neutron-has-no-allowed-address-pairs")
	case p.needsRouter():
		return result(OK, "extraroute, allowed-address-pairs")
	}
	return result(OK, "allowed-address-pairs")
}

func (r *router) label() string { return cmp.Or(r.Name, r.ID) }

func (p *project) routerCheck() Result {
	r := p.router()
	switch {
	case p.routers.Err != nil:
		return unread(p.routers.Err)
	case p.chosenSubnet() != "" && len(p.candidateSubnets()) == 0:
		return result(Fails, "the project sees no subnet "+p.chosenSubnet(), "openstack subnet list")
	case len(p.routers.Value) > 1:
		return p.severalRouters()
	case r == nil:
		return p.noRouter()
	case r.Disabled:
		return result(Fails, r.label()+" is disabled", text.Commandf("openstack router set --enable %s", r.ID))
	case r.Failed:
		return result(Fails, r.label()+" is in ERROR", "# give its ID to your OpenStack administrator", text.Commandf("openstack router show %s", r.ID))
	case r.ProjectID != "" && r.ProjectID != p.identity.Value.Project:
		return p.routerOfOthers(r)
	case len(p.nodeSubnets()) == 0:
		return result(Fails, r.label()+" has no interface on the nodes' subnet", p.addSubnetTo(r.ID))
	}
	var cidrs []string
	for _, subnet := range p.nodeSubnets() {
		cidrs = append(cidrs, subnet.CIDR)
	}
	return result(OK, r.label()+", on "+strings.Join(cidrs, ", "))
}

// routerOfOthers judges a router that the credentials see although another project owns it.
func (p *project) routerOfOthers(r *router) Result {
	detail := r.label() + " belongs to another project, " + r.ProjectID
	own := text.Commandf("openstack router list --project %s", p.identity.Value.Project)
	switch {
	case len(p.nodeSubnets()) == 0:
		return result(Fails, detail+", and has no interface on the nodes' subnet", "# correct router-id in [Route], or remove the line", own)
	case p.needsRouter():
		return result(Warning, detail+": only an administrator can write its routes", "# put the nodes on a network and router of this project", own)
	}
	return result(OK, detail)
}

// addSubnetTo returns the command that puts the nodes' subnet on a router, or a comment that asks for the subnet.
func (p *project) addSubnetTo(router string) text.Command {
	if all := p.candidateSubnets(); len(all) == 1 {
		return text.Commandf("openstack router add subnet %s %s", router, all[0].ID)
	}
	return "# for the command that connects the nodes' subnet, name it: --subnet NAME"
}

func (p *project) severalRouters() Result {
	var names []string
	for i := range p.routers.Value {
		names = append(names, p.routers.Value[i].label()+" ("+p.routers.Value[i].ID+")")
	}
	list := strings.Join(names, ", ")
	switch {
	case len(p.candidateSubnets()) > 1:
		return result(Warning, "it may be any of "+list, "# name the nodes' subnet: --subnet NAME")
	case p.needsRouter():
		return result(Fails, "the nodes' subnet has several: "+list, "# choose one: router-id in [Route]")
	}
	return result(OK, list)
}

func (p *project) noRouter() Result {
	switch named := p.Config.Route.RouterID; {
	case p.foreignRouter != "" && p.needsRouter():
		cause, advice, _ := strings.Cut(p.foreignRouter, "; ")
		return result(Fails, cause, "# "+text.Command(advice)) // the advice is constant text
	case p.onSharedPublic() && !p.needsRouter() && named == "":
		return result(Skipped, "none is needed: the nodes' subnet has public addresses")
	case p.foreignRouter != "":
		return result(Skipped, "it belongs to another project")
	case named != "":
		return result(Fails, "the project has no router "+named, "# correct router-id in [Route], or remove the line", "openstack router list")
	case !p.needsRouter() && !p.needsFloatingIPs():
		return result(Skipped, "none is needed")
	}
	create := text.Command("openstack router create kubernetes")
	if external := p.externals.Value; len(external) > 0 {
		create = text.Commandf("openstack router create --external-gateway %s kubernetes", cmp.Or(p.Config.LoadBalancer.FloatingNetworkID, external[0].ID))
	}
	state := Fails
	if !p.needsRouter() { // the nodes may be on a provider network
		state = Warning
	}
	if len(p.candidateSubnets()) == 0 {
		return result(state, "the project has no subnet for the nodes yet", "openstack network create kubernetes",
			text.Commandf("openstack subnet create --network kubernetes --subnet-range %s kubernetes", p.freeRange()),
			create, "openstack router add subnet kubernetes kubernetes")
	}
	return result(state, "none has an interface on a subnet for the nodes", create, p.addSubnetTo("kubernetes"))
}

// freeRange returns a private range that overlaps neither the pods nor a subnet that the project sees.
func (p *project) freeRange() string {
	for _, cidr := range []string{"192.168.10.0/24", "172.20.0.0/24", "10.10.0.0/24"} {
		if !p.overlap(cidr).IsValid() && !slices.ContainsFunc(p.subnets.Value, func(s neutron.Subnet) bool {
			other, _ := netip.ParsePrefix(s.CIDR) // an invalid one overlaps nothing
			return other.Overlaps(netip.MustParsePrefix(cidr))
		}) {
			return cidr
		}
	}
	return "CIDR"
}

func (p *project) podRoutes() Result {
	r := p.router()
	switch {
	case !p.wantsRoutes():
		return result(Skipped, routesOff)
	case p.Config.Route.UsesOnLink():
		return p.onLinkRoutes()
	case !p.needsRouter():
		return p.pluginRoutes()
	}
	for _, i := range r.interfaces {
		if cidr := p.overlap(i.CIDR); cidr.IsValid() {
			return result(Fails, fmt.Sprintf("%s overlaps the router's subnet %s", cidr, i.CIDR), "# choose another --cluster-cidr")
		}
	}
	for _, external := range p.externalRanges(r) {
		if cidr := p.overlap(external); cidr.IsValid() {
			return result(Fails, fmt.Sprintf("%s overlaps %s of the router's external network, where a node gets no route", cidr, external), "# choose another --cluster-cidr")
		}
	}
	limit, known := defaultRouteLimit, "Neutron's default limit"
	if quota, has := p.networkQuotas.Value["router_route"]; has {
		limit, known = quota.Limit, "the quota"
	}
	detours := p.detours(r)
	const raise = "# docs/how-to/run-a-large-cluster.md"
	room := (limit - len(r.Routes)) / max(len(p.ClusterCIDRs), 1)
	taken, anyTaken := p.takenRoutes(r)
	switch {
	case limit >= 0 && room <= 0 && known == "the quota":
		return result(Fails, fmt.Sprintf("the router has %s, and the quota is %d", step.Count(len(r.Routes), "route"), limit), raise)
	case len(detours) > 0:
		return detours[0]
	case anyTaken:
		return taken
	case limit < 0:
		return result(OK, "the router's routes have no limit"+p.outsideNote(r))
	case room <= 0:
		return result(Warning, fmt.Sprintf("the router has %s, and %s is %d", step.Count(len(r.Routes), "route"), known, limit), raise)
	}
	return result(OK, fmt.Sprintf("room for %s, at %s of %d routes", step.Count(room, "node"), known, limit)+p.outsideNote(r))
}

// overlap returns the cluster CIDR that overlaps a CIDR. It is not valid if none does.
func (p *project) overlap(cidr string) netip.Prefix {
	other, _ := netip.ParsePrefix(cidr) // an invalid one overlaps nothing
	found, _ := neutron.FirstOverlap(p.ClusterCIDRs, other)
	return found
}

func (p *project) externalNetwork() Result {
	const internal = "# or have only internal load balancers: internal-lb=true in [LoadBalancer]"
	all, r, named := p.externals.Value, p.router(), p.Config.LoadBalancer.FloatingNetworkID
	switch {
	case p.isSharedPublic(named), named == "" && p.onSharedPublic():
		return result(OK, "none is needed: the nodes' subnet has public addresses, so internal Services may be public there too")
	case !p.needsFloatingIPs():
		return result(Skipped, "load balancers are internal")
	case p.externals.Err != nil:
		return unread(p.externals.Err)
	case named != "" && p.external(named) == nil:
		return result(Fails, "floating-network-id "+named+" is no external network", "# correct it in [LoadBalancer], or remove the line", listExternal)
	case len(all) == 0:
		return result(Warning, "the project sees none, so load balancers get no floating IP", "# ask your OpenStack administrator for one", internal)
	case r == nil || !p.behindRouter(&sections(p.Config)[0]):
		return result(Skipped, p.externalName(cmp.Or(named, all[0].ID))+" exists; whether a router leads there is not known")
	case r.GatewayNetworkID == "":
		return result(Fails, "router "+r.label()+" has no gateway, so no floating IP reaches a load balancer",
			text.Commandf("openstack router set --external-gateway %s %s", cmp.Or(named, all[0].ID), r.ID), internal)
	case named != "" && named != r.GatewayNetworkID:
		return result(Fails, "floating-network-id is "+p.externalName(named)+", but router "+r.label()+" leads to "+p.externalName(r.GatewayNetworkID),
			"# remove floating-network-id from [LoadBalancer]: the router's network is used then")
	}
	return result(OK, p.externalName(r.GatewayNetworkID)+", behind router "+r.label())
}
