package cleanup

import (
	"context"
	"slices"
	"strings"

	"underlay/internal/cloud"
	"underlay/pkg/loadbalancer/leftovers"
	"underlay/pkg/openstack"
	"underlay/pkg/openstack/storage"
	"underlay/pkg/routes"
)

// successorCheck decides whether the living servers behind the router of cloud.conf may belong to a cluster that has
// replaced the selected one. Otherwise they are its own, as in a script that cleans up before it deletes the servers.
type successorCheck struct {
	client   *openstack.Client
	store    *storage.Client
	project  leftovers.Project
	selector leftovers.Selector
	found    routes.Leftovers
}

// reusedNote in a router's description says that an earlier cleanup has seen signs of a second cluster there.
const reusedNote = "[underlay: reused by another cluster]"

// maxDescription is Neutron's limit, in characters.
const maxDescription = 255

// run reports whether anything points to a second cluster, or could not be read. If this cleanup removes the only such
// sign, it adds a first step that records the sign on the router for later runs.
func (c successorCheck) run(ctx context.Context, work *removal) bool {
	router := c.found.Router
	if router.ID == "" || c.hasOtherCluster() {
		return true
	}
	state, err := c.client.RouterState(ctx, router.ID)
	if err != nil || strings.Contains(state.Description, reusedNote) {
		return true
	}
	if !c.hadOtherServers() {
		return c.mayHaveOtherVolumes(ctx)
	}
	if description := strings.TrimSpace(state.Description + " " + reusedNote); len([]rune(description)) <= maxDescription {
		work.phases = slices.Insert(work.phases, 0, []chain{{{
			text: "note in the description of router " + routerLabel(router) + " that another cluster may use it",
			do:   func(ctx context.Context) error { return c.client.DescribeRouter(ctx, router.ID, description) },
		}}})
	}
	return true
}

// hasOtherCluster reports whether another cluster has a load balancer, a floating IP or a security group.
func (c successorCheck) hasOtherCluster() bool {
	return slices.ContainsFunc(leftovers.Clusters(c.project), func(other leftovers.Cluster) bool { return other.Selector() != c.selector.Key() })
}

// hadOtherServers reports whether the cluster's members, security groups or routes show other servers than these.
func (c successorCheck) hadOtherServers() bool {
	deleted := func(server string) bool { return c.project.Servers[server] == "" }
	return leftovers.Lives(c.project)[c.selector.Key()].HadServers || leadsTo(c.found, deleted)
}

// mayHaveOtherVolumes reports whether data have the ID of another cluster. The controller manager's credentials often
// may not read Cinder, which must not stop the cleanup.
func (c successorCheck) mayHaveOtherVolumes(ctx context.Context) bool {
	data, err := readData(ctx, c.store)
	if err != nil {
		return !cloud.Forbidden(err)
	}
	return slices.ContainsFunc(data.Marks().UnsortedList(), func(m dataMark) bool { return m.ID != "" && m.ID != c.selector.UID })
}
