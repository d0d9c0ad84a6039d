package endpoints

import (
	"context"
	"fmt"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/kubernetes"
	"k8s.io/utils/ptr"

	"underlay/internal/lists"
)

// ReadyNodes returns the names of the nodes that have a ready endpoint of the Service. An endpoint without a node yields the
// empty name. The error wraps ErrForbidden if the controller has no permission to find out.
func ReadyNodes(ctx context.Context, client kubernetes.Interface, service *v1.Service) (sets.Set[string], error) {
	all, err := List(ctx, client, service)
	if apierrors.IsForbidden(err) {
		return readyNodesFromEndpoints(ctx, client, service)
	}
	nodes := sets.New[string]()
	for _, slice := range all {
		for _, e := range lists.Pointers(slice.Endpoints) {
			if ptr.Deref(e.Conditions.Ready, true) {
				nodes.Insert(ptr.Deref(e.NodeName, ""))
			}
		}
	}
	return nodes, err
}

// readyNodesFromEndpoints reads the Service's Endpoints object. The ClusterRole of kubernetes/cloud-provider-openstack allows
// that, but not reading EndpointSlices.
func readyNodesFromEndpoints(ctx context.Context, client kubernetes.Interface, service *v1.Service) (sets.Set[string], error) {
	found, err := client.CoreV1().Endpoints(service.Namespace).Get(ctx, service.Name, metav1.GetOptions{})
	switch {
	case apierrors.IsForbidden(err), apierrors.IsNotFound(err): // a cluster can turn off the controller of these objects
		return nil, fmt.Errorf("list EndpointSlices: %w", ErrForbidden)
	case err != nil:
		return nil, fmt.Errorf("read the Endpoints: %w", err)
	}
	nodes := sets.New[string]()
	for _, subset := range found.Subsets {
		for _, address := range subset.Addresses {
			nodes.Insert(ptr.Deref(address.NodeName, ""))
		}
	}
	return nodes, nil
}
