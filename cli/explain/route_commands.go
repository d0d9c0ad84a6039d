package explain

import (
	"context"

	"underlay/internal/advice"
	"underlay/internal/neutron"
	"underlay/internal/text"
)

// RouteCommands builds the openstack commands that change a router's routes. The zero value is for a cloud with the
// extension extraroute-atomic.
type RouteCommands struct{ wholeList bool }

// routeCommands returns the commands that the cloud accepts, or the zero value if its extensions cannot be read.
func (s *checker) routeCommands(ctx context.Context) RouteCommands {
	features := s.snapshot.Features(ctx)
	return RouteCommands{wholeList: features.Err == nil && !features.Value.AtomicRoutes}
}

// Add returns the command that adds a route, and keeps the others.
func (c RouteCommands) Add(routerID string, route neutron.Route) text.Command {
	if c.wholeList {
		return text.Commandf("openstack router set --route %s %s", routeArgument(route), routerID)
	}
	return text.Commandf("openstack router add route --route %s %s", routeArgument(route), routerID)
}

// Remove returns the repair that removes a route.
func (c RouteCommands) Remove(routerID string, route neutron.Route) advice.Repair {
	cost := "the router no longer sends any traffic for " + route.Destination + " to " + route.NextHop
	words := "remove the route for " + route.Destination + " through " + route.NextHop + " from router " + routerID
	if c.wholeList {
		return advice.NewRepair(words, text.Commandf("openstack router unset --route %s %s", routeArgument(route), routerID), cost, manualStaleRoute)
	}
	return advice.NewRepair(words, text.Commandf("openstack router remove route --route %s %s", routeArgument(route), routerID), cost, manualStaleRoute)
}

func routeArgument(route neutron.Route) text.Command {
	return text.Commandf("destination=%s,gateway=%s", route.Destination, route.NextHop)
}
