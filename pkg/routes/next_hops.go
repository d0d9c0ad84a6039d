package routes

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"underlay/internal/neutron"
)

// nextHopLookup caches the ports that have the next hops of routes that this cluster does not own. The shared port list
// is not enough to decide that such a route is unused, because that list may be a minute old and lacks the ports of
// other projects.
type nextHopLookup struct {
	// routes are the routes whose next hops were looked up. A value is true if the router still had the route.
	routes map[routeKey]bool
	ports  map[netip.Addr][]*neutron.Port
	// hidden is true for the next hops whose ports may be invisible, because they are on a subnet that belongs to another
	// project and has no node.
	hidden map[netip.Addr]bool
	readAt time.Time
}

// nextHopPorts returns the ports of any project that have the route's next hop on a subnet of the router. It uses the
// ports that refreshNextHops has looked up, and falls back to the shared port list.
func (a *Actual) nextHopPorts(key routeKey) []*neutron.Port {
	found := slices.DeleteFunc(slices.Clone(a.nextHops.ports[key.nextHop]), func(port *neutron.Port) bool { return !a.attached.portHasAddress(port, key.nextHop) })
	if len(found) > 0 {
		return found
	}
	return a.listedNextHopPorts(key)
}

// canSeePortAt reports whether these credentials would see a port with the address, if one existed. It is false for an
// address outside the router's known subnets. Neutron accepts next hops only on the router's subnets, so such an address
// must be on a subnet that is new, external or invisible.
func (a *Actual) canSeePortAt(hop netip.Addr) bool {
	return a.attached.reachesNextHop(hop) && !a.nextHops.hidden[hop]
}

// refreshNextHops looks up the next hops' ports for the routes that this cluster does not own and that overlap a node's
// pod CIDR. It does so if these routes have changed, or if the last lookup is older than routerCacheTTL. It makes no
// call if there are no such routes. The caller must hold observeMu.
func (c *Controller) refreshNextHops(ctx context.Context, s *snapshot, obs *observation) (refreshed bool, err error) {
	routes := maps.Clone(obs.desired.foreignRoutes)
	maps.DeleteFunc(routes, func(key routeKey, _ bool) bool { return !obs.actual.attached.reachesNextHop(key.nextHop) })
	if len(routes) == 0 {
		c.nextHops = nextHopLookup{}
		return false, nil
	}
	if maps.Equal(routes, c.nextHops.routes) && time.Since(c.nextHops.readAt) < routerCacheTTL {
		return false, nil
	}
	var addresses []netip.Addr
	for key := range routes {
		addresses = append(addresses, key.nextHop)
	}
	addresses = sortedUnique(addresses, netip.Addr.Compare)
	hops := nextHopLookup{routes: routes, readAt: time.Now()}
	if hops.ports, err = c.lookUpPorts(ctx, addresses, s.ports); err != nil {
		return false, err
	}
	if hops.hidden, err = c.hiddenAddresses(ctx, addresses, s); err != nil {
		return false, err
	}
	c.nextHops, s.nextHops = hops, hops
	return true, nil
}

// lookUpPorts returns the ports that have the addresses, by address. If the shared port list has a port that the lookup
// did not find, it marks that list as stale.
func (c *Controller) lookUpPorts(ctx context.Context, addresses []netip.Addr, listed *neutron.PortIndex) (map[netip.Addr][]*neutron.Port, error) {
	ports, err := c.api.PortsWithAddresses(ctx, addresses)
	if isPermanent(err) {
		return nil, nil // fall back to the shared port list
	}
	if err != nil {
		return nil, fmt.Errorf("look up the next hops of other routes: %w", err)
	}
	found := neutron.IndexPorts(ports).ByAddress()
	if slices.ContainsFunc(addresses, func(a netip.Addr) bool { return len(found[a]) < len(listed.ByAddress()[a]) }) {
		c.portsStale.Store(true)
	}
	return found, nil
}

// hiddenAddresses returns the addresses whose ports may be invisible. Such an address is on a subnet that has no nodes,
// and that either belongs to another project or has an owner that cannot be read.
func (c *Controller) hiddenAddresses(ctx context.Context, addresses []netip.Addr, s *snapshot) (map[netip.Addr]bool, error) {
	withNodes := NodeSubnets(s.nodes, s.ports)
	var ids []string
	for id, subnet := range s.attached.subnets {
		if !slices.Contains(withNodes, id) && slices.ContainsFunc(addresses, subnet.Contains) {
			ids = append(ids, id)
		}
	}
	if len(ids) == 0 {
		return nil, nil
	}
	slices.Sort(ids)
	owners, err := c.api.ForeignSubnets(ctx, ids)
	switch {
	case err == nil:
		ids = slices.Collect(maps.Keys(owners))
	case !isPermanent(err):
		return nil, fmt.Errorf("look up the subnets of other routes: %w", err)
	}
	hidden := map[netip.Addr]bool{}
	for _, address := range addresses {
		hidden[address] = slices.ContainsFunc(ids, func(id string) bool { return s.attached.subnets[id].Contains(address) })
	}
	return hidden, nil
}
