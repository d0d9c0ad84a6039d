package routes

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"underlay/internal/neutron"
)

// A router spreads the packets for a destination over all its next hops, and prefers a longer prefix. So a new route
// would take traffic from a route that another cluster has for the same addresses.

// conflictGrace is how long a conflicting route still counts after it has disappeared while its port still accepts its
// packets. That is what happens when a provisioner overwrites the router's routes, and the other cluster needs up to
// half a minute to restore its own.
const conflictGrace = 45 * time.Second

// conflict is a route of others that keeps a pod CIDR from being routed.
type conflict struct {
	nodeCIDR
	foreignRoute routeKey
	// portID is the port that has the next hop, or "" if the credentials cannot see it.
	portID string
	// removed is true during conflictGrace.
	removed bool
}

// describe returns the cause and the fix.
func (c conflict) describe(routerID string) string {
	target := fmt.Sprintf("%s (port %s), which is not a node of this cluster", c.foreignRoute.nextHop, c.portID)
	if c.portID == "" {
		target = fmt.Sprintf("%s, whose port is not visible to these credentials", c.foreignRoute.nextHop)
	}
	if c.removed {
		return fmt.Sprintf("router %s had a route for %s to %s that was just removed; the node gets its route within a minute unless the other route is restored",
			routerID, c.foreignRoute.prefix, target)
	}
	return fmt.Sprintf("router %s already routes %s to %s, and the two routes would conflict; use a cluster CIDR that no other cluster on "+
		"the router uses, or, if that route is no longer needed, remove it: openstack router remove route --route destination=%s,gateway=%s %s",
		routerID, c.foreignRoute.prefix, target, c.foreignRoute.prefix, c.foreignRoute.nextHop, routerID)
}

// withholdConflicting turns each missing route that conflicts with a route of others into a Problem. A route that exists
// is never withdrawn. It reads nothing but its arguments.
func (d *Desired) withholdConflicting(actual *Actual) {
	if actual.PairsOnly {
		return
	}
	present := routeKeysOf(actual.Router)
	d.foreignRoutes = map[routeKey]bool{}
	foreign := d.routesOfOthers(present, actual)
	recorded := map[netip.Prefix]bool{}
	for key := range actual.Written {
		recorded[key.prefix] = true
	}
	d.Wants = slices.DeleteFunc(d.Wants, func(route DesiredRoute) bool {
		if present[route.key()] {
			return false
		}
		competing := foreign.Competing(route.Prefix, d.ClusterCIDRs)
		if recorded[route.Prefix] || d.hadRoute[route.Node] {
			competing = foreign.To(route.Prefix) // restoring the route changes nothing for wider and narrower ones
		}
		return d.addConflicts(route, competing, present, actual)
	})
	d.sortByNode()
}

// routesOfOthers returns the routes that this cluster has not written and that lead to none of its nodes, with those of
// earlier conflicts. It notes the ones for a node's pod CIDR in foreignRoutes.
func (d *Desired) routesOfOthers(present map[routeKey]bool, actual *Actual) *neutron.RouteTable {
	all := maps.Clone(present)
	for key := range actual.earlier {
		all[key] = true
	}
	maps.DeleteFunc(all, func(key routeKey, _ bool) bool { return actual.Written[key] || d.Addresses[key.nextHop] != "" })
	var routes []neutron.Route
	for _, key := range slices.SortedFunc(maps.Keys(all), routeKey.compare) {
		routes = append(routes, neutron.Route(key.route()))
		if node := d.PodCIDRs[key.prefix]; node != "" && !d.unidentified[node] && !d.Unroutable[key.prefix] {
			d.foreignRoutes[key] = present[key]
		}
	}
	return neutron.NewRouteTable(routes)
}

// addConflicts adds the competing routes that are in use, and reports whether there is any.
func (d *Desired) addConflicts(desired DesiredRoute, competing []neutron.TableRoute, present map[routeKey]bool, actual *Actual) bool {
	first := len(d.conflicts)
	for _, route := range competing {
		key, _ := Route(route.Route).parseKey()
		d.foreignRoutes[key] = present[key]
		if portID, used := actual.usedBy(key, present[key]); used {
			d.conflicts = append(d.conflicts, conflict{nodeCIDR{desired.Node, desired.CIDR}, key, portID, !present[key]})
		}
	}
	if len(d.conflicts) == first {
		return false
	}
	d.Problems = append(d.Problems, newProblem(desired.Node, desired.CIDR, conflictError(d.conflicts[first].describe(actual.Router.ID))))
	return true
}

// conflictError is the reason of a Problem that a conflict causes.
type conflictError string

func (e conflictError) Error() string { return string(e) }

// usedBy reports whether a route of others may deliver packets, and to which port. A route that did so before also counts
// while its port has lost the address pair, since the route's owner restores that.
func (a *Actual) usedBy(key routeKey, present bool) (portID string, used bool) {
	ports := a.receivers(key)
	if len(ports) == 0 {
		return "", !a.seesPortsAt(key.nextHop)
	}
	port := ports[0]
	accepts := !a.enforcesPairs(port) || port.CarriesPartOf(key.prefix)
	return port.ID, accepts || present && a.earlier[key].portID == port.ID
}

// conflictHistory has the routes that caused conflicts in the last observation.
type conflictHistory map[routeKey]pastConflict

type pastConflict struct {
	portID string
	seen   time.Time // when the router last had the route
}

// current returns the history without the routes that the router has not had for conflictGrace.
func (h conflictHistory) current(router Router) conflictHistory {
	if len(h) == 0 {
		return nil
	}
	present, current := routeKeysOf(router), maps.Clone(h)
	maps.DeleteFunc(current, func(key routeKey, past pastConflict) bool {
		return !present[key] && time.Since(past.seen) >= conflictGrace
	})
	return current
}

// next returns the history after an observation.
func (h conflictHistory) next(conflicts []conflict) conflictHistory {
	next := conflictHistory{}
	for _, c := range conflicts {
		past := h[c.foreignRoute]
		if !c.removed {
			past.seen = time.Now()
		}
		next[c.foreignRoute] = pastConflict{c.portID, past.seen}
	}
	return next
}
