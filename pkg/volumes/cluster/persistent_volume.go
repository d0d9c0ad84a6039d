package cluster

import "context"

// CheckPersistentVolume implements controller.PersistentVolumes.
func (r *Client) CheckPersistentVolume(ctx context.Context, name string) error {
	return r.do(ctx, request{apiVersion: "v1", resource: "persistentvolumes", name: name}, nil)
}
