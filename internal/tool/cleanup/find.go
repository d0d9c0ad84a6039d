package cleanup

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/internal/tool/report"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/leftovers"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/openstack"
	"underlay/pkg/openstack/storage"
)

// stepsPerTimeout is how many steps that never end use up the whole timeout, such as a load
// balancer on which Octavia hangs. The other steps still get their time.
const stepsPerTimeout = 4

// find returns the cleanup plan in order: security groups, load balancers with their addresses,
// routes, volumes. It surveys the project, unless that is done.
func (o *job) find(ctx context.Context, client *openstack.Client, store *storage.Client, project leftovers.Project) (_ *removal, err error) {
	if project.Servers == nil {
		if project, err = survey(ctx, client, project); err != nil {
			return nil, err
		}
	}
	owners := leftovers.FindOwners(project, o.selector(), o.atHand.Witness())
	if owners.Twins {
		return nil, &report.ExitError{Code: exitRemaining, Err: fmt.Errorf("two clusters seem to have the name %s\nThe name matches %s.\n"+
			"Nothing was removed. Select the running cluster with --context or KUBECONFIG\nto protect its resources",
			o.ClusterName, project.DescribeServers(owners.Own))}
	}
	o.protect(&project, owners)
	work, remover := &removal{stepTimeout: o.Timeout / stepsPerTimeout}, leftovers.NewRemover(client)
	known := &ClusterList{project: project, clusters: leftovers.Clusters(project), lives: leftovers.Lives(project), atHand: o.atHand.UID}
	if o.selector() != (leftovers.Selector{}) {
		found := leftovers.Find(project, o.selector())
		o.addFound(remover, found, portOwners(project), work)
		if err := o.certificates(ctx, client, project, found, work); err != nil {
			return nil, err
		}
		work.life = o.describeLife(project, owners)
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
	if err := o.volumes(ctx, store, project, owners, work); err != nil {
		return nil, err
	}
	if work.onlyOthersRoutes && len(work.all()) > 0 {
		return nil, errIDAndCIDRDisagree
	}
	o.noteUnselectedRoutes(known, work)
	o.noteUnselectedIDs(known, work)
	if len(known.routers[o.ClusterID]) == 0 {
		o.noteUnknownID(leftovers.Clusters(project), work)
	}
	return work, nil
}

// protect notes in the project what stays even if it is selected.
func (o *job) protect(project *leftovers.Project, owners leftovers.Owners) {
	var keepsAll string
	if o.KeepAddresses {
		keepsAll = "you passed --keep-floating-ips"
	}
	project.Spared = leftovers.Spare(*project, owners)
	project.Keep = leftovers.Keep(*project, owners, keepsAll)
}

// describeLife returns the age and the living servers of what the ID and the name select.
func (o *job) describeLife(project leftovers.Project, owners leftovers.Owners) []string {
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

// addFound adds the jobs on load balancers and what belongs to them, and the objects that stay.
func (o *job) addFound(remover *leftovers.Remover, found leftovers.Found, devices map[string]string, work *removal) {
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
		thing := retained{What: kept.What, Why: kept.Why, Command: kept.Command}
		if kept.Left && (!o.KeepAddresses || !kept.FloatingIP) {
			thing.Exit = exitRemaining
		}
		work.retained = append(work.retained, thing)
	}
}

// noteUnknownID names the clusters that have objects, if --cluster-id is none of them and there is nothing to remove. A
// wrong ID looks like that of a cluster that is cleaned up, so only one that resembles another is an error.
func (o *job) noteUnknownID(clusters []leftovers.Cluster, work *removal) {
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

// addStrayPorts adds ports that Octavia left behind. They come last, since they may have a security
// group of the cluster.
func (o *job) addStrayPorts(remover *leftovers.Remover, project leftovers.Project, work *removal) {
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

// jobChain returns the tasks for a job on load balancers. devices has the owner of each port.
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

// portOwners returns the owner of each port of the project.
func portOwners(project leftovers.Project) map[string]string {
	devices := make(map[string]string, len(project.Ports))
	for _, port := range project.Ports {
		devices[port.ID] = deviceLabel(port.DeviceID, project.Servers)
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
