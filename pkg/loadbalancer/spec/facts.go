package spec

import (
	"cmp"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/tree"
)

// Facts are what Resolve has to know of the cloud. Lists may be in any order.
type Facts struct {
	// Version is the API's.
	Version tree.Version
	// Balancer is the load balancer that serves the Service now; nil if it is yet to be created. If it exists, its
	// immutable settings (provider, flavor, zone, addresses, subnets) and the names of the Service's parts are left
	// unchanged.
	Balancer *tree.Balancer
	// Shared: the Service uses Balancer but does not own it.
	Shared bool
	// Exposed: the Service is internal behind a floating IP, so its ranges are those of Intent.Confined.
	Exposed bool
	// The lists are needed as Needs says. Otherwise they may be nil, and settings are then believed.
	ExternalNetworks []tree.Network
	UsableNetworks   []string
	Subnets          []tree.Subnet
	Ports            []tree.Port
	// PortIndex is that of Ports, shared by all Services; nil: Resolve builds it.
	PortIndex *neutron.PortIndex
	// Filters are those of Ports, if Checks asks for them and they can be read.
	Filters *tree.Filters
	// NoSecurityGroups: Neutron has no such API, and filters nothing.
	NoSecurityGroups bool
	// Groups are the Service's managed security groups.
	Groups []tree.SecurityGroup
	// Services are all of the cluster.
	Services []*v1.Service
	// Certificates are those of Intent.Secrets, by Secret; StoredCertificates are all that the controller has
	// stored for the Service.
	Certificates       map[string]Certificate
	StoredCertificates []tree.Certificate
	// Gateways are the external networks that are reachable from FloatingSubnet.
	Gateways Gateways
}

// Gateways are the external networks that the routers on a subnet connect to, and those that Neutron reported as
// unreachable.
type Gateways struct {
	tree.Gateways
	Refused []string
}

// Needs are the lists of Facts that an Intent depends on.
type Needs struct {
	ExternalNetworks, UsableNetworks, Subnets, Ports bool
	// Port is a port that the list of ports must include, or "".
	Port string
}

// Needs returns the lists that Resolve will use.
func (intent Intent) Needs() Needs {
	public := !intent.internal && slices.Contains(intent.families, v1.IPv4Protocol)
	search := public && intent.floating.network.value == ""
	asked := len(intent.vip.addresses) > 0 && intent.vip.port.value == ""
	choose := public && intent.floating.address.value == "" && intent.floating.subnets != selector{}
	named := intent.vip.subnet.key != "" || intent.vip.memberSetting.key != ""
	forFloatingIP := search || choose
	forVIP := asked || named || slices.Contains(intent.families, v1.IPv6Protocol)
	forMembers := intent.choosesAddresses() || intent.config.ManageSecurityGroups
	return Needs{
		ExternalNetworks: search || intent.checksInternal(),
		Subnets:          forFloatingIP || forVIP || forMembers,
		Ports:            intent.needsPorts() || intent.config.InternalLB && intent.checksInternal(),
		Port:             intent.vip.port.value,
	}
}

// needsPorts reports whether the nodes' ports or a user-created port have to be looked up.
func (intent Intent) needsPorts() bool {
	placed := intent.vip.subnet.value != "" || intent.vip.network.value != "" // else the VIP is in the subnet of a node
	return !intent.subnetChosen() || !placed || intent.config.ManageSecurityGroups || intent.choosesSubnets() || intent.vip.port.value != ""
}

// subnetChosen reports whether the members' subnet is configured.
func (intent Intent) subnetChosen() bool {
	return intent.vip.memberSubnet != "" || intent.vip.subnet.value != ""
}

// choosesSubnets reports whether a subnet of some family has to be found in the VIP's network.
func (intent Intent) choosesSubnets() bool {
	if intent.vip.port.value != "" {
		return false
	}
	byNetwork := intent.vip.subnet.value == "" && intent.vip.network.value != ""
	return len(intent.families) > 1 || byNetwork && intent.families[0] == v1.IPv6Protocol
}

// choosesAddresses reports whether a node has several addresses, so that the one in the members' subnet has to be
// found.
func (intent Intent) choosesAddresses() bool {
	return intent.subnetChosen() && slices.ContainsFunc(intent.nodes, func(n node) bool { return len(n.addressesOf(intent.families[0])) > 1 })
}

// subnet finds a subnet by id, nil where it is not visible.
func (f Facts) subnet(id string) *tree.Subnet {
	return lists.First(f.Subnets, func(s tree.Subnet) bool { return s.ID == id })
}

// port finds a port by id, nil where it is not visible.
func (f Facts) port(id string) *tree.Port {
	return f.PortIndex.Port(id)
}

// subnetsIn returns the visible subnets of a network and family, by id.
func (f Facts) subnetsIn(networkID string, family v1.IPFamily) []tree.Subnet {
	all := lists.Filter(f.Subnets, func(s tree.Subnet) bool { return s.NetworkID == networkID && s.IPv6 == (family == v1.IPv6Protocol) })
	slices.SortFunc(all, func(a, b tree.Subnet) int { return cmp.Compare(a.ID, b.ID) })
	return all
}

// networkOf returns the network of a VIP as far as it is known, or "".
func (f Facts) networkOf(vip tree.VIP) string {
	if s := f.subnet(vip.SubnetID); s != nil {
		return s.NetworkID
	}
	return vip.NetworkID
}

// floatingNetworks are the external networks that may have floating IPs, by id: those with an IPv4 subnet, then those
// whose subnets the project may not see.
func (f Facts) floatingNetworks() []string {
	var seen, unseen []string
	for _, n := range f.ExternalNetworks {
		switch {
		case !n.External:
		case len(f.subnetsIn(n.ID, v1.IPv4Protocol)) > 0:
			seen = append(seen, n.ID)
		case len(f.subnetsIn(n.ID, v1.IPv6Protocol)) == 0 && len(n.SubnetIDs) > 0:
			unseen = append(unseen, n.ID)
		}
	}
	return append(lists.Unique(seen), lists.Unique(unseen)...)
}

// reachable returns the networks whose floating IPs can reach the load balancer, as far as is known, best first.
// Visible routers decide; without them, every network counts that Neutron has not reported as unreachable.
func (g Gateways) reachable(networks []string) []string {
	if g.Complete || len(g.NetworkIDs) > 0 {
		return lists.Filter(g.NetworkIDs, func(id string) bool { return slices.Contains(networks, id) })
	}
	return lists.Filter(networks, func(id string) bool { return !slices.Contains(g.Refused, id) })
}

// external reports whether the subnet is one of an external network, whose addresses are public.
func (f Facts) external(subnetID string) bool {
	return slices.ContainsFunc(f.ExternalNetworks, func(n tree.Network) bool { return n.External && slices.Contains(n.SubnetIDs, subnetID) })
}
