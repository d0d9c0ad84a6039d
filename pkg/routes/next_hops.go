package routes

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"
)

// nextHops is what Neutron has answered about the next hops of routes of others. The shared port list is not enough to
// decide that such a route is unused: it may be a minute old, and lacks the ports of other projects.
type nextHops struct {
	// routes are those that were asked about, as in Desired.foreignRoutes.
	routes map[routeKey]bool
	ports  map[netip.Addr][]*Port
	// hidden are the next hops on a subnet of another project that has no node. Its ports may not be visible.
	hidden map[netip.Addr]bool
	at     time.Time
}

// receivers are the ports of any project that hold the next hop on a subnet of the router.
func (a *Actual) receivers(key routeKey) []*Port {
	found := slices.DeleteFunc(slices.Clone(a.hops.ports[key.nextHop]), func(port *Port) bool { return !a.attached.holds(port, key.nextHop) })
	if len(found) > 0 {
		return found
	}
	return a.holders(key)
}

// seesPortsAt reports whether a port with the address would be visible. Neutron accepts only next hops on a subnet of the
// router, so any other address is on a subnet that is new, external, or not visible.
func (a *Actual) seesPortsAt(hop netip.Addr) bool {
	return a.attached.reaches(hop) && !a.hops.hidden[hop]
}

// refreshNextHops looks up the next hops of the routes of others that concern a node, if those routes have changed or the
// answer is older than the router may be. It makes no call where there are none. Called with observeMu held.
func (c *Controller) refreshNextHops(ctx context.Context, s *snapshot, obs *observation) (refreshed bool, err error) {
	routes := maps.Clone(obs.desired.foreignRoutes)
	maps.DeleteFunc(routes, func(key routeKey, _ bool) bool { return !obs.actual.attached.reaches(key.nextHop) })
	if len(routes) == 0 {
		c.hops = nextHops{}
		return false, nil
	}
	if maps.Equal(routes, c.hops.routes) && time.Since(c.hops.at) < routerCacheTTL {
		return false, nil
	}
	var addresses []netip.Addr
	for key := range routes {
		addresses = append(addresses, key.nextHop)
	}
	addresses = sortedUnique(addresses, netip.Addr.Compare)
	hops := nextHops{routes: routes, at: time.Now()}
	if hops.ports, err = c.lookUpPorts(ctx, addresses, s.ports); err != nil {
		return false, err
	}
	if hops.hidden, err = c.hiddenAddresses(ctx, addresses, s); err != nil {
		return false, err
	}
	c.hops, s.hops = hops, hops
	return true, nil
}

// lookUpPorts returns the ports by address. If the shared list has one more, it is marked to be read again.
func (c *Controller) lookUpPorts(ctx context.Context, addresses []netip.Addr, listed *portIndex) (map[netip.Addr][]*Port, error) {
	api, can := c.routers.(LookupAPI)
	if !can {
		return nil, nil
	}
	ports, err := api.PortsWithAddresses(ctx, addresses)
	if isPermanent(err) {
		return nil, nil // the shared list decides alone
	}
	if err != nil {
		return nil, fmt.Errorf("look up the next hops of other routes: %w", err)
	}
	found := indexPorts(ports).byAddress
	if slices.ContainsFunc(addresses, func(a netip.Addr) bool { return len(found[a]) < len(listed.byAddress[a]) }) {
		c.portsStale.Store(true)
	}
	return found, nil
}

// hiddenAddresses returns those of the addresses that are on a subnet without nodes that another project owns, or whose
// owner cannot be read.
func (c *Controller) hiddenAddresses(ctx context.Context, addresses []netip.Addr, s *snapshot) (map[netip.Addr]bool, error) {
	withNodes := subnetsOf(s.nodes, s.ports)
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
	owners, err := c.routers.ForeignSubnets(ctx, ids)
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
