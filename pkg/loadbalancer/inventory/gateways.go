package inventory

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"underlay/internal/sharedread"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

const (
	// gatewayCacheTTL is how long the routers on a subnet are cached: they are changed manually, and rarely.
	gatewayCacheTTL = 10 * time.Minute
	// unreachableTTL is how long a network counts as unreachable from a subnet after Neutron reported that.
	unreachableTTL = time.Hour
)

// gatewayCache caches which external networks are reachable from one subnet. Routers of other projects are invisible, so a
// network counts as unreachable only after Neutron has rejected a floating IP from it.
type gatewayCache struct {
	routers    *sharedread.Value[tree.Gateways]
	rejectedAt map[string]time.Time // keyed by external network ID
}

// gatewayCacheFor returns the cache of a subnet, without expired entries. The caller must hold i.mu.
func (i *Inventory) gatewayCacheFor(subnetID string) *gatewayCache {
	g := i.gateways[subnetID]
	if g == nil {
		read := func(ctx context.Context) (tree.Gateways, error) { return i.cloud.Gateways(ctx, subnetID) }
		g = &gatewayCache{routers: sharedread.New(read), rejectedAt: map[string]time.Time{}}
		i.gateways[subnetID] = g
	}
	maps.DeleteFunc(g.rejectedAt, func(_ string, at time.Time) bool { return time.Since(at) > unreachableTTL })
	return g
}

// Unreachable records that Neutron rejected a floating IP because no router connects the subnet to the external
// network.
func (i *Inventory) Unreachable(subnetID, networkID string) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if g := i.gatewayCacheFor(subnetID); g.rejectedAt[networkID].IsZero() {
		g.rejectedAt[networkID] = time.Now()
		g.routers.Invalidate()
	}
}

// gatewaysOf returns the external networks that are reachable from the Service's VIP subnet. It reads the routers only if
// there are several external networks, or Neutron has rejected a floating IP.
func (i *Inventory) gatewaysOf(ctx context.Context, intent *spec.Intent, facts *spec.Facts) (found spec.Gateways, err error) {
	i.mu.Lock()
	severalNetworks, anyKnown := len(facts.ExternalNetworks) > 1, len(i.gateways) > 0
	i.mu.Unlock()
	if !severalNetworks && !anyKnown {
		return found, nil
	}
	subnet := intent.FloatingSubnet(*facts)
	if subnet == "" {
		return found, nil
	}
	i.mu.Lock()
	g := i.gatewayCacheFor(subnet)
	found.Refused = slices.Sorted(maps.Keys(g.rejectedAt))
	i.mu.Unlock()
	if len(facts.ExternalNetworks) == 0 || !severalNetworks && len(found.Refused) == 0 {
		found.Gateways, _ = g.routers.Peek(math.MaxInt64) // Use the cached value, however old it is.
	} else if found.Gateways, err = g.routers.Get(ctx, gatewayCacheTTL); err != nil {
		return found, fmt.Errorf("find the routers on subnet %s: %w", subnet, err)
	}
	return found, nil
}
