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
	"underlay/internal/step"
)

const (
	// portCacheTTL is how old a port list may be for ListRoutes. repairPairs reads one
	// every pairCheckPeriod, so ListRoutes reads its own only when Run is not
	// running, or for a node that the list does not explain.
	portCacheTTL = 2 * time.Minute
	// freshCacheTTL is how old an answer may be to count as fresh.
	freshCacheTTL = 2 * time.Second
	// routerCacheTTL is how old the router may be for ListRoutes while everything is in sync. The framework asks every
	// ten seconds; a manual change is noticed after half a minute.
	routerCacheTTL = 25 * time.Second
)

// freshness says which data an observation reads again.
type freshness struct {
	ports  time.Duration // maximum age of the port list
	router bool          // read the router; else as last seen
}

var (
	freshRouter = freshness{ports: portCacheTTL, router: true}
	freshPorts  = freshness{ports: 0}
	cached      = freshness{ports: portCacheTTL}
)

// nodeCIDR names a pod CIDR as the framework does: in the node's own spelling.
type nodeCIDR struct{ node, cidr string }

// view is one observation and what follows from it. It is read only.
type view struct {
	desired    Desired
	actual     Actual
	assessment *assessment

	nodes    map[string]*v1.Node
	wants    map[nodeCIDR]int // index into desired.Wants
	problems map[nodeCIDR]error
	wanted   map[routeKey]string       // → node
	ensure   map[string][]netip.Prefix // by port: all prefixes that it must allow
	wasOpen  map[types.UID]bool        // this process has seen the node open
	// clusterPairs is the state of the address pairs for whole cluster CIDRs.
	clusterPairs clusterPairs
	// serverDeleted is the result of findDeletedServers.
	serverDeleted map[string]bool
	// routerFresh is true if this observation has read the router.
	routerFresh bool
}

func newView(nodes []*v1.Node, desired Desired, actual Actual) *view {
	v := &view{
		desired:  desired,
		actual:   actual,
		nodes:    make(map[string]*v1.Node, len(nodes)),
		wants:    make(map[nodeCIDR]int, len(desired.Wants)),
		problems: make(map[nodeCIDR]error, len(desired.Problems)),
		wanted:   make(map[routeKey]string, len(desired.Wants)),
		ensure:   make(map[string][]netip.Prefix, len(desired.Wants)),
	}
	v.assessment = assess(&v.desired, &v.actual)
	for _, node := range nodes {
		v.nodes[node.Name] = node
	}
	for i, w := range desired.Wants {
		v.wants[nodeCIDR{w.Node, w.CIDR}] = i
		v.wanted[w.key()] = w.Node
		v.ensure[w.PortID] = append(v.ensure[w.PortID], w.Prefix)
	}
	for _, p := range desired.Problems {
		v.problems[nodeCIDR{p.Node, p.CIDR}] = p.Err
	}
	return v
}

// inSync reports whether nothing has to change, and no node waits for a change of the router.
func (v *view) inSync() bool {
	return len(v.assessment.leftovers)+len(v.assessment.unrecorded)+len(v.assessment.obsolete)+len(v.desired.conflicts) == 0 &&
		!slices.ContainsFunc(v.assessment.states, func(s state) bool { return !s.healthy() })
}

// needsRouter reports whether the view calls for writes, but has the router only as last seen.
func (v *view) needsRouter() bool { return !v.routerFresh && !v.inSync() }

func (v *view) has(key nodeCIDR) bool {
	_, want := v.wants[key]
	return want || v.problems[key] != nil || v.desired.Foreign[key.node]
}

// portListUnusable reports whether the port list is unusable: it has no port of any node,
// although the router or, without one, the ledger has routes for their pod CIDRs.
func (v *view) portListUnusable() bool {
	if v.actual.PairsOnly {
		return v.desired.visible == 0 && len(v.nodes) > 0 && len(v.actual.Written) > 0
	}
	return v.desired.visible == 0 && v.assessment.kept > 0
}

// observe reads the actual state and compares it with the desired one. It returns nil when nothing can be compared yet:
// no router is named and there is no node to discover it by.
func (c *Controller) observe(ctx context.Context, l freshness) (*view, error) {
	return c.observeUntil(ctx, l, func(*view) bool { return false })
}

// observeUntil observes unless another caller's observation, finished while
// this one waited, is enough.
func (c *Controller) observeUntil(ctx context.Context, l freshness, enough func(*view) bool) (*view, error) {
	unlock, err := c.observeMu.Lock(ctx)
	if err != nil {
		return nil, err
	}
	defer unlock()
	if v := c.latest.Load(); v != nil && enough(v) {
		return v, nil
	}
	s, err := c.readSnapshot(ctx, l)
	if err != nil || s == nil {
		return nil, err
	}
	if err := c.widenPorts(ctx, s); err != nil {
		return nil, err
	}
	v, err := c.refresh(ctx, s)
	if err != nil {
		return nil, err
	}
	c.explained = v.unexplained()
	// With allow-cluster-cidr, a node that is known only by its name gets its ports from its initialization.
	starting := c.allowClusterCIDRs && !slices.ContainsFunc(s.nodes, func(node *v1.Node) bool { return !Uninitialized(node) })
	if v.portListUnusable() && !starting {
		return nil, fmt.Errorf("read the ports of %s: none is visible, but there are routes to them; check that the credentials are "+
			"for the nodes' project. Nothing is changed in the meantime: %w", step.Count(len(s.nodes), "node"), cloud.ErrUnavailable)
	}
	if err := c.checkConfigured(ctx, s); err != nil {
		return nil, err
	}
	if v.clusterPairs, err = c.observeClusterPairs(ctx, s, v); err != nil {
		return nil, err
	}
	v.noteOpenNodes(c.latest.Load())
	v.serverDeleted = c.findDeletedServers(ctx, v)
	c.conflicts = c.conflicts.next(v.desired.conflicts)
	logForeign(ctx, c.latest.Swap(v), v)
	signal(c.observed)
	signal(c.tagDue)
	c.sightings.observe(v)
	record(v)
	c.resetStaleState(s, v)
	return v, nil
}

// resetStaleState resets state that an observation has disproved: the limit of the router, once
// no route is missing, and the discovered router, once it is on none of the nodes' subnets.
func (c *Controller) resetStaleState(s *snapshot, v *view) {
	if !slices.ContainsFunc(v.assessment.states, func(s state) bool { return !s.routed }) {
		c.table.limit.clear()
	}
	if c.pairsOnly || c.configured != "" || v.desired.visible == 0 {
		return
	}
	if !s.routerReachesNodes() {
		c.found = "" // discovered again next time
	}
}

// snapshot is what an observation reads.
type snapshot struct {
	nodes     []*v1.Node
	region    string
	features  Features
	written   ledgerEntries
	ports     *portIndex
	pairsOnly bool // attached and router are empty
	// allowClusterCIDRs: the nodes need no routes and no pairs for their pod CIDRs.
	allowClusterCIDRs bool
	attached          attachment
	external          externalNetwork
	router            Router
	// routerFresh and portsFresh are true if the router and the ports were read for this snapshot.
	routerFresh, portsFresh bool
	hops                    nextHops
	conflicts               conflictHistory
}

func (s *snapshot) routerReachesNodes() bool {
	return slices.ContainsFunc(subnetsOf(s.nodes, s.ports), s.attached.includes)
}

func (s *snapshot) view(ranges []netip.Prefix) *view {
	attached := s.attached
	attached.external = s.external
	specify := spec
	if s.allowClusterCIDRs {
		specify = specWithoutPodCIDRs
	}
	desired := specify(s.nodes, ranges, s.region, s.ports, attached)
	actual := Actual{
		Router: s.router, PairsOnly: s.pairsOnly, FilterPorts: s.features.AddressPairs, Written: s.written.routes,
		attached: attached, ports: s.ports, hops: s.hops, earlier: s.conflicts.current(s.router),
	}
	desired.keepWorking(&actual)
	desired.withholdConflicting(&actual)
	v := newView(s.nodes, desired, actual)
	v.routerFresh = s.routerFresh
	return v
}

func (c *Controller) readSnapshot(ctx context.Context, l freshness) (*snapshot, error) {
	s := &snapshot{
		region: c.region, pairsOnly: c.pairsOnly, allowClusterCIDRs: c.allowClusterCIDRs,
		routerFresh: l.router, hops: c.hops, conflicts: c.conflicts,
	}
	var err error
	if s.features, err = c.routers.Features(ctx); err != nil {
		return nil, fmt.Errorf("list Neutron extensions: %w", err)
	}
	if !s.features.Routes && !c.pairsOnly {
		return nil, fmt.Errorf("write routes: the network service has no extension extraroute: %w", cloud.ErrUnsupported)
	}
	if s.written, err = c.ledger.read(ctx); err != nil {
		return nil, err
	}
	s.nodes = c.nodes() // after the ledger, so that the entry of a new node does not look unused
	if s.ports, err = c.listPorts(ctx, l.ports); err != nil {
		return nil, err
	}
	if c.pairsOnly {
		return s, nil
	}
	id, err := c.routerID(ctx, s)
	if err != nil || id == "" {
		return nil, err
	}
	c.table.setRouter(id)
	s.router, err = c.readRouter(ctx, id, s, l)
	if errors.Is(err, cloud.ErrNotFound) {
		record(s.view(c.ranges)) // a router that is gone has no routes
	}
	if err != nil {
		return nil, err
	}
	c.announceRouter(ctx, s.nodes)
	if s.attached, _, err = c.attachments.read(ctx, id, attachmentCacheTTL); err != nil {
		return nil, err
	}
	if s.external, err = c.readExternal(ctx, s.router); err != nil {
		return nil, err
	}
	return s, nil
}

func (c *Controller) readRouter(ctx context.Context, id string, s *snapshot, l freshness) (Router, error) {
	read := c.table.seen
	if l.router {
		read = c.table.read
	}
	router, err := read(ctx)
	switch {
	case errors.Is(err, cloud.ErrNotFound):
		c.found = "" // discovered again next time
		origin := "which was found on the nodes' subnets"
		if c.configured != "" {
			origin = "which [Route] router-id names"
		}
		cause := cmp.Or(DescribeForeignRouter(ctx, c.routers, id, subnetsOf(s.nodes, s.ports)), "this project has no such router")
		return Router{}, fmt.Errorf("read router %s, %s: %s: %w", id, origin, cause, err)
	case err != nil:
		return Router{}, fmt.Errorf("read router %s: %w", id, err)
	}
	return router, nil
}

func (c *Controller) listPorts(ctx context.Context, maxAge time.Duration) (*portIndex, error) {
	if c.portsStale.Swap(false) {
		maxAge = 0
	}
	ports, err := c.portAPI.Ports(ctx, maxAge)
	if err != nil {
		return nil, fmt.Errorf("list ports: %w", err)
	}
	c.pairs.setPorts(ports)
	return indexPorts(ports), nil
}

// refresh returns the view of the snapshot, after rereading the cached data that it casts doubt on. Each read may give a
// reason for the following ones.
func (c *Controller) refresh(ctx context.Context, s *snapshot) (*view, error) {
	v := s.view(c.ranges)
	for _, read := range []func(context.Context, *snapshot, *view) (bool, error){
		c.refreshPorts, c.refreshRouter, c.refreshSubnets, c.refreshPorts, c.refreshNextHops,
	} {
		refreshed, err := read(ctx, s, v)
		if err == nil && refreshed {
			err = c.widenPorts(ctx, s)
			v = s.view(c.ranges)
		}
		if err != nil {
			return nil, err
		}
	}
	return v, nil
}

// refreshPorts reads the port list for nodes that are missing from it, and before pairs are removed from ports that may
// have been deleted with their servers. It does so once for a snapshot.
func (c *Controller) refreshPorts(ctx context.Context, s *snapshot, v *view) (refreshed bool, err error) {
	if s.portsFresh || !c.needsNewPorts(v) {
		return false, nil
	}
	var wg sync.WaitGroup
	var routerErr error
	if len(v.desired.unknown) > 0 { // a new node will need the router too, and should not wait for one read after the other
		wg.Go(func() { _, routerErr = c.readRouterOnce(ctx, s) })
	}
	ports, err := c.listPorts(ctx, 0)
	wg.Wait()
	s.ports, s.portsFresh = ports, true
	return true, cmp.Or(err, routerErr)
}

// refreshRouter reads the router before a new route is written: another cluster may have just added a conflicting one.
func (c *Controller) refreshRouter(ctx context.Context, s *snapshot, v *view) (refreshed bool, err error) {
	if len(v.assessment.unwritten) == 0 {
		return false, nil
	}
	return c.readRouterOnce(ctx, s)
}

// readRouterOnce reads the router, unless that was done for the snapshot.
func (c *Controller) readRouterOnce(ctx context.Context, s *snapshot) (refreshed bool, err error) {
	if s.pairsOnly || s.routerFresh {
		return false, nil
	}
	s.router, err = c.readRouter(ctx, s.router.ID, s, freshRouter)
	s.routerFresh = true
	return true, err
}

// refreshSubnets reads the router's subnets for nodes that get no route, and for next hops of other routes that are on
// none of the known subnets.
func (c *Controller) refreshSubnets(ctx context.Context, s *snapshot, v *view) (refreshed bool, err error) {
	doubted := slices.ContainsFunc(v.desired.Problems, func(p Problem) bool { return !p.Early })
	for key := range v.desired.foreignRoutes {
		doubted = doubted || !s.attached.reaches(key.nextHop)
	}
	if s.pairsOnly || !doubted {
		return false, nil
	}
	s.attached, refreshed, err = c.attachments.read(ctx, s.router.ID, freshCacheTTL)
	return refreshed, err
}

// needsNewPorts reports whether the port list has to be read again. A mismatch that the last read did not resolve waits
// for the next list of repairPairs.
func (c *Controller) needsNewPorts(v *view) bool {
	for key := range v.unexplained() {
		if !c.explained[key] {
			return true
		}
	}
	return false
}

// unexplained returns the mismatches that a newer port list might resolve: nodes that do not match the list, ports with
// leftover pairs to remove, and next hops without a port in routes that we never wrote, since the port may have just
// been created.
func (v *view) unexplained() map[string]bool {
	keys := maps.Clone(v.desired.unknown)
	for _, l := range v.assessment.leftovers {
		_, node := v.desired.Addresses[l.nextHop]
		if len(l.ports) > 0 || !v.actual.Written[l.routeKey] && !node {
			keys[l.String()] = true
		}
	}
	return keys
}
