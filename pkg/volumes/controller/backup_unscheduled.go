package controller

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"k8s.io/klog/v2"

	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/verdict"
)

// Cinder fails a backup for which it finds no backup service, and cannot delete it without one either. Such a backup has
// no data, so it must not block the deletion of its VolumeSnapshot and namespace.

// deleteUnscheduled tries to delete a backup that was never scheduled, and its source. If Cinder refuses to delete the
// backup, it records an event and still succeeds.
func (s *Service) deleteUnscheduled(ctx context.Context, p *project, c volumeCopy) error {
	if err := p.deleteBackupSource(ctx, c, block.SnapshotBackingUp); err != nil {
		return err
	}
	err := p.deleteWithSource(ctx, c)
	if noService := remedyOf(err).Kind == verdict.KindNoBackupService; !noService && status.Code(err) != codes.FailedPrecondition {
		return err
	}
	p.emptyBackups.Store(c.id, c.volumeID)
	s.recordEvent(ctx, copySubject(c.name, c.metadata), eventSnapshotNotDeleted, c.id,
		"Backup "+c.id+" never started, but its record stays in Cinder and uses backup quota: "+
			status.Convert(err).Message()+". Fix: "+remedyOf(err).Advice(verdict.BlocksRequest))
	return nil
}

// deleteEmptyBackups tries again to delete the backups of a volume that deleteUnscheduled could not delete in this
// process. This matters because even an empty incremental backup prevents the deletion of its base. It stops at the
// first failure.
func (p *project) deleteEmptyBackups(ctx context.Context, volumeID string) {
	for id, volume := range p.emptyBackups.Range {
		if volume != volumeID {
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

// metadataDiscarded, followed by the name of a backup, is a key in the metadata of the backup's volume. The value is
// the ID of a backup that was never scheduled, and that the driver may have deleted (discarded) while its
// VolumeSnapshot still exists. No other backup may get the same name: external-snapshotter keeps the first ID, and
// would report the VolumeSnapshot as ready with the ID of the deleted backup.
const metadataDiscarded = "underlay/failed-backup/"

// discardInterval is the minimum time between two attempts to discard the same backup. After an attempt that found no
// backup service, it applies to all backups in the zone.
const discardInterval = 2 * time.Minute

// discardUnscheduled deletes a backup of this cluster that was never scheduled, whether or not its VolumeSnapshot exists.
// It reports whether Cinder has accepted the deletion. known are other backups of the project.
func (c *copyOperation) discardUnscheduled(ctx context.Context, b block.Backup, known backupList) bool {
	noService := "zone " + b.AvailabilityZone
	if !b.NeverScheduled() || !sameCluster(b.Metadata, c.metadata) || c.p.discards.addedWithin(noService, discardInterval) {
		return false
	}
	showsOutage := len(c.unresolvedFailures(ctx, backupList{b})) > 0
	if showsOutage && !c.p.deletionProvesServiceRuns(ctx, b, known) {
		return false // while it exists, it keeps the next backup from clearing the status of another volume
	}
	if !c.p.discards.addUnlessWithin(b.ID, discardInterval) {
		return false
	}
	err := c.p.discard(ctx, copyOfBackup(b))
	if err != nil {
		if remedyOf(err).Kind == verdict.KindNoBackupService {
			c.p.discards.add(noService)
		}
		klog.FromContext(ctx).V(2).Info("A backup that never started is not deleted yet", "backup", b.ID, "err", err)
		return false
	}
	if showsOutage {
		c.p.lastOutages.Store(b.AvailabilityZone, b.CreatedAt)
	}
	klog.FromContext(ctx).Info("Deleting a backup that never started", "backup", b.ID, "name", b.Name)
	return true
}

// deletionProvesServiceRuns reports whether a successful deletion of the failed backup would prove that the backup service
// it needed is running again.
//
// It would not for a backup without a zone, which a service in any zone can delete (cinder/backup/api.py, _az_matched).
// Nor would it with backup_use_same_host, where a service on any host can. The driver detects that case when the first
// backup after a deletion fails again.
func (p *project) deletionProvesServiceRuns(ctx context.Context, b block.Backup, known backupList) bool {
	if last, found := p.lastOutages.Load(b.AvailabilityZone); found && !known.inZone(b.AvailabilityZone).scheduledAfter(last.(time.Time)) {
		return false
	}
	if b.AvailabilityZone != "" {
		return true
	}
	zones, _ := p.Zones(ctx)
	return len(zones) == 1 && slices.ContainsFunc(slices.Concat(known.inZone(""), known.inZone(zones[0])), block.Backup.IsComplete)
}

// discard records the backup in the metadata of its volume, deletes its source as far as possible, and requests its
// deletion.
func (p *project) discard(ctx context.Context, backup volumeCopy) error {
	v, err := p.volume(ctx, backup.volumeID)
	if err != nil {
		return err
	}
	if key := metadataDiscarded + backup.name; v.Status != block.StatusGone && v.Metadata[key] == "" {
		if err := p.SetMetadata(ctx, v.ID, map[string]string{key: backup.id}); err != nil {
			return err
		}
	}
	if err := p.deleteBackupSource(ctx, backup, block.SnapshotBackingUp); err != nil {
		return err
	}
	return p.deleteCopy(ctx, backup)
}

// checkNotDiscarded returns an error if a backup of that name was discarded.
func checkNotDiscarded(source block.Volume, name string) error {
	id := source.Metadata[metadataDiscarded+name]
	if id == "" {
		return nil
	}
	return withRemedy(status.Errorf(codes.FailedPrecondition, "backup %s (%s) failed because no backup service ran, and its empty record is deleted", name, id),
		verdict.Remedy{Text: "delete the VolumeSnapshot, and create a new one"})
}

// deleteDiscardedSources deletes the snapshots of a volume's discarded backups, once an administrator has reset them from
// backing-up. It reports whether there were any.
func (p *project) deleteDiscardedSources(ctx context.Context, v block.Volume) (deleted bool) {
	if !slices.ContainsFunc(slices.Collect(maps.Keys(v.Metadata)), func(key string) bool { return strings.HasPrefix(key, metadataDiscarded) }) {
		return false
	}
	snapshots, _, _ := p.SnapshotPage(ctx, v.ID, "", 0)
	for _, s := range snapshots {
		if s.Metadata[metadataTemporary] != "" && v.Metadata[metadataDiscarded+s.Name] != "" && p.deleteCopyAndWait(ctx, copyOfSnapshot(s)) == nil {
			deleted = true
		}
	}
	return deleted
}
