package controller

import (
	"context"

	"k8s.io/klog/v2"

	"underlay/pkg/volumes/block"
)

// keepsCopiesOf reports whether the snapshots and backups of a volume must be kept because the volume was handed over
// to another cluster. Deleting the namespace in the old cluster must not delete them. Without access to Kubernetes, as
// in `underlay cleanup`, it returns false, because the caller has already made that check.
func (s *Service) keepsCopiesOf(ctx context.Context, p *project, volumeID string) (bool, error) {
	if volumeID == "" || s.options.PersistentVolumes == nil {
		return false, nil
	}
	v, err := p.volume(ctx, volumeID)
	if err != nil {
		return false, readError(ctx, "read volume "+volumeID, err)
	}
	moved, err := s.handedOver(ctx, v)
	if moved {
		klog.FromContext(ctx).Info("The volume was handed over to another cluster, so its snapshot or backup is not deleted", "volume", volumeID)
	}
	return moved, err
}

// keepsGroupSnapshot reports whether keepsCopiesOf is true for any volume of a group snapshot. Cinder can delete a
// group snapshot only as a whole.
func (s *Service) keepsGroupSnapshot(ctx context.Context, p *project, parts []block.Snapshot) (bool, error) {
	if s.options.PersistentVolumes == nil {
		return false, nil
	}
	for _, part := range parts {
		if kept, err := s.keepsCopiesOf(ctx, p, part.VolumeID); kept || err != nil {
			return kept, err
		}
	}
	return false, nil
}
