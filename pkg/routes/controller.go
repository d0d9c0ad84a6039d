package routes

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	cloudprovider "k8s.io/cloud-provider"
	"k8s.io/klog/v2"

	"underlay/internal/keylock"
	"underlay/internal/neutron"
	"underlay/internal/telemetry"
)

// Options are the settings of a Controller.
type Options struct {
	// RouterID is [Route] router-id; "" means: find the router on the nodes' subnets.
	RouterID string
	// AddressPairsOnly is [Route] address-pairs-only: the network plugin routes between the nodes.
	AddressPairsOnly bool
	// AllowClusterCIDRs is [Route] allow-cluster-cidr: each node's port allows all of ClusterCIDRs in place of the
	// node's pod CIDRs. It requires AddressPairsOnly.
	AllowClusterCIDRs bool
	// ClusterCIDRs are --cluster-cidr. Outside them, only pod CIDRs like those that work already are routed.
	ClusterCIDRs []netip.Prefix
	// Region is region in [Global]. Nodes whose provider ID names another are left alone.
	Region string
	// Gate marks a node's network available as soon as its routes exist; nil leaves that to the framework.
	Gate *Gate
	// ClusterID reads the UID of the kube-system namespace, with which Run tags the router. If it is nil, the router is
	// not tagged.
	ClusterID func(context.Context) (string, error)
}

// Controller keeps one route per pod CIDR on the router and the address pairs that let the nodes' ports carry pod
// traffic. It is the cloudprovider.Routes of the framework's route controller, which calls ListRoutes every ten seconds
// and then CreateRoute and DeleteRoute from up to 200 goroutines.
type Controller struct {
	routers    RouterAPI
	portAPI    PortAPI
	configured string
	pairsOnly  bool
	region     string
	ranges     []netip.Prefix
	nodes      func() []*v1.Node

	allowClusterCIDRs bool
	nodeSubnets       subnetCache

	ledger          *ledgerCache
	routerWriter    *routerWriter
	pairWriter      *pairWriter
	removalDetector *removalDetector
	routerSubnets   *routerSubnetCache
	events          *telemetry.DedupRecorder
	gate            *Gate
	tagger          *routerTagger // nil: the router is not tagged

	initializing       initializingNodes
	conditionOverrides conditionOverrides
	triggers           chan struct{} // signaled when nodes have changed
	messagesDue        chan struct{} // signaled after an observation
	tagDue             chan struct{} // signaled after an observation, and after a write of routes
	listed             chan struct{} // closed by the first ListRoutes
	listedOnce         sync.Once
	awaitsNodes        sync.Once     // logs that discovery waits
	observeMu          keylock.Mutex // one observation at a time; guards the fields from found to serverChecks
	found              string        // the router found on the nodes' subnets
	external           externalNetwork
	announced          string
	knownMismatches    map[string]bool
	nextHops           nextHopLookup
	conflicts          conflictHistory
	serverChecks       map[string]serverCheck // by nodeFingerprint
	recordedRouterID   atomic.Value           // the id of the router that the ledger names, a string
	portsStale         atomic.Bool            // a port in the cached list no longer exists
	scope              atomic.Pointer[neutron.Scope]
	lastObservation    atomic.Pointer[observation]
}

var _ cloudprovider.Routes = (*Controller)(nil)

// New returns a Controller. It makes no API call: the cloud may be down at startup. nodes lists all nodes from an
// informer's cache; they are not modified. events is nil for a Controller that only plans.
func New(api Cloud, nodes func() []*v1.Node, ledger Ledger, events telemetry.Recorder, o Options) *Controller {
	ranges := make([]netip.Prefix, len(o.ClusterCIDRs))
	for i, prefix := range o.ClusterCIDRs {
		ranges[i] = neutron.CanonicalPrefix(prefix)
	}
	c := &Controller{
		routers:           api,
		portAPI:           api,
		configured:        o.RouterID,
		pairsOnly:         o.AddressPairsOnly,
		region:            o.Region,
		ranges:            ranges,
		nodes:             nodes,
		allowClusterCIDRs: o.AllowClusterCIDRs,
		ledger:            newLedgerCache(ledger),
		removalDetector:   newRemovalDetector(),
		routerSubnets:     newRouterSubnetCache(api),
		events:            telemetry.NewDedupRecorder(events, telemetry.EventLifetime),
		gate:              o.Gate,
		triggers:          make(chan struct{}, 1),
		messagesDue:       make(chan struct{}, 1),
		tagDue:            make(chan struct{}, 1),
		listed:            make(chan struct{}),
	}
	c.pairWriter = newPairWriter(api, pairHooks{onLimitReached: c.recordPairLimit, beforeRemove: c.removalDetector.noteOwnRemoval, afterWrite: c.notePairsWritten})
	c.routerWriter = newRouterWriter(api, c.ledger, routerHooks{
		plannedRoutes: c.plannedRoutes,
		nodeDemands: func(present map[routeKey]bool, add []routeKey) nodeDemands {
			return c.lastObservation.Load().nodeDemands(present, add)
		},
		refreshSubnets: c.refreshRouterSubnets,
		onLimitReached: c.recordRouteLimit,
		countRoutes:    c.countRoutes,
		beforeRemove:   c.removalDetector.noteOwnRemoval,
		afterWrite: func(ctx context.Context, routerID string, added []routeKey) {
			c.noteRoutesWritten(ctx, routerID, added)
			signal(c.tagDue)
		},
	})
	if tags, ok := api.(tagAPI); ok && o.ClusterID != nil && !o.AddressPairsOnly {
		c.tagger = &routerTagger{api: tags, routerWriter: c.routerWriter, clusterID: o.ClusterID}
	}
	return c
}

// ListRoutes lists the routes of this cluster in one read of the router at most. A route is listed with its node only
// when it is complete: destination, next hop, and the pair on the port. An incomplete route is omitted, so that the
// framework calls CreateRoute, which corrects only what is wrong. A route that no node needs is listed without a node,
// so that the framework calls DeleteRoute.
//
// EnableNodeAddresses stays false: with it the framework would compare all node
// addresses and replace a route when any of them changes. Here the next hop is
// computed from the ports, and a stale one is a leftover beside the right one.
func (c *Controller) ListRoutes(ctx context.Context, _ string) ([]*cloudprovider.Route, error) {
	c.listedOnce.Do(func() { close(c.listed) })
	reread := freshRouter
	if last := c.lastObservation.Load(); last != nil && last.inSync() && c.routerWriter.cachedWithin(routerCacheTTL) {
		reread = allowCached
	}
	obs, err := c.observe(ctx, reread)
	if err == nil && obs != nil && obs.needsFreshRouter() {
		obs, err = c.observe(ctx, freshRouter) // writes are based on the router's current state
	}
	if err != nil {
		c.recordBlocked(err)
		return nil, fmt.Errorf("list routes: %w", err)
	}
	if obs == nil {
		return nil, nil
	}
	c.recordForeignRoutes(obs)
	c.recordWarnings(obs)
	c.noteRouter(ctx, obs)
	c.recordClusterPairsOff(obs)
	if len(obs.clusterPairs.unused)+len(obs.clusterPairs.obsolete) > 0 {
		c.trigger()
	}
	if slices.ContainsFunc(obs.assessment.leftovers, func(l leftover) bool { return !withinAny(l.prefix, c.ranges) }) {
		c.trigger() // the framework deletes no route outside --cluster-cidr
	}
	if a := obs.assessment; len(a.unrecorded)+len(a.obsolete) > 0 {
		if err := c.updateLedger(ctx, a.unrecorded, a.obsolete); err != nil {
			klog.FromContext(ctx).Error(err, "Cannot update the route ledger")
		}
	}
	return obs.frameworkRoutes(), nil
}

func (c *Controller) updateLedger(ctx context.Context, add, remove []routeKey) error {
	if c.pairsOnly {
		return c.ledger.update(ctx, add, remove)
	}
	return c.routerWriter.queue.Do(ctx, routerChange{ledger: &ledgerChange{add: add, remove: remove}})
}

// CreateRoute puts a node's route on the router and the pairs of all its pod CIDRs on its port, if they are missing. It
// needs neither name hint nor cluster name. While nodes are being initialized it waits a little, since the framework
// asks for all nodes that have a pod CIDR. A foreign node needs nothing.
func (c *Controller) CreateRoute(ctx context.Context, _, _ string, route *cloudprovider.Route) error {
	c.awaitInitialized(ctx)
	obs, desired, err := c.desiredRoute(ctx, nodeCIDR{string(route.TargetNode), route.DestinationCIDR})
	if errors.Is(err, errForeignNode) {
		return nil
	}
	if err != nil {
		return err
	}
	return c.createRoute(ctx, obs, desired)
}

// DeleteRoute removes a leftover route from the router, and its pair from the port if that still exists. It needs
// neither the node nor the instance. A route that a node needs again is kept.
func (c *Controller) DeleteRoute(ctx context.Context, _ string, route *cloudprovider.Route) error {
	leftovers, err := c.findLeftoversOf(ctx, route)
	if err == nil {
		err = c.removeLeftovers(ctx, leftovers)
	}
	if err != nil {
		return fmt.Errorf("delete route %s: %w", route.Name, err)
	}
	return nil
}

// errForeignNode is returned for a node that is not on a server of the project.
var errForeignNode = errors.New("the node is not on a server of this project")

// desiredRoute returns the desired route for a node's pod CIDR, and the observation that it is from. It observes again if
// the last observation lacks the pod CIDR, or has a problem for a node that has changed since.
func (c *Controller) desiredRoute(ctx context.Context, key nodeCIDR) (*observation, DesiredRoute, error) {
	hasNode := func(obs *observation) bool { return obs.hasPodCIDR(key) && !c.problemOutdated(obs, key) }
	obs := c.lastObservation.Load()
	if obs == nil || !hasNode(obs) {
		var err error
		if obs, err = c.observeUnless(ctx, allowCached, hasNode); err != nil {
			return nil, DesiredRoute{}, fmt.Errorf("create route %s of node %s: %w", key.cidr, key.node, err)
		}
	}
	if obs == nil {
		return nil, DesiredRoute{}, fmt.Errorf("create route %s of node %s: there is no such node", key.cidr, key.node)
	}
	if obs.desired.Foreign[key.node] {
		return nil, DesiredRoute{}, errForeignNode
	}
	if err := obs.problems[key]; err != nil {
		return nil, DesiredRoute{}, err
	}
	i, ok := obs.routeIndex[key]
	if !ok {
		return nil, DesiredRoute{}, fmt.Errorf("create route %s of node %s: the node has no such pod CIDR", key.cidr, key.node)
	}
	return obs, obs.desired.Wants[i], nil
}

// problemOutdated reports whether the observation gives the pod CIDR no route, but the node has changed since, so that a
// new observation might give it one.
func (c *Controller) problemOutdated(obs *observation, key nodeCIDR) bool {
	if obs.problems[key] == nil && !obs.desired.Foreign[key.node] {
		return false
	}
	current := c.node(key.node)
	return current != nil && (obs.nodes[key.node] == nil || nodeFingerprint(current) != nodeFingerprint(obs.nodes[key.node]))
}

// node asks the informer; nil when there is no such node.
func (c *Controller) node(name string) *v1.Node {
	for _, node := range c.nodes() {
		if node.Name == name {
			return node
		}
	}
	return nil
}

// findLeftoversOf returns the leftovers that DeleteRoute has to remove for a route that ListRoutes returned. If the
// route's node was deleted after the last observation, it observes again, because the node's port may be gone too.
func (c *Controller) findLeftoversOf(ctx context.Context, route *cloudprovider.Route) ([]leftover, error) {
	prefix, err := neutron.ParsePrefix(route.DestinationCIDR)
	if err != nil {
		return nil, err
	}
	hops := nextHopsOf(route)
	upToDate := func(obs *observation) bool {
		return !slices.ContainsFunc(hops, func(hop netip.Addr) bool {
			node, desired := obs.nodeByRoute[routeKey{prefix, hop}]
			return desired && !c.nodeHasPodCIDR(node, prefix)
		})
	}
	obs := c.lastObservation.Load()
	if obs == nil || !upToDate(obs) {
		if obs, err = c.observeUnless(ctx, allowCached, upToDate); err != nil || obs == nil {
			return nil, err
		}
	}
	var found []leftover
	for _, l := range obs.assessment.leftovers {
		if l.prefix == prefix && (len(hops) == 0 || slices.Contains(hops, l.nextHop)) {
			found = append(found, l)
		}
	}
	return found, nil
}

// nodeHasPodCIDR reports whether the node exists and has the pod CIDR. It reads the informer's cache, which may be newer
// than the last observation.
func (c *Controller) nodeHasPodCIDR(name string, prefix netip.Prefix) bool {
	node := c.node(name)
	if node == nil {
		return false
	}
	return slices.ContainsFunc(node.Spec.PodCIDRs, func(cidr string) bool {
		own, err := neutron.ParsePrefix(cidr)
		return err == nil && own == prefix
	})
}

// frameworkRoutes returns the result of ListRoutes. Each route includes its next hop, by which DeleteRoute finds it
// again.
func (obs *observation) frameworkRoutes() []*cloudprovider.Route {
	routes := make([]*cloudprovider.Route, 0, len(obs.desired.Wants)+len(obs.assessment.leftovers))
	add := func(node, cidr string, key routeKey) {
		routes = append(routes, &cloudprovider.Route{
			Name:                key.String(),
			TargetNode:          types.NodeName(node),
			DestinationCIDR:     cidr,
			TargetNodeAddresses: []v1.NodeAddress{{Type: v1.NodeInternalIP, Address: key.nextHop.String()}},
		})
	}
	for i, route := range obs.desired.Wants {
		if obs.assessment.states[i].healthy() {
			add(route.Node, route.CIDR, route.key())
		}
	}
	for _, l := range obs.assessment.leftovers {
		add("", l.prefix.String(), l.routeKey)
	}
	return routes
}

func nextHopsOf(route *cloudprovider.Route) []netip.Addr {
	var hops []netip.Addr
	for _, a := range route.TargetNodeAddresses {
		if addr, err := neutron.ParseAddr(a.Address); err == nil {
			hops = append(hops, addr)
		}
	}
	return hops
}
