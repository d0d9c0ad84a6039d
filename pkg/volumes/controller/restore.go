package controller

import (
	"cmp"
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"k8s.io/klog/v2"

	"underlay/internal/cloud"
	"underlay/internal/owner"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/verdict"
)

// A backup is restored either in one step, in which Cinder creates the volume from the backup, or in two steps: the
// driver creates an empty volume, and Cinder overwrites it. restore_plan.go chooses between them, and this file
// implements the second step. restore_risks.go lists what can be wrong with the result, and restore_check.go decides
// whether the volume may be returned.

// restoreRule is the access rule that an application credential needs for the second step.
const restoreRule = "POST /**/backups/*/restore"

// targetDescription is the description of a volume that is created empty for a restore. It differs from
// restoreDescription, so that the empty volume is not taken for a restored one.
func (s *Service) targetDescription(backup string) string {
	return owner.TruncateName("Restore of backup " + backup + " by " + block.DriverName + " for cluster " + s.cluster)
}

// hasTwoSteps reports whether a volume was created empty for the requested backup.
func (c *creation) hasTwoSteps(v block.Volume) bool {
	return v.Description == c.s.targetDescription(c.request.sourceSnapshotID)
}

// isMarkedReturned reports whether CreateVolume may have returned a restored volume. completeMetadata writes the key
// block.MetadataRestoredAs just before that happens.
func isMarkedReturned(v block.Volume) bool { return v.Metadata[block.MetadataRestoredAs] == v.ID }

// awaitsRestore reports whether a volume was created empty for the requested backup, and does not have its data yet.
// Cinder records the backup when the restore has succeeded. A volume that was returned is never overwritten.
func (c *creation) awaitsRestore(v block.Volume) bool {
	return c.hasTwoSteps(v) && v.SourceBackupID != c.request.sourceSnapshotID && !isMarkedReturned(v)
}

// restore asks Cinder to overwrite an empty volume with the backup, and waits for the result. It deletes the volume
// before it returns a final error.
func (c *creation) restore(ctx context.Context, v block.Volume) error {
	err := c.requestRestore(ctx, v)
	switch {
	case err == nil:
		return c.wait(ctx, v.ID)
	case isRetriable(status.Code(err)):
		return err
	}
	if deleteErr := c.p.deleteAndWait(ctx, v); deleteErr != nil {
		return abortedBy(deleteErr, "%s; the empty volume %s is not deleted yet", status.Convert(err).Message(), v.ID)
	}
	if status.Code(err) != codes.PermissionDenied {
		return err
	}
	c.requested = false // planRestore now tries the single step
	return nil
}

// requestRestore sends the POST for the restore.
func (c *creation) requestRestore(ctx context.Context, v block.Volume) error {
	if v.Status != block.StatusAvailable || c.restoreRequested {
		return withRemedy(aborted("volume %s is %s, and Cinder has not restored backup %s into it", v.ID, v.Status, c.request.sourceSnapshotID), verdict.OfVolume(v))
	}
	unlock, err := c.p.lockRestore(ctx, c.request.sourceSnapshotID)
	if err != nil {
		return err
	}
	defer unlock()
	if err := c.awaitBackup(ctx); err != nil {
		return err
	}
	if err := c.checkBeforeRestore(ctx, v); err != nil {
		return err
	}
	backupID := c.request.sourceSnapshotID
	c.restoreRequested = true
	_, err = sendPendingWrite(ctx, c.p.writes, "create volume "+c.request.name, func(ctx context.Context) (struct{}, error) {
		return struct{}{}, c.p.restoreBackup(ctx, backupID, v.ID)
	})
	if err != nil {
		return backupWriteError(ctx, "restore backup "+backupID, err)
	}
	klog.FromContext(ctx).Info("Backup is being restored", "backup", backupID, "volume", v.ID)
	return nil
}

// awaitBackup waits until the requested backup can be restored. Its error is final if that will not happen.
func (c *creation) awaitBackup(ctx context.Context) error {
	backup, err := c.p.volumeCopy(ctx, c.request.sourceSnapshotID)
	if err == nil {
		_, err = c.p.awaitRestorable(ctx, backup)
	}
	return cmp.Or(err, c.facts.changing)
}

// checkRepeatable returns nil if the backup can be restored again with the same data. A final error means that it
// cannot, so the restored volume may be the only copy of those data.
func (c *creation) checkRepeatable(ctx context.Context) error {
	if err := c.awaitBackup(ctx); err != nil || !c.facts.overwritten {
		return err
	}
	return status.Errorf(codes.FailedPrecondition, "backup %s was overwritten", c.facts.backup.id)
}

// lockRestore keeps this process from starting another restore of a backup. Cinder accepts a second one until the status
// of the backup has changed, and the end of the first then cancels it (cinder/backup/chunkeddriver.py, _restore_v1).
func (p *project) lockRestore(ctx context.Context, backupID string) (unlock func(), err error) {
	if unlock, err = p.backupLocks.Lock(ctx, backupID); err != nil {
		return nil, readError(ctx, "wait for another restore of backup "+backupID, err)
	}
	return unlock, nil
}

// restoreBackup calls RestoreBackup, and records in restoreDenied if the credentials do not allow it.
func (p *project) restoreBackup(ctx context.Context, backupID, volumeID string) error {
	err := p.RestoreBackup(ctx, backupID, volumeID)
	if cloud.Forbidden(err) && !p.restoreDenied.Swap(true) {
		klog.FromContext(ctx).Info("The credentials do not allow restoring a backup into an existing volume, which incremental backups and some backups on Ceph need. "+
			"Add the access rule to them",
			"rule", restoreRule, "err", err)
	}
	return err
}

// restoreFailure returns why the restore of the requested backup may have failed, or "". Cinder records its message on
// the backup, and names no cause.
func (c *creation) restoreFailure(ctx context.Context) string {
	backup, err := c.p.volumeCopy(ctx, c.request.sourceSnapshotID)
	if err != nil || !backup.isBackup {
		return ""
	}
	why := "the restore of backup " + backup.id + " failed"
	if message := c.p.failureReason(ctx, backup.id); message != "" {
		why += " (" + message + ")"
	}
	if encrypted, _ := c.p.isEncrypted(ctx, backup); encrypted {
		why += "; an encrypted backup can be restored only with the volume type of its original volume"
	}
	if backup.cinderBackup.SnapshotID != "" && driverOf(backup.cinderBackup) == driverCeph {
		why += "; Cinder's Ceph backup driver has erased its data if another backup of the same volume was deleted"
	}
	return why
}

// mayBeDeniedRestore reports whether the access rules lack the second step, or Cinder refused the last one. It makes no call.
func (p *project) mayBeDeniedRestore(ctx context.Context) bool {
	return p.restoreDenied.Load() || !p.RulesAllowRestore(ctx)
}

// absentVolumeID is an ID that no volume has.
const absentVolumeID = "00000000-0000-0000-0000-000000000000"

// isDeniedRestore finds out whether the credentials, which can be replaced at any time, allow the second step. It requests
// a restore into a volume that does not exist: Cinder checks its policy first (cinder/backup/api.py, restore).
func (p *project) isDeniedRestore(ctx context.Context, backupID string) (bool, error) {
	switch err := p.restoreBackup(ctx, backupID, absentVolumeID); {
	case cloud.Forbidden(err):
		return true, nil
	case err == nil || isAnyOf(err, cloud.ErrNotFound, cloud.ErrInvalid, cloud.ErrBusy):
		p.restoreDenied.Store(false)
		return false, nil
	default:
		return false, readError(ctx, "find out whether the credentials allow restoring backup "+backupID, err)
	}
}
