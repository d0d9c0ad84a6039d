package cluster

import (
	"context"
	"fmt"

	"underlay/pkg/volumes/block"
)

// ServerIDs returns the IDs of the servers on which the driver's node service has registered. It reads only the first
// 200 CSINodes.
func (c *Client) ServerIDs(ctx context.Context) ([]string, error) {
	var page struct {
		Items []struct {
			Spec struct {
				Drivers []struct{ Name, NodeID string }
			}
		}
	}
	if err := c.do(ctx, request{apiVersion: "storage.k8s.io/v1", resource: "csinodes", query: map[string]string{"limit": "200"}}, &page); err != nil {
		return nil, fmt.Errorf("list CSINodes: %w", err)
	}
	var ids []string
	for _, node := range page.Items {
		for _, driver := range node.Spec.Drivers {
			if driver.Name == block.DriverName {
				ids = append(ids, driver.NodeID)
			}
		}
	}
	return ids, nil
}

// HasNodeIn implements controller.Nodes. It needs no permission that external-provisioner does not have.
func (c *Client) HasNodeIn(ctx context.Context, zoneLabel string) (bool, error) {
	var page struct{ Items []struct{} }
	query := map[string]string{"labelSelector": block.TopologyZone + "=" + zoneLabel, "limit": "1"}
	if err := c.do(ctx, request{apiVersion: "v1", resource: "nodes", query: query}, &page); err != nil {
		return false, fmt.Errorf("list Nodes: %w", err)
	}
	return len(page.Items) > 0, nil
}
