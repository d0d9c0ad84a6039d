package inventory

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"underlay/internal/keylock"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

const (
	// gatewayCacheTTL is how long the routers on a subnet are cached: they are changed manually, and rarely.
	gatewayCacheTTL = 10 * time.Minute
	// refusalTTL is how long a network counts as unreachable from a subnet after Neutron said so.
	refusalTTL = time.Hour
)

// gateways caches, by subnet, the external networks to which its routers are connected. Routers are read only where
// there is a choice, or after Neutron refused a floating IP. Only that refusal is authoritative: the routers of another
// project cannot be read, but can still carry floating IPs.
type gateways struct {
	mu       sync.Mutex
	bySubnet map[string]*subnetGateways
	reading  keylock.Locks // by subnet
}

// subnetGateways are the known gateways of one subnet.
type subnetGateways struct {
	leads   tree.Gateways
	read    time.Time
	refused map[string]time.Time // by network
}

// entry returns the entry of a subnet. The caller holds the lock.
func (g *gateways) entry(subnetID string) *subnetGateways {
	w := g.bySubnet[subnetID]
	if w == nil {
		w = &subnetGateways{refused: map[string]time.Time{}}
		g.bySubnet[subnetID] = w
	}
	maps.DeleteFunc(w.refused, func(_ string, at time.Time) bool { return time.Since(at) > refusalTTL })
	return w
}

// Unreachable notes that Neutron finds no route from the subnet to the network.
func (i *Inventory) Unreachable(subnetID, networkID string) {
	g := &i.gateways
	g.mu.Lock()
	defer g.mu.Unlock()
	w := g.entry(subnetID)
	if _, known := w.refused[networkID]; !known {
		w.refused[networkID], w.read = time.Now(), time.Time{}
	}
}

// known is what is known of a subnet, and whether its routers were read not long ago.
func (g *gateways) known(subnetID string) (found spec.Gateways, current bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.bySubnet[subnetID] == nil {
		return spec.Gateways{}, false
	}
	w := g.entry(subnetID)
	return spec.Gateways{Gateways: w.leads, Refused: slices.Sorted(maps.Keys(w.refused))}, time.Since(w.read) < gatewayCacheTTL
}

// empty reports whether no subnet is known.
func (g *gateways) empty() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(g.bySubnet) == 0
}

func (g *gateways) learn(subnetID string, leads tree.Gateways) {
	g.mu.Lock()
	defer g.mu.Unlock()
	w := g.entry(subnetID)
	w.leads, w.read = leads, time.Now()
}

// gatewaysOf returns the external networks that are reachable from the subnet of the Service's VIP, if the choice of
// network matters.
func (i *Inventory) gatewaysOf(ctx context.Context, intent *spec.Intent, facts *spec.Facts) (spec.Gateways, error) {
	choice := len(facts.ExternalNetworks) > 1
	if !choice && i.gateways.empty() {
		return spec.Gateways{}, nil
	}
	subnet := intent.FloatingSubnet(*facts)
	if subnet == "" {
		return spec.Gateways{}, nil
	}
	found, current := i.gateways.known(subnet)
	if current || len(facts.ExternalNetworks) == 0 || !choice && len(found.Refused) == 0 {
		return found, nil
	}
	release, err := i.gateways.reading.Lock(ctx, subnet)
	if err != nil {
		return found, err
	}
	defer release()
	if found, current = i.gateways.known(subnet); current {
		return found, nil
	}
	leads, err := i.cloud.Gateways(ctx, subnet)
	if err != nil {
		return found, fmt.Errorf("find the routers on subnet %s: %w", subnet, err)
	}
	i.gateways.learn(subnet, leads)
	found, _ = i.gateways.known(subnet)
	return found, nil
}
