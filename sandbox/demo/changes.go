package demo

import (
	"cmp"
	"slices"
	"strings"

	sandbox "underlay/sandbox/cluster"
)

// change is one thing that happened between two observations.
type change struct {
	node string
	// gone: something went away, rather than came.
	gone         bool
	what, detail string
}

// nodeFact is something that a node has or has not; came and went say it in the
// past tense.
type nodeFact struct {
	addedText, removedText string
	// value is "" while it is not so.
	value func(sandbox.Observation, sandbox.Node) string
}

// nodeFacts in the order in which they come about.
var nodeFacts = []nodeFact{
	{"server booted", "server deleted", func(_ sandbox.Observation, n sandbox.Node) string {
		return valueIf(n.Booted, strings.Join(n.ServerAddresses, " "))
	}},
	{"registered", "Node removed", func(_ sandbox.Observation, n sandbox.Node) string {
		return valueIf(n.Registered, "with the uninitialized taint")
	}},
	{"initialized", "not initialized", func(_ sandbox.Observation, n sandbox.Node) string {
		return valueIf(n.Initialized && n.ProviderID != "", n.ProviderID)
	}},
	{"pod CIDR", "no pod CIDR", func(_ sandbox.Observation, n sandbox.Node) string {
		return strings.Join(n.PodCIDRs, " ")
	}},
	{"address pair", "address pair removed", func(_ sandbox.Observation, n sandbox.Node) string {
		return strings.Join(n.Pairs, " ")
	}},
	{"route", "route removed", routesOf},
	{"network available", "network unavailable", func(_ sandbox.Observation, n sandbox.Node) string {
		return valueIf(n.NetworkAvailable, "pods can be scheduled")
	}},
	{"ready", "not ready", func(_ sandbox.Observation, n sandbox.Node) string {
		return valueIf(n.Ready, "the kubelet reports Ready")
	}},
}

func valueIf(so bool, detail string) string {
	switch {
	case !so:
		return ""
	case detail == "":
		return "yes"
	}
	return detail
}

// routesOf returns the routes to the node's addresses.
func routesOf(o sandbox.Observation, n sandbox.Node) string {
	var texts []string
	for _, route := range o.Routes {
		if route.Ours && slices.Contains(slices.Concat(n.ServerAddresses, n.InternalIPs), route.NextHop) {
			texts = append(texts, route.Destination+" via "+route.NextHop)
		}
	}
	return strings.Join(texts, ", ")
}

// changes are what happened to the nodes from one observation to the next.
func changes(before, after sandbox.Observation) []change {
	var all []change
	old := map[string]sandbox.Node{}
	for _, node := range before.Nodes {
		old[node.ServerID] = node
	}
	for _, node := range after.Nodes {
		all = append(all, nodeChanges(before, after, old[node.ServerID], node)...)
		delete(old, node.ServerID)
	}
	for _, node := range before.Nodes { // in the order of joining
		if _, vanished := old[node.ServerID]; vanished {
			all = append(all, nodeChanges(before, after, node, sandbox.Node{Name: node.Name})...)
		}
	}
	return append(all, strayRoutes(before, after)...)
}

func nodeChanges(before, after sandbox.Observation, was, is sandbox.Node) []change {
	var all []change
	for i, fact := range nodeFacts {
		old, now := fact.value(before, was), fact.value(after, is)
		switch {
		case old == now:
		case now != "":
			all = append(all, change{node: is.Name, what: fact.addedText, detail: now})
		case i < 2: // the server, the Node
			all = append(all, change{node: is.Name, gone: true, what: fact.removedText})
		case is.Booted && is.Registered: // else it went with the server or the Node
			all = append(all, change{node: is.Name, gone: true, what: fact.removedText, detail: old})
		}
	}
	return all
}

// strayRoutes returns the removed routes of nodes that no longer exist.
func strayRoutes(before, after sandbox.Observation) []change {
	var all []change
	for _, route := range before.Routes {
		left := slices.ContainsFunc(after.Routes, func(r sandbox.Route) bool {
			return r.Destination == route.Destination && r.NextHop == route.NextHop
		})
		alive := slices.ContainsFunc(after.Nodes, func(n sandbox.Node) bool {
			return n.Booted && n.Registered && slices.Contains(n.ServerAddresses, route.NextHop)
		})
		if !left && !alive {
			all = append(all, change{node: route.Node, gone: true, what: "route removed", detail: route.Destination + " via " + route.NextHop})
		}
	}
	return all
}

// row is one line of the router's table; mark is ' ', '+' or '-' against before.
type row struct {
	mark                       rune
	destination, nexthop, node string
}

// tableOf is the router's table after, and what has gone from it since before.
func tableOf(before, after sandbox.Observation) []row {
	marks := map[sandbox.Route]rune{}
	for _, route := range before.Routes {
		marks[route] = '-'
	}
	for _, route := range after.Routes {
		if marks[route] == 0 {
			marks[route] = '+'
		} else {
			marks[route] = ' '
		}
	}
	var table []row
	for route, mark := range marks {
		table = append(table, row{mark, route.Destination, route.NextHop, route.Node})
	}
	slices.SortFunc(table, func(a, b row) int {
		return cmp.Or(sandbox.ComparePrefixes(a.destination, b.destination), cmp.Compare(a.nexthop, b.nexthop))
	})
	return table
}

func sameRoutes(before, after sandbox.Observation) bool {
	return !slices.ContainsFunc(tableOf(before, after), func(r row) bool { return r.mark != ' ' })
}
