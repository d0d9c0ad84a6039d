package controller

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"strconv"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"k8s.io/klog/v2"

	"underlay/internal/cloud"
	"underlay/internal/owner"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/verdict"
)

// backup finds or starts the requested backup, and returns once it has started or failed.
//
// It first takes a snapshot with the same name, which fixes the point in time and lets the volume be attached and
// detached during the backup. Cinder then backs up a temporary volume that is created from the snapshot or, where that
// is safe, the snapshot itself (see backup_driver.go). Both are deleted when the backup is ready, has failed or is
// deleted.
func (c *copyOperation) backup(ctx context.Context) (volumeCopy, error) {
	c.question = verdict.CreateBackup
	if err := c.p.writes.wait(ctx, c.backupKey()); err != nil {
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
			c.reportSlowBackup(ctx, taken)
		}
		if err := c.p.deleteFinishedSource(ctx, taken); err != nil {
			if _, reported := c.p.reportedBackups.Load(taken.id); reported {
				return taken, err
			}
			klog.FromContext(ctx).Error(err, "The temporary volume or snapshot of a backup is not deleted yet; the next call tries again", "backup", taken.id)
			taken.status = block.SnapshotCreating // it was never returned, so after an error no caller could delete it
			return taken, nil
		}
		if _, reported := c.p.reportedBackups.Load(taken.id); taken.status == block.SnapshotError && !reported {
			return taken, nil // not ready; it was never returned, so after an error no caller could delete it
		}
		ended, err := c.step(ctx, taken, duplicates, c.requestBackup)
		if ended || err != nil {
			return taken, err
		}
	}
}

// reportSlowBackup records an event if a backup takes too long. The RPC still succeeds, because after a retriable error
// external-snapshotter would block the deletion of the VolumeSnapshot.
func (c *copyOperation) reportSlowBackup(ctx context.Context, backup volumeCopy) {
	r := backup.remedy
	r.Since = cmp.Or(r.Since, backup.created)
	_ = c.s.report(ctx, operation{"CreateSnapshot", "finish " + backup.id, eventSnapshotNotCreated, c.subject()}, withRemedy(aborted("backup %s is still being created", backup.id), r))
}

// backupWriteError is like writeError, and adds a remedy if the cinder-backup service is missing, as it is in many
// clouds.
func backupWriteError(ctx context.Context, what string, err error) error {
	if errors.Is(err, cloud.ErrNoBackupService) {
		return withRemedy(writeError(ctx, what, err), verdict.NoBackupService())
	}
	return writeError(ctx, what, err)
}

// requestBackup starts the backup. Before it returns a final error, it deletes the snapshot and temporary volume that
// it has created.
func (c *copyOperation) requestBackup(ctx context.Context) error {
	source, err := c.p.existingVolume(ctx, c.volumeID)
	if err != nil {
		return err
	}
	c.p.deleteDiscardedSources(ctx, source)
	if err := checkNotDiscarded(source, c.name); err != nil {
		return err
	}
	if err = c.checkBackup(ctx, source); err == nil {
		var snapshot volumeCopy
		if snapshot, err = c.takeSourceSnapshot(ctx); err != nil {
			return err
		}
		if snapshot, err = c.p.awaitRestorable(ctx, snapshot); err == nil {
			err = c.startBackup(ctx, snapshot)
		}
		if err != nil && !isRetriable(status.Code(err)) {
			c.rememberRefusal(err)
		}
	}
	if err == nil || isRetriable(status.Code(err)) {
		return err
	}
	// The sidecar may not call again, and nothing else refers to the snapshot.
	if deleteErr := c.p.deleteBackupSource(ctx, c.unstartedBackup()); deleteErr != nil {
		return abortedBy(deleteErr, "%s; its temporary source is not deleted yet", status.Convert(err).Message())
	}
	return err
}

// unstartedBackup returns a placeholder for the requested backup before it exists in Cinder. That is enough to find its
// snapshot and temporary volume.
func (c *copyOperation) unstartedBackup() volumeCopy {
	return volumeCopy{isBackup: true, name: c.name, volumeID: c.volumeID, metadata: c.metadata}
}

// takeSourceSnapshot takes or finds the snapshot that has the data for the backup.
func (c *copyOperation) takeSourceSnapshot(ctx context.Context) (volumeCopy, error) {
	temporary := *c
	temporary.metadata = maps.Clone(c.metadata)
	temporary.metadata[metadataTemporary] = "true"
	return temporary.snapshot(ctx)
}

// startBackup asks Cinder to back up the snapshot's data, either directly or through a temporary volume. A temporary
// volume is safe with every backup driver, but it needs quota, and some backends copy all data to create it. If an
// earlier call has already created one, it is always used.
func (c *copyOperation) startBackup(ctx context.Context, snapshot volumeCopy) error {
	source, err := c.p.existingVolume(ctx, c.volumeID)
	if err != nil {
		return err
	}
	temporary, err := c.findTemporaryVolume(ctx, snapshot)
	if err != nil {
		return err
	}
	if temporary.Status == block.StatusGone {
		if err := c.checkBackupQuota(ctx, snapshot.sizeGiB); err != nil { // other backups may have started meanwhile
			return err
		}
		if started, err := c.backUpSnapshot(ctx, source, snapshot, nil); started || err != nil {
			return err
		}
	}
	temporary, err = c.ensureTemporaryVolume(ctx, temporary, source, snapshot)
	switch {
	case err == nil:
		return c.sendBackup(ctx, source, block.BackupRequest{VolumeID: temporary.ID, Metadata: map[string]string{block.MetadataSourceVolume: source.ID}})
	case isRetriable(status.Code(err)):
		return err
	}
	c.volumeOverQuota = status.Code(err) == codes.ResourceExhausted
	c.probeOutage(ctx, source)
	if started, err := c.backUpSnapshot(ctx, source, snapshot, err); started || err != nil {
		return err
	}
	return withRemedy(status.Errorf(codes.FailedPrecondition, "backup %s needs a temporary volume of %d GiB, because Cinder's Ceph backup driver loses data without one: %s",
		c.name, snapshot.sizeGiB, status.Convert(err).Message()), remedyOf(err))
}

// backUpSnapshot starts a backup directly from the snapshot. It returns false and no error if the backup needs a
// temporary volume instead. volumeErr is the error with which the creation of that volume has failed, or nil if it was
// not attempted.
func (c *copyOperation) backUpSnapshot(ctx context.Context, source block.Volume, snapshot volumeCopy, volumeErr error) (started bool, err error) {
	unlock, err := c.p.lockBackupsOf(ctx, source.ID)
	if err != nil {
		return false, err
	}
	defer unlock()
	zone := cmp.Or(c.zone, source.AvailabilityZone)
	unlockZone, err := c.p.lockBackupZone(ctx, zone)
	if err != nil {
		return false, err
	}
	defer unlockZone()
	inZone := c.p.newZoneFilter(ctx, source, zone)
	known, unscheduled, err := c.p.awaitScheduling(ctx, source, inZone)
	if err != nil {
		return false, err
	}
	driver, others := known.driverFor(source.ID, inZone), known.ofVolume(source.ID)
	preferred := len(unscheduled) == 0 && c.prefersSnapshot(driver, known)
	switch {
	case driver == driverCeph && volumeErr != nil:
		c.setRefusalCheck(ctx, source, snapshot, false)
		return false, nil
	case driver == driverCeph, volumeErr == nil && !preferred:
		return false, nil
	}
	if failures := c.unresolvedFailures(ctx, unscheduled); len(failures) > 0 {
		c.setRefusalCheck(ctx, source, snapshot, true)
		return false, c.refuseDuringOutage(ctx, failures[0], volumeErr)
	}
	if driver == driverUnknown { // one backup from a snapshot is safe on Ceph too
		if source.Encrypted { // Ceph would cut off the end, see planRestore
			return false, nil
		}
		if other := others.firstInProgress(); other != nil {
			return false, awaitOtherBackup(*other, "backup "+c.name+" starts")
		}
	}
	return true, c.sendBackup(ctx, source, block.BackupRequest{
		VolumeID: source.ID, SnapshotID: snapshot.id, Force: true,
		AvailabilityZone: zone, // Cinder's default, but it records only a requested zone if the backup fails; see deletionProvesServiceRuns
		Incremental:      c.incremental && others.continuesChain(source, snapshot, c.maxIncrementals, inZone),
		Metadata:         map[string]string{metadataSnapshotSize: strconv.FormatInt(snapshot.sizeGiB, 10)},
	})
}

// prefersSnapshot reports whether to back up the snapshot directly rather than through a temporary volume. It does not
// apply if the backup driver is known to be Ceph.
func (c *copyOperation) prefersSnapshot(driver backupDriver, known backupList) bool {
	switch {
	case c.temporaryVolume:
		return false
	case c.incremental: // all backups of a chain need the same volume ID
		return true
	default:
		return driver == driverChunked && !known.snapshotTimedOut()
	}
}

// sendBackup adds the name, description and metadata to the request, and sends it.
func (c *copyOperation) sendBackup(ctx context.Context, source block.Volume, request block.BackupRequest) error {
	metadata := maps.Clone(c.metadata)
	delete(metadata, block.MetadataSourceVolume) // a VolumeSnapshotClass cannot set it
	maps.Copy(metadata, request.Metadata)
	request.Name, request.Description, request.Metadata = c.name, "Created by "+block.DriverName, metadata
	request.AvailabilityZone = cmp.Or(request.AvailabilityZone, c.zone)
	if namespace, name := source.Metadata[claimNamespace], source.Metadata[claimName]; name != "" {
		metadata[claimNamespace], metadata[claimName] = namespace, name
		request.Description = owner.TruncateName(request.Description + " for PVC " + namespace + "/" + name) // lists show no metadata
	}
	c.requested = true
	b, err := sendPendingWrite(ctx, c.p.writes, c.backupKey(), func(ctx context.Context) (block.Backup, error) {
		return c.p.CreateBackup(ctx, request)
	})
	if errors.Is(err, cloud.ErrNoBackupService) { // final, so that the VolumeSnapshot can be deleted
		remedy := verdict.NoBackupService()
		remedy.GracePeriod = 0
		return withRemedy(status.Errorf(codes.FailedPrecondition, "create backup %s: %v", c.name, err), remedy)
	}
	if err != nil {
		return backupWriteError(ctx, "create backup "+c.name, err)
	}
	klog.FromContext(ctx).Info("Backup is being created", "backup", b.ID, "name", b.Name, "volume", c.volumeID,
		"from", cmp.Or(request.SnapshotID, request.VolumeID), "incremental", request.Incremental)
	return nil
}
