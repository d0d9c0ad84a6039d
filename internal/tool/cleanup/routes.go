package cleanup

import (
	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/pkg/routes"
)

// SpareRoutes takes out the routes and address pairs of foreign servers, and returns those servers too.
func SpareRoutes(found routes.Leftovers, foreign func(server string) bool) (routes.Leftovers, sets.Set[string]) {
	rest, spared := routes.Leftovers{Router: found.Router}, sets.New[string]()
	for _, route := range found.Routes {
		if foreign(route.DeviceID) {
			spared.Insert(route.DeviceID)
		} else {
			rest.Routes = append(rest.Routes, route)
		}
	}
	for _, pairs := range found.Pairs {
		if foreign(pairs.DeviceID) {
			spared.Insert(pairs.DeviceID)
		} else {
			rest.Pairs = append(rest.Pairs, pairs)
		}
	}
	return rest, spared
}
