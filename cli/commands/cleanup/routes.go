package cleanup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/cli/connect"
	"underlay/cli/leftovers"
	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/internal/text"
	"underlay/pkg/openstack"
	"underlay/pkg/routes"
)

const routesAndPairs = "routes and address pairs"

// addRoutes adds the tasks that remove the routes and allowed address pairs inside --cluster-cidr, and then the
// cluster's tag on the router.
//
// The routes and pairs of an existing server are removed only with proof that the server belongs to the cluster, or
// with --router. Neither a router tag nor --router is enough if another cluster is seen to use the CIDR, or if a read
// failed that could have shown that.
func (o *job) addRoutes(ctx context.Context, client *openstack.Client, project leftovers.Project, owners leftovers.Owners, surveyed []taggedRouter, work *cleanupPlan) error {
	if len(o.CIDRs) == 0 {
		return nil
	}
	found, tagged, err := o.findRouteLeftovers(ctx, client, project, owners, work)
	if err != nil {
		return err
	}
	work.retained = append(work.retained, o.retainClusterCIDRPairs(project, found)...)
	provenByTag, err := o.isProvenByTag(ctx, client, found, project)
	if err != nil {
		return err
	}
	found, ofOthers := o.excludeOtherClusters(found, project, owners)
	work.retained = append(work.retained, ofOthers...)
	// A router serves a pod CIDR to one cluster, so a route to one known server identifies the other routes too.
	contested := owners.Unread != nil || len(ofOthers) > 0
	proven := provenByTag || found.Router.ID != "" && leadsTo(found, owners.Own.Has)
	if contested || o.Router == "" && !proven {
		var unproven sets.Set[string]
		found, unproven = excludeRoutes(found, func(server string) bool { return project.Servers[server] != "" && owners.Foreign(server) })
		if unproven.Len() > 0 {
			work.retained = append(work.retained, o.retainUnproven(project, unproven, found.Router, owners.Unread, contested))
		}
	}
	onRouter, onPorts := routeTasks(client, found, project.Servers)
	if o.Router == "" && slices.ContainsFunc(surveyed, func(r taggedRouter) bool { return r.hasFamilyMissingIn(found.Routes) }) {
		tagged = nil // a CIDR may be wrong or missing, and without its tag the cluster would no longer be listed
	}
	untag := o.tagRemovals(client, tagged, found, project)
	if provenByTag && o.Router == "" {
		// The tag is proof only while its route exists. Remove the address pairs first, so that a rerun after an
		// interruption still has the proof.
		work.addPhases(onPorts, onRouter, untag)
	} else {
		work.addPhases(slices.Concat(onRouter, onPorts), untag)
	}
	return nil
}

// retainClusterCIDRPairs returns report entries for the allowed address pairs that cover a whole --cluster-cidr. The
// cleanup does not remove these pairs.
func (o *job) retainClusterCIDRPairs(project leftovers.Project, found routes.Leftovers) []retained {
	var kept []retained
	for _, cidr := range lists.Filter(o.CIDRs, func(cidr netip.Prefix) bool { return neutron.IsWholeRange(cidr, o.CIDRs) }) {
		ports := lists.Filter(project.Ports, func(port neutron.Port) bool {
			return slices.ContainsFunc(port.AddressPairs, func(pair neutron.AddressPair) bool {
				prefix, _ := pair.Prefix()
				return prefix == cidr
			})
		})
		hasRoute := slices.ContainsFunc(found.Routes, func(r routes.LeftoverRoute) bool { return destinationOf(r) == cidr })
		if len(ports) > 0 && !hasRoute {
			kept = append(kept, retained{
				What: fmt.Sprintf("the address pair %s on %s", cidr, step.Count(len(ports), "port")),
				Why:  "a user or another cluster may have added it. It is deleted with its port",
			})
		}
	}
	return kept
}

// excludeOtherClusters removes from found the routes and address pairs of servers that are known to belong to another
// cluster, and returns report entries for them.
func (o *job) excludeOtherClusters(found routes.Leftovers, project leftovers.Project, owners leftovers.Owners) (routes.Leftovers, []retained) {
	var kept []retained
	tags := o.otherClustersTags(found, project)
	found, others := excludeRoutes(found, func(server string) bool { return project.Servers[server] != "" && owners.Others.Has(server) })
	if others.Len() > 0 {
		why := "another cluster uses them on " + project.DescribeServers(others) + ". They are kept even with --router"
		kept = append(kept, retained{What: routesAndPairs, Why: why, Exit: exitRemaining})
	}
	for _, tag := range lists.Filter(tags, func(tag owner.RouterTag) bool { return !others.Has(tag.Server) }) {
		found, _ = excludeRoutes(found, func(server string) bool { return server == tag.Server })
		kept = append(kept, retained{
			What: routesAndPairs, Exit: exitRemaining,
			Why: fmt.Sprintf("a tag on the router shows that cluster %s uses them on server %s. If that cluster no longer exists, remove its tag and try again",
				text.Short(tag.Cluster), project.Servers[tag.Server]),
			Command: text.Commandf("openstack router unset --tag %s %s", tag.String(), found.Router.ID),
		})
	}
	return found, kept
}

// retainUnproven returns the report entry for routes that are kept because their servers may belong to another cluster.
func (o *job) retainUnproven(project leftovers.Project, servers sets.Set[string], router neutron.Router, readErr error, contested bool) retained {
	kept := retained{What: routesAndPairs, Why: "they may belong to another cluster, and are in use on " + project.DescribeServers(servers) + ". ", Exit: exitRemaining}
	switch id := cmp.Or(router.ID, o.routerID()); {
	case readErr != nil:
		kept.Why += "Their owner could not be checked: " + readErr.Error()
	case contested:
		kept.Why += "Another cluster uses the same router and CIDR"
	case o.hasOtherClustersTag(router, project):
		kept.Why += "The router is tagged by " + describeTags(router) + ". Add --router only if these servers belong to the cluster that you are removing"
	case id == "":
		kept.Why += "If these servers are nodes of this cluster, point kubectl at it and try again"
	default:
		kept.Why += "If these servers belong to this cluster, run"
		kept.Command = o.commandWithRouter(id)
	}
	return kept
}

// commandWithRouter returns the command that removes the routes from a router.
func (o Options) commandWithRouter(id string) text.Command {
	o.Router, o.DeleteBackups = id, false
	return o.command()
}

// command returns a command line with these options. It omits --yes and --delete-volumes, so the command asks for
// confirmation and deletes no volumes.
func (o Options) command() text.Command {
	command := connect.Options{Program: o.Target.Program}.Suggest("underlay cleanup")
	add := func(flag text.Command, value string) {
		if value != "" {
			command += " " + flag + text.Commandf(" %s", value)
		}
	}
	add("--cloud-config", o.Target.CloudConfig)
	add("--os-cloud", o.Target.OSCloud)
	add("--kubeconfig", o.Target.Kubeconfig)
	add("--context", o.Target.Context)
	add("--cluster-id", o.ClusterID)
	add("--cluster-name", o.ClusterName)
	if o.ByName {
		command += " --by-name"
	}
	if o.KeepAddresses {
		command += " --keep-floating-ips"
	}
	add("--cluster-cidr", strings.Join(lists.Map(o.CIDRs, netip.Prefix.String), ","))
	add("--router", o.Router)
	if o.DeleteBackups {
		add("--volume-cluster", o.VolumeCluster)
		command += " --delete-backups"
	}
	return command
}

// routeTasks returns the tasks that remove routes and address pairs. Each names the servers that they lead to.
func routeTasks(client *openstack.Client, found routes.Leftovers, names map[string]string) (onRouter, onPorts []*task) {
	for _, s := range found.Steps() {
		c := &task{do: func(ctx context.Context) error { return routes.Clear(ctx, client, client, s) }}
		switch s := s.(type) {
		case routes.RemoveRoutes:
			c.text = fmt.Sprintf("remove %s from router %s", step.Count(len(s.Routes), "route"), routerLabel(found.Router))
			for _, r := range found.Routes {
				c.details = append(c.details, fmt.Sprintf("%s via %s, %s", r.Destination, r.NextHop, deviceLabel(r.DeviceID, names)))
			}
			onRouter = append(onRouter, c)
		case routes.SetPairs:
			at := slices.IndexFunc(found.Pairs, func(p routes.LeftoverPairs) bool { return p.PortID == s.PortID })
			c.text = fmt.Sprintf("remove %s from port %s of %s", strings.Join(s.Remove, ", "), s.PortID, deviceLabel(found.Pairs[at].DeviceID, names))
			onPorts = append(onPorts, c)
		}
	}
	return onRouter, onPorts
}

func routerLabel(r neutron.Router) string {
	if r.Name == "" {
		return r.ID
	}
	return fmt.Sprintf("%s (%s)", text.Fit(r.Name, text.MaxValue), r.ID)
}

// findRouteLeftovers finds the routes and address pairs inside --cluster-cidr. It searches the configured router if
// there is one, otherwise the routers with the cluster's tag, and otherwise all routers of the project. In the last
// case, the user must specify the router if existing servers use its routes, because they may belong to another
// cluster. tagged has the searched routers that have the cluster's tag.
func (o *job) findRouteLeftovers(ctx context.Context, client *openstack.Client, project leftovers.Project, owners leftovers.Owners, work *cleanupPlan) (_ routes.Leftovers, tagged []neutron.Router, _ error) {
	ports, err := client.Ports(ctx, time.Minute)
	if err != nil {
		return routes.Leftovers{}, nil, fmt.Errorf("list ports: %w", err)
	}
	candidates, err := findRouters(ctx, client, o.routerID())
	if err != nil {
		return routes.Leftovers{}, nil, err
	}
	if len(candidates) == 0 {
		if ports, err = portsWithoutRouter(ctx, client, ports); err != nil {
			return routes.Leftovers{}, nil, err
		}
		return routes.FindLeftovers(neutron.Router{}, nil, ports, o.CIDRs), nil, nil
	}
	if o.routerID() == "" {
		if candidates, err = ownRouters(ctx, client, candidates); err != nil {
			return routes.Leftovers{}, nil, err
		}
	}
	tagged = lists.Filter(candidates, func(r neutron.Router) bool { return len(tagsOf(r, o.ClusterID)) > 0 })
	if len(tagged) > 0 {
		candidates = tagged
	}
	found, err := findRouteLeftoversOn(ctx, client, candidates, ports, o.CIDRs)
	if err != nil || len(found) == 0 {
		return routes.Leftovers{}, tagged, err
	}
	identified := o.routerID() != "" || len(tagged) > 0
	switch {
	case !identified && (len(found) > 1 || isUsed(found[0], project.Servers)):
		return routes.Leftovers{}, nil, o.skipOtherRouters(found, project, owners, work)
	case len(found) > 1:
		return routes.Leftovers{}, nil, o.errAmbiguousRouter(found, project, owners)
	}
	return found[0], tagged, nil
}

// ownRouters filters out the routers of other projects on a shared network, because this project cannot see which ports
// have their next hops.
func ownRouters(ctx context.Context, client *openstack.Client, all []neutron.Router) ([]neutron.Router, error) {
	project, err := client.Project(ctx)
	if err != nil {
		return nil, fmt.Errorf("determine the current project: %w", err)
	}
	return slices.DeleteFunc(all, func(r neutron.Router) bool {
		return project != "" && r.ProjectID != "" && r.ProjectID != project
	}), nil
}

// findRouteLeftoversOn returns the leftovers on those routers that have any.
func findRouteLeftoversOn(ctx context.Context, client *openstack.Client, routers []neutron.Router, ports []neutron.Port, ranges []netip.Prefix) ([]routes.Leftovers, error) {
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

// leadsTo reports whether one of the routes or address pairs belongs to a server for which matches returns true.
func leadsTo(r routes.Leftovers, matches func(server string) bool) bool {
	return slices.ContainsFunc(r.Routes, func(x routes.LeftoverRoute) bool { return matches(x.DeviceID) }) ||
		slices.ContainsFunc(r.Pairs, func(x routes.LeftoverPairs) bool { return matches(x.DeviceID) })
}

// portsWithoutRouter returns the ports that are on no subnet with a router. It is used when the cluster's router is
// deleted, because any remaining router may serve another cluster.
func portsWithoutRouter(ctx context.Context, client *openstack.Client, ports []neutron.Port) ([]neutron.Port, error) {
	ids, err := routersOnSubnetsOf(ctx, client, ports)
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
	return slices.DeleteFunc(slices.Clone(ports), func(p neutron.Port) bool {
		return slices.ContainsFunc(p.FixedIPs, func(ip neutron.FixedIP) bool { return routed[ip.SubnetID] })
	}), nil
}

// findRouters returns the router with that ID, or all routers on subnets on which the project has a
// port. A router that does not exist is left out.
func findRouters(ctx context.Context, client *openstack.Client, id string) ([]neutron.Router, error) {
	ids := []string{id}
	if id == "" {
		ports, err := client.Ports(ctx, time.Minute)
		if err != nil {
			return nil, fmt.Errorf("list ports: %w", err)
		}
		if ids, err = routersOnSubnetsOf(ctx, client, ports); err != nil {
			return nil, err
		}
	}
	var all []neutron.Router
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

// excludeRoutes returns found without the routes and address pairs of the servers for which foreign returns true. It
// also returns the IDs of those servers.
func excludeRoutes(found routes.Leftovers, foreign func(server string) bool) (routes.Leftovers, sets.Set[string]) {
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

// routersOnSubnetsOf returns the routers on the subnets of the project's ports. An administrator also sees
// routers of other projects.
func routersOnSubnetsOf(ctx context.Context, client *openstack.Client, ports []neutron.Port) ([]string, error) {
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
