package cleanup

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/internal/text"
	"underlay/internal/tool/report"
	"underlay/pkg/loadbalancer/leftovers"
	"underlay/pkg/routes"
)

// errIDAndCIDRDisagree stops a removal, because the ID may be the wrong one of the two.
var errIDAndCIDRDisagree = &report.ExitError{Code: exitRemaining, Err: errors.New("the routes inside --cluster-cidr belong to other clusters\n" +
	"Nothing was removed. Check --cluster-id, and run the command again without --cluster-cidr")}

// skipOtherRouters is for a search that has not identified the cluster's router. It succeeds if all the routes are those
// of other clusters, as they are in a second run. Otherwise the user must choose among the remaining routers.
func (o *job) skipOtherRouters(found []routes.Leftovers, project leftovers.Project, owners leftovers.Owners, work *removal) error {
	candidates := lists.Filter(found, func(r routes.Leftovers) bool { return !o.belongsToOtherCluster(r, project, owners) })
	if len(candidates) > 0 {
		return o.errWhichRouter(candidates, project, owners)
	}
	work.onlyOthersRoutes = true
	why := "they are inside --cluster-cidr, but belong to other clusters"
	if slices.ContainsFunc(found, func(r routes.Leftovers) bool { return !isUsed(r, project.Servers) }) {
		why += ", according to the routers' tags. Some lead to deleted servers. If this cluster reused the router of an earlier one, add --router"
	}
	work.retained = append(work.retained, retained{What: "routes on " + step.Count(len(found), "router"), Why: why})
	return nil
}

// belongsToOtherCluster reports whether all the routes that were found on a router are another cluster's. If only some
// are in use, the rest may be those of a cluster that shared the router and could not tag it.
func (o *job) belongsToOtherCluster(found routes.Leftovers, project leftovers.Project, owners leftovers.Owners) bool {
	switch {
	case o.ClusterID == "", leadsTo(found, owners.Own.Has):
		return false
	case !isUsed(found, project.Servers):
		return len(taggedIDs(found.Router)) > 0 && !o.hasOtherClustersTag(found.Router, project) // a deleted cluster's
	case slices.ContainsFunc(found.Routes, func(r routes.LeftoverRoute) bool { return project.Servers[r.DeviceID] == "" }):
		return false
	case len(o.otherClustersTags(found, project)) > 0, !leadsTo(found, func(server string) bool { return !owners.Others.Has(server) }):
		return true
	}
	// A suggested command has the CIDRs of single nodes, which may not include that of the server in the tag.
	byWiderCIDR := slices.ContainsFunc(found.Routes, func(r routes.LeftoverRoute) bool { return !slices.Contains(o.CIDRs, destinationOf(r)) })
	return !byWiderCIDR && o.hasOtherClustersTag(found.Router, project)
}

// hasOtherClustersTag reports whether the router has a current tag, in any CIDR, and no tag with the selected ID.
func (o *job) hasOtherClustersTag(router routes.Router, project leftovers.Project) bool {
	return len(tagsOf(router, o.ClusterID)) == 0 && slices.ContainsFunc(owner.RouterTags(router.Tags), func(tag owner.RouterTag) bool {
		return project.Servers[tag.Server] != "" && hasRouteTo(tag.Server, router.Routes, project)
	})
}

// errWhichRouter returns the error for routers that may be another cluster's: two clusters of a project may have the
// same pod CIDR. Its command never has the ID of a router that another cluster is known to use.
func (o *job) errWhichRouter(found []routes.Leftovers, project leftovers.Project, owners leftovers.Owners) error {
	lines := []string{"the routes inside --cluster-cidr may belong to another cluster"}
	advice, id := "If one of these is this cluster's router, run with its ID:", "ID"
	for _, r := range found {
		line := fmt.Sprintf("  router %s: %s, %s with address pairs", routerLabel(r.Router), step.Count(len(r.Routes), "route"), step.Count(len(r.Pairs), "port"))
		if isUsed(r, project.Servers) {
			line += "; used by existing servers"
		}
		switch {
		case o.hasOtherClustersTag(r.Router, project):
			line += "; tagged by " + describeTags(r.Router)
		case leadsTo(r, owners.Others.Has):
			line += "; another cluster uses it"
		case len(found) == 1:
			advice, id = "If these routes belong to this cluster, run:", r.Router.ID
		}
		lines = append(lines, line)
	}
	lines = append(lines, "Nothing was removed. "+advice, "  "+string(o.commandWithRouter(id)))
	return &report.ExitError{Code: exitRemaining, Err: errors.New(strings.Join(lines, "\n"))}
}

func describeTags(router routes.Router) string {
	return "cluster " + strings.Join(lists.Map(taggedIDs(router), text.Short), " and cluster ")
}
