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
	"underlay/pkg/config"
)

// Options are the settings of a Controller.
type Options struct {
	// RouterID is [Route] router-id. If it is empty, the Controller finds the router on the nodes' subnets.
	RouterID string
	// AddressPairsOnly is [Route] address-pairs-only: the network plugin routes between the nodes.
	AddressPairsOnly bool
	// AllowClusterCIDRs is [Route] allow-cluster-cidr: each node's port allows all of ClusterCIDRs in place of the
	// node's pod CIDRs. It requires AddressPairsOnly.
	AllowClusterCIDRs bool
	// ClusterCIDRs are the ranges of --cluster-cidr. A pod CIDR outside them is routed only if another pod CIDR of the
	// same size and in the same address block (neutron.PodCIDRPool) already has a working route.
	ClusterCIDRs []netip.Prefix
	// Region is the option region in the [Global] section of cloud.conf. Nodes whose provider ID names another region are
	// left alone.
	Region string
	// Gate marks a node's network available as soon as the node's routes exist. If Gate is nil, the framework's route
	// controller does so at its next reconcile.
	Gate *Gate
	// ClusterID reads the UID of the kube-system namespace, with which Run tags the router. If it is nil, the router is
	// not tagged.
	ClusterID func(context.Context) (string, error)
}

// OptionsFor returns the options that follow from cloud.conf and --cluster-cidr. They are enough for Preview.
func OptionsFor(cfg *config.Config, clusterCIDRs []netip.Prefix) Options {
	return Options{
		RouterID:          cfg.Route.RouterID,
		AddressPairsOnly:  cfg.Route.AddressPairsOnly,
		AllowClusterCIDRs: cfg.Route.AllowClusterCIDR,
		ClusterCIDRs:      clusterCIDRs,
		Region:            cfg.Global.Region,
	}
}

// Controller keeps one route per pod CIDR on the router and the address pairs that let the nodes' ports carry pod
// traffic. It is the cloudprovider.Routes of the framework's route controller, which calls ListRoutes every ten seconds
// and then CreateRoute and DeleteRoute from up to 200 goroutines.
type Controller struct {
	api                Cloud
	configuredRouterID string
	pairsOnly          bool
	region             string
	clusterCIDRs       []netip.Prefix
	nodes              func() []*v1.Node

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

	initializingNodes    initializingNodes
	conditionOverrides   conditionOverrides
	reconcileDue         chan struct{} // signaled when nodes have changed or leftovers must be removed
	messagesDue          chan struct{} // signaled after an observation
	tagDue               chan struct{} // signaled after an observation, and after a write of routes
	listRoutesCalled     chan struct{} // closed by the first ListRoutes
	listRoutesCalledOnce sync.Once
	logWaitingOnce       sync.Once     // logs only once that no node is known by which to find the router
	observeMu            keylock.Mutex // serializes observations; guards the fields from discoveredRouterID to serverChecks
	discoveredRouterID   string        // the router found on the nodes' subnets
	external             externalNetwork
	announcedRouterID    string
	knownMismatches      map[string]bool
	nextHops             nextHopLookup
	conflicts            conflictHistory
	serverChecks         map[string]serverCheck // keyed by nodeFingerprint
	recordedRouterID     atomic.Value           // holds a string: the router ID that is stored in the ledger
	portsStale           atomic.Bool            // true if the cached port list has a port that no longer exists
	portScope            atomic.Pointer[neutron.Scope]
	lastObservation      atomic.Pointer[observation]
}

var _ cloudprovider.Routes = (*Controller)(nil)

// New returns a Controller. It makes no API call, because the cloud may be down at startup. nodes must list all nodes
// from an informer's cache; the Controller does not modify them. events is nil for a Controller that only plans.
func New(api Cloud, nodes func() []*v1.Node, ledger *ConfigMapLedger, events telemetry.Recorder, o Options) *Controller {
	clusterCIDRs := make([]netip.Prefix, len(o.ClusterCIDRs))
	for i, prefix := range o.ClusterCIDRs {
		clusterCIDRs[i] = neutron.CanonicalPrefix(prefix)
	}
	c := &Controller{
		api:                api,
		configuredRouterID: o.RouterID,
		pairsOnly:          o.AddressPairsOnly,
		region:             o.Region,
		clusterCIDRs:       clusterCIDRs,
		nodes:              nodes,
		allowClusterCIDRs:  o.AllowClusterCIDRs,
		ledger:             newLedgerCache(ledger),
		removalDetector:    newRemovalDetector(),
		routerSubnets:      newRouterSubnetCache(api),
		events:             telemetry.NewDedupRecorder(events, telemetry.EventLifetime),
		gate:               o.Gate,
		reconcileDue:       make(chan struct{}, 1),
		messagesDue:        make(chan struct{}, 1),
		tagDue:             make(chan struct{}, 1),
		listRoutesCalled:   make(chan struct{}),
	}
	c.pairWriter = newPairWriter(api, pairHooks{onLimitReached: c.warnPairLimitReached, beforeRemove: c.removalDetector.noteOwnRemoval, afterWrite: c.notePairsWritten})
	c.routerWriter = newRouterWriter(api, c.ledger, routerHooks{
		missingRoutes: c.missingRoutes,
		competingNodes: func(present map[routeKey]bool, add []routeKey) competingNodes {
			return c.lastObservation.Load().competingNodes(present, add)
		},
		refreshSubnets: c.refreshRouterSubnets,
		onLimitReached: c.warnRouteLimitReached,
		countRoutes:    c.countRoutes,
		beforeRemove:   c.removalDetector.noteOwnRemoval,
		afterWrite: func(ctx context.Context, routerID string, added []routeKey) {
			c.noteRoutesWritten(ctx, routerID, added)
			signal(c.tagDue)
		},
	})
	if o.ClusterID != nil && !o.AddressPairsOnly {
		c.tagger = &routerTagger{api: api, routerWriter: c.routerWriter, clusterID: o.ClusterID}
	}
	return c
}

// ListRoutes lists the routes of this cluster, and reads the router at most once. A route is listed with its node only
// when it is complete: the router has it, and the node's port has the address pair. An incomplete route is omitted, so
// that the framework calls CreateRoute, which corrects only what is wrong. A route that no node needs is listed without a
// node, so that the framework calls DeleteRoute.
//
// EnableNodeAddresses stays false. Otherwise the framework would compare all node addresses, and replace a route when any
// of them changes. This package computes the next hop from the ports instead, and lists a route with an outdated next hop
// as a leftover.
func (c *Controller) ListRoutes(ctx context.Context, _ string) ([]*cloudprovider.Route, error) {
	c.listRoutesCalledOnce.Do(func() { close(c.listRoutesCalled) })
	reread := freshRouter
	if last := c.lastObservation.Load(); last != nil && last.inSync() && c.routerWriter.cacheIsYoungerThan(routerCacheTTL) {
		reread = allowCached
	}
	obs, err := c.observe(ctx, reread)
	if err == nil && obs != nil && obs.needsFreshRouter() {
		obs, err = c.observe(ctx, freshRouter) // read the router, because writes must be based on its current state
	}
	if err != nil {
		c.warnRoutesBlocked(err)
		return nil, fmt.Errorf("list routes: %w", err)
	}
	if obs == nil {
		return nil, nil
	}
	c.warnIfRouterDisabled(obs)
	c.warnAboutForeignRoutes(obs)
	c.warnAboutRoutesInDoubt(obs)
	c.storeRouterInLedger(ctx, obs)
	c.warnIfClusterPairsOff(obs)
	if len(obs.clusterPairs.unused)+len(obs.clusterPairs.obsolete) > 0 {
		c.triggerReconcile()
	}
	if slices.ContainsFunc(obs.assessment.leftovers, func(l leftover) bool { return !withinAny(l.prefix, c.clusterCIDRs) }) {
		// reconcileNodes must remove these routes, because the framework deletes no route outside --cluster-cidr.
		c.triggerReconcile()
	}
	if a := obs.assessment; len(a.unrecorded)+len(a.obsolete) > 0 {
		if err := c.updateLedger(ctx, a.unrecorded, a.obsolete); err != nil {
			klog.FromContext(ctx).Error(err, "Cannot update the route ledger")
		}
	}
	return obs.frameworkRoutes(), nil
}

// updateLedger adds and removes ledger entries. If there is a router, the update goes through the router's write queue,
// so that it cannot remove the entry of a route that is being added.
func (c *Controller) updateLedger(ctx context.Context, add, remove []routeKey) error {
	if c.pairsOnly {
		return c.ledger.update(ctx, add, remove)
	}
	return c.routerWriter.queue.Do(ctx, routerChange{ledger: &ledgerChange{add: add, remove: remove}})
}

// CreateRoute adds a node's route to the router, and the address pairs of all its pod CIDRs to its port, if they are
// missing. It ignores the name hint and the cluster name, and does nothing for a foreign node. While nodes are being
// initialized it first waits briefly, because the framework calls it for every node that has a pod CIDR, initialized or
// not.
func (c *Controller) CreateRoute(ctx context.Context, _, _ string, route *cloudprovider.Route) error {
	c.awaitInitialized(ctx)
	obs, desired, err := c.desiredRoute(ctx, nodeCIDR{string(route.TargetNode), route.DestinationCIDR})
	if errors.Is(err, errForeignNode) {
		return nil
	}
	if err == nil {
		err = c.createRoute(ctx, obs, desired)
	}
	if err != nil {
		CreateFailed.Count()
	}
	return err
}

// DeleteRoute removes a leftover route from the router, and removes the route's address pair if the port still exists.
// It works even if the node and its server are deleted. A route that a node needs again is kept.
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

// desiredRoute returns the desired route for a node's pod CIDR, and the observation that the route comes from. It makes
// a new observation in two cases: the last one lacks the pod CIDR, or it found the CIDR unroutable and the node has
// changed since.
func (c *Controller) desiredRoute(ctx context.Context, key nodeCIDR) (*observation, DesiredRoute, error) {
	hasNode := func(obs *observation) bool { return obs.hasPodCIDR(key) && !c.problemMayBeOutdated(obs, key) }
	obs := c.lastObservation.Load()
	if obs == nil || !hasNode(obs) {
		var err error
		if obs, err = c.observeUnlessSufficient(ctx, allowCached, hasNode); err != nil {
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

// problemMayBeOutdated reports whether the observation gives the pod CIDR no route, but the node has changed since, so
// that a new observation might give it one.
func (c *Controller) problemMayBeOutdated(obs *observation, key nodeCIDR) bool {
	if obs.problems[key] == nil && !obs.desired.Foreign[key.node] {
		return false
	}
	current := c.node(key.node)
	return current != nil && (obs.nodes[key.node] == nil || nodeFingerprint(current) != nodeFingerprint(obs.nodes[key.node]))
}

// node returns a node from the informer's cache, or nil if there is no such node.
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
		if obs, err = c.observeUnlessSufficient(ctx, allowCached, upToDate); err != nil || obs == nil {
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
