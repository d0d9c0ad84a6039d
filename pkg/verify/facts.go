package verify

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"underlay/internal/cloud"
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
	// ports are the servers' ports by their addresses, routers those on each subnet, and mtus those of the networks.
	ports   map[netip.Addr]*neutron.Port
	routers map[string][]*router
	mtus    map[string]int
	groups  map[string]tree.SecurityGroup
	// subnets are the ranges of the nodes' subnets.
	subnets []netip.Prefix
	// chains are those of the suspected nodes, by name.
	chains         map[string]*explain.Chain
	service, claim *explain.Chain
}

// router is a router on a subnet of the nodes.
type router struct {
	routes.Router
	kind routerKind
	// gateway is its external network, or "".
	gateway string
	snat    bool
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
	address := inFamily(n.internalIPs(), ipv6)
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
	if all := preferred(f.routers[subnetID], func(r *router) bool { return len(r.Routes) > 0 }); len(all) > 0 {
		return all[0]
	}
	return nil
}

const (
	// factsTimeout is how long the cloud may take for all of them.
	factsTimeout = 20 * time.Second
	// maxExplained bounds the nodes whose chains are read. So many failures have few causes.
	maxExplained = 32
)

func (r *run) readFacts(ctx context.Context) *facts {
	ctx, cancel := context.WithTimeout(ctx, factsTimeout)
	defer cancel()
	f := &facts{routesOff: r.RoutesOff, onLink: r.OnLink, clusterCIDRs: r.ClusterCIDRs, options: r.Options}
	var all sync.WaitGroup
	if r.seen.hasRefusal() {
		all.Go(func() { f.allowance = r.readAllowance(ctx) })
	}
	if r.seen.lostPackets() {
		all.Go(func() { r.noteNetworkPolicies(ctx) })
	}
	if r.Explainer != nil {
		all.Go(func() { r.readChains(ctx, f) })
	}
	if r.Cloud != nil {
		if err := f.readCloud(ctx, r.Cloud, r.seen.nodes); err != nil && !errors.Is(ctx.Err(), context.Canceled) {
			r.note("The causes may be incomplete, because the cloud could not be read: %s", cloud.Text(err))
		}
	}
	all.Wait()
	return f
}

// readChains leaves out a chain that cannot be read. The reason is that of readCloud.
func (r *run) readChains(ctx context.Context, f *facts) {
	var all sync.WaitGroup
	if r.seen.balancer.failure != "" {
		all.Go(func() { f.service, _ = r.Explainer.Service(ctx, r.home.namespace, r.home.service()) })
	}
	if r.seen.volume.failure != "" {
		all.Go(func() { f.claim, _ = r.Explainer.Claim(ctx, r.home.namespace, r.home.claim()) })
	}
	var mu sync.Mutex
	f.chains = map[string]*explain.Chain{}
	explainNodes := func(nodes []*node) {
		each(nodes[:min(len(nodes), maxExplained-len(f.chains))], func(n *node) {
			chain, _ := r.Explainer.Node(ctx, n.Name)
			mu.Lock()
			defer mu.Unlock()
			f.chains[n.Name] = chain
		})
	}
	suspects, bystanders := r.seen.suspects()
	explainNodes(suspects)
	explainNodes(bystanders)
	all.Wait()
}

// readCloud reads as much as it can.
func (f *facts) readCloud(ctx context.Context, from Cloud, nodes []*node) error {
	f.ports, f.routers, f.mtus, f.groups = map[netip.Addr]*neutron.Port{}, map[string][]*router{}, map[string]int{}, map[string]tree.SecurityGroup{}
	ports, err := from.Ports(ctx, time.Minute)
	if err != nil {
		return err
	}
	f.indexPorts(ports, nodes)
	groups, err := from.SecurityGroups(ctx, "")
	subnets, errSubnets := from.Subnets(ctx)
	problems := []error{err, errSubnets}
	for _, group := range groups {
		f.groups[group.ID] = group
	}
	for _, n := range nodes {
		for _, ipv6 := range []bool{false, true} {
			port, subnetID := f.port(n, ipv6)
			if _, known := f.routers[subnetID]; port == nil || known {
				continue
			}
			var errMTU, errRouters error
			f.mtus[port.NetworkID], errMTU = from.NetworkMTU(ctx, port.NetworkID)
			f.routers[subnetID], errRouters = readRouters(ctx, from, subnetID, plainKinds[neutron.BackendOf(ports, port.NetworkID)])
			problems = append(problems, errMTU, errRouters)
		}
	}
	for _, subnet := range subnets {
		_, ofNodes := f.routers[subnet.ID]
		if cidr, err := netip.ParsePrefix(subnet.CIDR); err == nil && ofNodes {
			f.subnets = appendNew(f.subnets, cidr)
		}
	}
	return cmp.Or(problems...)
}

// indexPorts keeps the ports of the nodes' servers. Another network of the project may have the same addresses.
func (f *facts) indexPorts(ports []neutron.Port, nodes []*node) {
	byAddress := map[netip.Addr][]*neutron.Port{}
	for i := range ports {
		for _, ip := range ports[i].Addresses() {
			if address, err := netip.ParseAddr(ip); err == nil && ports[i].OfServer() {
				byAddress[address] = append(byAddress[address], &ports[i])
			}
		}
	}
	for _, n := range nodes {
		for _, address := range n.internalIPs() {
			own := preferred(byAddress[address], func(p *neutron.Port) bool { return strings.HasSuffix(n.Spec.ProviderID, "/"+p.DeviceID) })
			if len(own) == 1 {
				f.ports[address] = own[0]
			}
		}
	}
}

func readRouters(ctx context.Context, from Cloud, subnetID string, plain routerKind) ([]*router, error) {
	ids, err := from.RoutersOn(ctx, []string{subnetID})
	if err != nil {
		return nil, err
	}
	var all []*router
	for _, id := range ids {
		one := &router{kind: plain}
		var errRouter, errSNAT error
		one.Router, errRouter = from.Router(ctx, id)
		if errors.Is(errRouter, cloud.ErrNotFound) {
			continue // it is another project's
		}
		one.gateway, one.snat, errSNAT = from.RouterSNAT(ctx, id)
		owners, errOwners := from.RouterInterfaceOwners(ctx, id)
		if err := cmp.Or(errRouter, errSNAT, errOwners); err != nil {
			return all, err
		}
		switch {
		case slices.Contains(owners, neutron.DistributedInterface):
			one.kind = distributed
		case slices.Contains(owners, neutron.HAInterface):
			one.kind = highlyAvailable
		}
		all = append(all, one)
	}
	return all, nil
}
