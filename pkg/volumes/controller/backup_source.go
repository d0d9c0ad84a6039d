package controller

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"k8s.io/klog/v2"

	"underlay/internal/lists"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/verdict"
)

// The source of a backup consists of its snapshot and, if the backup driver may need it, a temporary volume that is
// created from the snapshot. Both are found by the name of the backup, so a restarted driver can still use and delete
// them.

// temporaryVolumeName returns the name of the temporary volume for a backup.
func temporaryVolumeName(backup string) string { return "backup-source-" + backup }

// temporaryVolumes lists the temporary volumes for a backup. There are several if Cinder executed a request twice.
func (p *project) temporaryVolumes(ctx context.Context, backup volumeCopy) ([]block.Volume, error) {
	name := temporaryVolumeName(backup.name)
	found, err := p.VolumesNamed(ctx, name)
	if err != nil {
		return nil, readError(ctx, "look for volume "+name, err)
	}
	return lists.Filter(found, func(v block.Volume) bool {
		return v.Name == name && v.IsTemporary() && sameCluster(v.Metadata, backup.metadata)
	}), nil
}

// findTemporaryVolume returns the oldest temporary volume that was created from the snapshot, or one with StatusGone.
func (c *copyOperation) findTemporaryVolume(ctx context.Context, snapshot volumeCopy) (block.Volume, error) {
	found, err := c.p.temporaryVolumes(ctx, c.unstartedBackup())
	found = lists.Filter(found, func(v block.Volume) bool { return v.SourceSnapshotID == snapshot.id })
	if len(found) == 0 {
		return block.Volume{Status: block.StatusGone}, err
	}
	return slices.MinFunc(found, func(a, b block.Volume) int { return cmp.Or(a.CreatedAt.Compare(b.CreatedAt), cmp.Compare(a.ID, b.ID)) }), nil
}

// ensureTemporaryVolume creates the temporary volume unless it exists, and waits until it is available. One that Cinder
// failed to create is deleted.
func (c *copyOperation) ensureTemporaryVolume(ctx context.Context, v, source block.Volume, snapshot volumeCopy) (block.Volume, error) {
	for requested := false; v.Status != block.StatusAvailable; {
		var err error
		switch rule := verdict.Decide(verdict.CreateVolume, verdict.Facts{Status: string(v.Status)}); {
		case rule.Action == verdict.Act && requested:
			err = aborted("the temporary volume for backup %s was deleted by another client", c.name)
		case rule.Action == verdict.Act:
			requested = true
			v, err = c.createTemporaryVolume(ctx, source, snapshot)
		case rule.Action == verdict.Wait:
			v, err = c.p.awaitVolume(ctx, v.ID, creationSettled)
		case rule.Action == verdict.Clear:
			err = c.deleteFailedTemporaryVolume(ctx, v)
		default:
			err = withRemedy(aborted("the temporary volume %s for backup %s is %s", v.ID, c.name, v.Status), verdict.OfVolume(v))
		}
		if err != nil {
			return v, err
		}
	}
	return v, nil
}

// createTemporaryVolume sends the POST. Cinder gives the volume the type and the zone of the source.
func (c *copyOperation) createTemporaryVolume(ctx context.Context, source block.Volume, snapshot volumeCopy) (block.Volume, error) {
	request := block.VolumeRequest{
		Name: temporaryVolumeName(c.name), Description: block.TemporaryDescription,
		SizeGiB: snapshot.sizeGiB, SourceSnapshotID: snapshot.id, Metadata: temporaryMetadata(source.Metadata, c.metadata),
	}
	v, err := sendPendingWrite(ctx, c.p.writes, "create volume "+request.Name, func(ctx context.Context) (block.Volume, error) {
		return c.p.CreateVolume(ctx, request)
	})
	if err != nil {
		return v, writeError(ctx, "create volume "+request.Name, err)
	}
	klog.FromContext(ctx).Info("Temporary volume for a backup requested", "volume", v.ID, "name", v.Name, "snapshot", snapshot.id)
	return v, nil
}

// keysOfCinder are the keys that Cinder itself shows in the metadata of a volume.
var keysOfCinder = []string{"attached_mode", "readonly", "src_backup_id"}

// temporaryMetadata returns the metadata for a temporary volume: the source volume's metadata, with the cluster name and
// cluster ID of the backup. A restore copies this metadata to the restored volume.
func temporaryMetadata(source, backup map[string]string) map[string]string {
	metadata := map[string]string{}
	maps.Copy(metadata, source)
	for _, key := range keysOfCinder {
		delete(metadata, key)
	}
	for _, key := range []string{block.MetadataCluster, block.MetadataClusterID} {
		delete(metadata, key)
		if value, ok := backup[key]; ok {
			metadata[key] = value
		}
	}
	return metadata
}

// deleteFailedTemporaryVolume deletes a temporary volume that Cinder failed to create, and returns the reason for the
// failure. The error is final only after the volume is gone.
func (c *copyOperation) deleteFailedTemporaryVolume(ctx context.Context, v block.Volume) error {
	why := cmp.Or(c.p.failureReason(ctx, v.ID), "Cinder reports no reason")
	if err := c.p.deleteAndWait(ctx, v); err != nil {
		return abortedBy(err, "the temporary volume %s for backup %s failed: %s; it is not deleted yet", v.ID, c.name, why)
	}
	return withRemedy(status.Errorf(codes.FailedPrecondition, "Cinder could not create volume %s: %s", v.Name, why), verdict.CinderFails())
}

// deleteFinishedSource deletes the source of a backup that is ready or has failed. An object that Cinder cannot delete
// is skipped, so that the state of the backup is still reported; DeleteSnapshot tries again. After an early failure of
// the backup its source may stay in backing-up forever (cinder/scheduler/manager.py, create_backup).
func (p *project) deleteFinishedSource(ctx context.Context, c volumeCopy) error {
	switch {
	case c.isBackup && c.cinderBackup.IsComplete():
		return p.deleteBackupSource(ctx, c, block.SnapshotErrorDeleting)
	case c.isBackup && c.status == block.SnapshotError:
		return p.deleteBackupSource(ctx, c, block.SnapshotErrorDeleting, block.SnapshotBackingUp)
	default:
		return nil
	}
}

// deleteBackupSource deletes the temporary volumes and then the snapshots of a backup. It skips those that have one of
// the statuses in except, which applies to volumes too. It does nothing if backup is a snapshot.
func (p *project) deleteBackupSource(ctx context.Context, backup volumeCopy, except ...block.SnapshotStatus) error {
	if !backup.isBackup {
		return nil
	}
	volumes, err := p.temporaryVolumes(ctx, backup)
	if err != nil {
		return err
	}
	for _, v := range volumes {
		if slices.Contains(except, block.SnapshotStatus(v.Status)) {
			return nil // some backends keep a snapshot as long as a volume that was created from it
		}
		if err := p.deleteAndWait(ctx, v); err != nil {
			return err
		}
	}
	return p.deleteSourceSnapshots(ctx, backup, except)
}

func (p *project) deleteSourceSnapshots(ctx context.Context, backup volumeCopy, except []block.SnapshotStatus) error {
	found, err := p.SnapshotsNamed(ctx, backup.name)
	if err != nil {
		return readError(ctx, "look for snapshot "+backup.name, err)
	}
	for _, s := range found {
		if slices.Contains(except, s.Status) || !isSourceOf(s, backup) {
			continue
		}
		if s.Status == block.SnapshotBackingUp && backup.status == block.SnapshotError {
			remedy := verdict.OfSnapshot(s)
			remedy.GracePeriod = 0
			return withRemedy(status.Errorf(codes.FailedPrecondition, "backup %s failed before it started, and Cinder left its snapshot %s in backing-up", backup.id, s.ID), remedy)
		}
		if err := p.deleteCopyAndWait(ctx, copyOfSnapshot(s)); err != nil {
			return err
		}
	}
	return nil
}

// isSourceOf reports whether a snapshot was taken only for the backup.
func isSourceOf(s block.Snapshot, backup volumeCopy) bool {
	// The driver in kubernetes/cloud-provider-openstack does not mark its snapshots.
	temporary := s.Metadata[metadataTemporary] != "" || s.ID == backup.cinderBackup.SnapshotID
	sameOwner := s.Metadata[block.MetadataCluster] == backup.metadata[block.MetadataCluster]
	return temporary && sameOwner && s.Name == backup.name && s.VolumeID == backup.volumeID
}

// deleteAbandonedSources deletes the snapshots and temporary volumes that finished backups of a volume have left
// behind, and reports whether there were any. They remain if a VolumeSnapshot with deletionPolicy Retain was deleted
// before it was ready.
func (p *project) deleteAbandonedSources(ctx context.Context, volumeID string) bool {
	snapshots, _, _ := p.SnapshotPage(ctx, volumeID, "", 0)
	deleted := false
	for _, s := range lists.Filter(snapshots, func(s block.Snapshot) bool { return s.Metadata[metadataTemporary] != "" }) {
		backups, _ := p.BackupsNamed(ctx, s.Name)
		for _, b := range lists.Map(backups, copyOfBackup) {
			if isSourceOf(s, b) && p.deleteBackupSource(ctx, b) == nil { // refused while the backup reads it
				deleted = true
			}
		}
	}
	return deleted
}
