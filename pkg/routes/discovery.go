package routes

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"

	"underlay/internal/cloud"
	"underlay/internal/keylock"
	"underlay/internal/neutron"
	"underlay/internal/step"
)

// minSubnetRefreshInterval limits how often the router's subnets are read again before their cache has expired. Such a
// read is triggered, for example, by a next hop that is outside the known subnets.
const minSubnetRefreshInterval = 30 * time.Second

// routerSubnetCacheTTL is how long the router's subnets are cached. The cache expires because a newly attached subnet may
// overlap a pod CIDR.
const routerSubnetCacheTTL = time.Hour

// routerSubnetCache keeps the subnets that a router is attached to.
type routerSubnetCache struct {
	api RouterAPI

	mu                keylock.Mutex // guards the fields below
	routerID          string
	attached          routerSubnets
	readAt            time.Time // when the subnets were last read
	lastForcedRefresh time.Time // when the subnets were last read before the cache had expired
}

func newRouterSubnetCache(api RouterAPI) *routerSubnetCache {
	return &routerSubnetCache{api: api}
}

// read returns the router's subnets. It uses the cache if that is younger than routerSubnetCacheTTL, and otherwise
// makes at most two API calls. A caller that suspects a change passes a shorter maxAge, which is honored at most once
// per minSubnetRefreshInterval. fresh is true if the subnets were read from the API.
func (c *routerSubnetCache) read(ctx context.Context, routerID string, maxAge time.Duration) (attached routerSubnets, fresh bool, err error) {
	unlock, err := c.mu.Lock(ctx)
	if err != nil {
		return routerSubnets{}, false, err
	}
	defer unlock()
	if c.routerID == routerID {
		again := maxAge < routerSubnetCacheTTL && time.Since(c.readAt) >= maxAge && time.Since(c.lastForcedRefresh) >= minSubnetRefreshInterval
		if !again && time.Since(c.readAt) < routerSubnetCacheTTL {
			return c.attached, false, nil
		}
		if again {
			c.lastForcedRefresh = time.Now()
		}
	}
	interfaces, err := c.api.Interfaces(ctx, routerID)
	if err != nil {
		return routerSubnets{}, false, fmt.Errorf("read the subnets of router %s: %w", routerID, err)
	}
	c.routerID, c.attached, c.readAt = routerID, newRouterSubnets(interfaces), time.Now()
	return c.attached, true, nil
}

// refreshRouterSubnets reads the router's subnets again, after Neutron has refused a route.
func (c *Controller) refreshRouterSubnets(ctx context.Context) (routerSubnets, error) {
	c.routerWriter.mu.Lock()
	id := c.routerWriter.id
	c.routerWriter.mu.Unlock()
	attached, _, err := c.routerSubnets.read(ctx, id, 0)
	return attached, err
}

// routerID returns the ID of the router for the pod routes: the configured router, or otherwise one on the nodes'
// subnets. It returns "" without an error if no node is known to run on a server yet. The caller must hold observeMu.
func (c *Controller) routerID(ctx context.Context, s *snapshot) (string, error) {
	if c.configuredRouterID != "" {
		return c.configuredRouterID, nil
	}
	if c.discoveredRouterID != "" {
		return c.discoveredRouterID, nil
	}
	if len(s.nodes) == 0 {
		return "", nil
	}
	subnets := NodeSubnets(s.nodes, s.ports)
	// List the ports again, because the cached port list may be older than the nodes.
	if len(subnets) == 0 {
		var err error
		if s.ports, err = c.listPorts(ctx, freshCacheTTL); err != nil {
			return "", err
		}
		subnets = NodeSubnets(s.nodes, s.ports)
	}
	if len(subnets) == 0 {
		if !slices.ContainsFunc(s.nodes, func(node *v1.Node) bool { return hasServerProviderID(node, c.region) }) {
			c.logWaitingOnce.Do(func() {
				klog.FromContext(ctx).Info("Waiting for a node on a server of this project, to find the router")
			})
			return "", nil
		}
		return "", fmt.Errorf("find the router of %s: none of their Neutron ports is visible to these credentials; use credentials "+
			"of the nodes' project: %w", step.Count(len(s.nodes), "node"), cloud.ErrNotFound)
	}
	ids, err := c.api.RoutersOn(ctx, subnets)
	if err != nil {
		return "", fmt.Errorf("find the router of the nodes' subnets: %w", err)
	}
	switch len(ids) {
	case 0:
		if cause := DescribeForeignRouter(ctx, c.api, "", subnets); cause != "" {
			return "", fmt.Errorf("find the router: %s: %w", cause, cloud.ErrNotFound)
		}
		return "", fmt.Errorf("find the router: no router has an interface on the nodes' subnets %s; attach one, or set [Route] router-id=…: %w",
			strings.Join(subnets, ", "), cloud.ErrNotFound)
	case 1:
		c.discoveredRouterID = ids[0]
		return c.discoveredRouterID, nil
	}
	if c.discoveredRouterID, err = c.routerInUse(ctx, ids, s); err != nil || c.discoveredRouterID != "" {
		return c.discoveredRouterID, err
	}
	return "", fmt.Errorf("find the router: %d routers have an interface on the nodes' subnets %s; set [Route] router-id to one of %s: %w",
		len(ids), strings.Join(subnets, ", "), strings.Join(ids, ", "), cloud.ErrInvalid)
}

// routerInUse chooses among several routers. It returns the one that the ledger names, or otherwise the one with the most
// routes to the nodes. It returns "" if no single router has the most.
func (c *Controller) routerInUse(ctx context.Context, ids []string, s *snapshot) (string, error) {
	if recorded := c.ledger.router(); slices.Contains(ids, recorded) {
		return recorded, nil
	}
	nodes := buildDesired(s.nodes, c.clusterCIDRs, s.region, s.ports, routerSubnets{})
	best, most := "", 0
	for _, id := range ids {
		router, err := c.api.Router(ctx, id)
		if errors.Is(err, cloud.ErrNotFound) || cloud.Forbidden(err) {
			continue // the router belongs to another project
		}
		if err != nil {
			return "", fmt.Errorf("look for the nodes' routes on router %s: %w", id, err)
		}
		switch count := nodes.countRoutesToNodes(router); {
		case count > most:
			best, most = id, count
		case count == most:
			best = ""
		}
	}
	return best, nil
}

// countRoutesToNodes counts the router's routes whose destination is a node's pod CIDR and whose next hop is an address
// of that node.
func (d *Desired) countRoutesToNodes(router neutron.Router) int {
	count := 0
	for key := range routeKeysOf(router) {
		if node := d.PodCIDRs[key.prefix]; node != "" && node == d.Addresses[key.nextHop] {
			count++
		}
	}
	return count
}

// checkConfiguredRouter returns an error if router-id names a router that is on none of the nodes' subnets, while
// another router has their routes. Using the configured router would mark the network of every node unavailable.
func (c *Controller) checkConfiguredRouter(ctx context.Context, s *snapshot) error {
	if c.configuredRouterID == "" || c.pairsOnly {
		return nil
	}
	if s.routerReachesNodes() || !slices.ContainsFunc(s.nodes, isNetworkAvailable) {
		return nil
	}
	ids, err := c.api.RoutersOn(ctx, NodeSubnets(s.nodes, s.ports))
	if err != nil {
		return fmt.Errorf("find the router of the nodes' subnets: %w", err)
	}
	inUse, err := c.routerInUse(ctx, ids, s)
	if inUse == "" || inUse == c.configuredRouterID {
		return err
	}
	return fmt.Errorf("router %s is not attached to any of the nodes' subnets, and their routes are on another router; set [Route] router-id=%s: %w",
		c.configuredRouterID, inUse, cloud.ErrInvalid)
}
