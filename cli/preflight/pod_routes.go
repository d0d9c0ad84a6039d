package preflight

import (
	"fmt"
	"net/netip"
	"slices"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/step"
	"underlay/internal/text"
	"underlay/pkg/routes"
)

// externalRanges returns the visible subnets of the router's external network, then its own addresses there, as CIDRs.
func (p *project) externalRanges(r *router) []string {
	var ranges []string
	for i := range p.subnets.Value {
		if subnet := &p.subnets.Value[i]; subnet.NetworkID == r.GatewayNetworkID {
			ranges = append(ranges, subnet.CIDR)
		}
	}
	for _, ip := range r.GatewayIPs {
		if addr, err := netip.ParseAddr(ip.Address); err == nil {
			ranges = append(ranges, netip.PrefixFrom(addr, addr.BitLen()).String())
		}
	}
	return ranges
}

// workingRoutes counts the router's routes to servers whose ports allow the destination, as those of nodes do: inside
// the cluster CIDRs, and outside.
func (p *project) workingRoutes(r *router) (inside, outside int) {
	for _, route := range r.Routes {
		to, err := netip.ParsePrefix(route.Destination)
		carries := func(port neutron.Port) bool {
			return port.OfServer() && port.Carries(to) && slices.Contains(port.Addresses(), route.NextHop)
		}
		switch {
		case err != nil || to.Bits() == 0 || !slices.ContainsFunc(p.ports.Value, carries):
		case p.overlap(route.Destination).IsValid():
			inside++
		default:
			outside++
		}
	}
	return inside, outside
}

// narrowToUsed returns the only router with working routes in the cluster CIDRs, which the controller manager would
// keep; else all.
func (p *project) narrowToUsed(all []router) []router {
	used := slices.DeleteFunc(slices.Clone(all), func(r router) bool {
		inside, _ := p.workingRoutes(&r)
		return inside == 0
	})
	if len(used) == 1 {
		return used
	}
	return all
}

// outsideNote mentions routes that may show a wrong --cluster-cidr; "" without any. They may as well be another
// cluster's, so they are no fault.
func (p *project) outsideNote(r *router) string {
	_, outside := p.workingRoutes(r)
	if outside == 0 || len(p.ClusterCIDRs) == 0 {
		return ""
	}
	return "; the router has " + step.Count(outside, "route") + " to servers outside --cluster-cidr: for nodes of this cluster, the routes stay and the flag is wrong"
}

// detours returns a warning for each host route of the nodes' subnets that takes packets for pods past the router.
func (p *project) detours(r *router) (all []Result) {
	for _, subnet := range p.nodeSubnets() {
		for _, cidr := range p.ClusterCIDRs {
			for _, route := range neutron.RoutesInto(subnet.HostRoutes, cidr) {
				toRouter := slices.ContainsFunc(r.interfaces, func(i routes.Interface) bool { return i.Address == route.NextHop })
				toNode := neutron.Within(route.To, cidr) && slices.Contains(r.Routes, route.Route)
				if !toRouter && !toNode {
					all = append(all, result(Warning,
						fmt.Sprintf("a host route of the subnet %s sends %s to %s, so packets for pods miss the router", subnet.CIDR, route.To, route.NextHop),
						"# choose another --cluster-cidr, or see docs/how-to/troubleshoot-nodes-and-routes.md#a-subnet-diverts-traffic"))
				}
			}
		}
	}
	return all
}

// takenRoutes returns a warning if the router has routes for parts of the cluster CIDRs. They may be this cluster's own.
// A route for a whole cluster CIDR or more does not count, since pod routes override it.
func (p *project) takenRoutes(r *router) (Result, bool) {
	taken := lists.Filter(r.Routes, func(route neutron.Route) bool {
		to, _ := netip.ParsePrefix(route.Destination) // an invalid one overlaps nothing
		cluster := p.overlap(route.Destination)
		return cluster.IsValid() && to.Bits() > cluster.Bits()
	})
	return result(Warning,
		fmt.Sprintf("the router already has %s for the cluster CIDR; a node whose pod CIDR overlaps another cluster's route stays unavailable", step.Count(len(taken), "route")),
		"# unless they are this cluster's, choose another --cluster-cidr", text.Commandf("openstack router show -c routes %s", r.ID)), len(taken) > 0
}
