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
	"underlay/internal/step"
)

// attachmentMinGap is the minimum time between two reads of the router's subnets that are triggered by a next hop on
// none of them.
const attachmentMinGap = 30 * time.Second

// attachmentCacheTTL is how long the router's subnets are cached: a newly attached subnet may overlap a pod CIDR.
const attachmentCacheTTL = time.Hour

// attachmentCache keeps the subnets that a router is attached to.
type attachmentCache struct {
	api RouterAPI

	mu                keylock.Mutex // guards what follows
	routerID          string
	attached          attachment
	at                time.Time // of the last read
	lastForcedRefresh time.Time // when a next hop last triggered a read
}

func newAttachmentCache(api RouterAPI) *attachmentCache {
	return &attachmentCache{api: api}
}

// read returns the router's subnets, with at most two calls, or from the cache for attachmentCacheTTL. A caller that
// doubts them gives a shorter maxAge, which is honored once per attachmentMinGap. It reports whether it has read them.
func (c *attachmentCache) read(ctx context.Context, routerID string, maxAge time.Duration) (attached attachment, fresh bool, err error) {
	unlock, err := c.mu.Lock(ctx)
	if err != nil {
		return attachment{}, false, err
	}
	defer unlock()
	if c.routerID == routerID {
		again := maxAge < attachmentCacheTTL && time.Since(c.at) >= maxAge && time.Since(c.lastForcedRefresh) >= attachmentMinGap
		if !again && time.Since(c.at) < attachmentCacheTTL {
			return c.attached, false, nil
		}
		if again {
			c.lastForcedRefresh = time.Now()
		}
	}
	interfaces, err := c.api.Interfaces(ctx, routerID)
	if err != nil {
		return attachment{}, false, fmt.Errorf("read the subnets of router %s: %w", routerID, err)
	}
	c.routerID, c.attached, c.at = routerID, attach(interfaces), time.Now()
	return c.attached, true, nil
}

// refreshAttachment reads the router's subnets again, after Neutron has refused a route.
func (c *Controller) refreshAttachment(ctx context.Context) (attachment, error) {
	c.routerWriter.mu.Lock()
	id := c.routerWriter.id
	c.routerWriter.mu.Unlock()
	attached, _, err := c.attachments.read(ctx, id, 0)
	return attached, err
}

// routerID returns the router that carries the routes: the configured one, else one on the subnets of the nodes.
// "" without an error means that no node is known yet to be on a server. Called with observeMu held.
func (c *Controller) routerID(ctx context.Context, s *snapshot) (string, error) {
	if c.configured != "" {
		return c.configured, nil
	}
	if c.found != "" {
		return c.found, nil
	}
	if len(s.nodes) == 0 {
		return "", nil
	}
	subnets := subnetsOf(s.nodes, s.ports)
	if len(subnets) == 0 { // the list may be older than the nodes
		var err error
		if s.ports, err = c.listPorts(ctx, freshCacheTTL); err != nil {
			return "", err
		}
		subnets = subnetsOf(s.nodes, s.ports)
	}
	if len(subnets) == 0 {
		if !slices.ContainsFunc(s.nodes, func(node *v1.Node) bool { return hasServerProviderID(node, c.region) }) {
			c.awaitsNodes.Do(func() {
				klog.FromContext(ctx).Info("Waiting for a node on a server of this project, to find the router")
			})
			return "", nil
		}
		return "", fmt.Errorf("find the router of %s: none of their Neutron ports is visible to these credentials; use credentials "+
			"of the nodes' project: %w", step.Count(len(s.nodes), "node"), cloud.ErrNotFound)
	}
	ids, err := c.routers.RoutersOn(ctx, subnets)
	if err != nil {
		return "", fmt.Errorf("find the router of the nodes' subnets: %w", err)
	}
	switch len(ids) {
	case 0:
		if cause := DescribeForeignRouter(ctx, c.routers, "", subnets); cause != "" {
			return "", fmt.Errorf("find the router: %s: %w", cause, cloud.ErrNotFound)
		}
		return "", fmt.Errorf("find the router: no router has an interface on the nodes' subnets %s; attach one, or set [Route] router-id=…: %w",
			strings.Join(subnets, ", "), cloud.ErrNotFound)
	case 1:
		c.found = ids[0]
		return c.found, nil
	}
	if c.found, err = c.routerInUse(ctx, ids, s); err != nil || c.found != "" {
		return c.found, err
	}
	return "", fmt.Errorf("find the router: %d routers have an interface on the nodes' subnets %s; set [Route] router-id to one of %s: %w",
		len(ids), strings.Join(subnets, ", "), strings.Join(ids, ", "), cloud.ErrInvalid)
}

// routerInUse returns the router that the ledger names if it is among the ids, else the one with the most routes to the
// nodes; "" if no single one has the most.
func (c *Controller) routerInUse(ctx context.Context, ids []string, s *snapshot) (string, error) {
	if recorded := c.ledger.router(); slices.Contains(ids, recorded) {
		return recorded, nil
	}
	nodes := buildDesired(s.nodes, c.ranges, s.region, s.ports, attachment{})
	best, most := "", 0
	for _, id := range ids {
		router, err := c.routers.Router(ctx, id)
		if errors.Is(err, cloud.ErrNotFound) || cloud.Forbidden(err) {
			continue // it belongs to another project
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
func (d *Desired) countRoutesToNodes(router Router) int {
	count := 0
	for key := range routeKeysOf(router) {
		if node := d.PodCIDRs[key.prefix]; node != "" && node == d.Addresses[key.nextHop] {
			count++
		}
	}
	return count
}

// checkConfigured returns an error if router-id names a router away from the nodes while another one serves them.
// Going on would close every node.
func (c *Controller) checkConfigured(ctx context.Context, s *snapshot) error {
	if c.configured == "" || c.pairsOnly {
		return nil
	}
	if s.routerReachesNodes() || !slices.ContainsFunc(s.nodes, isNetworkAvailable) {
		return nil
	}
	ids, err := c.routers.RoutersOn(ctx, subnetsOf(s.nodes, s.ports))
	if err != nil {
		return fmt.Errorf("find the router of the nodes' subnets: %w", err)
	}
	inUse, err := c.routerInUse(ctx, ids, s)
	if inUse == "" || inUse == c.configured {
		return err
	}
	return fmt.Errorf("router %s is not attached to any of the nodes' subnets, and their routes are on another router; set [Route] router-id=%s: %w",
		c.configured, inUse, cloud.ErrInvalid)
}

// subnetsOf returns the subnets of the nodes' ports, sorted.
func subnetsOf(nodes []*v1.Node, ports *portIndex) []string {
	var subnets []string
	for _, node := range nodes {
		for _, port := range portsOf(node, internalIPs(node), ports, attachment{}) {
			for _, fixed := range port.FixedIPs {
				subnets = append(subnets, fixed.SubnetID)
			}
		}
	}
	slices.Sort(subnets)
	return slices.Compact(subnets)
}
