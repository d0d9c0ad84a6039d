package cleanup

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"underlay/cli/leftovers"
	"underlay/cli/report"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/internal/text"
	"underlay/pkg/routes"
)

// errIDAndCIDRDisagree stops the cleanup if --cluster-id and --cluster-cidr point to different clusters, because the ID
// may be the flag that is wrong.
var errIDAndCIDRDisagree = &report.ExitError{Code: exitRemaining, Err: errors.New("the routes inside --cluster-cidr belong to other clusters\n" +
	"Nothing was removed. Check --cluster-id, and run the command again without --cluster-cidr")}

// skipOtherRouters handles routes that were found without identifying the cluster's router. If all of them belong to
// other clusters, as in a repeated run, it reports them as kept. Otherwise it returns an error that asks the user to
// choose among the remaining routers.
func (o *job) skipOtherRouters(found []routes.Leftovers, project leftovers.Project, owners leftovers.Owners, work *cleanupPlan) error {
	candidates := lists.Filter(found, func(r routes.Leftovers) bool { return !o.belongsToOtherCluster(r, project, owners) })
	if len(candidates) > 0 {
		return o.errAmbiguousRouter(candidates, project, owners)
	}
	work.allRoutesOfOtherClusters = true
	why := "they are inside --cluster-cidr, but belong to other clusters"
	if slices.ContainsFunc(found, func(r routes.Leftovers) bool { return !isUsed(r, project.Servers) }) {
		why += ", according to the routers' tags. Some lead to deleted servers. If this cluster reused the router of an earlier one, add --router"
	}
	work.retained = append(work.retained, retained{What: "routes on " + step.Count(len(found), "router"), Why: why})
	return nil
}

// belongsToOtherCluster reports whether all the routes that were found on a router belong to another cluster. It
// returns false if only some are in use, because the rest may belong to a cluster that shared the router and could not
// tag it.
func (o *job) belongsToOtherCluster(found routes.Leftovers, project leftovers.Project, owners leftovers.Owners) bool {
	switch {
	case o.ClusterID == "", leadsTo(found, owners.Own.Has):
		return false
	case !isUsed(found, project.Servers):
		return len(taggedIDs(found.Router)) > 0 && !o.hasOtherClustersTag(found.Router, project) // The tag is a deleted cluster's.
	case slices.ContainsFunc(found.Routes, func(r routes.LeftoverRoute) bool { return project.Servers[r.DeviceID] == "" }):
		return false
	case len(o.otherClustersTags(found, project)) > 0, !leadsTo(found, func(server string) bool { return !owners.Others.Has(server) }):
		return true
	}
	// The commands that cleanup suggests list the CIDRs of single nodes. These may not include the CIDR of the server
	// in the other cluster's tag, so look for a tag in any CIDR.
	byWiderCIDR := slices.ContainsFunc(found.Routes, func(r routes.LeftoverRoute) bool { return !slices.Contains(o.CIDRs, destinationOf(r)) })
	return !byWiderCIDR && o.hasOtherClustersTag(found.Router, project)
}

// hasOtherClustersTag reports whether the router has no tag of the selected cluster, but has a tag whose server exists
// and is the next hop of a route, inside or outside --cluster-cidr.
func (o *job) hasOtherClustersTag(router neutron.Router, project leftovers.Project) bool {
	return len(tagsOf(router, o.ClusterID)) == 0 && slices.ContainsFunc(owner.RouterTags(router.Tags), func(tag owner.RouterTag) bool {
		return project.Servers[tag.Server] != "" && hasRouteTo(tag.Server, router.Routes, project)
	})
}

// errAmbiguousRouter returns the error that asks the user to choose a router. The routers may belong to another
// cluster, because two clusters in a project may have the same pod CIDR. The suggested command never has the ID of a
// router that another cluster is known to use.
func (o *job) errAmbiguousRouter(found []routes.Leftovers, project leftovers.Project, owners leftovers.Owners) error {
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

func describeTags(router neutron.Router) string {
	return "cluster " + strings.Join(lists.Map(taggedIDs(router), text.Short), " and cluster ")
}
