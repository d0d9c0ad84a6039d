package routes

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	"underlay/internal/neutron"
)

// assessment is the difference between the desired and the actual state. ListRoutes and the function plan both use it,
// so that a preview shows the changes that the controller would make.
type assessment struct {
	// states says for each desired route whether the route and its address pair exist. It has the order of Desired.Wants.
	states []routeState
	// leftovers are the routes and address pairs of this cluster that no node needs, sorted.
	leftovers []leftover
	// contested are the foreign routes whose destination is a node's pod CIDR, sorted.
	contested []contestedRoute
	// obsolete are the ledger entries whose route and address pair are both gone. They are sorted.
	obsolete []routeKey
	// unrecorded are the routes of this cluster that the ledger lacks because another controller wrote them. They are
	// sorted. They must be added to the ledger, so that their owner is still known after their node and its server are
	// deleted.
	unrecorded []routeKey
	// unwritten are the desired routes that neither the router nor the ledger has.
	unwritten map[routeKey]bool
	// keptUnroutableRoutes counts the routes on the router whose destination is in Desired.Unroutable. The route of a
	// foreign node counts only if it is in the ledger.
	keptUnroutableRoutes int
	// ownRoutes counts this cluster's routes on the router, both desired and leftover ones.
	ownRoutes int
}

// routeState records which parts of a DesiredRoute exist.
type routeState struct{ onRouter, allowedOnPort bool }

func (s routeState) healthy() bool { return s.onRouter && s.allowedOnPort }

// leftover is a route of this cluster that no node needs, with the address pairs for its destination. The route may
// already be removed, so that only the address pairs are left.
type leftover struct {
	routeKey
	// routes has the route as Neutron spells it. It is empty if only address pairs are left.
	routes []neutron.Route
	ports  []string // the ports that still allow the prefix
}

// contestedRoute is a foreign route whose destination is the pod CIDR of a node of this cluster.
type contestedRoute struct {
	node  string
	route neutron.Route
	// portID is the port that has the route's next hop. That port belongs to no node.
	portID string
}

// portPrefix identifies an allowed address pair by its port and its prefix.
type portPrefix struct {
	portID string
	prefix netip.Prefix
}

func (p portPrefix) compare(other portPrefix) int {
	return cmp.Or(p.prefix.Compare(other.prefix), cmp.Compare(p.portID, other.portID))
}

// desiredIndex holds the routes and the address pairs of Desired.Wants as sets.
type desiredIndex struct {
	routes map[routeKey]bool
	pairs  map[portPrefix]bool
}

// assess compares the desired with the actual state. Its time is proportional to the number of routes, nodes and ledger
// entries.
func assess(desired *Desired, actual *Actual) *assessment {
	a := &assessment{states: make([]routeState, len(desired.Wants)), unwritten: map[routeKey]bool{}}
	index := desiredIndex{
		routes: make(map[routeKey]bool, len(desired.Wants)),
		pairs:  make(map[portPrefix]bool, len(desired.Wants)),
	}
	for _, route := range desired.Wants {
		index.routes[route.key()] = true
		index.pairs[portPrefix{route.PortID, route.Prefix}] = true
	}
	present := make(map[routeKey]bool, len(actual.Router.Routes))
	leftovers := map[routeKey]*leftover{}
	for _, r := range actual.Router.Routes {
		key, ok := parseKey(r)
		if !ok {
			continue
		}
		present[key] = true
		if desired.Unroutable[key.prefix] && (!desired.Foreign[desired.PodCIDRs[key.prefix]] || actual.Written[key]) {
			a.keptUnroutableRoutes++
		}
		if index.routes[key] {
			a.countOwnRoute(key, actual)
			continue
		}
		a.classifyUndesiredRoute(key, r, desired, actual, leftovers)
	}
	for i, route := range desired.Wants {
		a.states[i] = routeState{onRouter: actual.PairsOnly || present[route.key()], allowedOnPort: actual.allows(route.PortID, route.Prefix)}
		if !present[route.key()] && !actual.Written[route.key()] {
			a.unwritten[route.key()] = true
		}
	}
	if actual.PairsOnly {
		// Record the routes although none is written, because the ledger entry identifies the address pair after the node
		// is deleted.
		a.unrecorded = slices.AppendSeq(a.unrecorded, maps.Keys(a.unwritten))
	}
	for key := range actual.Written {
		if !index.routes[key] && leftovers[key] == nil && actual.ownerOf(key, desired) == ownedByCluster {
			leftovers[key] = &leftover{routeKey: key}
		}
	}
	a.addLeftovers(leftovers, index, actual)
	return a
}

// classifyUndesiredRoute handles a route on the router that is not desired. Depending on its owner, the route becomes a
// leftover, becomes a contested route, or is ignored.
func (a *assessment) classifyUndesiredRoute(key routeKey, r neutron.Route, desired *Desired, actual *Actual, leftovers map[routeKey]*leftover) {
	switch actual.ownerOf(key, desired) {
	case ownedByCluster:
		if leftovers[key] == nil {
			leftovers[key] = &leftover{routeKey: key}
		}
		leftovers[key].routes = append(leftovers[key].routes, r)
		a.countOwnRoute(key, actual)
	case contested:
		a.contested = append(a.contested, contestedRoute{desired.PodCIDRs[key.prefix], r, actual.nextHopPorts(key)[0].ID})
	case ownedByOthers:
	}
}

// countOwnRoute counts a route of this cluster, and notes it in a.unrecorded if the ledger has no entry for it.
func (a *assessment) countOwnRoute(key routeKey, actual *Actual) {
	a.ownRoutes++
	if !actual.Written[key] {
		a.unrecorded = append(a.unrecorded, key)
	}
}

// addLeftovers adds the routes that no node needs to the assessment, each with the ports that still have its address
// pair. If the route and its pairs are all gone, the ledger entry is marked as obsolete instead. Finally the function
// sorts the assessment's lists.
func (a *assessment) addLeftovers(leftovers map[routeKey]*leftover, index desiredIndex, actual *Actual) {
	for key, l := range leftovers {
		for _, port := range actual.listedNextHopPorts(key) {
			if actual.enforcesPairs(port) && !index.pairs[portPrefix{port.ID, key.prefix}] && hasPair(port.AddressPairs, key.prefix) {
				l.ports = append(l.ports, port.ID)
			}
		}
		slices.Sort(l.ports)
		if len(l.routes) == 0 && len(l.ports) == 0 {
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
