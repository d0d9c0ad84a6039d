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

// backup repeats until the backup is started or has failed. A snapshot of the same name fixes the point in time,
// and lets the volume be attached and detached meanwhile. Cinder backs up a temporary volume that is created from the
// snapshot or, where that is safe, the snapshot itself (see backup_driver.go). Both are deleted when the backup is
// ready, has failed or is deleted.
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
			c.watchProgress(ctx, taken)
		}
		if err := c.p.deleteFinishedSource(ctx, taken); err != nil {
			if _, reported := c.p.reportedBackups.Load(taken.id); reported {
				return taken, err
			}
			klog.FromContext(ctx).Error(err, "The temporary volume or snapshot of a backup is not deleted yet; the next call tries again", "backup", taken.id)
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
	_ = c.s.report(ctx, operation{"CreateSnapshot", "finish " + backup.id, eventSnapshotNotCreated, c.subject()}, withRemedy(aborted("backup %s is still being created", backup.id), r))
}

// backupWriteError is writeError for a write that needs cinder-backup, which many clouds do not run.
func backupWriteError(ctx context.Context, what string, err error) error {
	if errors.Is(err, cloud.ErrNoBackupService) {
		return withRemedy(writeError(ctx, what, err), verdict.NoBackupService())
	}
	return writeError(ctx, what, err)
}

// requestBackup starts the backup, or deletes its source before a final error.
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
	if kept := c.p.deleteBackupSource(ctx, c.unstartedBackup()); kept != nil {
		return abortedBy(kept, "%s; its temporary source is not deleted yet", status.Convert(err).Message())
	}
	return err
}

// unstartedBackup describes the requested backup while Cinder does not have it.
func (c *copyOperation) unstartedBackup() volumeCopy {
	return volumeCopy{backup: true, name: c.name, volumeID: c.volumeID, metadata: c.metadata}
}

// takeSourceSnapshot takes or finds the snapshot that has the data for the backup.
func (c *copyOperation) takeSourceSnapshot(ctx context.Context) (volumeCopy, error) {
	temporary := *c
	temporary.metadata = maps.Clone(c.metadata)
	temporary.metadata[metadataTemporary] = "true"
	return temporary.snapshot(ctx)
}

// startBackup sends the POST for a backup of the snapshot's data. A temporary volume is safe with every backup driver, but
// needs quota, and some backends copy all data for it. One that an earlier call has created is used in any case.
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

// backUpSnapshot starts a backup of the snapshot itself. started is false, without an error, if the backup needs a
// temporary volume. noVolume is nil, or why Cinder has not created that volume.
func (c *copyOperation) backUpSnapshot(ctx context.Context, source block.Volume, snapshot volumeCopy, noVolume error) (started bool, err error) {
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
	inZone := c.p.filterZone(ctx, source, zone)
	known, unscheduled, err := c.p.awaitScheduling(ctx, source, inZone)
	if err != nil {
		return false, err
	}
	driver, others := known.driverFor(source.ID, inZone), known.ofVolume(source.ID)
	preferred := len(unscheduled) == 0 && c.prefersSnapshot(driver, known)
	switch {
	case driver == driverCeph && noVolume != nil:
		c.watchRefusal(ctx, source, snapshot, false)
		return false, nil
	case driver == driverCeph, noVolume == nil && !preferred:
		return false, nil
	}
	if unresolved := c.unresolved(ctx, unscheduled); len(unresolved) > 0 {
		c.watchRefusal(ctx, source, snapshot, true)
		return false, c.refuseDuringOutage(ctx, unresolved[0], noVolume)
	}
	if driver == driverUnknown { // one backup from a snapshot is safe on Ceph too
		if source.Encrypted { // Ceph would cut off the end, see planRestore
			return false, nil
		}
		if other := others.changing(); other != nil {
			return false, awaitOtherBackup(*other, "backup "+c.name+" starts")
		}
	}
	return true, c.sendBackup(ctx, source, block.BackupRequest{
		VolumeID: source.ID, SnapshotID: snapshot.id, Force: true,
		AvailabilityZone: zone, // Cinder's default, but it records only a requested zone if the backup fails; see deletionShowsService
		Incremental:      c.incremental && others.continuesChain(source, snapshot, c.maxIncrementals, inZone),
		Metadata:         map[string]string{metadataSnapshotSize: strconv.FormatInt(snapshot.sizeGiB, 10)},
	})
}

// prefersSnapshot reports whether a backup that is not known to go to Ceph should do without a temporary volume.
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

// sendBackup adds what all backups have to the request, and sends it.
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
		return withRemedy(status.Errorf(codes.FailedPrecondition, "create backup %s: %v", c.name, err), verdict.Remedy{Text: verdict.NoBackupService().Text})
	}
	if err != nil {
		return backupWriteError(ctx, "create backup "+c.name, err)
	}
	klog.FromContext(ctx).Info("Backup is being created", "backup", b.ID, "name", b.Name, "volume", c.volumeID,
		"from", cmp.Or(request.SnapshotID, request.VolumeID), "incremental", request.Incremental)
	return nil
}
