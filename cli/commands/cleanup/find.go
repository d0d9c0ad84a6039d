package cleanup

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"underlay/cli/leftovers"
	"underlay/cli/report"
	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/openstack"
	"underlay/pkg/openstack/storage"
)

// stepsPerTimeout divides --timeout to give the timeout of one step. If a step hangs, for example on a load balancer
// that is stuck in Octavia, the later phases still have time to run.
const stepsPerTimeout = 4

// buildPlan returns the cleanup plan. In order, it removes security groups, load balancers with their floating IPs,
// routes, and volumes. It first calls survey if the project has no servers set yet.
func (o *job) buildPlan(ctx context.Context, client *openstack.Client, store *storage.Client, project leftovers.Project) (_ *cleanupPlan, err error) {
	if project.Servers == nil {
		if project, err = survey(ctx, client, project); err != nil {
			return nil, err
		}
	}
	owners := leftovers.FindOwners(project, o.selector(), o.kubeCluster.Witness())
	if owners.Twins {
		return nil, &report.ExitError{Code: exitRemaining, Err: fmt.Errorf("two clusters seem to have the name %s\nThe name matches %s.\n"+
			"Nothing was removed. Select the running cluster with --context or KUBECONFIG\nto protect its resources",
			o.ClusterName, project.DescribeServers(owners.Own))}
	}
	o.protect(&project, owners)
	work, remover := &cleanupPlan{stepTimeout: o.Timeout / stepsPerTimeout}, leftovers.NewRemover(client)
	known := &ClusterList{project: project, clusters: leftovers.Clusters(project), lives: leftovers.Lives(project), kubeClusterID: o.kubeCluster.UID}
	if o.selector() != (leftovers.Selector{}) {
		found := leftovers.Find(project, o.selector())
		o.addFound(remover, found, portOwners(project), work)
		if err := o.addCertificates(ctx, client, project, found, work); err != nil {
			return nil, err
		}
		work.statusLines = o.describeSelectedCluster(project, owners)
		routers, err := readTaggedRouters(ctx, client, project)
		if err != nil {
			work.retained = append(work.retained, retained{What: "routes that were not selected", Why: listFailure(err), Exit: exitFailed})
		}
		known.addRouters(routers)
	}
	if err := o.addRoutes(ctx, client, project, owners, known.routers[o.ClusterID], work); err != nil {
		return nil, err
	}
	o.addStrayPorts(remover, project, work)
	if err := o.addVolumes(ctx, store, project, owners, work); err != nil {
		return nil, err
	}
	if work.allRoutesOfOtherClusters && len(work.all()) > 0 {
		return nil, errIDAndCIDRDisagree
	}
	o.reportUnselectedRoutes(known, work)
	o.reportUnselectedIDs(known, work)
	if len(known.routers[o.ClusterID]) == 0 {
		o.reportUnknownID(leftovers.Clusters(project), work)
	}
	return work, nil
}

// protect records in the project which resources must be kept even if they are selected.
func (o *job) protect(project *leftovers.Project, owners leftovers.Owners) {
	var reasonToKeepAll string
	if o.KeepAddresses {
		reasonToKeepAll = "you passed --keep-floating-ips"
	}
	project.Spared = leftovers.Spare(*project, owners)
	project.Keep = leftovers.Keep(*project, owners, reasonToKeepAll)
}

// describeSelectedCluster returns sentences about the age and the existing servers of the clusters that --cluster-id
// and --cluster-name select.
func (o *job) describeSelectedCluster(project leftovers.Project, owners leftovers.Owners) []string {
	lives, key := leftovers.Lives(project), o.selector().Key()
	life := lives[key]
	life.Members = life.Members.Union(owners.Own)
	sentences := []string{describeCluster(project, key, life)}
	byName := leftovers.Selector{Name: o.selector().Name}
	if named, found := lives[byName]; found && byName != key {
		sentences = append(sentences, describeCluster(project, byName, named))
	}
	return sentences
}

// addFound adds the result of leftovers.Find or leftovers.FindOrphans to the plan: its jobs as tasks, and the resources
// that it keeps.
func (o *job) addFound(remover *leftovers.Remover, found leftovers.Found, devices map[string]string, work *cleanupPlan) {
	for _, jobs := range found.Phases() {
		var phase []chain
		for _, job := range jobs {
			if c := jobChain(remover, job, devices); len(c) > 0 {
				phase = append(phase, c)
			}
		}
		work.phases = append(work.phases, phase)
	}
	for _, kept := range found.Kept {
		entry := retained{What: kept.What, Why: kept.Why, Command: kept.Command}
		if kept.Left && (!o.KeepAddresses || !kept.FloatingIP) {
			entry.Exit = exitRemaining
		}
		work.retained = append(work.retained, entry)
	}
}

// reportUnknownID lists the clusters that have resources in the project, if --cluster-id matches none of them and there
// is nothing to remove. A wrong ID cannot be distinguished from the ID of a cluster that is already cleaned up, so the
// command fails only if the ID resembles that of another cluster.
func (o *job) reportUnknownID(clusters []leftovers.Cluster, work *cleanupPlan) {
	if o.ClusterID == "" || len(work.all()) > 0 || slices.ContainsFunc(clusters, func(c leftovers.Cluster) bool { return c.UID == o.ClusterID }) {
		return
	}
	for _, c := range clusters {
		work.unknownID = o.ClusterID
		other := retained{
			What: fmt.Sprintf("cluster %s (%s)", cmp.Or(c.UID, "without an ID"), strings.Join(c.Names, ", ")),
			Why:  fmt.Sprintf("it has %s, %s and %s", step.Count(c.Balancers, "load balancer"), step.Count(c.FloatingIPs, "floating IP"), step.Count(c.Groups, "security group")),
		}
		if config.Nearest(o.ClusterID, []string{c.UID}) != "" {
			other.Why, other.Exit = other.Why+". Did you mean this ID?", exitRemaining
		}
		work.retained = append(work.retained, other)
	}
}

// addStrayPorts adds the VIP ports that Octavia left behind to the plan. Without --stray-ports they are only reported.
// They come after the load balancers, because they may have one of the cluster's security groups.
func (o *job) addStrayPorts(remover *leftovers.Remover, project leftovers.Project, work *cleanupPlan) {
	var all []chain
	for _, s := range leftovers.StrayPorts(project) {
		if !o.StrayPorts {
			port := retained{What: "port " + s.PortID + " at " + s.Address, Why: "Octavia created it for a load balancer that does not exist. To delete it, add --stray-ports"}
			if !o.Orphans && s.MayBeOf(project, o.selector()) {
				port.Exit = exitRemaining
			}
			work.retained = append(work.retained, port)
			continue
		}
		all = append(all, jobChain(remover, leftovers.Job{Steps: []step.Step{s}}, nil))
	}
	work.phases = append(work.phases, all)
}

// jobChain converts a job to a chain of tasks. devices is the result of portOwners.
func jobChain(remover *leftovers.Remover, job leftovers.Job, devices map[string]string) chain {
	var c chain
	for _, s := range job.Steps {
		one := &task{text: s.String(), do: func(ctx context.Context) error { return remover.Apply(ctx, job, s) }}
		switch s := s.(type) {
		case plan.DescribeFloatingIP:
			if strings.HasPrefix(s.Description, owner.KeptPrefix) {
				one.text = "mark floating IP " + s.Address + " as kept"
			}
		case plan.SetPortGroups:
			one.text = fmt.Sprintf("remove %s from port %s of %s", step.Count(len(s.Remove), "security group"), s.PortID, devices[s.PortID])
		}
		c = append(c, one)
	}
	return c
}

// portOwners returns a description of the device of each port in the project, by port ID.
func portOwners(project leftovers.Project) map[string]string {
	devices := make(map[string]string, len(project.Ports))
	for _, port := range project.Ports {
		devices[port.ID] = deviceLabel(port.DeviceID, project.Servers)
	}
	return devices
}

// deviceLabel describes the device of a port for the user. device is "" if there is no port or it has no device. names
// maps server IDs to names.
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
