package controller

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"k8s.io/klog/v2"

	"underlay/internal/cloud"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/verdict"
)

// backup repeats until the backup is started or has failed. It is created from a snapshot of the same name, so that the
// volume can be attached and detached meanwhile. The snapshot is deleted when the backup is ready, has failed or is
// deleted.
func (c *copyOperation) backup(ctx context.Context) (volumeCopy, error) {
	c.question = verdict.CreateBackup
	if err := c.p.writes.wait(ctx, "create backup "+c.name); err != nil {
		return volumeCopy{}, readError(ctx, "wait", err)
	}
	for {
		found, err := c.p.BackupsNamed(ctx, c.name)
		if err != nil {
			return volumeCopy{}, readError(ctx, "look for backup "+c.name, err)
		}
		all := make([]volumeCopy, 0, len(found))
		for _, b := range found {
			all = append(all, copyOfBackup(b))
		}
		taken, duplicates, err := c.choose(all)
		if err != nil {
			return taken, err
		}
		if taken.status == block.SnapshotCreating {
			c.watchProgress(ctx, taken)
		}
		if err := c.p.deleteFinishedSource(ctx, taken); err != nil {
			if _, reported := c.p.reportedBackups.Load(taken.id); reported {
				return taken, err
			}
			klog.FromContext(ctx).Error(err, "The source snapshot of a backup is not deleted yet; the next call tries again", "backup", taken.id)
			taken.status = block.SnapshotCreating // no response has returned its ID, so no caller could delete it
			return taken, nil
		}
		if _, reported := c.p.reportedBackups.Load(taken.id); taken.status == block.SnapshotError && !reported {
			return taken, nil // not ready; no response has returned its ID, so no caller could delete it
		}
		ended, err := c.step(ctx, taken, duplicates, c.requestBackup)
		if ended || err != nil {
			return taken, err
		}
	}
}

// watchProgress records the event for a backup that takes too long. The call still succeeds: after
// an error that is not final, external-snapshotter would not let the VolumeSnapshot be deleted.
func (c *copyOperation) watchProgress(ctx context.Context, backup volumeCopy) {
	r := backup.remedy
	r.Since = cmp.Or(r.Since, backup.created)
	_ = c.s.report(ctx, operation{"finish " + backup.id, eventSnapshotNotCreated, c.subject()}, withRemedy(aborted("backup %s is still creating", backup.id), r))
}

// backupWriteError is writeError for a write that needs cinder-backup, which many clouds do not run.
func backupWriteError(ctx context.Context, what string, err error) error {
	if errors.Is(err, cloud.ErrUnavailable) {
		return withRemedy(writeError(ctx, what, err), verdict.NoBackupService())
	}
	return writeError(ctx, what, err)
}

// requestBackup takes the snapshot, waits until it is ready, and sends the POST for the backup.
func (c *copyOperation) requestBackup(ctx context.Context) error {
	temporary := *c
	temporary.metadata = maps.Clone(c.metadata)
	temporary.metadata[metadataTemporary] = "true"
	snapshot, err := temporary.snapshot(ctx)
	if err != nil {
		return err
	}
	if snapshot, err = c.p.awaitRestorable(ctx, snapshot); err != nil {
		return c.cleanUpRefused(ctx, err)
	}
	incremental, err := c.hasBase(ctx, snapshot.created)
	if err != nil {
		return err
	}
	c.requested = true
	b, err := sendPendingWrite(ctx, c.p.writes, "create backup "+c.name, func(ctx context.Context) (block.Backup, error) {
		return c.p.CreateBackup(ctx, block.BackupRequest{
			Name: c.name, Description: "Created by " + block.DriverName, VolumeID: c.volumeID, SnapshotID: snapshot.id,
			AvailabilityZone: c.zone, Force: true, Incremental: incremental, Metadata: c.metadata,
		})
	})
	if err != nil {
		return c.cleanUpRefused(ctx, backupWriteError(ctx, "create backup "+c.name, err))
	}
	klog.FromContext(ctx).Info("Backup is being created", "backup", b.ID, "name", b.Name, "volume", c.volumeID, "snapshot", snapshot.id)
	return nil
}

// cleanUpRefused returns the error of a refused backup. If the sidecar will not call again, it
// deletes the snapshot first, since nothing else refers to it.
func (c *copyOperation) cleanUpRefused(ctx context.Context, cause error) error {
	if isRetriable(status.Code(cause)) {
		return cause
	}
	if err := c.p.deleteBackupSource(ctx, volumeCopy{name: c.name, volumeID: c.volumeID, metadata: c.metadata}); err != nil {
		return abortedBy(err, "%s; and its source snapshot is not deleted yet", status.Convert(cause).Message())
	}
	return cause
}

// hasBase reports whether the backup of a snapshot should be incremental.
func (c *copyOperation) hasBase(ctx context.Context, taken time.Time) (bool, error) {
	if !c.incremental {
		return false, nil
	}
	all, err := c.p.backupsOf(ctx, c.volumeID)
	if err != nil {
		return false, err
	}
	earlier := slices.DeleteFunc(all, func(b block.Backup) bool { return !b.DataAt.Before(taken) })
	slices.SortStableFunc(earlier, func(a, b block.Backup) int { return b.DataAt.Compare(a.DataAt) })
	return continuesChain(earlier, c.maxIncrementals), nil
}

// defaultMaxIncrementals lets a retention of five backups fit into Cinder's default quota of ten. An expired backup
// stays until all incremental backups that are based on it have expired too.
const defaultMaxIncrementals = 4

// continuesChain reports whether another incremental backup may follow the earlier ones, which are sorted newest first.
// Cinder bases it on the newest, and refuses if that one is not available (cinder/backup/api.py, create). A backup that
// is still being created counts as available.
func continuesChain(earlier []block.Backup, maxIncrementals int) bool {
	incrementals := slices.IndexFunc(earlier, func(b block.Backup) bool { return !b.Incremental })
	if incrementals < 0 || incrementals >= maxIncrementals {
		return false
	}
	return !slices.Contains([]block.SnapshotStatus{block.SnapshotError, block.SnapshotErrorDeleting, block.SnapshotDeleting}, earlier[0].Status)
}

// backupsOf lists the backups of a volume.
func (p *project) backupsOf(ctx context.Context, volumeID string) ([]block.Backup, error) {
	var all []block.Backup
	for marker := ""; ; {
		page, next, err := p.BackupPage(ctx, volumeID, marker, 0)
		if err != nil {
			return nil, readError(ctx, "list backups of volume "+volumeID, err)
		}
		all = append(all, slices.DeleteFunc(page, func(b block.Backup) bool { return b.VolumeID != volumeID })...)
		if marker = next; marker == "" {
			return all, nil
		}
	}
}

// deleteFinishedSource deletes the snapshot that a finished backup was created from. A snapshot that Cinder cannot
// delete is skipped, so that the state of the backup is still reported; DeleteSnapshot tries again. After an early
// failure of the backup the snapshot may stay in backing-up forever (cinder/scheduler/manager.py, create_backup).
func (p *project) deleteFinishedSource(ctx context.Context, c volumeCopy) error {
	switch {
	case c.backup && c.status == block.SnapshotAvailable:
		return p.deleteBackupSource(ctx, c, block.SnapshotErrorDeleting)
	case c.backup && c.status == block.SnapshotError:
		return p.deleteBackupSource(ctx, c, block.SnapshotErrorDeleting, block.SnapshotBackingUp)
	default:
		return nil
	}
}

// deleteBackupSource deletes the snapshots that a backup was created from, except those in the given statuses.
func (p *project) deleteBackupSource(ctx context.Context, backup volumeCopy, except ...block.SnapshotStatus) error {
	found, err := p.SnapshotsNamed(ctx, backup.name)
	if err != nil {
		return readError(ctx, "look for snapshot "+backup.name, err)
	}
	for _, s := range found {
		// The driver in kubernetes/cloud-provider-openstack does not mark them.
		temporary := s.Metadata[metadataTemporary] != "" || s.ID == backup.source
		if slices.Contains(except, s.Status) || !temporary || s.Name != backup.name || s.VolumeID != backup.volumeID ||
			s.Metadata[block.MetadataCluster] != backup.metadata[block.MetadataCluster] {
			continue
		}
		if s.Status == block.SnapshotBackingUp && backup.status == block.SnapshotError {
			never := verdict.OfSnapshot(s)
			never.Patience = 0
			return withRemedy(status.Errorf(codes.FailedPrecondition, "backup %s failed before it started, and Cinder left its snapshot %s in backing-up", backup.id, s.ID), never)
		}
		if err := p.deleteCopyAndWait(ctx, copyOfSnapshot(s)); err != nil {
			return err
		}
	}
	return nil
}
