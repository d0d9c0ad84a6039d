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

// conflictGrace is how long another cluster's route still blocks a conflicting pod route after it has disappeared from
// the router. This applies only while the port of its next hop still accepts the route's packets. The delay is needed
// because a provisioner may overwrite the router's routes, and the other cluster then needs up to half a minute to
// restore its own.
const conflictGrace = 45 * time.Second

// conflict is a route that this cluster does not own and that prevents a pod CIDR from being routed.
type conflict struct {
	nodeCIDR
	foreignRoute routeKey
	// portID is the port that has the next hop, or "" if the credentials cannot see it.
	portID string
	// removed is true if the route has disappeared from the router, but still blocks the pod CIDR because conflictGrace
	// has not passed.
	removed bool
}

// describe returns a message that explains the conflict and how to resolve it.
func (c conflict) describe(actual *Actual) string {
	routerID := actual.Router.ID
	target := fmt.Sprintf("%s (port %s), which is not a node of this cluster", c.foreignRoute.nextHop, c.portID)
	if c.portID == "" {
		target = fmt.Sprintf("%s, whose port is not visible to these credentials", c.foreignRoute.nextHop)
	}
	if c.removed {
		return fmt.Sprintf("router %s had a route for %s to %s that was just removed; the node gets its route within a minute unless the other route is restored",
			routerID, c.foreignRoute.prefix, target)
	}
	return fmt.Sprintf("router %s already routes %s to %s, and the two routes would conflict; use a cluster CIDR that no other cluster on "+
		"the router uses, or see docs/how-to/troubleshoot-nodes-and-routes.md#foreignnexthop-or-a-stale-route",
		routerID, c.foreignRoute.prefix, target)
}

// withholdConflictingRoutes replaces each desired route with a Problem if it is missing and conflicts with a foreign
// route. A route that already exists is never withdrawn. It makes no API call.
func (d *Desired) withholdConflictingRoutes(actual *Actual) {
	if actual.PairsOnly {
		return
	}
	present := routeKeysOf(actual.Router)
	d.foreignRoutes = map[routeKey]bool{}
	foreign := d.foreignRouteTable(present, actual)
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
			// The route existed before, so restoring it takes no new traffic from wider or narrower routes. Only routes with
			// the same destination conflict with it.
			competing = foreign.To(route.Prefix)
		}
		return d.addConflicts(route, competing, present, actual)
	})
	d.sortByNode()
}

// foreignRouteTable returns the routes that this cluster has not written and that lead to none of its nodes. It
// includes the routes of recent conflicts, even if the router no longer has them. If the destination of such a route is
// a node's pod CIDR, the route is also added to d.foreignRoutes.
func (d *Desired) foreignRouteTable(present map[routeKey]bool, actual *Actual) *neutron.RouteTable {
	all := maps.Clone(present)
	for key := range actual.pastConflicts {
		all[key] = true
	}
	maps.DeleteFunc(all, func(key routeKey, _ bool) bool { return actual.Written[key] || d.Addresses[key.nextHop] != "" })
	var routes []neutron.Route
	for _, key := range slices.SortedFunc(maps.Keys(all), routeKey.compare) {
		routes = append(routes, key.route())
		if node := d.PodCIDRs[key.prefix]; node != "" && !d.unidentified[node] && !d.Unroutable[key.prefix] {
			d.foreignRoutes[key] = present[key]
		}
	}
	return neutron.NewRouteTable(routes)
}

// addConflicts records a conflict for each competing route that is in use. If it finds a conflict, it adds a Problem
// for the desired route and returns true.
func (d *Desired) addConflicts(desired DesiredRoute, competing []neutron.TableRoute, present map[routeKey]bool, actual *Actual) bool {
	first := len(d.conflicts)
	for _, route := range competing {
		key, _ := parseKey(route.Route)
		d.foreignRoutes[key] = present[key]
		if portID, used := actual.routeInUse(key, present[key]); used {
			d.conflicts = append(d.conflicts, conflict{nodeCIDR{desired.Node, desired.CIDR}, key, portID, !present[key]})
		}
	}
	if len(d.conflicts) == first {
		return false
	}
	d.Problems = append(d.Problems, newProblem(desired.Node, desired.CIDR, conflictError(d.conflicts[first].describe(actual))))
	return true
}

// conflictError explains that a pod CIDR gets no route because the route would conflict with one that this cluster does
// not own.
type conflictError string

func (e conflictError) Error() string { return string(e) }

// routeInUse reports whether a foreign route may be delivering packets, and to which port. A route that caused a conflict
// before still counts while its port lacks the address pair, because the route's owner is expected to restore the pair.
func (a *Actual) routeInUse(key routeKey, present bool) (portID string, used bool) {
	ports := a.nextHopPorts(key)
	if len(ports) == 0 {
		return "", !a.canSeePortAt(key.nextHop)
	}
	port := ports[0]
	accepts := !a.enforcesPairs(port) || port.CarriesPartOf(key.prefix)
	return port.ID, accepts || present && a.pastConflicts[key].portID == port.ID
}

// conflictHistory remembers the foreign routes that caused conflicts in the last observation.
type conflictHistory map[routeKey]pastConflict

type pastConflict struct {
	portID   string
	lastSeen time.Time // when the router last had the route
}

// withoutExpired returns a copy of the history that omits each route that has been missing from the router for at least
// conflictGrace.
func (h conflictHistory) withoutExpired(router neutron.Router) conflictHistory {
	if len(h) == 0 {
		return nil
	}
	present, current := routeKeysOf(router), maps.Clone(h)
	maps.DeleteFunc(current, func(key routeKey, past pastConflict) bool {
		return !present[key] && time.Since(past.lastSeen) >= conflictGrace
	})
	return current
}

// next returns a new history that has only the given conflicts. A route that has left the router keeps the time at
// which it was last seen.
func (h conflictHistory) next(conflicts []conflict) conflictHistory {
	next := conflictHistory{}
	for _, c := range conflicts {
		past := h[c.foreignRoute]
		if !c.removed {
			past.lastSeen = time.Now()
		}
		next[c.foreignRoute] = pastConflict{c.portID, past.lastSeen}
	}
	return next
}
