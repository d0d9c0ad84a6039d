package cleanup

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/cloud"
	"underlay/internal/step"
	"underlay/internal/text"
	"underlay/internal/tool/report"
	"underlay/pkg/loadbalancer/leftovers"
	"underlay/pkg/openstack"
	"underlay/pkg/openstack/storage"
	"underlay/pkg/routes"
)

// addRoutes adds the routes and address pairs inside --cluster-cidr, but for those of strangers' servers. --router settles
// a doubt about a server. It overrules neither what shows another cluster on the router, nor a read that could have.
func (o *job) addRoutes(ctx context.Context, client *openstack.Client, store *storage.Client, project leftovers.Project, owners leftovers.Owners, work *removal) error {
	if len(o.CIDRs) == 0 {
		return nil
	}
	found, err := findRouteLeftovers(ctx, client, o.routerID(), o.CIDRs, project.Servers)
	if err != nil {
		return err
	}
	const what = "routes and address pairs"
	found, others := spareRoutes(found, func(server string) bool { return project.Servers[server] != "" && owners.Others.Has(server) })
	if others.Len() > 0 {
		why := "a cluster that stays uses them on " + project.DescribeServers(others)
		work.retained = append(work.retained, retained{what, why + ". Not even --router removes them", exitRemaining})
	}
	// A router serves a pod CIDR to one cluster. So a server of the cluster vouches for the control plane beside it, and
	// one of another cluster for a server that is joining.
	contested := owners.Unread != nil || others.Len() > 0
	vouched := found.Router.ID != "" && leadsTo(found, owners.Own.Has)
	inDoubt := contested || o.Router == "" && !vouched
	if inDoubt && o.configuredRouter != "" && isUsed(found, project.Servers) {
		check := successorCheck{client: client, store: store, project: project, selector: o.selector(), found: found}
		inDoubt = check.run(ctx, work) || contested
	}
	if inDoubt {
		var doubtful sets.Set[string]
		found, doubtful = spareRoutes(found, func(server string) bool { return project.Servers[server] != "" && owners.Foreign(server) })
		if doubtful.Len() > 0 {
			why := "another cluster may use them on " + project.DescribeServers(doubtful)
			work.retained = append(work.retained, retained{what, why + ". " + o.adviseOnRoutes(owners.Unread, contested), exitRemaining})
		}
	}
	work.phases = append(work.phases, routeChains(client, found, project.Servers))
	return nil
}

// adviseOnRoutes says how the routes of servers go that may be a stranger's.
func (o *job) adviseOnRoutes(unread error, contested bool) string {
	switch {
	case unread != nil:
		return "That could not be checked: " + unread.Error()
	case contested || o.routerID() == "":
		return "If not, delete those servers"
	}
	return "If not, delete those servers first, or add --router " + o.routerID()
}

// routeChains returns the tasks for routes and address pairs, each with the server it led to.
func routeChains(client *openstack.Client, leftoverRoutes routes.Leftovers, names map[string]string) []chain {
	var all []chain
	for _, s := range leftoverRoutes.Steps() {
		c := &task{text: s.String(), do: func(ctx context.Context) error { return routes.Clear(ctx, client, client, s) }}
		switch s := s.(type) {
		case routes.RemoveRoutes:
			c.text = fmt.Sprintf("remove %s from router %s", step.Count(len(s.Routes), "route"), routerLabel(leftoverRoutes.Router))
			for _, r := range leftoverRoutes.Routes {
				c.details = append(c.details, fmt.Sprintf("%s via %s, %s", r.Destination, r.NextHop, deviceLabel(r.DeviceID, names)))
			}
		case routes.SetPairs:
			at := slices.IndexFunc(leftoverRoutes.Pairs, func(p routes.LeftoverPairs) bool { return p.PortID == s.PortID })
			c.text = fmt.Sprintf("remove %s from port %s of %s", strings.Join(s.Remove, ", "), s.PortID, deviceLabel(leftoverRoutes.Pairs[at].DeviceID, names))
		}
		all = append(all, chain{c})
	}
	return all
}

func routerLabel(r routes.Router) string {
	if r.Name == "" {
		return r.ID
	}
	return fmt.Sprintf("%s (%s)", text.Fit(r.Name, text.MaxValue), r.ID)
}

// findRouteLeftovers searches the given router or, without one, the only router of the project with
// routes or address pairs in the ranges. If existing servers use those, they may belong to another
// cluster, and the router must be given.
func findRouteLeftovers(ctx context.Context, client *openstack.Client, routerID string, ranges []netip.Prefix, servers map[string]string) (routes.Leftovers, error) {
	ports, err := client.Ports(ctx, time.Minute)
	if err != nil {
		return routes.Leftovers{}, fmt.Errorf("list ports: %w", err)
	}
	candidates, err := findRouters(ctx, client, routerID)
	if err != nil {
		return routes.Leftovers{}, err
	}
	if len(candidates) == 0 {
		if ports, err = portsWithoutRouter(ctx, client, ports); err != nil {
			return routes.Leftovers{}, err
		}
		return routes.FindLeftovers(routes.Router{}, nil, ports, ranges), nil
	}
	if routerID == "" {
		if candidates, err = ownRouters(ctx, client, candidates); err != nil {
			return routes.Leftovers{}, err
		}
	}
	found, err := findRouteLeftoversOn(ctx, client, candidates, ports, ranges)
	if err != nil || len(found) == 0 {
		return routes.Leftovers{}, err
	}
	if certain := routerID != "" || len(found) == 1 && !isUsed(found[0], servers); !certain {
		return routes.Leftovers{}, errWhichRouter(found, servers)
	}
	return found[0], nil
}

// ownRouters removes routers of other projects on a shared network: the owner of their next hops is
// not visible here.
func ownRouters(ctx context.Context, client *openstack.Client, all []routes.Router) ([]routes.Router, error) {
	project, err := client.Project(ctx)
	if err != nil {
		return nil, fmt.Errorf("determine the current project: %w", err)
	}
	return slices.DeleteFunc(all, func(r routes.Router) bool {
		return project != "" && r.ProjectID != "" && r.ProjectID != project
	}), nil
}

// findRouteLeftoversOn returns the leftovers on those routers that have any.
func findRouteLeftoversOn(ctx context.Context, client *openstack.Client, routers []routes.Router, ports []routes.Port, ranges []netip.Prefix) ([]routes.Leftovers, error) {
	var found []routes.Leftovers
	for _, router := range routers {
		interfaces, err := client.Interfaces(ctx, router.ID)
		if err != nil {
			return nil, fmt.Errorf("read the subnets of router %s: %w", router.ID, err)
		}
		if leftoverRoutes := routes.FindLeftovers(router, interfaces, ports, ranges); len(leftoverRoutes.Steps()) > 0 {
			found = append(found, leftoverRoutes)
		}
	}
	return found, nil
}

// isUsed reports whether an existing server uses one of the routes or address pairs.
func isUsed(r routes.Leftovers, servers map[string]string) bool {
	return leadsTo(r, func(id string) bool { return servers[id] != "" })
}

// leadsTo reports whether one of the routes or address pairs is that of a matching server.
func leadsTo(r routes.Leftovers, matches func(server string) bool) bool {
	return slices.ContainsFunc(r.Routes, func(x routes.LeftoverRoute) bool { return matches(x.DeviceID) }) ||
		slices.ContainsFunc(r.Pairs, func(x routes.LeftoverPairs) bool { return matches(x.DeviceID) })
}

// errWhichRouter returns the error for several candidates: two clusters of a project may have the
// same pod CIDR.
func errWhichRouter(found []routes.Leftovers, servers map[string]string) error {
	var texts []string
	for _, r := range found {
		text := fmt.Sprintf("  %s: %s, %s with address pairs on its subnets", routerLabel(r.Router), step.Count(len(r.Routes), "route"), step.Count(len(r.Pairs), "port"))
		if isUsed(r, servers) {
			text += "; used by existing servers"
		}
		texts = append(texts, text)
	}
	return &report.ExitError{Code: exitRemaining, Err: errors.New("entries inside --cluster-cidr may belong to another cluster; select this cluster's router with --router:\n" +
		strings.Join(texts, "\n"))}
}

// portsWithoutRouter removes the ports on subnets with a router: the router of the cluster is gone,
// and another one may serve another cluster.
func portsWithoutRouter(ctx context.Context, client *openstack.Client, ports []routes.Port) ([]routes.Port, error) {
	ids, err := routersNear(ctx, client, ports)
	if err != nil {
		return nil, err
	}
	routed := map[string]bool{}
	for _, id := range ids {
		interfaces, err := client.Interfaces(ctx, id)
		if err != nil {
			return nil, fmt.Errorf("read the subnets of router %s: %w", id, err)
		}
		for _, i := range interfaces {
			routed[i.SubnetID] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(ports), func(p routes.Port) bool {
		return slices.ContainsFunc(p.FixedIPs, func(ip routes.FixedIP) bool { return routed[ip.SubnetID] })
	}), nil
}

// findRouters returns the router with that ID, or all routers on subnets on which the project has a
// port. A router that does not exist is left out.
func findRouters(ctx context.Context, client *openstack.Client, id string) ([]routes.Router, error) {
	ids := []string{id}
	if id == "" {
		ports, err := client.Ports(ctx, time.Minute)
		if err != nil {
			return nil, fmt.Errorf("list ports: %w", err)
		}
		if ids, err = routersNear(ctx, client, ports); err != nil {
			return nil, err
		}
	}
	var all []routes.Router
	for _, id := range ids {
		router, err := client.Router(ctx, id)
		switch {
		case errors.Is(err, cloud.ErrNotFound):
			continue
		case err != nil:
			return nil, fmt.Errorf("read router %s: %w", id, err)
		}
		all = append(all, router)
	}
	return all, nil
}

// spareRoutes takes out the routes and address pairs of foreign servers, and returns those servers too.
func spareRoutes(found routes.Leftovers, foreign func(server string) bool) (routes.Leftovers, sets.Set[string]) {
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

// routersNear returns the routers on the subnets of the project's ports. An administrator also sees
// routers of other projects.
func routersNear(ctx context.Context, client *openstack.Client, ports []routes.Port) ([]string, error) {
	var subnets []string
	for _, port := range ports {
		for _, ip := range port.FixedIPs {
			subnets = append(subnets, ip.SubnetID)
		}
	}
	slices.Sort(subnets)
	ids, err := client.RoutersOn(ctx, slices.Compact(subnets))
	if err != nil {
		return nil, fmt.Errorf("find the routers of the project: %w", err)
	}
	return ids, nil
}
