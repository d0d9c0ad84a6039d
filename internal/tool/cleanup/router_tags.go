package cleanup

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/leftovers"
	"underlay/pkg/openstack"
	"underlay/pkg/routes"
)

// reusedNote in a router's description was written by release 0.5, when it saw that a second cluster used the router.
const reusedNote = "[underlay: reused by another cluster]"

// tagsOf returns the tags that a cluster has added to a router.
func tagsOf(router routes.Router, clusterID string) []owner.RouterTag {
	return lists.Filter(owner.RouterTags(router.Tags), func(tag owner.RouterTag) bool { return tag.Cluster == clusterID })
}

// currentTags returns the router's tags whose server exists and still has one of the routes. An address pair does not
// count: it stays on the port when the routes are removed to make room for another cluster.
func currentTags(found routes.Leftovers, project leftovers.Project) []owner.RouterTag {
	return lists.Filter(owner.RouterTags(found.Router.Tags), func(tag owner.RouterTag) bool {
		leadsThere := func(r routes.LeftoverRoute) bool { return r.DeviceID == tag.Server }
		return project.Servers[tag.Server] != "" && slices.ContainsFunc(found.Routes, leadsThere)
	})
}

// otherClustersTags returns the current tags of other clusters. Without --cluster-id, any tag may be the selected
// cluster's. A tag that names a node of the selected cluster is outdated.
func (o *job) otherClustersTags(found routes.Leftovers, project leftovers.Project) []owner.RouterTag {
	return lists.Filter(currentTags(found, project), func(tag owner.RouterTag) bool {
		outdated := o.atHand.Selected && o.atHand.Nodes.Has(tag.Server)
		return o.ClusterID != "" && tag.Cluster != o.ClusterID && !outdated
	})
}

// isProvenByTag reports whether the router's tag shows that the routes are the selected cluster's. A stopped server
// proves nothing about running ones, since it may have been left over when they replaced it.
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
	state, err := client.RouterState(ctx, found.Router.ID)
	if err != nil {
		return false, fmt.Errorf("read router %s: %w", found.Router.ID, err)
	}
	return !strings.Contains(state.Description, reusedNote), nil
}

// tagRemovals returns the tasks that remove the selected cluster's tags. A tag stays while a route to its server does,
// because a later run may need it. removed has the routes that this run removes.
func (o *job) tagRemovals(client *openstack.Client, routers []routes.Router, removed routes.Leftovers, project leftovers.Project) []*task {
	var tasks []*task
	for _, router := range routers {
		staying := lists.Filter(router.Routes, func(route routes.Route) bool {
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
func hasRouteTo(server string, all []routes.Route, project leftovers.Project) bool {
	for _, port := range lists.Pointers(project.Ports) {
		if port.DeviceID == server && slices.ContainsFunc(all, func(r routes.Route) bool { return slices.Contains(port.Addresses(), r.NextHop) }) {
			return true
		}
	}
	return false
}
