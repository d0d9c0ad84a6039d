package routes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"underlay/internal/cloud"
	"underlay/internal/neutron"
	"underlay/internal/nodestate"
	"underlay/internal/step"
)

const (
	// portCacheTTL is the maximum age of the port list that ListRoutes uses. repairPairs refreshes the list every
	// pairCheckPeriod, so ListRoutes lists the ports itself only when Run is not running, or when a node's server or
	// addresses are missing from the port list.
	portCacheTTL = 2 * time.Minute
	// freshCacheTTL is the maximum age of cached ports or subnets when the caller needs current data.
	freshCacheTTL = 2 * time.Second
	// routerCacheTTL is how long ListRoutes uses the cached router while everything is in sync. The framework calls
	// ListRoutes every ten seconds, so a manual change of the router is noticed within half a minute.
	routerCacheTTL = 25 * time.Second
)

// freshness says which data an observation must read from Neutron, and which it may take from a cache.
type freshness struct {
	maxPortAge time.Duration // maximum age of the port list
	readRouter bool          // if false, the cached router is used
}

var (
	freshRouter = freshness{maxPortAge: portCacheTTL, readRouter: true}
	freshPorts  = freshness{maxPortAge: 0}
	allowCached = freshness{maxPortAge: portCacheTTL}
)

// nodeCIDR identifies a pod CIDR of a node. Like the framework, it uses the exact string from spec.podCIDRs.
type nodeCIDR struct{ node, cidr string }

// observation holds the desired and the actual state at one time, their comparison, and indexes into them. It is not
// modified after it has been stored in Controller.lastObservation.
type observation struct {
	desired    Desired
	actual     Actual
	assessment *assessment

	nodes      map[string]*v1.Node
	routeIndex map[nodeCIDR]int // index into desired.Wants
	problems   map[nodeCIDR]error
	// nodeByRoute has the name of the node for each desired route.
	nodeByRoute    map[routeKey]string
	prefixesByPort map[string][]netip.Prefix // all prefixes that a port must allow, by port ID
	wasAvailable   map[types.UID]bool        // true if this process has ever seen the node's network available
	// clusterPairs is the state of the address pairs for whole cluster CIDRs.
	clusterPairs clusterPairPlan
	// serverDeleted is true for the names of the nodes whose servers are deleted; see findDeletedServers.
	serverDeleted map[string]bool
	// routerFresh is true if this observation has read the router.
	routerFresh bool
}

func newObservation(nodes []*v1.Node, desired Desired, actual Actual) *observation {
	obs := &observation{
		desired:        desired,
		actual:         actual,
		nodes:          make(map[string]*v1.Node, len(nodes)),
		routeIndex:     make(map[nodeCIDR]int, len(desired.Wants)),
		problems:       make(map[nodeCIDR]error, len(desired.Problems)),
		nodeByRoute:    make(map[routeKey]string, len(desired.Wants)),
		prefixesByPort: make(map[string][]netip.Prefix, len(desired.Wants)),
	}
	obs.assessment = assess(&obs.desired, &obs.actual)
	for _, node := range nodes {
		obs.nodes[node.Name] = node
	}
	for i, route := range desired.Wants {
		obs.routeIndex[nodeCIDR{route.Node, route.CIDR}] = i
		obs.nodeByRoute[route.key()] = route.Node
		obs.prefixesByPort[route.PortID] = append(obs.prefixesByPort[route.PortID], route.Prefix)
	}
	for _, p := range desired.Problems {
		obs.problems[nodeCIDR{p.Node, p.CIDR}] = p.Err
	}
	return obs
}

// inSync reports whether the routes, the address pairs and the ledger need no change, and no node is blocked by a
// conflicting route on the router.
func (obs *observation) inSync() bool {
	return len(obs.assessment.leftovers)+len(obs.assessment.unrecorded)+len(obs.assessment.obsolete)+len(obs.desired.conflicts) == 0 &&
		!slices.ContainsFunc(obs.assessment.states, func(s routeState) bool { return !s.healthy() })
}

// needsFreshRouter reports whether the observation has found something to change but is based on the cached router. The
// router must then be read again before anything is written.
func (obs *observation) needsFreshRouter() bool { return !obs.routerFresh && !obs.inSync() }

// hasPodCIDR reports whether the observation covers the pod CIDR: as a desired route, as a problem, or on a foreign node.
func (obs *observation) hasPodCIDR(key nodeCIDR) bool {
	_, desired := obs.routeIndex[key]
	return desired || obs.problems[key] != nil || obs.desired.Foreign[key.node]
}

// portListUnusable reports whether the port list has no port of any node, although routes for their pod CIDRs exist.
// That suggests credentials for the wrong project. With address-pairs-only, there is no router, so the ledger's entries
// count as routes.
func (obs *observation) portListUnusable() bool {
	if obs.actual.PairsOnly {
		return obs.desired.nodesWithPorts == 0 && len(obs.nodes) > 0 && len(obs.actual.Written) > 0
	}
	return obs.desired.nodesWithPorts == 0 && obs.assessment.keptUnroutableRoutes > 0
}

// observe reads the actual state and compares it with the desired one. It returns nil if there is no router yet, because
// none is configured and there is no node by which to discover it.
func (c *Controller) observe(ctx context.Context, reread freshness) (*observation, error) {
	return c.observeUnlessSufficient(ctx, reread, func(*observation) bool { return false })
}

// observeUnlessSufficient returns the last observation if the function sufficient accepts it, and otherwise makes a new
// one. It calls sufficient after taking the lock, so that all callers that were waiting for the lock can share one new
// observation.
func (c *Controller) observeUnlessSufficient(ctx context.Context, reread freshness, sufficient func(*observation) bool) (*observation, error) {
	unlock, err := c.observeMu.Lock(ctx)
	if err != nil {
		return nil, err
	}
	defer unlock()
	if obs := c.lastObservation.Load(); obs != nil && sufficient(obs) {
		return obs, nil
	}
	s, err := c.readSnapshot(ctx, reread)
	if err != nil || s == nil {
		return nil, err
	}
	if err := c.updatePortScope(ctx, s); err != nil {
		return nil, err
	}
	obs, err := c.refresh(ctx, s)
	if err != nil {
		return nil, err
	}
	c.knownMismatches = obs.portMismatches()
	// With allow-cluster-cidr, the ports of a node that is known only by its name cannot be found before its
	// initialization. So it is no error that no port is visible while all nodes are uninitialized.
	noNodeInitialized := c.allowClusterCIDRs && !slices.ContainsFunc(s.nodes, func(node *v1.Node) bool { return !nodestate.Uninitialized(node) })
	if obs.portListUnusable() && !noNodeInitialized {
		return nil, fmt.Errorf("read the ports of %s: none is visible, but there are routes to them; check that the credentials are "+
			"for the nodes' project. Nothing is changed in the meantime: %w", step.Count(len(s.nodes), "node"), cloud.ErrUnavailable)
	}
	if err := c.checkConfiguredRouter(ctx, s); err != nil {
		return nil, err
	}
	if obs.clusterPairs, err = c.planClusterCIDRPairs(ctx, s, obs); err != nil {
		return nil, err
	}
	obs.noteAvailableNodes(c.lastObservation.Load())
	obs.serverDeleted = c.findDeletedServers(ctx, obs)
	c.conflicts = c.conflicts.next(obs.desired.conflicts)
	logForeignNodes(ctx, c.lastObservation.Swap(obs), obs)
	signal(c.messagesDue)
	signal(c.tagDue)
	c.removalDetector.observe(obs)
	updateGauges(obs)
	c.resetStaleState(s, obs)
	return obs, nil
}

// resetStaleState drops remembered state that an observation has shown to be outdated. It clears the router's limit
// once no route is missing, and forgets the discovered router once that router is on none of the nodes' subnets.
func (c *Controller) resetStaleState(s *snapshot, obs *observation) {
	if !slices.ContainsFunc(obs.assessment.states, func(s routeState) bool { return !s.onRouter }) {
		c.routerWriter.limit.clear()
	}
	if c.pairsOnly || c.configuredRouterID != "" || obs.desired.nodesWithPorts == 0 {
		return
	}
	if !s.routerReachesNodes() {
		c.discoveredRouterID = "" // discovered again next time
	}
}

// snapshot is the raw data that one observation reads from Kubernetes and Neutron.
type snapshot struct {
	nodes     []*v1.Node
	region    string
	features  Features
	ledger    ledgerEntries
	ports     *neutron.PortIndex
	pairsOnly bool // if true, attached and router are empty
	// allowClusterCIDRs is true if the nodes need neither routes nor address pairs for their own pod CIDRs.
	allowClusterCIDRs bool
	attached          routerSubnets
	external          externalNetwork
	router            neutron.Router
	// routerFresh and portsFresh are true if the router and the ports were read for this snapshot.
	routerFresh, portsFresh bool
	nextHops                nextHopLookup
	conflicts               conflictHistory
}

func (s *snapshot) routerReachesNodes() bool {
	return slices.ContainsFunc(NodeSubnets(s.nodes, s.ports), s.attached.includesSubnet)
}

// toObservation computes the desired state from the snapshot, and compares it with the actual state. It makes no API
// call.
func (s *snapshot) toObservation(clusterCIDRs []netip.Prefix) *observation {
	attached := s.attached
	attached.external = s.external
	build := buildDesired
	if s.allowClusterCIDRs {
		build = buildDesiredWithoutPodCIDRs
	}
	desired := build(s.nodes, clusterCIDRs, s.region, s.ports, attached)
	actual := Actual{
		Router: s.router, PairsOnly: s.pairsOnly, FilterPorts: s.features.AddressPairs, Written: s.ledger.routes,
		attached: attached, ports: s.ports, nextHops: s.nextHops, pastConflicts: s.conflicts.withoutExpired(s.router),
		atomicRoutes: s.features.AtomicRoutes,
	}
	desired.keepWorkingRoutes(&actual)
	desired.withholdConflictingRoutes(&actual)
	obs := newObservation(s.nodes, desired, actual)
	obs.routerFresh = s.routerFresh
	return obs
}

func (c *Controller) readSnapshot(ctx context.Context, reread freshness) (*snapshot, error) {
	s := &snapshot{
		region: c.region, pairsOnly: c.pairsOnly, allowClusterCIDRs: c.allowClusterCIDRs,
		routerFresh: reread.readRouter, nextHops: c.nextHops, conflicts: c.conflicts,
	}
	var err error
	if s.features, err = c.api.Features(ctx); err != nil {
		return nil, fmt.Errorf("list Neutron extensions: %w", err)
	}
	if !s.features.Routes && !c.pairsOnly {
		return nil, fmt.Errorf("write routes: the network service has no extension extraroute: %w", cloud.ErrUnsupported)
	}
	if s.ledger, err = c.ledger.read(ctx); err != nil {
		return nil, err
	}
	// Read the nodes after the ledger, so that the ledger entry of a new node does not look unused.
	s.nodes = c.nodes()
	if s.ports, err = c.listPorts(ctx, reread.maxPortAge); err != nil {
		return nil, err
	}
	if c.pairsOnly {
		return s, nil
	}
	id, err := c.routerID(ctx, s)
	if err != nil || id == "" {
		return nil, err
	}
	c.routerWriter.setRouter(id)
	s.router, err = c.readRouter(ctx, id, s, reread)
	if errors.Is(err, cloud.ErrNotFound) {
		// Update the metrics despite the error, so that they show that the deleted router has no routes.
		updateGauges(s.toObservation(c.clusterCIDRs))
	}
	if err != nil {
		return nil, err
	}
	c.announceRouter(ctx, s.nodes)
	if s.attached, _, err = c.routerSubnets.read(ctx, id, routerSubnetCacheTTL); err != nil {
		return nil, err
	}
	if s.external, err = c.readExternal(ctx, s.router); err != nil {
		return nil, err
	}
	return s, nil
}

func (c *Controller) readRouter(ctx context.Context, id string, s *snapshot, reread freshness) (neutron.Router, error) {
	read := c.routerWriter.cachedRouter
	if reread.readRouter {
		read = c.routerWriter.read
	}
	router, err := read(ctx)
	switch {
	case errors.Is(err, cloud.ErrNotFound):
		c.discoveredRouterID = "" // discovered again next time
		origin := "which was found on the nodes' subnets"
		if c.configuredRouterID != "" {
			origin = "which [Route] router-id names"
		}
		cause := cmp.Or(DescribeForeignRouter(ctx, c.api, id, NodeSubnets(s.nodes, s.ports)), "this project has no such router")
		return neutron.Router{}, fmt.Errorf("read router %s, %s: %s: %w", id, origin, cause, err)
	case err != nil:
		return neutron.Router{}, fmt.Errorf("read router %s: %w", id, err)
	}
	return router, nil
}

func (c *Controller) listPorts(ctx context.Context, maxAge time.Duration) (*neutron.PortIndex, error) {
	if c.portsStale.Swap(false) {
		maxAge = 0
	}
	ports, err := c.api.Ports(ctx, maxAge)
	if err != nil {
		return nil, fmt.Errorf("list ports: %w", err)
	}
	c.pairWriter.setPorts(ports)
	return neutron.IndexPorts(ports), nil
}

// refresh returns the observation for the snapshot, after reading again any cached data that appears to be outdated. The
// observation is recomputed after each read, because new data can show that another read is needed.
func (c *Controller) refresh(ctx context.Context, s *snapshot) (*observation, error) {
	obs := s.toObservation(c.clusterCIDRs)
	for _, read := range []func(context.Context, *snapshot, *observation) (bool, error){
		c.refreshPorts, c.refreshRouter, c.refreshSubnets, c.refreshPorts, c.refreshNextHops,
	} {
		refreshed, err := read(ctx, s, obs)
		if err == nil && refreshed {
			err = c.updatePortScope(ctx, s)
			obs = s.toObservation(c.clusterCIDRs)
		}
		if err != nil {
			return nil, err
		}
	}
	return obs, nil
}

// refreshPorts lists the ports again if a node's server or addresses are missing from the cached port list. It also
// does so before address pairs are removed, because their ports may have been deleted with their servers. It lists the
// ports at most once for a snapshot.
func (c *Controller) refreshPorts(ctx context.Context, s *snapshot, obs *observation) (refreshed bool, err error) {
	if s.portsFresh || !c.needsFreshPortList(obs) {
		return false, nil
	}
	var wg sync.WaitGroup
	var routerErr error
	if len(obs.desired.mismatchedNodes) > 0 { // a new node needs the router too, so read both in parallel
		wg.Go(func() { _, routerErr = c.readRouterOnce(ctx, s) })
	}
	ports, err := c.listPorts(ctx, 0)
	wg.Wait()
	s.ports, s.portsFresh = ports, true
	return true, cmp.Or(err, routerErr)
}

// refreshRouter reads the router before a new route is written, because another cluster may have just added a
// conflicting route.
func (c *Controller) refreshRouter(ctx context.Context, s *snapshot, obs *observation) (refreshed bool, err error) {
	if len(obs.assessment.unwritten) == 0 {
		return false, nil
	}
	return c.readRouterOnce(ctx, s)
}

// readRouterOnce reads the router, unless it has already been read for this snapshot.
func (c *Controller) readRouterOnce(ctx context.Context, s *snapshot) (refreshed bool, err error) {
	if s.pairsOnly || s.routerFresh {
		return false, nil
	}
	s.router, err = c.readRouter(ctx, s.router.ID, s, freshRouter)
	s.routerFresh = true
	return true, err
}

// refreshSubnets reads the router's subnets again if a node gets no route, or if the next hop of a foreign route is on
// none of the known subnets. In both cases a subnet may have just been attached.
func (c *Controller) refreshSubnets(ctx context.Context, s *snapshot, obs *observation) (refreshed bool, err error) {
	mayBeStale := slices.ContainsFunc(obs.desired.Problems, func(p Problem) bool { return !p.Early })
	for key := range obs.desired.foreignRoutes {
		mayBeStale = mayBeStale || !s.attached.reachesNextHop(key.nextHop)
	}
	if s.pairsOnly || !mayBeStale {
		return false, nil
	}
	s.attached, refreshed, err = c.routerSubnets.read(ctx, s.router.ID, freshCacheTTL)
	return refreshed, err
}

// needsFreshPortList reports whether the ports must be listed again, because portMismatches has found a new sign that
// the port list is outdated. A mismatch that the last observation already had causes no further read. It is checked
// again when repairPairs lists the ports.
func (c *Controller) needsFreshPortList(obs *observation) bool {
	for key := range obs.portMismatches() {
		if !c.knownMismatches[key] {
			return true
		}
	}
	return false
}

// portMismatches returns a key for each sign that the cached port list may be outdated:
//
//   - A node is in Desired.mismatchedNodes.
//   - A route that no node needs has address pairs to remove. Their ports may have been deleted.
//   - A route that no node needs was not written by this cluster, and no port has its next hop. That port may have
//     just been created.
func (obs *observation) portMismatches() map[string]bool {
	keys := maps.Clone(obs.desired.mismatchedNodes)
	for _, l := range obs.assessment.leftovers {
		_, node := obs.desired.Addresses[l.nextHop]
		if len(l.ports) > 0 || !obs.actual.Written[l.routeKey] && !node {
			keys[l.String()] = true
		}
	}
	return keys
}
