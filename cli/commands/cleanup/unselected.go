package cleanup

import (
	"slices"

	"underlay/cli/leftovers"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/step"
	"underlay/internal/text"
	"underlay/pkg/routes"
)

// reportUnselectedRoutes reports the routes that --cluster-cidr does not select on the routers with the cluster's tag.
// They do not affect the exit code, because scripts omit the flag on purpose to remove everything except routes.
func (o *job) reportUnselectedRoutes(l *ClusterList, work *cleanupPlan) {
	for _, r := range l.routers[o.ClusterID] {
		kept := retained{What: "routes on router " + routerLabel(r.Router), Why: "the router has this cluster's tag. "}
		selected := o.selectedRoutes(r.Router)
		isUnselected := func(route routes.LeftoverRoute) bool { return !slices.Contains(selected, route.Route) }
		r.stale, r.unexplained = lists.Filter(r.stale, isUnselected), lists.Filter(r.unexplained, isUnselected)
		switch {
		case len(r.stale) > 0 && l.hasNoServers(leftovers.Cluster{UID: o.ClusterID}):
			kept.What = step.Count(len(r.stale), "route") + " on router " + routerLabel(r.Router)
			kept.Why += "Routes block the deletion of the network. If these are the cluster's pod CIDRs, run"
			kept.Command = o.commandFor(l, leftovers.Selector{UID: o.ClusterID}, []taggedRouter{r})
			if doubtful := len(r.unexplained) - len(r.stale); doubtful > 0 {
				work.retained = append(work.retained, retainUnexplained(r.Router, doubtful))
			}
		case len(r.unexplained) > 0 && len(o.CIDRs) > 0:
			kept = retainUnexplained(r.Router, len(r.unexplained))
		case len(selected) == 0:
			kept.Why += "To remove the cluster's routes, pass its pod CIDR with --cluster-cidr"
		default:
			continue
		}
		work.retained = append(work.retained, kept)
	}
}

// retainUnexplained returns the report entry for count routes for which no cleanup command can be suggested.
func retainUnexplained(router neutron.Router, count int) retained {
	return retained{
		What:    step.Count(count, "other route") + " on router " + routerLabel(router),
		Why:     "no server forwards the traffic. If it was for the cluster's pods, pass their CIDR with --cluster-cidr. To see the routes, run",
		Command: text.Commandf("openstack router show %s", router.ID),
	}
}

// selectedRoutes returns the routes of a router that the options select.
func (o *job) selectedRoutes(router neutron.Router) []neutron.Route {
	if o.routerID() != "" && o.routerID() != router.ID {
		return nil
	}
	return lists.Map(routes.FindLeftovers(router, nil, nil, o.CIDRs).Routes, func(r routes.LeftoverRoute) neutron.Route { return r.Route })
}

// reportUnselectedIDs reports the clusters that the user may have meant by --cluster-name, which does not select resources
// with a cluster ID. That is an error only if the name matches nothing else and the cluster has no servers, because a
// running cluster may have replaced the selected one.
func (o *job) reportUnselectedIDs(l *ClusterList, work *cleanupPlan) {
	if o.ClusterID != "" || o.ClusterName == "" {
		return
	}
	_, nameMatches := l.lives[o.selector()]
	nameIsKnown := slices.ContainsFunc(l.clusters, func(c leftovers.Cluster) bool { return slices.Contains(c.Names, o.ClusterName) })
	for _, c := range lists.Filter(l.clusters, func(c leftovers.Cluster) bool { return c.UID != "" }) {
		kept, hasName := retained{What: "cluster " + c.UID}, slices.Contains(c.Names, o.ClusterName)
		switch {
		case hasName:
			kept.Why = "it has this name, but --by-name does not select resources that have a cluster ID."
		case !nameIsKnown && len(c.Names) == 0 && l.hasNoServers(c) && len(work.all()) == 0:
			kept.Why = "its name is unknown." + l.describeRouters(c)
		default:
			continue
		}
		if l.hasNoServers(c) {
			kept.Why += " It has no servers. To review and remove its resources, run"
			kept.Command = o.commandFor(l, c.Selector(), l.routers[c.UID])
			if hasName && !nameMatches {
				kept.Exit = exitRemaining
			}
		} else {
			kept.Why += " It may still be running"
		}
		work.retained = append(work.retained, kept)
	}
}

// commandFor returns the command that removes a cluster's resources and the stale routes of the routers. OpenStack has
// no record of the cluster's pod CIDR, so the command has the destination of each route.
func (o *job) commandFor(l *ClusterList, cluster leftovers.Selector, routers []taggedRouter) text.Command {
	next := Options{Target: o.Target, ClusterID: cluster.UID, ClusterName: cluster.Name, ByName: cluster.Name != "", KeepAddresses: o.KeepAddresses}
	for _, r := range routers {
		next.CIDRs = append(next.CIDRs, lists.Map(r.stale, destinationOf)...)
		if len(r.stale) > 0 && o.configuredRouter != "" && o.configuredRouter != r.Router.ID {
			next.Router = r.Router.ID
		}
	}
	if o.Target.Kubeconfig == "" || l.kubeClusterID == "" || next.ByName {
		return next.command()
	}
	// With --kubeconfig, the command refuses --cluster-cidr as long as that cluster is running. With the KUBECONFIG
	// variable, it proceeds and protects that cluster's resources.
	next.Target.Kubeconfig = ""
	return text.Commandf("KUBECONFIG=%s ", o.Target.Kubeconfig) + next.command()
}
