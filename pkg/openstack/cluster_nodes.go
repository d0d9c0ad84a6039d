package openstack

import (
	"context"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"underlay/internal/nodeidentity"
	"underlay/pkg/openstack/session"
)

// maxNodesForRegionSearch limits the number of Nodes that are read to find the cluster's region.
const maxNodesForRegionSearch = 500

// NodesOf returns a function for Options.Nodes that lists the cluster's Nodes. The function queries the API server
// directly, because the first call to the cloud can come before any informer has synced.
func NodesOf(cluster kubernetes.Interface) func(context.Context) ([]session.Node, error) {
	return func(ctx context.Context) ([]session.Node, error) {
		list, err := cluster.CoreV1().Nodes().List(ctx, metav1.ListOptions{Limit: maxNodesForRegionSearch})
		if err != nil {
			return nil, fmt.Errorf("list nodes: %w", err)
		}
		nodes := make([]session.Node, len(list.Items))
		for i := range list.Items {
			id := nodeidentity.Of(&list.Items[i])
			nodes[i].Name = list.Items[i].Name
			nodes[i].ServerIDs = append([]string{id.FromProviderID}, id.FromSystemUUID...)
			provider, err := nodeidentity.ParseProviderID(list.Items[i].Spec.ProviderID)
			nodes[i].Served = err == nil && provider.Region == ""
		}
		return nodes, nil
	}
}
