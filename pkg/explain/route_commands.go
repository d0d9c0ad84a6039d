package explain

import (
	"context"

	"underlay/internal/neutron"
	"underlay/internal/text"
	"underlay/pkg/routes"
)

// RouteCommands builds the openstack commands that change a router's routes. The zero value is for a cloud with
// extraroute-atomic.
type RouteCommands struct{ wholeList bool }

// RouteCommandsFor returns those that a cloud accepts, or the zero value if its extensions cannot be read.
//
// Deprecated: Use the commands in the Fix of a [Hop].
func RouteCommandsFor(ctx context.Context, api routes.RouterAPI) RouteCommands {
	return routeCommandsWith(api.Features(ctx))
}

func (s *tracer) routeCommands(ctx context.Context) RouteCommands {
	features := s.read.Features(ctx)
	return routeCommandsWith(features.Value, features.Err)
}

func routeCommandsWith(features routes.Features, err error) RouteCommands {
	return RouteCommands{wholeList: err == nil && !features.AtomicRoutes}
}

// Add returns the command that adds a route, and keeps the others.
func (c RouteCommands) Add(routerID string, route neutron.Route) text.Command {
	if c.wholeList {
		return changeRoute("set", routerID, route)
	}
	return changeRoute("add route", routerID, route)
}

// Remove returns the command that removes a route.
func (c RouteCommands) Remove(routerID string, route neutron.Route) text.Command {
	if c.wholeList {
		return changeRoute("unset", routerID, route)
	}
	return changeRoute("remove route", routerID, route)
}

func changeRoute(verb text.Command, routerID string, route neutron.Route) text.Command {
	return text.Commandf("openstack router %s --route destination=%s,gateway=%s %s", verb, route.Destination, route.NextHop, routerID)
}
