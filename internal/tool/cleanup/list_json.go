package cleanup

import (
	"io"
	"time"

	"underlay/internal/tool/report"
	"underlay/pkg/loadbalancer/leftovers"
)

// clustersDocument is the list of a project's clusters, as cleanup and handover write it. Its keys are stable.
type clustersDocument struct {
	Clusters []clusterEntry `json:"clusters"`
	Volumes  []volumeCount  `json:"volumes"`
	LeftOut  string         `json:"volumesLeftOut,omitempty"`
	AtHand   string         `json:"kubeconfigCluster,omitempty"`
	// RoutersLeftOut is why clusters that have only routes are not included.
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
	// Routers have the cluster's tag. Command removes the resources of a cluster that has no servers.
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
	// IDs are those of the clusters to which some of the volumes are known to belong.
	IDs []string `json:"clusterIDs,omitempty"`
}

// newClustersDocument returns the list without signs of life. unread is why volumes are not included.
func newClustersDocument(clusters []leftovers.Cluster, volumes []volumeCount, unread error) *clustersDocument {
	document := &clustersDocument{Clusters: []clusterEntry{}, Volumes: append([]volumeCount{}, volumes...)}
	for _, c := range clusters {
		document.Clusters = append(document.Clusters, clusterEntry{
			ID: c.UID, Names: append([]string{}, c.Names...), LoadBalancers: c.Balancers, FloatingIPs: c.FloatingIPs, SecurityGroups: c.Groups,
		})
	}
	if unread != nil {
		document.LeftOut = listFailure(unread)
	}
	return document
}

// WriteJSON writes the list for programs.
func (l *ClusterList) WriteJSON(out io.Writer) error {
	var volumes []volumeCount
	for _, v := range l.volumes {
		volumes = append(volumes, volumeCount{v.Name, len(v.Volumes), v.Created, l.project.ServerNames(v.Servers), v.IDs()})
	}
	document := newClustersDocument(l.clusters, volumes, l.noVolumes)
	document.AtHand = l.atHand
	if l.noRouters != nil {
		document.RoutersLeftOut = listFailure(l.noRouters)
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
