package controller

import (
	"context"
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

// A backup is restored in two steps: the driver creates an empty volume, and Cinder overwrites it. If Cinder creates the
// volume itself, its Ceph backup driver may write the data to the wrong offsets
// (https://bugs.launchpad.net/cinder/+bug/2155612, releases 2023.1 to 2025.2). That single step is used only if the
// credentials do not allow the second one.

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

// planRestore completes the request for a volume that gets the data of a backup, and returns the size that they need.
func (c *creation) planRestore(ctx context.Context, backup volumeCopy, request *block.VolumeRequest) (sizeGiB int64, err error) {
	driver, err := c.checkRestorable(ctx, backup)
	if err != nil {
		return 0, err
	}
	denial := c.p.restoreDenial.recent()
	if request.Description = c.s.targetDescription(backup.id); denial != nil {
		request.SourceBackupID, request.Description = backup.id, c.s.restoreDescription(backup.id)
	}
	if driver != driverCeph {
		return backup.sizeGiB, nil
	}
	return c.planCephRestore(ctx, backup, denial)
}

// planCephRestore returns the size of the volume that the Ceph driver needs, or an error if it would corrupt the data.
// denial is why Cinder has to create the volume itself, or nil. That is correct only for a backup of an unencrypted RBD
// volume that goes into another RBD volume, which the driver copies as a diff (cinder/backup/drivers/ceph.py,
// _restore_volume). A project cannot see the backend of a volume, so that case gets a warning.
//
// The image of an encrypted volume is larger than the volume by its LUKS header, and the driver copies only as many bytes
// as the target's size. It has done the same when it created a backup from a snapshot.
func (c *creation) planCephRestore(ctx context.Context, backup volumeCopy, denial error) (sizeGiB int64, err error) {
	encrypted, err := c.p.isEncrypted(ctx, backup)
	if err != nil {
		return 0, err
	}
	fromSnapshot := backup.stored.SnapshotID != ""
	fix := "add the access rule `" + restoreRule + "` to the driver's application credential, or ask your OpenStack administrator to allow backup:restore"
	switch {
	case denial != nil && (fromSnapshot || encrypted):
		return 0, withRemedy(status.Errorf(codes.FailedPrecondition, "Cinder's Ceph backup driver restores backup %s correctly only into an existing volume, and the driver is not allowed to request that: %v",
			backup.id, denial), verdict.Remedy{Text: fix})
	case denial != nil:
		c.warnUncertain(ctx, restoreRule, "The driver is not allowed to restore backup "+backup.id+" into an existing volume. Without that, Cinder's Ceph backup driver "+
			"restores it correctly only if the original and the new volume are in Ceph too. Fix: "+fix)
	case encrypted && fromSnapshot:
		c.warnUncertain(ctx, "encrypted "+backup.id, "Cinder's Ceph backup driver may have left the last 2 MiB of the encrypted volume out of backup "+backup.id+". Check the restored data")
	case encrypted:
		return backup.sizeGiB + 1, nil
	}
	return backup.sizeGiB, nil
}

func (c *creation) warnUncertain(ctx context.Context, topic, message string) {
	c.s.recordEvent(ctx, claimSubject(c.request.metadata), eventRestoreUncertain, topic, message)
}

// checkRestorable returns an error if another backup has overwritten this one, and otherwise its driver.
func (c *creation) checkRestorable(ctx context.Context, backup volumeCopy) (backupDriver, error) {
	b := backup.stored
	if driver := driverOf(b); driver == driverChunked || b.SnapshotID == "" && !b.Incremental {
		return driver, nil
	}
	all, err := c.p.backupsOf(ctx, b.VolumeID)
	if err != nil {
		return driverUnknown, err
	}
	warning, err := all.checkOwnData(b)
	if warning != "" {
		c.warnUncertain(ctx, b.ID, warning)
	}
	return all.driverOfMember(b), err
}

// isEncrypted reports whether a backup or, if it still exists, its volume shows encryption.
func (p *project) isEncrypted(ctx context.Context, backup volumeCopy) (bool, error) {
	if backup.stored.HasKey {
		return true, nil
	}
	v, err := p.volume(ctx, backup.volumeID)
	if err != nil {
		return false, readError(ctx, "read volume "+backup.volumeID, err)
	}
	return v.Encrypted, nil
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
	if denied := c.p.restoreDenial.recent() != nil; !denied || status.Code(err) != codes.PermissionDenied {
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
		if _, err := c.checkRestorable(ctx, backup); err != nil {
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
		klog.FromContext(ctx).Info("The credentials do not allow restoring a backup into an existing volume, which some backups on Ceph need. Add the access rule to them",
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
