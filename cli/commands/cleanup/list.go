package cleanup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/cli/connect"
	"underlay/cli/leftovers"
	"underlay/cli/report"
	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/text"
	"underlay/pkg/openstack"
	"underlay/pkg/openstack/storage"
	"underlay/pkg/volumes/block"
)

// ClusterList describes the clusters that have resources in a project.
type ClusterList struct {
	project  leftovers.Project
	clusters []leftovers.Cluster
	lives    map[leftovers.Selector]leftovers.Life
	volumes  []volumeCluster
	// routers has the routers that have a cluster's tag and may have its routes, by cluster ID.
	routers map[string][]taggedRouter
	// partlyCounted has the IDs of the clusters whose only known server is the one in a router tag.
	partlyCounted sets.Set[string]
	// commands has the suggested cleanup command for each cluster without servers. There is none for a cluster that has
	// only unexplained routes (see taggedRouter).
	commands map[leftovers.Selector]text.Command
	// These are the errors from reading the servers, the volumes and the routers.
	serversErr, volumesErr, routersErr error
	// kubeClusterID is the ID of the kubeconfig's cluster, or "". kube is the client for that cluster.
	kubeClusterID string
	kube          *connect.Kube
}

// ListClusters reads the age, the existing servers and the volumes of each cluster in the project. except is the ID of
// a cluster to leave out, or "". Read errors are recorded in the list, and shown with it.
func ListClusters(ctx context.Context, client *openstack.Client, store *storage.Client, project leftovers.Project, except string) *ClusterList {
	l := &ClusterList{clusters: leftovers.Clusters(project)}
	l.project, l.serversErr = survey(ctx, client, project)
	l.lives = leftovers.Lives(l.project)
	data, err := readData(ctx, store)
	if except != "" {
		l.clusters = slices.DeleteFunc(l.clusters, func(c leftovers.Cluster) bool { return c.UID == except })
		data.Volumes = lists.Filter(data.Volumes, func(v block.Volume) bool { return v.ClusterID() != except && ownerOfVolume(v).Name != except })
	}
	l.volumes, l.volumesErr = data.Clusters(l.project.Servers), err
	return l
}

// listClusters prints the clusters that have objects in the project.
func (o *job) listClusters(ctx context.Context, out io.Writer, client *openstack.Client, store *storage.Client, project leftovers.Project) error {
	l := ListClusters(ctx, client, store, project, "")
	var routers []taggedRouter
	routers, l.routersErr = readTaggedRouters(ctx, client, l.project)
	o.watchdog.Hide()
	if err := context.Cause(ctx); err != nil {
		return err
	}
	l.kube, l.kubeClusterID, _ = o.identify(ctx) // The list works without a cluster.
	hasResources := len(l.clusters)+len(l.volumes) > 0
	l.addRouters(routers)
	l.commands = map[leftovers.Selector]text.Command{}
	for _, c := range lists.Filter(l.clusters, l.hasNoServers) {
		if hasObjects := c.Balancers+c.FloatingIPs+c.Groups > 0; hasObjects || l.hasStaleRoutes(c) {
			l.commands[c.Selector()] = o.commandFor(l, c.Selector(), l.routers[c.UID])
		}
	}
	if !o.JSON {
		l.showForCleanup(out, report.NewPage(out))
	} else if err := l.WriteJSON(out); err != nil {
		return err
	}
	switch {
	case l.routersErr != nil, l.volumesErr != nil && !errors.Is(l.volumesErr, cloud.ErrDenied):
		return &report.ExitError{Code: exitFailed}
	case hasResources, slices.ContainsFunc(l.clusters, l.hasNoServers): // the routes of a running cluster do not count
		return &report.ExitError{Code: exitRemaining}
	}
	return nil
}

// Show prints a table of the clusters, or the message none if there are none. It then prints a line about the volumes
// of each --cluster value of the CSI driver, and appends the result of hint for that value.
func (l *ClusterList) Show(out io.Writer, p *report.Page, none string, hint func(volumeCluster string) string) {
	if len(l.clusters) == 0 {
		p.Hang(out, "", none)
	} else {
		l.showTable(out, p)
		report.Line(out, "")
		l.showRunningClusters(out, p)
	}
	for _, v := range l.volumes {
		p.Hang(out, "- ", describeVolumes(l.project, v)+hint(v.Name))
		for _, id := range v.IDs() {
			part := v.WithID(id)
			p.Hang(out, "  - ", fmt.Sprintf("%d with the cluster ID %s, %s.", len(part.Volumes), text.Short(id), describeUse(l.project, part)))
		}
	}
	if l.volumesErr != nil {
		p.Hang(out, "- ", "Volumes: "+listFailure(l.volumesErr)+".")
	}
}

func (l *ClusterList) showForCleanup(out io.Writer, p *report.Page) {
	hint := func(name string) string { return " To list them, add --volume-cluster " + text.Quote(name) + "." }
	l.Show(out, p, "No cluster has a load balancer, a floating IP or a security group in this project.", hint)
	if l.routersErr != nil {
		p.Hang(out, "- ", "Routers: "+listFailure(l.routersErr)+".")
	}
	p.Hang(out, "- ", "Routes on a router without a cluster's tag are not shown. To include routes and address pairs, add --cluster-cidr.")
	l.showCommands(out, p)
	if len(l.clusters) > 0 {
		report.Line(out, "\nNothing was removed. To list the resources of one cluster, add --cluster-id ID.")
	}
	if slices.ContainsFunc(l.clusters, func(c leftovers.Cluster) bool { return c.UID == "" }) {
		report.Line(out, "For a cluster without an ID, use --cluster-name NAME --by-name.")
	}
}

// showCommands prints the command for each cluster that has no servers.
func (l *ClusterList) showCommands(out io.Writer, p *report.Page) {
	for _, c := range lists.Filter(l.clusters, l.hasNoServers) {
		report.Line(out, "")
		if l.commands[c.Selector()] == "" {
			p.Hang(out, "", l.describe(c)+" Routes to its pods cannot be told from an administrator's. "+
				"To remove them and the tag, pass its ID with --cluster-id, its pod CIDR with --cluster-cidr, and the router's ID with --router.")
			continue
		}
		advice := " To review and remove its resources, run:"
		if l.hasStaleRoutes(c) {
			advice = " Check that the following CIDRs were those of its pods." + advice
		}
		p.Hang(out, "", l.describe(c)+advice)
		p.Command(out, "  ", l.commands[c.Selector()])
	}
}

// describe returns the sentences about a cluster's servers and routers.
func (l *ClusterList) describe(c leftovers.Cluster) string {
	life := l.lives[c.Selector()]
	if l.partlyCounted.Has(c.UID) {
		return "Cluster " + c.UID + " has at least " + l.project.DescribeServers(life.Servers()) + "." + l.describeRouters(c)
	}
	return describeCluster(l.project, c.Selector(), life) + l.describeRouters(c)
}

// serversUnknown reports whether a cluster may still have servers although none was found.
func (l *ClusterList) serversUnknown(life leftovers.Life) bool {
	unverifiable := l.serversErr != nil || life.Unread || !life.HadServers
	return life.Servers().Len() == 0 && (unverifiable || life.Heirs.Len() > 0)
}

func (l *ClusterList) showTable(out io.Writer, p *report.Page) {
	t := &report.Table{Head: []string{"CLUSTER ID", "NAME", "AGE", "SERVERS", "LBS", "FIPS", "SGS"}}
	for _, c := range l.clusters {
		life := l.lives[c.Selector()]
		servers := strconv.Itoa(life.Servers().Len())
		if l.serversUnknown(life) {
			servers = "?"
		} else if l.partlyCounted.Has(c.UID) {
			servers += "+"
		}
		t.Add(report.Cell{Text: cmp.Or(c.UID, "-"), Untruncated: true}, report.Plain(cmp.Or(strings.Join(c.Names, ","), "-")), report.Plain(age(life.Created)), report.Plain(servers),
			report.Plain(strconv.Itoa(c.Balancers)), report.Plain(strconv.Itoa(c.FloatingIPs)), report.Plain(strconv.Itoa(c.Groups)))
	}
	t.Write(out, p)
}

// showRunningClusters prints a line for each cluster that may still be running.
func (l *ClusterList) showRunningClusters(out io.Writer, p *report.Page) {
	if l.kubeClusterID != "" {
		p.Hang(out, "- ", "Cluster "+l.kubeClusterID+" is running, and reachable through "+l.kube.String()+".")
	}
	if l.serversErr != nil {
		p.Hang(out, "- ", "Servers: "+listFailure(l.serversErr)+".")
		return
	}
	for _, c := range l.clusters {
		if life := l.lives[c.Selector()]; life.Servers().Len() > 0 || l.serversUnknown(life) {
			p.Hang(out, "- ", l.describe(c))
		}
	}
}
