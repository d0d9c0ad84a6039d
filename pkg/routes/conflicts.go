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
	route pair
	// portID is the port that has the next hop, or "" if the credentials cannot see it.
	portID string
	// removed is true during conflictGrace.
	removed bool
}

// describe returns the cause and the fix.
func (c conflict) describe(routerID string) string {
	target := fmt.Sprintf("%s (port %s), which is not a node of this cluster", c.route.hop, c.portID)
	if c.portID == "" {
		target = fmt.Sprintf("%s, whose port is not visible to these credentials", c.route.hop)
	}
	if c.removed {
		return fmt.Sprintf("router %s had a route for %s to %s that was just removed; the node gets its route within a minute unless the other route is restored",
			routerID, c.route.prefix, target)
	}
	return fmt.Sprintf("router %s already routes %s to %s, and the two routes would conflict; use a cluster CIDR that no other cluster on "+
		"the router uses, or, if that route is no longer needed, remove it: openstack router remove route --route destination=%s,gateway=%s %s",
		routerID, c.route.prefix, target, c.route.prefix, c.route.hop, routerID)
}

// withholdConflicting turns each missing route that conflicts with a route of others into a Problem. A route that exists
// is never withdrawn. It reads nothing but its arguments.
func (d *Desired) withholdConflicting(actual *Actual) {
	if actual.PairsOnly {
		return
	}
	present := pairsOf(actual.Router)
	d.foreignRoutes = map[pair]bool{}
	foreign := d.routesOfOthers(present, actual)
	recorded := map[netip.Prefix]bool{}
	for p := range actual.Written {
		recorded[p.prefix] = true
	}
	d.Wants = slices.DeleteFunc(d.Wants, func(w DesiredRoute) bool {
		if present[w.pair()] {
			return false
		}
		competing := foreign.Competing(w.Prefix, d.ClusterCIDRs)
		if recorded[w.Prefix] || d.hadRoute[w.Node] {
			competing = foreign.To(w.Prefix) // restoring the route changes nothing for wider and narrower ones
		}
		return d.addConflicts(w, competing, present, actual)
	})
	d.sortByNode()
}

// routesOfOthers returns the routes that this cluster has not written and that lead to none of its nodes, with those of
// earlier conflicts. It notes the ones for a node's pod CIDR in foreignRoutes.
func (d *Desired) routesOfOthers(present map[pair]bool, actual *Actual) *neutron.RouteTable {
	all := maps.Clone(present)
	for p := range actual.earlier {
		all[p] = true
	}
	maps.DeleteFunc(all, func(p pair, _ bool) bool { return actual.Written[p] || d.Addresses[p.hop] != "" })
	var routes []neutron.Route
	for _, p := range slices.SortedFunc(maps.Keys(all), pair.compare) {
		routes = append(routes, neutron.Route(p.route()))
		if node := d.PodCIDRs[p.prefix]; node != "" && !d.early[node] && !d.Unroutable[p.prefix] {
			d.foreignRoutes[p] = present[p]
		}
	}
	return neutron.NewRouteTable(routes)
}

// addConflicts adds the competing routes that are in use, and reports whether there is any.
func (d *Desired) addConflicts(w DesiredRoute, competing []neutron.TableRoute, present map[pair]bool, actual *Actual) bool {
	first := len(d.conflicts)
	for _, route := range competing {
		p, _ := Route(route.Route).canonical()
		d.foreignRoutes[p] = present[p]
		if portID, used := actual.usedBy(p, present[p]); used {
			d.conflicts = append(d.conflicts, conflict{nodeCIDR{w.Node, w.CIDR}, p, portID, !present[p]})
		}
	}
	if len(d.conflicts) == first {
		return false
	}
	d.Problems = append(d.Problems, newProblem(w.Node, w.CIDR, conflictError(d.conflicts[first].describe(actual.Router.ID))))
	return true
}

// conflictError is the reason of a Problem that a conflict causes.
type conflictError string

func (e conflictError) Error() string { return string(e) }

// usedBy reports whether a route of others may deliver packets, and to which port. A route that did so before also counts
// while its port has lost the address pair, since the route's owner restores that.
func (a *Actual) usedBy(p pair, present bool) (portID string, used bool) {
	ports := a.receivers(p)
	if len(ports) == 0 {
		return "", !a.seesPortsAt(p.hop)
	}
	port := ports[0]
	accepts := !a.filters(port) || port.CarriesPartOf(p.prefix)
	return port.ID, accepts || present && a.earlier[p].portID == port.ID
}

// conflictHistory has the routes that caused conflicts in the last observation.
type conflictHistory map[pair]pastConflict

type pastConflict struct {
	portID string
	seen   time.Time // when the router last had the route
}

// current returns the history without the routes that the router has not had for conflictGrace.
func (h conflictHistory) current(router Router) conflictHistory {
	if len(h) == 0 {
		return nil
	}
	present, current := pairsOf(router), maps.Clone(h)
	maps.DeleteFunc(current, func(p pair, past pastConflict) bool { return !present[p] && time.Since(past.seen) >= conflictGrace })
	return current
}

// next returns the history after an observation.
func (h conflictHistory) next(conflicts []conflict) conflictHistory {
	next := conflictHistory{}
	for _, c := range conflicts {
		past := h[c.route]
		if !c.removed {
			past.seen = time.Now()
		}
		next[c.route] = pastConflict{c.portID, past.seen}
	}
	return next
}
