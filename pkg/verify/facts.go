package verify

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"underlay/internal/neutron"
	"underlay/pkg/explain"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/routes"
)

// Cloud is the read-only OpenStack API that the diagnosis needs.
type Cloud interface {
	Ports(ctx context.Context, maxAge time.Duration) ([]neutron.Port, error)
	SecurityGroups(ctx context.Context, name string) ([]tree.SecurityGroup, error)
	Subnets(ctx context.Context) ([]tree.Subnet, error)
	RoutersOn(ctx context.Context, subnetIDs []string) ([]string, error)
	Router(ctx context.Context, id string) (routes.Router, error)
	RouterInterfaceOwners(ctx context.Context, routerID string) ([]string, error)
	RouterSNAT(ctx context.Context, routerID string) (networkID string, enabled bool, err error)
	NetworkMTU(ctx context.Context, networkID string) (int, error)
}

// Explainer finds what the APIs show to be broken. *explain.Reader is one.
type Explainer interface {
	Node(ctx context.Context, name string) (*explain.Chain, error)
	Service(ctx context.Context, namespace, name string) (*explain.Chain, error)
	Claim(ctx context.Context, namespace, name string) (*explain.Chain, error)
}

// facts are what the APIs say. What could not be read is missing.
type facts struct {
	routesOff    bool
	onLink       bool
	clusterCIDRs []netip.Prefix
	// options are those of the run, which a fix may change. allowance is read only after a refusal.
	options   Options
	allowance allowance
	// ports are the servers' ports by their addresses, routers those on each subnet, and mtus and backends those of the networks.
	ports    map[netip.Addr]*neutron.Port
	routers  map[string][]*router
	mtus     map[string]int
	backends map[string]neutron.Backend
	groups   map[string]tree.SecurityGroup
	// subnets are the ranges of the nodes' subnets. askDHCPAgent has the IDs of those whose name server is that agent.
	subnets      []netip.Prefix
	askDHCPAgent map[string]bool
	// underPolicy: a NetworkPolicy applies to the probes.
	underPolicy bool
	// chains are those of the suspected nodes, by name.
	chains         map[string]*explain.Chain
	service, claim *explain.Chain
}

// router is a router on a subnet of the nodes.
type router struct {
	neutron.RouterState
	table *neutron.RouteTable
	kind  routerKind
}

// routerKind is what forwards a router's packets. Only administrators are shown that; a member tells it from ports.
type routerKind int

const (
	// ovnOrLegacy: no port tells which.
	ovnOrLegacy routerKind = iota
	ovn
	// The others are served by Neutron's L3 agent.
	legacy
	highlyAvailable
	distributed
)

// is reports whether the router, which may be nil, is known to be of one of the kinds.
func (r *router) is(kinds ...routerKind) bool { return r != nil && slices.Contains(kinds, r.kind) }

// plainKinds are the kinds of routers whose interfaces show no other.
var plainKinds = map[neutron.Backend]routerKind{neutron.UnknownBackend: ovnOrLegacy, neutron.OVN: ovn, neutron.Agents: legacy}

// port returns the port with the node's address, or nil, and the subnet of that address.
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

// router returns the router of a node, or nil. Of several it is one that has routes.
func (f *facts) router(n *node, ipv6 bool) *router {
	_, subnetID := f.port(n, ipv6)
	if all := filterOrAll(f.routers[subnetID], func(r *router) bool { return len(r.Routes) > 0 }); len(all) > 0 {
		return all[0]
	}
	return nil
}

// backend returns what filters the packets of a port of a node.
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
