package cleanup

import (
	"context"
	"fmt"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/kubernetes"

	"underlay/internal/lists"
	"underlay/internal/nodeidentity"
	"underlay/pkg/explain"
	"underlay/pkg/loadbalancer/leftovers"
)

const (
	// firstAnswerTimeout is what a kubeconfig of a deleted cluster costs.
	firstAnswerTimeout = 5 * time.Second
	// readTimeout bounds each further reading of a cluster that has answered.
	readTimeout = 30 * time.Second
)

// clusterAtHand is the cluster at hand: the one that kubectl would use. The zero value is none. What the user may not list
// is empty.
type clusterAtHand struct {
	UID string
	// Nodes are the IDs of servers.
	Nodes sets.Set[string]
	// Services are those of the type LoadBalancer.
	Services []*v1.Service
	// Volumes are by the ID in Cinder.
	Volumes map[string]*v1.PersistentVolume
	// Stays: it is not the cluster to clean up after, and nothing that it uses may go.
	Stays bool
}

// identifyCluster returns the ID of a cluster. It returns in time even if the kubeconfig's credential plugin, which client-go
// runs without a context, waits for a login.
func identifyCluster(ctx context.Context, client kubernetes.Interface) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, firstAnswerTimeout)
	defer cancel()
	uid, failure := make(chan string, 1), make(chan error, 1)
	go func() {
		namespace, err := client.CoreV1().Namespaces().Get(ctx, metav1.NamespaceSystem, metav1.GetOptions{})
		if err != nil {
			failure <- fmt.Errorf("read namespace %s: %w", metav1.NamespaceSystem, err)
			return
		}
		uid <- string(namespace.UID)
	}()
	select {
	case id := <-uid:
		return id, nil
	case err := <-failure:
		return "", err
	case <-ctx.Done():
		return "", fmt.Errorf("wait for the API server: %w", ctx.Err())
	}
}

// readClusterAtHand reads what the cluster with that ID uses.
func readClusterAtHand(ctx context.Context, client kubernetes.Interface, uid string) clusterAtHand {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	c, core := clusterAtHand{UID: uid, Volumes: map[string]*v1.PersistentVolume{}}, client.CoreV1()
	if nodes, err := core.Nodes().List(ctx, metav1.ListOptions{}); err == nil {
		c.Nodes = serversOf(lists.Pointers(nodes.Items))
	}
	if services, err := core.Services(metav1.NamespaceAll).List(ctx, metav1.ListOptions{}); err == nil {
		c.Services = lists.Filter(lists.Pointers(services.Items), func(s *v1.Service) bool { return s.Spec.Type == v1.ServiceTypeLoadBalancer })
	}
	if volumes, err := core.PersistentVolumes().List(ctx, metav1.ListOptions{}); err == nil {
		for _, pv := range lists.Pointers(volumes.Items) {
			c.Volumes[explain.VolumeID(pv)] = pv
		}
	}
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

// Witness returns what the cluster tells of who owns what.
func (c clusterAtHand) Witness() leftovers.Witness {
	if c.Stays {
		return leftovers.Witness{OtherNodes: c.Nodes, OtherServices: c.Services}
	}
	return leftovers.Witness{Nodes: c.Nodes}
}
