package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"underlay/internal/cloud"
	"underlay/internal/step"
	"underlay/internal/text"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/leftovers"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/openstack"
	"underlay/pkg/openstack/storage"
	"underlay/pkg/routes"
)

// stepsPerTimeout is how many steps that never end use up the whole timeout, such as a load
// balancer on which Octavia hangs. The other steps still get their time.
const stepsPerTimeout = 4

// find returns the cleanup plan in order: security groups, load balancers with their addresses,
// routes, volumes.
func (o *cleanupOptions) find(ctx context.Context, client *openstack.Client, store *storage.Client, project leftovers.Project) (*cleanupPlan, error) {
	work := &cleanupPlan{stepTimeout: o.timeout / stepsPerTimeout}
	names, err := serverNames(ctx, client)
	if err != nil {
		return nil, err
	}
	devices, remover := portOwners(project, names), leftovers.NewRemover(client)
	if o.ownerSelector != (leftovers.Selector{}) {
		o.addFound(remover, leftovers.Find(project, o.ownerSelector), devices, work)
	}
	if err := o.certificates(ctx, client, project, work); err != nil {
		return nil, err
	}
	if len(o.ranges) > 0 {
		leftoverRoutes, err := findRouteLeftovers(ctx, client, o.router, o.ranges, names)
		if err != nil {
			return nil, err
		}
		work.phases = append(work.phases, routeChains(client, leftoverRoutes, names))
	}
	o.addStrayPorts(remover, project, work)
	if err := o.volumes(ctx, store, names, work); err != nil {
		return nil, err
	}
	o.noteUnknownID(leftovers.Clusters(project), work)
	return work, nil
}

// addFound adds the jobs on load balancers and what belongs to them, and the objects that stay.
func (o *cleanupOptions) addFound(remover *leftovers.Remover, found leftovers.Found, devices map[string]string, work *cleanupPlan) {
	for _, jobs := range found.Phases() {
		var phase []chain
		for _, job := range jobs {
			if c := o.chain(remover, job, devices, work); len(c) > 0 {
				phase = append(phase, c)
			}
		}
		work.phases = append(work.phases, phase)
	}
	for _, kept := range found.Kept {
		thing := retained{What: kept.What, Why: kept.Why}
		if kept.Left && (!o.keepAddresses || !strings.HasPrefix(kept.What, "floating IP ")) {
			thing.Exit = exitRemaining
		}
		work.retained = append(work.retained, thing)
	}
}

// noteUnknownID names the clusters that have objects, if --cluster-id is none of them and there is nothing to remove. A
// wrong ID looks like that of a cluster that is cleaned up, so only one that resembles another is an error.
func (o *cleanupOptions) noteUnknownID(clusters []leftovers.Cluster, work *cleanupPlan) {
	if o.clusterID == "" || len(work.all()) > 0 || slices.ContainsFunc(clusters, func(c leftovers.Cluster) bool { return c.UID == o.clusterID }) {
		return
	}
	for _, c := range clusters {
		work.unknownID = o.clusterID
		other := retained{
			What: fmt.Sprintf("cluster %s (%s)", cmp.Or(c.UID, "without an ID"), strings.Join(c.Names, ", ")),
			Why:  fmt.Sprintf("it has %s, %s and %s", step.Count(c.Balancers, "load balancer"), step.Count(c.FloatingIPs, "floating IP"), step.Count(c.Groups, "security group")),
		}
		if config.Nearest(o.clusterID, []string{c.UID}) != "" {
			other.Why, other.Exit = other.Why+"; did you mean this ID?", exitRemaining
		}
		work.retained = append(work.retained, other)
	}
}

// addStrayPorts adds ports that Octavia left behind. They come last, since they may have a security
// group of the cluster.
func (o *cleanupOptions) addStrayPorts(remover *leftovers.Remover, project leftovers.Project, work *cleanupPlan) {
	var all []chain
	for _, s := range leftovers.StrayPorts(project) {
		if !o.strayPorts {
			port := retained{What: "port " + s.PortID + " at " + s.Address, Why: "Octavia created it for a load balancer that does not exist; --stray-ports removes it"}
			if !o.orphans && s.MayBeOf(project, o.ownerSelector) {
				port.Exit = exitRemaining
			}
			work.retained = append(work.retained, port)
			continue
		}
		all = append(all, o.chain(remover, leftovers.Job{Steps: []step.Step{s}}, nil, work))
	}
	work.phases = append(work.phases, all)
}

// chain returns the tasks for a job on load balancers. devices has the owner of each port.
func (o *cleanupOptions) chain(remover *leftovers.Remover, job leftovers.Job, devices map[string]string, work *cleanupPlan) chain {
	var c chain
	for _, s := range job.Steps {
		one := &task{text: s.String(), do: func(ctx context.Context) error { return remover.Apply(ctx, job, s) }}
		switch s := s.(type) {
		case plan.DeleteFloatingIP:
			if o.keepAddresses {
				work.retained = append(work.retained, retained{What: "floating IP " + s.Address, Why: "kept on request: --keep-floating-ips"})
				continue
			}
		case plan.DescribeFloatingIP:
			if o.keepAddresses {
				continue
			}
		case plan.SetPortGroups:
			one.text = fmt.Sprintf("remove %s from port %s of %s", step.Count(len(s.Remove), "security group"), s.PortID, devices[s.PortID])
		}
		c = append(c, one)
	}
	return c
}

// portOwners returns the owner of each port of the project.
func portOwners(project leftovers.Project, names map[string]string) map[string]string {
	devices := make(map[string]string, len(project.Ports))
	for _, port := range project.Ports {
		devices[port.ID] = deviceLabel(port.DeviceID, names)
	}
	return devices
}

// deviceLabel describes the device of a port; "" is no port.
func deviceLabel(device string, names map[string]string) string {
	switch name := names[device]; {
	case name != "":
		return "server " + name
	case device != "":
		return "device " + device
	default:
		return "no such server"
	}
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

// serverNames returns the names of the project's servers by ID. For servers in a cell that does not
// respond, Nova shows no name, and the ID is used.
func serverNames(ctx context.Context, client *openstack.Client) (map[string]string, error) {
	servers, err := client.Servers(ctx, 0)
	if err != nil {
		return nil, fmt.Errorf("list servers: %w", err)
	}
	names := make(map[string]string, len(servers))
	for _, s := range servers {
		names[s.ID] = cmp.Or(s.Name, s.ID)
	}
	return names, nil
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
	there := func(id string) bool { return servers[id] != "" }
	return slices.ContainsFunc(r.Routes, func(x routes.LeftoverRoute) bool { return there(x.DeviceID) }) ||
		slices.ContainsFunc(r.Pairs, func(x routes.LeftoverPairs) bool { return there(x.DeviceID) })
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
	return &ExitError{Code: exitRemaining, Err: errors.New("entries inside --cluster-cidr may belong to another cluster; select this cluster's router with --router:\n" +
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
