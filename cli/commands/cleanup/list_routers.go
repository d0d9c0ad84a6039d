package cleanup

import (
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/cli/leftovers"
	"underlay/internal/lists"
	"underlay/internal/step"
)

// addRouters adds the clusters that have only routes, and what the router tags show about each cluster's servers.
func (l *ClusterList) addRouters(all []taggedRouter) {
	l.routers, l.partlyCounted = map[string][]taggedRouter{}, sets.New[string]()
	var ids []string
	for _, r := range all {
		ids = append(ids, taggedIDs(r.Router)...)
	}
	for _, id := range lists.Unique(ids) {
		if l.routers[id] = routersOf(id, all, l.project); len(l.routers[id]) == 0 {
			continue
		}
		if !slices.ContainsFunc(l.clusters, func(c leftovers.Cluster) bool { return c.UID == id }) {
			l.clusters = append(l.clusters, leftovers.Cluster{UID: id})
		}
		l.addTaggedServers(id)
	}
}

// addTaggedServers adds the servers in a cluster's router tags, if its load balancers and security groups revealed no
// server. A tag names only one node, so the deletion of that server does not prove that the cluster is gone while
// routes lead to other servers.
func (l *ClusterList) addTaggedServers(id string) {
	key := leftovers.Selector{UID: id}
	life := l.lives[key]
	if life.Servers().Len() > 0 {
		return
	}
	mayHaveServers := false
	for _, r := range l.routers[id] {
		mayHaveServers = mayHaveServers || r.mayRouteToServersOf(id, l.project)
		for _, tag := range tagsOf(r.Router, id) {
			if l.project.Servers[tag.Server] != "" {
				life.Members = life.Members.Union(sets.New(tag.Server))
				l.partlyCounted.Insert(id)
			}
		}
	}
	life.HadServers = life.HadServers || !mayHaveServers
	l.lives[key] = life
}

// hasNoServers reports whether all servers of the cluster are known to be deleted.
func (l *ClusterList) hasNoServers(c leftovers.Cluster) bool {
	life := l.lives[c.Selector()]
	responds := c.UID != "" && c.UID == l.kubeClusterID
	return life.Servers().Len() == 0 && !l.serversUnknown(life) && !responds
}

// hasStaleRoutes reports whether a router with the cluster's tag has routes that a suggested command can select.
func (l *ClusterList) hasStaleRoutes(c leftovers.Cluster) bool {
	return slices.ContainsFunc(l.routers[c.UID], func(r taggedRouter) bool { return len(r.stale) > 0 })
}

// describeRouters returns a sentence about the routers that have the cluster's tag, or "".
func (l *ClusterList) describeRouters(c leftovers.Cluster) string {
	if len(l.routers[c.UID]) == 0 {
		return ""
	}
	return " Its tag is on " + strings.Join(lists.Map(l.routers[c.UID], func(r taggedRouter) string {
		return fmt.Sprintf("router %s, which has %s", routerLabel(r.Router), step.Count(len(r.Routes), "route"))
	}), ", and on ") + "."
}
