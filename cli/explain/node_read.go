package explain

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/cli/snapshot"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/nodeidentity"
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
	// controllerStopped is true if the controller manager is known not to run.
	controllerStopped bool
	node              *v1.Node
	// events are the node's Warning events. warnings are those among them that can be the cause of a current fault.
	events, warnings result[[]v1.Event]
	// servers normally has the node's server. It is empty if there is none, and has several if they share the node's
	// name.
	servers result[[]instances.Server]
	// ownPorts are the node's Neutron ports.
	ownPorts []neutron.Port
	// routers has the router from cloud.conf, or else the routers on the node's subnets. routerIDsBySubnet has the IDs of the
	// routers on each of the node's subnets.
	routers           result[[]*neutron.RouterState]
	routerIDsBySubnet map[string][]string
	// foreignRouter is set if no router is visible because it belongs to another project, and describes that. suggestedRouterID
	// is the ID of a router to suggest for a subnet that has none, or "".
	foreignRouter, suggestedRouterID string
	// strictARP is read only for on-link routes.
	strictARP bool
	// These return the cached results of the checks that the node's path shares with the paths of Services.
	cachedMachineHop, cachedRouterHop, cachedGroupsHop func() Hop
}

// Node checks the path of a node, from its kubelet to the routes for its pods.
func (r *Reader) Node(ctx context.Context, name string) (*Chain, error) {
	s := r.checkerForOne()
	node := s.snapshot.Node(ctx, name)
	if node.Err != nil {
		return nil, node.Err
	}
	if node.Value == nil {
		return nil, fmt.Errorf("find node %s: %w", name, ErrNoObject)
	}
	return s.nodeChain(ctx, node.Value), nil
}

func (s *checker) nodeChain(ctx context.Context, node *v1.Node) *Chain {
	var f *nodeFacts
	var controller Hop
	var edit []Hop
	var pods []podAddress
	var drained bool
	snapshot.Together(
		func() { f = s.node(ctx, node, false) },
		func() { controller = s.controllerHop(ctx) },
		func() { edit = s.configHops(ctx) },
		func() { pods = s.podAddresses(ctx, node) },
		func() { drained = s.isDrained(ctx, node) },
	)
	warnings := recentWarnings(withoutResolved(f.events.Value, f.reachedState), s.now)
	if s.checksAll && s.RoutesDropped != "" { // an Overview reports this once for the whole cluster
		warnings = lists.Filter(warnings, func(w Warning) bool { return w.Reason != "PodRoutesOff" })
	}
	return f.chain(controller, slices.Concat(edit, s.volumeZoneHops(ctx, f)), f.strayPods(pods), drained).addWarnings(warnings, f.warnings.Err)
}

// node reads the data for checking a node. many is true if other nodes will be read too, so that listing all servers is
// cheaper.
func (s *checker) node(ctx context.Context, node *v1.Node, many bool) *nodeFacts {
	return s.nodes.Get(node.Name, func() *nodeFacts {
		var f *nodeFacts
		var servers result[[]instances.Server]
		snapshot.Together(func() { f = s.nodeWithoutServer(ctx, node) }, func() { servers = s.serversOf(ctx, node, many) })
		f.servers = servers
		return f
	})
}

var errServerNotRead = errors.New("the server was not read")

// nodeWithoutServer reads the data for checking a node, except for its server.
func (s *checker) nodeWithoutServer(ctx context.Context, node *v1.Node) *nodeFacts {
	f := &nodeFacts{now: s.now, config: s.Config, configAssumed: s.ConfigAssumed, routesDropped: s.RoutesDropped, routesDisabled: s.RoutesDisabled, controller: s.controller(), node: node}
	f.cachedMachineHop, f.cachedRouterHop, f.cachedGroupsHop = sync.OnceValue(f.machineHop), sync.OnceValue(f.routerHop), sync.OnceValue(f.groupsHop)
	f.servers.Err = errServerNotRead
	snapshot.Together(
		func() { f.network = s.network(ctx) },
		func() { f.strictARP = s.strictARP(ctx) },
		func() { s.readRouters(ctx, f) },
		func() { f.controllerStopped = s.controllerHop(ctx).Faulty() },
		func() { f.events = s.snapshot.Warnings(ctx, KindNode, node) },
	)
	f.warnings = filterResult(f.events, f.mayBeCurrentCause)
	return f
}

// serversOf reads the server that the node's system UUID or provider ID identifies. Without such an ID, it returns the
// servers that have the node's name.
func (s *checker) serversOf(ctx context.Context, node *v1.Node, many bool) result[[]instances.Server] {
	id := serverOf(node, s.snapshot.PortIndex(ctx).Value)
	if id == "" {
		return s.snapshot.ServersNamed(ctx, node.Name)
	}
	found := s.snapshot.Server(ctx, id, many)
	if found.Value == nil || found.Err != nil {
		return result[[]instances.Server]{Err: found.Err}
	}
	return result[[]instances.Server]{Value: []instances.Server{*found.Value}}
}

func (s *checker) readRouters(ctx context.Context, f *nodeFacts) {
	named := s.Config.Route.RouterID
	if named != "" {
		go s.snapshot.Router(ctx, named) // prefetch the router while the ports are read
	}
	ports := s.snapshot.PortIndex(ctx)
	f.ownPorts, f.routerIDsBySubnet = lists.Values(s.snapshot.NodePorts(ctx, f.node, s.Config.Route)), map[string][]string{}
	var subnets, ids []string
	for i := range f.ownPorts {
		for _, ip := range f.ownPorts[i].FixedIPs {
			on := s.snapshot.RouterIDs(ctx, ip.SubnetID)
			subnets, ids, f.routerIDsBySubnet[ip.SubnetID] = append(subnets, ip.SubnetID), append(ids, on.Value...), on.Value
			f.routers.Err = cmp.Or(f.routers.Err, on.Err)
		}
	}
	if f.routers.Err = cmp.Or(ports.Err, f.routers.Err); named != "" {
		ids, f.routers.Err = []string{named}, nil
	}
	for _, id := range sortedUnique(ids) {
		found := s.snapshot.Router(ctx, id)
		if f.routers.Err = cmp.Or(f.routers.Err, found.Err); found.Value != nil {
			f.routers.Value = append(f.routers.Value, found.Value)
		}
	}
	if f.routers.Err == nil && len(f.routers.Value) == 0 && f.usesRouter() {
		f.foreignRouter, f.suggestedRouterID = s.snapshot.ForeignRouter(ctx, cmp.Or(ids...), sortedUnique(subnets)), s.snapshot.OnlyRouter(ctx)
	}
}

func serverOf(node *v1.Node, ports *neutron.PortIndex) string {
	return nodeidentity.Of(node).Server(ports.HasDevice)
}

func podCIDRs(node *v1.Node) []netip.Prefix {
	if len(node.Spec.PodCIDRs) == 0 {
		return parsePrefixes([]string{node.Spec.PodCIDR})
	}
	return parsePrefixes(node.Spec.PodCIDRs)
}

func internalIPs(node *v1.Node) []string {
	var all []string
	for _, a := range node.Status.Addresses {
		if a.Type == v1.NodeInternalIP {
			all = append(all, canonicalAddress(a.Address))
		}
	}
	return all
}

// SeesPodRoutes reports whether a router has a route for the pod CIDR of some node. That shows whether the cluster uses
// pod routes when its cloud.conf cannot be read.
func (r *Reader) SeesPodRoutes(ctx context.Context) bool {
	s := r.checkerForAll(metav1.NamespaceAll)
	go s.snapshot.Ports(ctx) // prefetch the ports while the nodes are read
	onlyRoutes := &network{}
	return slices.ContainsFunc(lists.Pointers(s.snapshot.Nodes(ctx).Value), func(node *v1.Node) bool {
		f := &nodeFacts{network: onlyRoutes, config: s.Config, node: node}
		s.readRouters(ctx, f)
		return slices.ContainsFunc(podCIDRs(node), f.hasRoute)
	})
}

// PodRoutesRemoved reports whether the cloud is known to have none of the routes that the controller manager has
// written, as after a move to an overlay network. With address-pairs-only, it looks for the address pairs instead.
func (r *Reader) PodRoutesRemoved(ctx context.Context) bool {
	s := r.checkerForAll(metav1.NamespaceAll)
	written, err := routes.NewConfigMapLedger(r.Kubernetes).Load(ctx)
	nodes, ports := s.snapshot.Nodes(ctx), s.snapshot.PortIndex(ctx)
	if cmp.Or(err, nodes.Err, ports.Err) != nil {
		return false
	}
	if s.Config.Route.AddressPairsOnly {
		return !slices.ContainsFunc(written, func(route neutron.Route) bool {
			return slices.ContainsFunc(ports.Value.WithAddress(route.NextHop), func(p *neutron.Port) bool { return p.Carries(parsePrefix(route.Destination)) })
		})
	}
	routers := sets.New[*neutron.RouterState]()
	for _, node := range lists.Pointers(nodes.Value) {
		f := &nodeFacts{config: s.Config, node: node}
		if s.readRouters(ctx, f); f.routers.Err != nil {
			return false
		}
		routers.Insert(f.routers.Value...)
	}
	isOurs := func(route neutron.Route) bool { return slices.Contains(written, route) }
	return !slices.ContainsFunc(routers.UnsortedList(), func(r *neutron.RouterState) bool { return slices.ContainsFunc(r.Routes, isOurs) })
}
