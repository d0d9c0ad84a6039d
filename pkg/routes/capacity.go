package routes

import (
	"cmp"
	"slices"

	v1 "k8s.io/api/core/v1"
)

// This file decides which nodes get a route when the router is at its limit. A node can run pods only when it has all its
// routes, so the remaining capacity is assigned to whole nodes rather than to single routes.

// routePriority orders the nodes that lack routes. Nodes with a lower value get their routes first.
type routePriority int

const (
	// priorityMayHavePods is for a node whose network was available before, so it may be running pods. Its routes are
	// never removed to make room for another node.
	priorityMayHavePods routePriority = iota
	// priorityCompletable is for a node that will have all its routes if the current batch of router writes succeeds.
	priorityCompletable
	// priorityBlocked is for a node that would still lack a route after the current batch of router writes, because that
	// route cannot be written now.
	priorityBlocked
	// priorityServerDeleted is for a node whose server is deleted. Its routes are the first to be removed when another
	// node needs room on the router.
	priorityServerDeleted
)

// competingNode is a node that competes for the router's limited number of routes. Either it lacks routes, or it holds
// routes that it cannot use.
type competingNode struct {
	node     *v1.Node
	priority routePriority
	// existing are the node's routes on the router, and toAdd are those that the batch adds.
	existing, toAdd []routeKey
}

// competingNodes lists the nodes that compete for the router's limited number of routes. The node that gets its routes
// first is at the front.
type competingNodes []*competingNode

// competingNodes returns the nodes that lack routes on the router and the nodes whose servers are deleted, with the
// highest priority first. present are the router's routes, and add are the routes that are about to be added. The
// result is nil if add is empty or obs is nil.
func (obs *observation) competingNodes(present map[routeKey]bool, add []routeKey) competingNodes {
	if obs == nil || len(add) == 0 {
		return nil
	}
	byNode := map[string]*competingNode{}
	for _, route := range obs.desired.Wants {
		competitor := byNode[route.Node]
		if competitor == nil {
			competitor = &competingNode{node: obs.nodes[route.Node], priority: priorityCompletable}
			byNode[route.Node] = competitor
		}
		switch {
		case present[route.key()]:
			competitor.existing = append(competitor.existing, route.key())
		case slices.Contains(add, route.key()):
			competitor.toAdd = append(competitor.toAdd, route.key())
		}
	}
	var all competingNodes
	for node, routes := range obs.routesOfDeletedServers(present) {
		delete(byNode, node)
		all = append(all, &competingNode{node: obs.nodes[node], priority: priorityServerDeleted, existing: routes})
	}
	for _, competitor := range byNode {
		switch missing := len(competitor.node.Spec.PodCIDRs) - len(competitor.existing); {
		case missing == 0:
			continue
		case obs.wasAvailable[competitor.node.UID]:
			competitor.priority = priorityMayHavePods
		case missing > len(competitor.toAdd):
			competitor.priority = priorityBlocked
		}
		all = append(all, competitor)
	}
	slices.SortFunc(all, func(competitor, b *competingNode) int {
		return cmp.Or(cmp.Compare(competitor.priority, b.priority), cmp.Compare(len(competitor.toAdd), len(b.toAdd)), compareAge(competitor.node, b.node))
	})
	return all
}

// sortRoutesByNodePriority sorts the routes in add by the priority of their nodes, and keeps the routes of each node
// together. If add is then cut off at the router's limit, at most one node gets only some of its routes. Routes that
// belong to none of the competing nodes come last.
func (all competingNodes) sortRoutesByNodePriority(add []routeKey) {
	ahead := map[routeKey]int{}
	for i, competitor := range all {
		for _, key := range competitor.toAdd {
			ahead[key] = len(all) - i
		}
	}
	slices.SortFunc(add, func(key, other routeKey) int {
		return cmp.Or(cmp.Compare(ahead[other], ahead[key]), key.compare(other))
	})
}

// routesToEvict returns the routes to remove from the nodes with the lowest priority, so that the nodes with the
// highest priority can get all their routes. free is the router's free capacity. A route is evicted only if another
// node then gets all its routes, so routes never move back and forth.
func (all competingNodes) routesToEvict(free int) []routeKey {
	var evicted []routeKey
	last := len(all) - 1
	for i := 0; i <= last && all[i].priority < priorityBlocked; i++ {
		var offered []routeKey
		for free+len(offered) < len(all[i].toAdd) {
			if last == i || all[last].priority == priorityMayHavePods {
				return evicted
			}
			offered = append(offered, all[last].existing...)
			last--
		}
		evicted = append(evicted, offered...)
		free += len(offered) - len(all[i].toAdd)
	}
	return evicted
}
