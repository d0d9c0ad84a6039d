package spec

import (
	"cmp"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/tree"
)

// Facts is the cloud state that Resolve depends on. The lists may be in any order.
type Facts struct {
	// Version is the Octavia API version.
	Version tree.Version
	// Balancer is the Service's current load balancer, or nil if it has yet to be created. Resolve keeps its immutable
	// settings (provider, flavor, zone, addresses, subnets) and the names of the Service's child resources.
	Balancer *tree.Balancer
	// Shared is true if the Service uses Balancer but does not own it.
	Shared bool
	// Exposed is true if the Service is internal but its load balancer has a floating IP. The method Intent.Confined
	// then restricts the Service to internal clients.
	Exposed bool
	// The caller must fill in those of the next four lists that Intent.Needs requires. The others can be nil, and
	// settings are then not validated against them.
	ExternalNetworks []neutron.Network
	// UsableNetworks has the IDs of the networks that the project owns, that are shared with it, or that are external.
	UsableNetworks []string
	Subnets        []neutron.Subnet
	Ports          []neutron.Port
	// PortIndex is an index for lookups in Ports, which the caller can reuse for all Services. If it is nil, Resolve
	// builds the index.
	PortIndex *neutron.PortIndex
	// Filters holds the security group rules that apply to Ports. It is nil if they are not needed or cannot be read.
	Filters *neutron.Filters
	// NoSecurityGroups is true if Neutron has no security group API, and so filters no traffic.
	NoSecurityGroups bool
	// Groups are the security groups that the controller manages on the nodes for this Service.
	Groups []neutron.SecurityGroup
	// Services lists all Services of the cluster.
	Services []*v1.Service
	// Certificates maps the name of each Secret in Intent.Secrets to its certificate.
	Certificates map[string]Certificate
	// StoredCertificates lists all certificates that the controller has stored in Barbican for the Service.
	StoredCertificates []tree.Certificate
	// Gateways are the external networks that are reachable from the subnet of the IPv4 VIP.
	Gateways Gateways
	// LocalEndpoints is required if Intent.NeedsLocalEndpoints is true.
	LocalEndpoints LocalEndpoints
	// Previous are the load balancers that the Service is leaving for Balancer, or for a new one.
	Previous []*tree.Balancer
	// Search is what the health checks of Intent.MonitoredPools call for.
	Search NodeSearch
	// RefusedMembers has the addresses that Octavia has rejected as members of the Service.
	RefusedMembers sets.Set[string]
	// MemberQuotaReached is true if Octavia has recently refused members of the Service because of the project's quota.
	MemberQuotaReached bool
	// RejoinDelays holds subset.Node.RejoinDelay by node name.
	RejoinDelays map[string]time.Duration
	// Now is the current time.
	Now time.Time
}

// Gateways lists the external networks that a subnet's routers connect to.
type Gateways struct {
	tree.Gateways
	// Refused lists the IDs of the networks that Neutron reported as unreachable from the subnet.
	Refused []string
}

// Needs says which lists in Facts are required to resolve an Intent. Each bool stands for the list of the same name.
type Needs struct {
	ExternalNetworks, UsableNetworks, Subnets, Ports bool
	// Port is the ID of a Neutron port that Facts.Ports must include, or "".
	Port string
}

// Needs returns which Neutron resources the caller must list before calling Resolve.
func (intent Intent) Needs() Needs {
	public := !intent.internal && slices.Contains(intent.families, v1.IPv4Protocol)
	searchesNetwork := public && intent.floating.network.value == ""
	requestsVIP := len(intent.vip.addresses) > 0 && intent.vip.port.value == ""
	selectsSubnet := public && intent.floating.address.value == "" && intent.floating.subnets != subnetSelector{}
	hasSubnetAnnotation := intent.vip.subnet.key != "" || intent.vip.memberSubnetSetting.key != ""
	forFloatingIP := searchesNetwork || selectsSubnet
	forVIP := requestsVIP || hasSubnetAnnotation || slices.Contains(intent.families, v1.IPv6Protocol)
	forMembers := intent.needsSubnetToChooseNodeAddress() || intent.config.ManageSecurityGroups
	return Needs{
		ExternalNetworks: searchesNetwork || intent.needsInternalVIPCheck(),
		Subnets:          forFloatingIP || forVIP || forMembers,
		Ports:            intent.needsNeutronPorts() || intent.config.InternalLB && intent.needsInternalVIPCheck(),
		Port:             intent.vip.port.value,
	}
}

// needsNeutronPorts reports whether the nodes' Neutron ports or a user-created VIP port have to be looked up.
func (intent Intent) needsNeutronPorts() bool {
	placed := intent.vip.subnet.value != "" || intent.vip.network.value != "" // else the VIP is in the subnet of a node
	return !intent.hasConfiguredMemberSubnet() || !placed || intent.config.ManageSecurityGroups || intent.needsVIPSubnetSearch() || intent.vip.port.value != ""
}

func (intent Intent) hasConfiguredMemberSubnet() bool {
	return intent.vip.memberSubnet != "" || intent.vip.subnet.value != ""
}

// needsVIPSubnetSearch reports whether the VIP's network has to be searched for a subnet of a particular IP family.
func (intent Intent) needsVIPSubnetSearch() bool {
	if intent.vip.port.value != "" {
		return false
	}
	byNetwork := intent.vip.subnet.value == "" && intent.vip.network.value != ""
	return len(intent.families) > 1 || byNetwork && intent.families[0] == v1.IPv6Protocol
}

// needsSubnetToChooseNodeAddress reports whether a node has several addresses of the Service's first IP family, and a
// member subnet is configured. The subnet's CIDR is then needed to choose the member address.
func (intent Intent) needsSubnetToChooseNodeAddress() bool {
	return intent.hasConfiguredMemberSubnet() && slices.ContainsFunc(intent.nodes, func(n node) bool { return len(n.addressesOf(intent.families[0])) > 1 })
}

// subnet returns the subnet with the ID, or nil if it is not visible to the project.
func (f Facts) subnet(id string) *neutron.Subnet {
	return lists.First(f.Subnets, func(s neutron.Subnet) bool { return s.ID == id })
}

// port returns the Neutron port with the ID, or nil if it is not visible to the project.
func (f Facts) port(id string) *neutron.Port {
	return f.PortIndex.Port(id)
}

// subnetsIn returns the visible subnets of a network and IP family, sorted by ID.
func (f Facts) subnetsIn(networkID string, family v1.IPFamily) []neutron.Subnet {
	all := lists.Filter(f.Subnets, func(s neutron.Subnet) bool { return s.NetworkID == networkID && s.IPv6 == (family == v1.IPv6Protocol) })
	slices.SortFunc(all, func(a, b neutron.Subnet) int { return cmp.Compare(a.ID, b.ID) })
	return all
}

// networkOf returns the network ID of a VIP, or "" if it is unknown.
func (f Facts) networkOf(vip tree.VIP) string {
	if s := f.subnet(vip.SubnetID); s != nil {
		return s.NetworkID
	}
	return vip.NetworkID
}

// possibleFloatingNetworkIDs returns the IDs of the external networks that might provide floating IPs. Networks with a
// visible IPv4 subnet come first, followed by networks whose subnets are hidden from the project.
func (f Facts) possibleFloatingNetworkIDs() []string {
	var visible, hidden []string
	for _, n := range f.ExternalNetworks {
		switch {
		case !n.External:
		case len(f.subnetsIn(n.ID, v1.IPv4Protocol)) > 0:
			visible = append(visible, n.ID)
		case len(f.subnetsIn(n.ID, v1.IPv6Protocol)) == 0 && len(n.SubnetIDs) > 0:
			hidden = append(hidden, n.ID)
		}
	}
	return append(lists.Unique(visible), lists.Unique(hidden)...)
}

// reachableNetworks filters the given external networks to those whose floating IPs can reach the load balancer, best
// first. If the routers on the VIP's subnet are known, these are the routers' gateway networks. Otherwise they are all
// networks that Neutron has not reported as unreachable.
func (g Gateways) reachableNetworks(networks []string) []string {
	if g.Complete || len(g.NetworkIDs) > 0 {
		return lists.Filter(g.NetworkIDs, func(id string) bool { return slices.Contains(networks, id) })
	}
	return lists.Filter(networks, func(id string) bool { return !slices.Contains(g.Refused, id) })
}

func (f Facts) isExternalSubnet(subnetID string) bool {
	return slices.ContainsFunc(f.ExternalNetworks, func(n neutron.Network) bool { return n.External && slices.Contains(n.SubnetIDs, subnetID) })
}
