package routes

import (
	"fmt"
	"strings"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/step"
)

// RemoveRoutes removes routes from the router. Each route must be spelled exactly as Neutron has it.
type RemoveRoutes struct {
	RouterID string
	Routes   []neutron.Route
}

// AddRoutes puts routes on the router.
type AddRoutes struct {
	RouterID string
	Routes   []neutron.Route
}

// ReplaceRoutes replaces all routes of the router, for clouds that cannot add and remove single routes. It succeeds only
// if the router is still at Revision.
type ReplaceRoutes struct {
	RouterID string
	Revision int
	Routes   []neutron.Route
	// Added and Removed are the numbers of routes that the router gains and loses by this step.
	Added, Removed int
}

// SetPairs adds and removes allowed address pairs of one port.
type SetPairs struct {
	PortID string
	// Node is the node that owns the port, or "" if no current node does.
	Node        string
	Add, Remove []string // CIDRs
}

func (s RemoveRoutes) String() string {
	return fmt.Sprintf("remove %s from router %s: %s", step.Count(len(s.Routes), "route"), s.RouterID, routeList(s.Routes))
}

func (s AddRoutes) String() string {
	return fmt.Sprintf("add %s to router %s: %s", step.Count(len(s.Routes), "route"), s.RouterID, routeList(s.Routes))
}

func (s ReplaceRoutes) String() string {
	return fmt.Sprintf("replace the routes of router %s at revision %d: %d added, %d removed, %d in all",
		s.RouterID, s.Revision, s.Added, s.Removed, len(s.Routes))
}

func (s SetPairs) String() string {
	add, remove := strings.Join(s.Add, ", "), strings.Join(s.Remove, ", ")
	port := "port " + s.PortID
	if s.Node != "" {
		port += " of node " + s.Node
	}
	switch {
	case add == "":
		return "remove " + remove + " from " + port
	case remove == "":
		return "allow " + add + " on " + port
	default:
		return "remove " + remove + " and allow " + add + " on " + port
	}
}

// routeList formats routes for messages; a long list is truncated.
func routeList(routes []neutron.Route) string {
	return strings.Join(lists.Abridged(lists.Map(routes, func(r neutron.Route) string { return r.Destination + " via " + r.NextHop }), 10), ", ")
}
