package cluster

import "context"

// CheckPersistentVolume implements controller.PersistentVolumes.
func (c *Client) CheckPersistentVolume(ctx context.Context, name string) error {
	return c.do(ctx, request{apiVersion: "v1", resource: "persistentvolumes", name: name}, nil)
}

// CheckVolumeHandle implements controller.PersistentVolumes. It lists all PersistentVolumes.
func (c *Client) CheckVolumeHandle(ctx context.Context, volumeID string) error {
	_, err := c.persistentVolume(ctx, "", volumeID)
	return err
}
