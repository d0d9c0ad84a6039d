package app

import (
	"context"
	"io"
	"time"

	"underlay/pkg/loadbalancer/leftovers"
	"underlay/pkg/openstack/storage"
)

// clustersDocument is the list of a project's clusters, as cleanup and handover write it. Its keys are stable.
type clustersDocument struct {
	Clusters []clusterEntry `json:"clusters"`
	Volumes  []volumeCount  `json:"volumes"`
	LeftOut  string         `json:"volumesLeftOut,omitempty"`
	AtHand   string         `json:"kubeconfigCluster,omitempty"`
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
}

// volumeCount is the number of volumes that the CSI driver created for a cluster.
type volumeCount struct {
	Cluster string    `json:"cluster"`
	Volumes int       `json:"volumes"`
	Created time.Time `json:"created,omitzero"`
	Servers []string  `json:"servers,omitzero"`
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

func writeClusters(out io.Writer, clusters []leftovers.Cluster, volumes []volumeCount, unread error) error {
	return writeIndented(out, newClustersDocument(clusters, volumes, unread))
}

// countVolumes returns the number of volumes for each cluster of the CSI driver.
func countVolumes(ctx context.Context, store *storage.Client) ([]volumeCount, error) {
	data, err := readData(ctx, store)
	if err != nil {
		return nil, err
	}
	var all []volumeCount
	for _, c := range data.Clusters(nil) {
		all = append(all, volumeCount{Cluster: c.Name, Volumes: len(c.Volumes)})
	}
	return all, nil
}
