package cleanup

import (
	"context"
	"slices"

	"underlay/cli/leftovers"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/pkg/openstack"
	"underlay/pkg/routes"
)

// tagsOf returns the tags that a cluster has added to a router.
func tagsOf(router neutron.Router, clusterID string) []owner.RouterTag {
	return lists.Filter(owner.RouterTags(router.Tags), func(tag owner.RouterTag) bool { return tag.Cluster == clusterID })
}

// currentTags returns the router's tags whose server exists and is still the next hop of one of the routes. An allowed
// address pair does not count, because it stays on the port when the routes are removed to make room for another
// cluster.
func currentTags(found routes.Leftovers, project leftovers.Project) []owner.RouterTag {
	return lists.Filter(owner.RouterTags(found.Router.Tags), func(tag owner.RouterTag) bool {
		leadsThere := func(r routes.LeftoverRoute) bool { return r.DeviceID == tag.Server }
		return project.Servers[tag.Server] != "" && slices.ContainsFunc(found.Routes, leadsThere)
	})
}

// otherClustersTags returns the current tags of other clusters. Without --cluster-id it returns none, because any tag
// may belong to the selected cluster. It ignores a tag that names a node of the selected cluster, because that tag is
// outdated.
func (o *job) otherClustersTags(found routes.Leftovers, project leftovers.Project) []owner.RouterTag {
	return lists.Filter(currentTags(found, project), func(tag owner.RouterTag) bool {
		outdated := o.kubeCluster.Selected && o.kubeCluster.Nodes.Has(tag.Server)
		return o.ClusterID != "" && tag.Cluster != o.ClusterID && !outdated
	})
}

// isProvenByTag reports whether a tag on the router proves that the routes belong to the selected cluster. A tag that
// names a stopped server proves nothing about routes to running servers, because those may belong to a cluster that
// replaced the selected one.
func (o *job) isProvenByTag(ctx context.Context, client *openstack.Client, found routes.Leftovers, project leftovers.Project) (bool, error) {
	runs := func(server string) bool {
		return project.Servers[server] != "" && !slices.Contains(project.Stopped, server)
	}
	proves := func(tag owner.RouterTag) bool {
		return tag.Cluster == o.ClusterID && (runs(tag.Server) || !leadsTo(found, runs))
	}
	if !slices.ContainsFunc(currentTags(found, project), proves) {
		return false, nil
	}
	reused, err := hasReusedNote(ctx, client, found.Router.ID)
	if err != nil {
		return false, err
	}
	return !reused, nil
}

// tagRemovals returns the tasks that remove the selected cluster's tags from the routers. A tag is kept as long as a
// route to its server remains, because a later run may need the tag as proof. removed has the routes that this run
// removes.
func (o *job) tagRemovals(client *openstack.Client, routers []neutron.Router, removed routes.Leftovers, project leftovers.Project) []*task {
	var tasks []*task
	for _, router := range routers {
		staying := lists.Filter(router.Routes, func(route neutron.Route) bool {
			return router.ID != removed.Router.ID || !slices.ContainsFunc(removed.Routes, func(r routes.LeftoverRoute) bool { return r.Route == route })
		})
		for _, tag := range tagsOf(router, o.ClusterID) {
			if !hasRouteTo(tag.Server, staying, project) {
				tasks = append(tasks, &task{
					text: "remove the cluster's tag from router " + routerLabel(router), optional: true,
					do: func(ctx context.Context) error { return client.RemoveRouterTag(ctx, router.ID, tag.String()) },
				})
			}
		}
	}
	return tasks
}

// hasRouteTo reports whether one of the routes has an address of the server as its next hop.
func hasRouteTo(server string, all []neutron.Route, project leftovers.Project) bool {
	for _, port := range lists.Pointers(project.Ports) {
		if port.DeviceID == server && slices.ContainsFunc(all, func(r neutron.Route) bool { return slices.Contains(port.Addresses(), r.NextHop) }) {
			return true
		}
	}
	return false
}
