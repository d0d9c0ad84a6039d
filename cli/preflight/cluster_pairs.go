package preflight

import (
	"cmp"
	"net/netip"
	"slices"

	"underlay/internal/advice"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/step"
	"underlay/internal/text"
)

// pluginRoutes checks what address-pairs-only needs of the cloud where the network plugin routes.
func (p *project) pluginRoutes() Result {
	allow := p.Config.Route.AllowClusterCIDR
	subnets := p.nodeSubnets()
	if len(subnets) == 0 {
		subnets = p.candidateSubnets()
	}
	for _, subnet := range subnets {
		cidr := p.overlap(subnet.CIDR)
		if !cidr.IsValid() {
			continue
		}
		detail := advice.DescribeOverlap(cidr, netip.MustParsePrefix(subnet.CIDR)) // overlap has parsed it
		switch {
		case !allow:
			return result(Warning, detail+", so pods may get the addresses of servers", "# choose a --cluster-cidr that has all pod addresses and no subnet of a node")
		case slices.ContainsFunc(subnets, func(other neutron.Subnet) bool { return other.ID != subnet.ID && other.IPv6 == subnet.IPv6 }):
			return result(Warning, detail+"; with a node there, no port gets the address pair", "# name the nodes' subnet: --subnet NAME", "# or "+advice.NarrowClusterCIDR)
		}
		return result(Fails, detail+", so no port gets the address pair", "# "+advice.NarrowClusterCIDR)
	}
	if !allow {
		return result(Skipped, "the network plugin routes: address-pairs-only")
	}
	return p.clusterPairs(subnets)
}

// clusterPairs checks whether the servers on the subnets have the address pairs of allow-cluster-cidr.
func (p *project) clusterPairs(subnets []neutron.Subnet) Result {
	switch err := cmp.Or(p.subnets.Err, p.ports.Err); {
	case len(p.ClusterCIDRs) == 0:
		return result(Warning, "the range for allow-cluster-cidr is not known", "# name it here and for the controller manager: --allow-cluster-cidr 10.244.0.0/16")
	case err != nil:
		return unread(err)
	}
	servers, commands := 0, []text.Command{}
	for _, port := range lists.Pointers(p.ports.Value) {
		if !p.mayBeNodePort(port, subnets) {
			continue
		}
		servers++
		if missing := lists.Filter(p.ClusterCIDRs, func(cidr netip.Prefix) bool { return !port.Carries(cidr) }); len(missing) > 0 {
			commands = append(commands, advice.AllowAddresses(port.ID, missing...))
		}
	}
	switch {
	case servers == 0:
		return result(OK, "the network plugin routes, and each node's port will allow the cluster CIDR")
	case len(commands) == 0:
		return result(OK, "the network plugin routes, and the cluster CIDR is allowed on "+step.Count(servers, "port"))
	}
	return result(Warning, "the cluster CIDR is not allowed on "+step.Count(len(commands), "port")+" of servers; if these are nodes, keep the tunnel until it is",
		append([]text.Command{"# to skip other servers, name the nodes' group: --security-group NAME",
			text.Command("# the controller manager adds the pairs of nodes once it runs with " + advice.AllowClusterCIDRFlag(p.ClusterCIDRs) + "; to add them yourself:")}, commands...)...)
}

// mayBeNodePort reports whether a port belongs to a server on one of the subnets, and has the group of the options.
func (p *project) mayBeNodePort(port *neutron.Port, subnets []neutron.Subnet) bool {
	onSubnet := slices.ContainsFunc(port.FixedIPs, func(ip neutron.FixedIP) bool {
		return slices.ContainsFunc(subnets, func(s neutron.Subnet) bool { return s.ID == ip.SubnetID })
	})
	inGroup := p.Group == "" || slices.ContainsFunc(p.groups.Value, func(g neutron.SecurityGroup) bool {
		return (g.ID == p.Group || g.Name == p.Group) && slices.Contains(port.SecurityGroupIDs, g.ID)
	})
	return port.OfServer() && onSubnet && inGroup
}
