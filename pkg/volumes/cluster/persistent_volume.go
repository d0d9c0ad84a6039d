package cluster

import "context"

// CheckPersistentVolume implements controller.PersistentVolumes.
func (c *Client) CheckPersistentVolume(ctx context.Context, name string) error {
	return c.do(ctx, request{apiVersion: "v1", resource: "persistentvolumes", name: name}, nil)
}
