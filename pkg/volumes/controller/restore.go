package controller

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"k8s.io/klog/v2"

	"underlay/internal/cloud"
	"underlay/internal/owner"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/verdict"
)

// A restore has either one step, in which Cinder creates the volume from the backup, or two: the driver creates an empty
// volume, and Cinder overwrites it. restore_plan.go chooses, and this file has the second step.

// restoreRule is the access rule for the second step.
const restoreRule = "POST /**/backups/*/restore"

// targetDescription is the description of a volume that is created empty for a restore. It differs from
// restoreDescription, so that an earlier release does not take the empty volume for a restored one.
func (s *Service) targetDescription(backup string) string {
	return owner.TruncateName("Restore of backup " + backup + " by " + block.DriverName + " for cluster " + s.cluster)
}

// awaitsRestore reports whether a volume was created empty for the requested backup, and does not have its data yet.
// Cinder records the backup when the restore has succeeded, and completeMetadata adds a mark before a response names the
// volume. Either one protects the volume from being overwritten again.
func (c *creation) awaitsRestore(v block.Volume) bool {
	backup := c.request.sourceSnapshotID
	finished := v.SourceBackupID == backup || v.Metadata[block.MetadataRestoredAs] == v.ID
	return v.Description == c.s.targetDescription(backup) && !finished
}

// restore has Cinder overwrite an empty volume with the backup, and waits for that. The volume is deleted before an
// error after which the sidecar may not call again.
func (c *creation) restore(ctx context.Context, v block.Volume) error {
	err := c.requestRestore(ctx, v)
	switch {
	case err == nil:
		return c.wait(ctx, v.ID)
	case isRetriable(status.Code(err)):
		return err
	}
	if kept := c.p.deleteAndWait(ctx, v); kept != nil {
		return abortedBy(kept, "%s; the empty volume %s is not deleted yet", status.Convert(err).Message(), v.ID)
	}
	denied := c.p.restoreDenial.recent() != nil && status.Code(err) == codes.PermissionDenied
	if !denied && !errors.Is(err, errRestoreNotRecorded) {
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
	backup, err := c.p.volumeCopy(ctx, c.request.sourceSnapshotID)
	if err != nil {
		return err
	}
	if backup, err = c.p.awaitRestorable(ctx, backup); err != nil {
		return err
	}
	if !c.requested { // otherwise planRestore has just checked it
		if err := c.checkSecondStep(ctx, backup); err != nil {
			return err
		}
	}
	c.restoreRequested = true
	_, err = sendPendingWrite(ctx, c.p.writes, "create volume "+c.request.name, func(ctx context.Context) (struct{}, error) {
		return struct{}{}, c.p.restoreBackup(ctx, backup.id, v.ID)
	})
	if err != nil {
		return backupWriteError(ctx, "restore backup "+backup.id, err)
	}
	klog.FromContext(ctx).Info("Backup is being restored", "backup", backup.id, "volume", v.ID)
	return nil
}

// errRestoreNotRecorded is for an empty volume that release 0.6.0 has created on Train or earlier.
var errRestoreNotRecorded = status.Error(codes.FailedPrecondition, "this release of Cinder does not show whether a backup was restored into an existing volume")

// checkSecondStep returns an error if the backup must not be restored into the volume of an earlier call.
func (c *creation) checkSecondStep(ctx context.Context, backup volumeCopy) error {
	version, err := c.p.cinderVersion(ctx)
	if err != nil {
		return err
	}
	if !version.recordsRestore() {
		return errRestoreNotRecorded
	}
	_, err = c.checkRestorable(ctx, backup)
	return err
}

// lockRestore keeps this process from starting another restore of a backup. Cinder accepts a second one until the status
// of the backup has changed, and the end of the first then cancels it (cinder/backup/chunkeddriver.py, _restore_v1).
func (p *project) lockRestore(ctx context.Context, backupID string) (unlock func(), err error) {
	if unlock, err = p.backupLocks.Lock(ctx, backupID); err != nil {
		return nil, readError(ctx, "wait for another restore of backup "+backupID, err)
	}
	return unlock, nil
}

// restoreBackup makes the call, and remembers if it is not allowed.
func (p *project) restoreBackup(ctx context.Context, backupID, volumeID string) error {
	err := fmt.Errorf("the client cannot restore into a volume: %w", cloud.ErrDenied)
	if restorer, can := p.Cloud.(backupRestorer); can {
		err = restorer.RestoreBackup(ctx, backupID, volumeID)
	}
	if cloud.Forbidden(err) && p.restoreDenial.set(err) {
		klog.FromContext(ctx).Info("The credentials do not allow restoring a backup into an existing volume, which incremental backups and some backups on Ceph need. "+
			"Add the access rule to them. Until then, if your volumes are files, as on NFS, expand each restored PVC before you use it",
			"rule", restoreRule, "err", err)
	}
	return err
}

// restoreFailure returns why the restore of the requested backup may have failed, or "". Cinder records its message on
// the backup, and names no cause.
func (c *creation) restoreFailure(ctx context.Context) string {
	backup, err := c.p.volumeCopy(ctx, c.request.sourceSnapshotID)
	if err != nil || !backup.backup {
		return ""
	}
	why := "the restore of backup " + backup.id + " failed"
	if message := c.p.failureReason(ctx, backup.id); message != "" {
		why += " (" + message + ")"
	}
	if encrypted, _ := c.p.isEncrypted(ctx, backup); encrypted {
		why += "; an encrypted backup can be restored only with the volume type of its original volume"
	}
	if backup.stored.SnapshotID != "" && driverOf(backup.stored) == driverCeph {
		why += "; Cinder's Ceph backup driver has erased its data if another backup of the same volume was deleted"
	}
	return why
}

// denialLifetime is how long restores do not try the call that was denied. Credentials can be replaced at any time.
const denialLifetime = 2 * time.Minute

// restoreDenial remembers that the credentials do not allow RestoreBackup. The zero value is ready to use.
type restoreDenial struct {
	mu  sync.Mutex
	err error
	at  time.Time
}

// set records a denial, and reports whether it is the first.
func (d *restoreDenial) set(err error) (first bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	first, d.err, d.at = d.err == nil, err, time.Now()
	return first
}

// recent returns the denial, or nil if the call should be tried.
func (d *restoreDenial) recent() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if time.Since(d.at) > denialLifetime {
		return nil
	}
	return d.err
}
