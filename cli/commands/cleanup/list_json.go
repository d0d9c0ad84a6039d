package cleanup

import (
	"io"
	"time"

	"underlay/cli/leftovers"
	"underlay/cli/report"
)

// clustersDocument is the JSON form of a ClusterList, which the cleanup and handover commands print. Its keys are
// stable.
type clustersDocument struct {
	Clusters       []clusterEntry `json:"clusters"`
	Volumes        []volumeCount  `json:"volumes"`
	VolumesLeftOut string         `json:"volumesLeftOut,omitempty"`
	KubeClusterID  string         `json:"kubeconfigCluster,omitempty"`
	// RoutersLeftOut is the error from reading the routers. If it is set, clusters that have only routes are missing
	// from the list.
	RoutersLeftOut string `json:"routersLeftOut,omitempty"`
}

type clusterEntry struct {
	ID             string    `json:"id"`
	Names          []string  `json:"names"`
	LoadBalancers  int       `json:"loadBalancers"`
	FloatingIPs    int       `json:"floatingIPs"`
	SecurityGroups int       `json:"securityGroups"`
	Created        time.Time `json:"created,omitzero"`
	Servers        []string  `json:"servers,omitzero"`
	ServersUnknown bool      `json:"serversUnknown,omitempty"`
	// Routers are the routers with the cluster's tag. Command is the command that removes the cluster's resources. It
	// is set only for a cluster without servers.
	Routers []routerEntry `json:"routers,omitempty"`
	Command string        `json:"command,omitempty"`
}

type routerEntry struct {
	ID     string `json:"id"`
	Name   string `json:"name"`
	Routes int    `json:"routes"`
}

// volumeCount is the number of volumes that the CSI driver created for a cluster.
type volumeCount struct {
	Cluster string    `json:"cluster"`
	Volumes int       `json:"volumes"`
	Created time.Time `json:"created,omitzero"`
	Servers []string  `json:"servers,omitzero"`
	// IDs are the cluster IDs that the volumes have.
	IDs []string `json:"clusterIDs,omitempty"`
}

// newClustersDocument returns a document with the clusters' names and resource counts, but without their ages and
// servers. readErr is the error from reading the volumes, if any.
func newClustersDocument(clusters []leftovers.Cluster, volumes []volumeCount, readErr error) *clustersDocument {
	document := &clustersDocument{Clusters: []clusterEntry{}, Volumes: append([]volumeCount{}, volumes...)}
	for _, c := range clusters {
		document.Clusters = append(document.Clusters, clusterEntry{
			ID: c.UID, Names: append([]string{}, c.Names...), LoadBalancers: c.Balancers, FloatingIPs: c.FloatingIPs, SecurityGroups: c.Groups,
		})
	}
	if readErr != nil {
		document.VolumesLeftOut = listFailure(readErr)
	}
	return document
}

// WriteJSON writes the list as JSON.
func (l *ClusterList) WriteJSON(out io.Writer) error {
	var volumes []volumeCount
	for _, v := range l.volumes {
		volumes = append(volumes, volumeCount{v.Name, len(v.Volumes), v.Created, l.project.ServerNames(v.Servers), v.IDs()})
	}
	document := newClustersDocument(l.clusters, volumes, l.volumesErr)
	document.KubeClusterID = l.kubeClusterID
	if l.routersErr != nil {
		document.RoutersLeftOut = listFailure(l.routersErr)
	}
	for i, c := range l.clusters {
		entry, life := &document.Clusters[i], l.lives[c.Selector()]
		entry.Created = life.Created
		entry.Servers = l.project.ServerNames(life.Servers())
		entry.ServersUnknown = l.serversUnknown(life)
		entry.Command = string(l.commands[c.Selector()])
		for _, r := range l.routers[c.UID] {
			entry.Routers = append(entry.Routers, routerEntry{r.Router.ID, r.Router.Name, len(r.Routes)})
		}
	}
	return report.WriteJSON(out, document)
}
