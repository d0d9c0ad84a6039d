package cloudprovider

import (
	"context"
	"fmt"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	cloudprovider "k8s.io/cloud-provider"

	"underlay/internal/nodestate"
	"underlay/pkg/routes"
)

// gatedInstances marks the network of a new node as unavailable before the node is initialized: the
// framework removes the "uninitialized" taint with the metadata that it gets here, and pods could
// be scheduled before the node's route exists (kubernetes/kubernetes#70526).
type gatedInstances struct {
	cloudprovider.InstancesV2
	gate *routes.Gate
}

// InstanceMetadata marks an uninitialized node NetworkUnavailable first.
func (g gatedInstances) InstanceMetadata(ctx context.Context, node *v1.Node) (*cloudprovider.InstanceMetadata, error) {
	metadata, err := g.InstancesV2.InstanceMetadata(ctx, node)
	if err != nil || metadata == nil || !nodestate.Uninitialized(node) {
		return metadata, err
	}
	// If that is forbidden, the node is initialized anyway; pods may then start before its route exists.
	if err := g.gate.Close(ctx, node); err != nil && !apierrors.IsForbidden(err) {
		return nil, fmt.Errorf("mark node %s unavailable until its route exists: %w", node.Name, err)
	}
	return metadata, nil
}

// preparedInstances is gatedInstances for allow-cluster-cidr. NetworkUnavailable belongs to the network plugin then, so
// only the "uninitialized" taint keeps pods off a node whose port does not allow their addresses.
type preparedInstances struct {
	cloudprovider.InstancesV2
	routes *routes.Controller
}

// InstanceMetadata fails for an uninitialized node until its ports allow the cluster CIDRs.
func (p preparedInstances) InstanceMetadata(ctx context.Context, node *v1.Node) (*cloudprovider.InstanceMetadata, error) {
	metadata, err := p.InstancesV2.InstanceMetadata(ctx, node)
	if err != nil || metadata == nil || !nodestate.Uninitialized(node) {
		return metadata, err
	}
	described := *node
	described.Spec.ProviderID, described.Status.Addresses = metadata.ProviderID, metadata.NodeAddresses
	if err := p.routes.PrepareNode(ctx, &described); err != nil {
		return nil, fmt.Errorf("allow the cluster CIDR on the port of node %s: %w", node.Name, err)
	}
	return metadata, nil
}
