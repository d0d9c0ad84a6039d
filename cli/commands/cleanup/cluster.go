package cleanup

import (
	"context"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/kubernetes"

	"underlay/cli/explain"
	"underlay/cli/leftovers"
	"underlay/cli/snapshot"
	"underlay/internal/lists"
	"underlay/internal/nodeidentity"
	"underlay/pkg/volumes/block"
)

// readTimeout limits each check for a running controller manager, and each request for VolumeSnapshotContents.
const readTimeout = 30 * time.Second

// kubeCluster describes the cluster that the kubeconfig points to, which is the one that kubectl would use. It may or
// may not be the cluster that is selected for cleanup. The zero value means that there is no such cluster.
type kubeCluster struct {
	// UID is the cluster's ID, or "" if it could not be read.
	UID string
	// Nodes has the server IDs of the cluster's nodes.
	Nodes sets.Set[string]
	// Services are the Services of type LoadBalancer.
	Services []*v1.Service
	// Volumes has the PersistentVolumes, by Cinder volume ID.
	Volumes map[string]*v1.PersistentVolume
	// SnapshotContents has the names of the VolumeSnapshotContents, by the ID of the Cinder snapshot or backup.
	SnapshotContents map[string]string
	// These are the errors from reading the fields above. If a list could not be read from a protected cluster, every
	// resource that the list might have referred to is kept.
	NodesErr, ServicesErr, VolumesErr, SnapshotContentsErr error
	// Protected is true if the cluster is treated as different from the selected one. Nothing that it uses may be
	// deleted.
	Protected bool
	// Selected is true if the cluster is proven to be the selected one. Otherwise the volumes that it references are
	// kept.
	Selected bool
}

// protectsVolume reports whether the cluster references a volume, and is not proven to be the selected one.
func (c kubeCluster) protectsVolume(v block.Volume) bool {
	return !c.Selected && c.Volumes[v.ID] != nil
}

// protectsAllVolumes reports whether the cluster may reference any volume, and is not proven to be the selected one.
func (c kubeCluster) protectsAllVolumes() bool { return !c.Selected && c.VolumesErr != nil }

// selectionHint returns a sentence to append to a reason if the cluster may be the one that the user is deleting, or "".
func (c kubeCluster) selectionHint() string {
	if c.Protected {
		return ""
	}
	return ". If you are deleting that cluster, add --cluster-id " + c.UID
}

// snapshotOfCluster returns a Snapshot that reads from all namespaces of the cluster.
func snapshotOfCluster(client kubernetes.Interface) *snapshot.Snapshot {
	return snapshot.New(snapshot.Options{Kubernetes: client, Whole: true, Paged: true})
}

// readKubeCluster reads the Nodes, Services, PersistentVolumes and VolumeSnapshotContents of a cluster. uid is the
// cluster's ID.
func readKubeCluster(ctx context.Context, client kubernetes.Interface, uid string) kubeCluster {
	c, read := kubeCluster{UID: uid, Volumes: map[string]*v1.PersistentVolume{}}, snapshotOfCluster(client)
	snapshot.Together(func() {
		nodes := read.Nodes(ctx)
		c.Nodes, c.NodesErr = serversOf(lists.Pointers(nodes.Value)), nodes.Err
	}, func() {
		services := read.Services(ctx, metav1.NamespaceAll)
		c.Services = lists.Filter(lists.Pointers(services.Value), func(s *v1.Service) bool { return s.Spec.Type == v1.ServiceTypeLoadBalancer })
		c.ServicesErr = services.Err
	}, func() {
		volumes := read.PersistentVolumes(ctx)
		for _, pv := range lists.Pointers(volumes.Value) {
			c.Volumes[explain.VolumeID(pv)] = pv
		}
		c.VolumesErr = volumes.Err
	}, func() {
		c.SnapshotContents, c.SnapshotContentsErr = readSnapshotContents(ctx, client.Discovery().RESTClient())
	})
	return c
}

// serversOf returns the IDs that the servers of the nodes may have.
func serversOf(nodes []*v1.Node) sets.Set[string] {
	servers := sets.New[string]()
	for _, node := range nodes {
		id := nodeidentity.Of(node)
		servers.Insert(id.FromProviderID).Insert(id.FromSystemUUID...)
	}
	return servers.Delete("")
}

// Witness returns the cluster's nodes and Services as evidence for leftovers.FindOwners.
func (c kubeCluster) Witness() leftovers.Witness {
	if c.Protected {
		return leftovers.Witness{OtherNodes: c.Nodes, OtherServices: c.Services, OtherNodesErr: c.NodesErr, OtherServicesErr: c.ServicesErr}
	}
	return leftovers.Witness{Nodes: c.Nodes, Services: c.Services}
}
