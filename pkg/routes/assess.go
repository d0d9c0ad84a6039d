package routes

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
)

// assessment is the difference between Desired and Actual. ListRoutes and the
// plan both use it, so that they agree.
type assessment struct {
	// states has one entry for each of Desired.Wants, in that order.
	states []routeState
	// leftovers are routes and address pairs of ours that no node wants, sorted.
	leftovers []leftover
	// contested are routes of others that compete with a node's, sorted.
	contested []contestedRoute
	// obsolete are ledger entries with no route or address pair left, sorted.
	obsolete []routeKey
	// unrecorded are routes of ours that the ledger does not have, sorted: another controller wrote them. Once in the
	// ledger they stay known as ours when their node and its instance are deleted.
	unrecorded []routeKey
	// unwritten are wanted routes that neither the router nor the ledger has.
	unwritten map[routeKey]bool
	// kept counts routes for pod CIDRs without a known next hop, except those that others wrote for foreign nodes.
	kept int
	// own counts the routes of ours on the router, wanted or left over.
	own int
}

// routeState records which parts of a DesiredRoute exist.
type routeState struct{ onRouter, allowedOnPort bool }

func (s routeState) healthy() bool { return s.onRouter && s.allowedOnPort }

// leftover is a route of ours that no node wants, or what is left of one.
type leftover struct {
	routeKey
	written []Route  // as spelled on the router; none if only address pairs are left
	ports   []string // the ports that still allow the prefix
}

// contestedRoute is a foreign route for one of our pod CIDRs.
type contestedRoute struct {
	node   string
	route  Route
	portID string // the port that has the next hop and belongs to no node
}

// allowance is an allowed address pair of one port.
type allowance struct {
	portID string
	prefix netip.Prefix
}

func (a allowance) compare(b allowance) int {
	return cmp.Or(a.prefix.Compare(b.prefix), cmp.Compare(a.portID, b.portID))
}

// desiredIndex holds the routes and the address pairs of Desired.Wants as sets.
type desiredIndex struct {
	routes map[routeKey]bool
	pairs  map[allowance]bool
}

// assess compares, in time proportional to routes, nodes and ledger entries.
func assess(desired *Desired, actual *Actual) *assessment {
	a := &assessment{states: make([]routeState, len(desired.Wants)), unwritten: map[routeKey]bool{}}
	index := desiredIndex{
		routes: make(map[routeKey]bool, len(desired.Wants)),
		pairs:  make(map[allowance]bool, len(desired.Wants)),
	}
	for _, route := range desired.Wants {
		index.routes[route.key()] = true
		index.pairs[allowance{route.PortID, route.Prefix}] = true
	}
	present := make(map[routeKey]bool, len(actual.Router.Routes))
	left := map[routeKey]*leftover{}
	for _, r := range actual.Router.Routes {
		key, ok := r.parseKey()
		if !ok {
			continue
		}
		present[key] = true
		if desired.Unroutable[key.prefix] && (!desired.Foreign[desired.PodCIDRs[key.prefix]] || actual.Written[key]) {
			a.kept++
		}
		if index.routes[key] {
			a.countOwn(key, actual)
			continue
		}
		a.classify(key, r, desired, actual, left)
	}
	for i, route := range desired.Wants {
		a.states[i] = routeState{onRouter: actual.PairsOnly || present[route.key()], allowedOnPort: actual.allows(route.PortID, route.Prefix)}
		if !present[route.key()] && !actual.Written[route.key()] {
			a.unwritten[route.key()] = true
		}
	}
	if actual.PairsOnly {
		a.unrecorded = slices.AppendSeq(a.unrecorded, maps.Keys(a.unwritten)) // the ledger entry identifies the pair after the node is gone
	}
	for key := range actual.Written {
		if !index.routes[key] && left[key] == nil && actual.ownerOf(key, desired) == ours {
			left[key] = &leftover{routeKey: key}
		}
	}
	a.addLeftovers(left, index, actual)
	return a
}

// classify adds a route that no node wants to the leftovers or the contested
// routes, or ignores it.
func (a *assessment) classify(key routeKey, r Route, desired *Desired, actual *Actual, left map[routeKey]*leftover) {
	switch actual.ownerOf(key, desired) {
	case ours:
		if left[key] == nil {
			left[key] = &leftover{routeKey: key}
		}
		left[key].written = append(left[key].written, r)
		a.countOwn(key, actual)
	case contested:
		a.contested = append(a.contested, contestedRoute{desired.PodCIDRs[key.prefix], r, actual.receivers(key)[0].ID})
	case others:
	}
}

// countOwn counts a route of ours.
func (a *assessment) countOwn(key routeKey, actual *Actual) {
	a.own++
	if !actual.Written[key] {
		a.unrecorded = append(a.unrecorded, key)
	}
}

// addLeftovers finds the address pairs that leftovers have on ports which still exist, and separates leftovers from
// entries that need no more cleanup.
func (a *assessment) addLeftovers(left map[routeKey]*leftover, index desiredIndex, actual *Actual) {
	for key, l := range left {
		for _, port := range actual.holders(key) {
			if actual.enforcesPairs(port) && !index.pairs[allowance{port.ID, key.prefix}] && hasPair(port.AddressPairs, key.prefix) {
				l.ports = append(l.ports, port.ID)
			}
		}
		slices.Sort(l.ports)
		if len(l.written) == 0 && len(l.ports) == 0 {
			a.obsolete = append(a.obsolete, key)
			continue
		}
		a.leftovers = append(a.leftovers, *l)
	}
	slices.SortFunc(a.leftovers, func(x, y leftover) int { return x.compare(y.routeKey) })
	slices.SortFunc(a.obsolete, routeKey.compare)
	a.unrecorded = sortedUnique(a.unrecorded, routeKey.compare)
	slices.SortFunc(a.contested, func(x, y contestedRoute) int {
		return cmp.Or(cmp.Compare(x.node, y.node), compareRoutes(x.route, y.route))
	})
}
