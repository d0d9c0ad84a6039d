package controller

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"k8s.io/klog/v2"

	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/verdict"
)

// Cinder fails a backup for which it finds no backup service, and cannot delete it without one either. Such a backup has
// no data, so it must not block the deletion of its VolumeSnapshot and namespace.

// deleteUnscheduled deletes what it can of a backup that was never scheduled, and records an event for the rest.
func (s *Service) deleteUnscheduled(ctx context.Context, p *project, c volumeCopy) error {
	if err := p.deleteBackupSource(ctx, c, block.SnapshotBackingUp); err != nil {
		return err
	}
	err := p.deleteWithSource(ctx, c)
	if noService := remedyOf(err) == verdict.NoBackupService(); !noService && status.Code(err) != codes.FailedPrecondition {
		return err
	}
	p.emptyBackups.Store(c.id, c.volumeID)
	s.recordEvent(ctx, copySubject(c.name, c.metadata), eventSnapshotNotDeleted, c.id, "Backup "+c.id+" never started and has no data. Its VolumeSnapshot is deleted, "+
		"but its record stays in Cinder and counts against the backup quota: "+status.Convert(err).Message()+". Fix: "+remedyOf(err).Text)
	return nil
}

// deleteEmptyBackups tries again to delete the backups that deleteUnscheduled has left in this process: those of a volume,
// or for "" all. They use quota, and an incremental one keeps Cinder from deleting its base. It stops at the first failure.
func (p *project) deleteEmptyBackups(ctx context.Context, volumeID string) {
	for id, volume := range p.emptyBackups.Range {
		if volumeID != "" && volume != volumeID {
			continue
		}
		c, err := p.volumeCopy(ctx, id.(string))
		if err == nil {
			err = p.deleteWithSource(ctx, c)
		}
		if err != nil {
			klog.FromContext(ctx).V(2).Info("A backup that never started is not deleted yet", "backup", id, "err", err)
			return
		}
		p.emptyBackups.Delete(id)
	}
}
