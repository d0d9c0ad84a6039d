package verify

import (
	"context"
	"net/netip"
	"slices"

	"underlay/cli/explain"
	"underlay/cli/snapshot"
	"underlay/internal/neutron"
)

// Cloud is the read-only OpenStack API that the diagnosis needs.
type Cloud interface {
	snapshot.Cloud
	RouterInterfaceOwners(ctx context.Context, routerID string) ([]string, error)
	LacksSecurityGroups() bool
	NetworkMTU(ctx context.Context, networkID string) (int, error)
}

// Explainer finds the faults that are visible in the Kubernetes and OpenStack APIs. *explain.Reader implements it.
type Explainer interface {
	Node(ctx context.Context, name string) (*explain.Chain, error)
	Service(ctx context.Context, namespace, name string) (*explain.Chain, error)
	Claim(ctx context.Context, namespace, name string) (*explain.Chain, error)
}

// facts holds what the diagnosis knows from the Kubernetes and OpenStack APIs. Anything that could not be read is left
// empty.
type facts struct {
	routesOff    bool
	routerID     string
	onLink       bool
	clusterCIDRs []netip.Prefix
	// options are the run's options, which are needed to suggest changed flags in a fix. limits is read only if the API
	// server has refused to create an object.
	options Options
	limits  namespaceLimits
	// ports has the nodes' ports by address, and routers has the routers by subnet ID. mtus and backends are keyed by
	// network ID, and groups by security group ID.
	ports    map[netip.Addr]*neutron.Port
	routers  map[string][]*router
	mtus     map[string]int
	backends map[string]neutron.Backend
	groups   map[string]neutron.SecurityGroup
	// noGroups is true if Neutron has no security groups, and so filters no traffic.
	noGroups bool
	// subnets are the CIDRs of the nodes' subnets. dnsByDHCPAgent is true for the IDs of the subnets whose name server is
	// Neutron's DHCP agent.
	subnets        []netip.Prefix
	dnsByDHCPAgent map[string]bool
	// hasNetworkPolicy is true if a NetworkPolicy selects the probes.
	hasNetworkPolicy bool
	// chains are the Explainer's results for the nodes that may be at fault, by node name.
	chains         map[string]*explain.Chain
	service, claim *explain.Chain
}

// router is a router on a subnet of the nodes.
type router struct {
	neutron.RouterState
	table *neutron.RouteTable
	kind  routerKind
}

// routerKind says how a router is implemented. Neutron shows that only to administrators, so it is inferred from ports.
type routerKind int

const (
	// ovnOrLegacy means that the ports do not show whether the router is an OVN router or a legacy one.
	ovnOrLegacy routerKind = iota
	ovn
	// The following kinds are served by Neutron's L3 agent.
	legacy
	highlyAvailable
	distributed
)

// is reports whether the router, which may be nil, is known to be of one of the kinds.
func (r *router) is(kinds ...routerKind) bool { return r != nil && slices.Contains(kinds, r.kind) }

// defaultRouterKinds maps each Neutron backend to the kind of router to assume if the router's interfaces are neither
// distributed nor highly available.
var defaultRouterKinds = map[neutron.Backend]routerKind{neutron.UnknownBackend: ovnOrLegacy, neutron.OVN: ovn, neutron.Agents: legacy}

// port returns the Neutron port that has the node's internal IP in the given address family, and the ID of that
// address's subnet. The port is nil if it is not known.
func (f *facts) port(n *node, ipv6 bool) (port *neutron.Port, subnetID string) {
	address := firstInFamily(n.internalIPs(), ipv6)
	if port = f.ports[address]; port != nil {
		for _, ip := range port.FixedIPs {
			if fixed, _ := netip.ParseAddr(ip.Address); fixed == address {
				subnetID = ip.SubnetID
			}
		}
	}
	return port, subnetID
}

// router returns the router on the node's subnet, or nil. If there are several, it prefers one that has static routes.
func (f *facts) router(n *node, ipv6 bool) *router {
	_, subnetID := f.port(n, ipv6)
	if all := filterOrAll(f.routers[subnetID], func(r *router) bool { return len(r.Routes) > 0 }); len(all) > 0 {
		return all[0]
	}
	return nil
}

// backend returns the Neutron backend that enforces security groups on the node's port.
func (f *facts) backend(n *node, ipv6 bool) neutron.Backend {
	switch router := f.router(n, ipv6); {
	case router.is(ovn):
		return neutron.OVN
	case router.is(legacy, highlyAvailable, distributed):
		return neutron.Agents
	}
	if port, _ := f.port(n, ipv6); port != nil {
		return f.backends[port.NetworkID]
	}
	return neutron.UnknownBackend
}
