package explain

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/nodeidentity"
	"underlay/internal/owner"
	"underlay/internal/snapshot"
	"underlay/pkg/config"
	"underlay/pkg/instances"
	"underlay/pkg/routes"
)

// nodeFacts holds the data used to check the path of a node.
type nodeFacts struct {
	*network
	now            time.Time
	config         *config.Config
	configAssumed  bool
	routesDropped  string
	routesDisabled bool
	controller     program
	node           *v1.Node
	// events are the node's warning events, and warnings those of them that may be the cause of a hop.
	events, warnings result[[]v1.Event]
	// servers are the node's: one, none, or several of its name.
	servers result[[]instances.Server]
	// own are its ports.
	own []neutron.Port
	// routers are the one of cloud.conf, or those on the node's subnets. attached has the IDs of these, by subnet.
	routers  result[[]*neutron.RouterState]
	attached map[string][]string
	// foreignRouter is why there are no routers, if another project has them. spareRouter is the ID of one that could
	// serve, or "".
	foreignRouter, spareRouter string
	// strictARP is read only for on-link routes.
	strictARP bool
	// The hops that the paths of Services share with that of the node.
	machine, forwarding, exchange func() Hop
}

// Node follows the path of a node: from its kubelet to its route.
func (r *Reader) Node(ctx context.Context, name string) (*Chain, error) {
	s := r.tracePath()
	node := s.read.Node(ctx, name)
	if node.Err != nil {
		return nil, node.Err
	}
	if node.Value == nil {
		return nil, fmt.Errorf("find node %s: %w", name, ErrNoObject)
	}
	return s.nodeChain(ctx, node.Value), nil
}

func (s *tracer) nodeChain(ctx context.Context, node *v1.Node) *Chain {
	var f *nodeFacts
	var controller Hop
	var edit []Hop
	var pods []podAddress
	snapshot.Together(
		func() { f = s.node(ctx, node, false) },
		func() { controller = s.controllerHop(ctx) },
		func() { edit = s.configHops(ctx) },
		func() { pods = s.podAddresses(ctx, node) },
	)
	warnings := recentWarnings(withoutEnded(f.events.Value, f.reached), s.now)
	if s.ofAll && s.RoutesDropped != "" { // an overview has a hop that says the same
		warnings = lists.Filter(warnings, func(w Warning) bool { return w.Reason != "PodRoutesOff" })
	}
	return f.chain(controller, edit, f.strayPods(pods)).warn(warnings, f.warnings.Err)
}

// node reads the facts of a node. many: so it does for other nodes.
func (s *tracer) node(ctx context.Context, node *v1.Node, many bool) *nodeFacts {
	return s.nodes.Get(node.Name, func() *nodeFacts {
		f := &nodeFacts{now: s.now, config: s.Config, configAssumed: s.ConfigAssumed, routesDropped: s.RoutesDropped, routesDisabled: s.RoutesDisabled, controller: s.controller(), node: node}
		f.machine, f.forwarding, f.exchange = sync.OnceValue(f.machineHop), sync.OnceValue(f.routerHop), sync.OnceValue(f.groupsHop)
		snapshot.Together(
			func() { f.network = s.network(ctx) },
			func() { f.servers = s.serversOf(ctx, node, many) },
			func() { f.strictARP = s.strictARP(ctx) },
			func() { s.readRouters(ctx, f) },
			func() { f.events = s.read.Warnings(ctx, KindNode, node) },
		)
		f.warnings = where(f.events, f.mayStillHold)
		return f
	})
}

// serversOf reads the server of a node, which its system UUID or its provider ID names, else those
// with its name.
func (s *tracer) serversOf(ctx context.Context, node *v1.Node, many bool) result[[]instances.Server] {
	id := serverOf(node, s.read.PortIndex(ctx).Value)
	if id == "" {
		return s.read.ServersNamed(ctx, node.Name)
	}
	found := s.read.Server(ctx, id, many)
	if found.Value == nil || found.Err != nil {
		return result[[]instances.Server]{Err: found.Err}
	}
	return result[[]instances.Server]{Value: []instances.Server{*found.Value}}
}

func (s *tracer) readRouters(ctx context.Context, f *nodeFacts) {
	named := s.Config.Route.RouterID
	if named != "" {
		go s.read.Router(ctx, named) // it does not wait for the ports
	}
	ports := s.read.PortIndex(ctx)
	f.own, f.attached = portsOf(f.node, ports.Value), map[string][]string{}
	var subnets, ids []string
	for i := range f.own {
		for _, ip := range f.own[i].FixedIPs {
			on := s.read.RouterIDs(ctx, ip.SubnetID)
			subnets, ids, f.attached[ip.SubnetID] = append(subnets, ip.SubnetID), append(ids, on.Value...), on.Value
			f.routers.Err = cmp.Or(f.routers.Err, on.Err)
		}
	}
	if f.routers.Err = cmp.Or(ports.Err, f.routers.Err); named != "" {
		ids, f.routers.Err = []string{named}, nil
	}
	for _, id := range distinct(ids) {
		found := s.read.Router(ctx, id)
		if f.routers.Err = cmp.Or(f.routers.Err, found.Err); found.Value != nil {
			f.routers.Value = append(f.routers.Value, found.Value)
		}
	}
	if f.routers.Err == nil && len(f.routers.Value) == 0 && f.routed() {
		f.foreignRouter, f.spareRouter = s.read.ForeignRouter(ctx, cmp.Or(ids...), distinct(subnets)), s.read.OnlyRouter(ctx)
	}
}

func serverOf(node *v1.Node, ports *neutron.PortIndex) string {
	return nodeidentity.Of(node).Server(ports.HasDevice)
}

// portsOf are the ports of the node's server, else those that have its addresses.
func portsOf(node *v1.Node, ports *neutron.PortIndex) []neutron.Port {
	if server := serverOf(node, ports); server != "" {
		return lists.Values(ports.OfDevice(server))
	}
	var found []*neutron.Port
	for _, address := range internalIPs(node) {
		for _, port := range ports.WithAddress(address) {
			if !slices.Contains(found, port) {
				found = append(found, port)
			}
		}
	}
	return lists.Values(found)
}

func podCIDRs(node *v1.Node) []netip.Prefix {
	if len(node.Spec.PodCIDRs) == 0 {
		return prefixesOf([]string{node.Spec.PodCIDR})
	}
	return prefixesOf(node.Spec.PodCIDRs)
}

func internalIPs(node *v1.Node) []string {
	var all []string
	for _, a := range node.Status.Addresses {
		if a.Type == v1.NodeInternalIP {
			all = append(all, canonical(a.Address))
		}
	}
	return all
}

// AddressesOf returns the addresses of the Node and of the ports of its server. The next hop of its
// routes may be either.
func AddressesOf(node *v1.Node, ports []routes.Port) map[netip.Addr]bool {
	own := map[netip.Addr]bool{}
	texts := internalIPs(node)
	if index := neutron.IndexPorts(ports); serverOf(node, index) != "" {
		for _, p := range portsOf(node, index) {
			for _, ip := range p.FixedIPs {
				texts = append(texts, ip.Address)
			}
		}
	}
	for _, text := range texts {
		if address, err := netip.ParseAddr(text); err == nil {
			own[address.Unmap()] = true
		}
	}
	return own
}

// RouteTo returns the next hop for a CIDR, "" without a route, and whether it is one of the
// addresses. Such a route is preferred.
//
// Deprecated: Use [Reader.Survey], which also checks the router and the port.
func RouteTo(cidr string, own map[netip.Addr]bool, present []routes.Route) (hop string, leads bool) {
	want, err := netip.ParsePrefix(cidr)
	if err != nil {
		return "", false
	}
	table := neutron.NewRouteTable(lists.Map(present, func(r routes.Route) neutron.Route { return neutron.Route(r) }))
	delivery := table.Deliver(want, func(address netip.Addr) bool { return own[address] })
	return delivery.NextHop, delivery.Routed
}

// SeesPodRoutes reports whether a router leads to the pod CIDR of a node. That stands in for a cloud.conf that cannot be
// read.
func (r *Reader) SeesPodRoutes(ctx context.Context) bool {
	s := r.traceAll(metav1.NamespaceAll)
	go s.read.Ports(ctx) // it does not wait for the nodes
	onlyRoutes := &network{}
	return slices.ContainsFunc(Pointers(s.read.Nodes(ctx).Value), func(node *v1.Node) bool {
		f := &nodeFacts{network: onlyRoutes, config: s.Config, node: node}
		s.readRouters(ctx, f)
		return slices.ContainsFunc(podCIDRs(node), f.hasRoute)
	})
}

// PodRoutesRemoved reports whether the cloud is known to have none of the routes that the controller manager has
// written, as after a move to an overlay network. With address-pairs-only, it looks for the address pairs instead.
func (r *Reader) PodRoutesRemoved(ctx context.Context) bool {
	s := r.traceAll(metav1.NamespaceAll)
	written, err := routes.NewConfigMapLedger(r.Kubernetes).Load(ctx)
	nodes, ports := s.read.Nodes(ctx), s.read.PortIndex(ctx)
	if cmp.Or(err, nodes.Err, ports.Err) != nil {
		return false
	}
	hasClusterPair := func(route routes.Route) bool {
		id, namesPort := strings.CutPrefix(route.NextHop, owner.LedgerPortPrefix)
		port := ports.Value.Port(id)
		return namesPort && port != nil && neutron.PairsCover(port.AddressPairs, prefixOf(route.Destination))
	}
	if slices.ContainsFunc(written, hasClusterPair) {
		return false
	}
	if s.Config.Route.AddressPairsOnly {
		return !slices.ContainsFunc(written, func(route routes.Route) bool {
			return slices.ContainsFunc(ports.Value.WithAddress(route.NextHop), func(p *neutron.Port) bool { return p.Carries(prefixOf(route.Destination)) })
		})
	}
	routers := sets.New[*neutron.RouterState]()
	for _, node := range Pointers(nodes.Value) {
		f := &nodeFacts{config: s.Config, node: node}
		if s.readRouters(ctx, f); f.routers.Err != nil {
			return false
		}
		routers.Insert(f.routers.Value...)
	}
	isOurs := func(route neutron.Route) bool { return slices.Contains(written, routes.Route(route)) }
	return !slices.ContainsFunc(routers.UnsortedList(), func(r *neutron.RouterState) bool { return slices.ContainsFunc(r.Routes, isOurs) })
}
