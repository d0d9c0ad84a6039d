package app

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"strconv"
	"strings"

	"underlay/internal/cloud"
	"underlay/internal/text"
	"underlay/internal/tool/cleanup"
	"underlay/internal/tool/connect"
	"underlay/internal/tool/report"
	"underlay/pkg/loadbalancer/leftovers"
	"underlay/pkg/openstack"
	"underlay/pkg/openstack/storage"
)

// clusterList has the clusters that have objects in a project.
type clusterList struct {
	project  leftovers.Project
	clusters []leftovers.Cluster
	lives    map[leftovers.Selector]leftovers.Life
	volumes  []cleanup.VolumeCluster
	// noServers and noVolumes are why those could not be read.
	noServers, noVolumes error
	// atHand is the ID of the cluster that kube leads to, or "".
	atHand string
	kube   *connect.Kube
}

// listClusters prints the clusters that have objects in the project.
func (o *cleanupOptions) listClusters(ctx context.Context, out io.Writer, client *openstack.Client, store *storage.Client, project leftovers.Project) error {
	l := &clusterList{clusters: leftovers.Clusters(project)}
	l.project, l.noServers = cleanup.Survey(ctx, client, project)
	l.lives = leftovers.Lives(l.project)
	data, err := readData(ctx, store)
	l.volumes, l.noVolumes = data.Clusters(l.project.Servers), err
	l.kube, l.atHand, _ = o.identify(ctx) // the list needs no cluster
	if o.output == "text" {
		l.show(out, report.NewPage(out))
	} else if err := l.writeJSON(out); err != nil {
		return err
	}
	switch {
	case l.noVolumes != nil && !errors.Is(l.noVolumes, cloud.ErrDenied):
		return &ExitError{Code: exitFailed}
	case len(l.clusters)+len(l.volumes) > 0:
		return &ExitError{Code: exitRemaining}
	}
	return nil
}

// serversUnknown reports whether it proves nothing that a cluster shows no living server.
func (l *clusterList) serversUnknown(life leftovers.Life) bool {
	blind := l.noServers != nil || life.Unread || !life.HadServers
	return life.Servers().Len() == 0 && (blind || life.Heirs.Len() > 0)
}

func (l *clusterList) show(out io.Writer, p *report.Page) {
	if len(l.clusters) == 0 {
		p.Print(out, "No cluster has a load balancer, a floating IP or a security group in this project.")
	} else {
		l.showTable(out, p)
		report.Line(out, "")
		l.showSignsOfLife(out, p)
	}
	for _, v := range l.volumes {
		p.Hang(out, "- ", describeVolumes(l.project, v)+" See them with --volume-cluster "+text.Quote(v.Name)+".")
	}
	if l.noVolumes != nil {
		p.Hang(out, "- ", "Volumes: "+listFailure(l.noVolumes)+".")
	}
	p.Hang(out, "- ", "Routes and address pairs carry no owner: add --cluster-cidr to look for them.")
	if len(l.clusters) > 0 {
		report.Line(out, "\nNothing was removed. See what one cluster left with --cluster-id ID.")
	}
	if slices.ContainsFunc(l.clusters, func(c leftovers.Cluster) bool { return c.UID == "" }) {
		report.Line(out, "Select a cluster that has no ID by its name: --cluster-name NAME --by-name.")
	}
}

func (l *clusterList) showTable(out io.Writer, p *report.Page) {
	t := &report.Table{Head: []string{"CLUSTER ID", "NAME", "AGE", "SERVERS", "LBS", "FIPS", "SGS"}}
	for _, c := range l.clusters {
		life := l.lives[c.Selector()]
		servers := strconv.Itoa(life.Servers().Len())
		if l.serversUnknown(life) {
			servers = "?"
		}
		t.Add(report.Cell{Text: cmp.Or(c.UID, "-"), Untruncated: true}, report.Plain(strings.Join(c.Names, ",")), report.Plain(cleanup.Age(life.Created)), report.Plain(servers),
			report.Plain(strconv.Itoa(c.Balancers)), report.Plain(strconv.Itoa(c.FloatingIPs)), report.Plain(strconv.Itoa(c.Groups)))
	}
	t.Write(out, p)
}

// showSignsOfLife prints a line for each cluster that may live.
func (l *clusterList) showSignsOfLife(out io.Writer, p *report.Page) {
	if l.atHand != "" {
		p.Hang(out, "- ", "Cluster "+l.atHand+" answers: it is that of "+l.kube.String()+".")
	}
	if l.noServers != nil {
		p.Hang(out, "- ", "Servers: "+listFailure(l.noServers)+".")
		return
	}
	for _, c := range l.clusters {
		if life := l.lives[c.Selector()]; life.Servers().Len() > 0 || l.serversUnknown(life) {
			p.Hang(out, "- ", cleanup.Describe(l.project, c.Selector(), life))
		}
	}
}

// writeJSON writes the list for programs.
func (l *clusterList) writeJSON(out io.Writer) error {
	var volumes []volumeCount
	for _, v := range l.volumes {
		volumes = append(volumes, volumeCount{v.Name, len(v.Volumes), v.Created, l.project.ServerNames(v.Servers)})
	}
	document := newClustersDocument(l.clusters, volumes, l.noVolumes)
	document.AtHand = l.atHand
	for i, c := range l.clusters {
		entry, life := &document.Clusters[i], l.lives[c.Selector()]
		entry.Created = life.Created
		entry.Servers = l.project.ServerNames(life.Servers())
		entry.ServersUnknown = l.serversUnknown(life)
	}
	return report.WriteJSON(out, document)
}
