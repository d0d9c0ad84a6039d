package routes

import (
	"cmp"
	"slices"

	v1 "k8s.io/api/core/v1"
)

// A node takes pods only when it has all its routes, so the room on a router is given out node by node.

// urgency orders the nodes that lack routes.
type urgency int

const (
	// mayHavePods: the node was open before. It never gives up a route.
	mayHavePods urgency = iota
	// opensWithRoom: only the routes of the batch are missing.
	opensWithRoom
	// staysClosed: another route of the node cannot be written now.
	staysClosed
	// hasNoServer: the node's server is deleted, so it gives up its routes first.
	hasNoServer
)

// applicant is a node that lacks routes, or has routes that it cannot use.
type applicant struct {
	node    *v1.Node
	urgency urgency
	// has are its routes on the router, needs those that the batch adds.
	has, needs []routeKey
}

// applicants are sorted: the first gets room first.
type applicants []*applicant

// applicants returns the nodes that lack routes on the router, for a batch that adds some. v may be nil.
func (obs *observation) applicants(present map[routeKey]bool, add []routeKey) applicants {
	if obs == nil || len(add) == 0 {
		return nil
	}
	byNode := map[string]*applicant{}
	for _, route := range obs.desired.Wants {
		a := byNode[route.Node]
		if a == nil {
			a = &applicant{node: obs.nodes[route.Node], urgency: opensWithRoom}
			byNode[route.Node] = a
		}
		switch {
		case present[route.key()]:
			a.has = append(a.has, route.key())
		case slices.Contains(add, route.key()):
			a.needs = append(a.needs, route.key())
		}
	}
	var all applicants
	for node, routes := range obs.routesOfDeletedServers(present) {
		delete(byNode, node)
		all = append(all, &applicant{node: obs.nodes[node], urgency: hasNoServer, has: routes})
	}
	for _, a := range byNode {
		switch missing := len(a.node.Spec.PodCIDRs) - len(a.has); {
		case missing == 0:
			continue
		case obs.wasOpen[a.node.UID]:
			a.urgency = mayHavePods
		case missing > len(a.needs):
			a.urgency = staysClosed
		}
		all = append(all, a)
	}
	slices.SortFunc(all, func(a, b *applicant) int {
		return cmp.Or(cmp.Compare(a.urgency, b.urgency), cmp.Compare(len(a.needs), len(b.needs)), compareAge(a.node, b.node))
	})
	return all
}

// sort orders routes like their nodes, so that a limit cuts through one node at most. Routes of no applicant come last.
func (all applicants) sort(add []routeKey) {
	ahead := map[routeKey]int{}
	for i, a := range all {
		for _, key := range a.needs {
			ahead[key] = len(all) - i
		}
	}
	slices.SortFunc(add, func(key, other routeKey) int {
		return cmp.Or(cmp.Compare(ahead[other], ahead[key]), key.compare(other))
	})
}

// displaced returns the routes that the last applicants give up so that the first become whole. A route is taken only
// if that completes a node, so routes never move back and forth.
func (all applicants) displaced(room int) []routeKey {
	var taken []routeKey
	last := len(all) - 1
	for i := 0; i <= last && all[i].urgency < staysClosed; i++ {
		var offered []routeKey
		for room+len(offered) < len(all[i].needs) {
			if last == i || all[last].urgency == mayHavePods {
				return taken
			}
			offered = append(offered, all[last].has...)
			last--
		}
		taken = append(taken, offered...)
		room += len(offered) - len(all[i].needs)
	}
	return taken
}
