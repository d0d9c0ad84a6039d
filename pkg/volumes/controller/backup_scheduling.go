package controller

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/verdict"
)

// If Cinder's scheduler finds no backup service for the backup of a snapshot, it clears the status of the snapshot's volume
// (cinder/scheduler/manager.py, create_backup). Nova then neither attaches nor detaches the volume until an administrator
// resets it. A project cannot see whether a backup service runs, so each backup of a snapshot waits until the previous one in
// its zone is scheduled. If that does not happen, the following backups use temporary volumes. Without room for those, they
// wait until Cinder accepts the deletion of the failed backup, which it does only while a backup service runs.

const (
	// schedulingTimeout limits the wait for the scheduler, which usually decides within a second.
	schedulingTimeout = time.Minute
	// incrementalTimeout replaces it for an incremental backup, which then counts as accepted. With the posix driver it has
	// its parent's host, so its record changes only when a busy backup service gets to it (Cinder bug 1952805).
	incrementalTimeout = 10 * time.Second
	// outageRetryDelay is how long a zone gets no backup of a snapshot after one was not scheduled, unless probeOutage
	// finds that the outage is over. It is shorter than the interval of daily backups.
	outageRetryDelay = 12 * time.Hour
	// foreignRetryDelay replaces it for a backup of another cluster or client, which the driver must not delete.
	foreignRetryDelay = 5 * time.Minute
)

// isScheduled reports whether Cinder is known to have found a backup service. The scheduler changes the record of a backup
// when it has. Without a snapshot, the API has already changed it once.
func isScheduled(b block.Backup) bool {
	switch {
	case b.Status != block.SnapshotCreating:
		return !b.NeverScheduled()
	case b.SnapshotID != "":
		return !b.UpdatedAt.IsZero()
	default:
		return b.UpdatedAt.Sub(b.CreatedAt) > time.Second
	}
}

// unscheduled returns the zone's backups after the last one that was scheduled, newest first. It leaves out those of
// temporary volumes until they have failed.
func (l backupList) unscheduled(inZone zoneFilter) (found backupList) {
	for _, b := range slices.Backward(l) {
		switch {
		case !inZone(b):
		case isScheduled(b):
			return found
		case b.NeverScheduled() || b.SnapshotID != "":
			found = append(found, b)
		}
	}
	return found
}

// scheduledAfter reports whether a backup that was created after a time is known to have found a backup service.
func (l backupList) scheduledAfter(t time.Time) bool {
	return slices.ContainsFunc(l, func(b block.Backup) bool { return b.CreatedAt.After(t) && isScheduled(b) })
}

// lockBackupZone keeps this process from starting other backups of snapshots in a zone.
func (p *project) lockBackupZone(ctx context.Context, zone string) (unlock func(), err error) {
	if unlock, err = p.backupLocks.Lock(ctx, "zone "+zone); err != nil {
		return nil, readError(ctx, "wait for the start of other backups in zone "+quote(zone), err)
	}
	return unlock, nil
}

// awaitScheduling returns relevantBackups, and those of them that show an outage, after the scheduler has decided on the
// zone's backups of snapshots or their timeouts have passed.
func (p *project) awaitScheduling(ctx context.Context, source block.Volume, inZone zoneFilter) (known, unscheduled backupList, err error) {
	for {
		if known, err = p.relevantBackups(ctx, source, inZone); err != nil {
			return nil, nil, err
		}
		unscheduled = known.unscheduled(inZone)
		pending := lists.First(unscheduled, func(b block.Backup) bool { return !b.NeverScheduled() && time.Now().Before(p.schedulingDeadline(b)) })
		if pending == nil {
			return known, lists.Filter(unscheduled, func(b block.Backup) bool { return b.NeverScheduled() || !b.Incremental }), nil
		}
		limited, cancel := context.WithDeadline(ctx, p.schedulingDeadline(*pending))
		_, err = p.backups.await(limited, pending.ID, func(b block.Backup) bool { return isScheduled(b) || b.NeverScheduled() })
		timedOut := limited.Err() != nil && ctx.Err() == nil
		if cancel(); err != nil && !timedOut && !errors.Is(err, cloud.ErrNotFound) {
			return nil, nil, readError(ctx, "wait until Cinder has scheduled backup "+pending.ID, err)
		}
	}
}

// schedulingDeadline counts from when this process first saw the backup, because Cinder's clock may differ.
func (p *project) schedulingDeadline(b block.Backup) time.Time {
	if b.Incremental {
		return p.awaitedBackups.firstAdded(b.ID).Add(incrementalTimeout)
	}
	return p.awaitedBackups.firstAdded(b.ID).Add(schedulingTimeout)
}

// probeOutage reports whether the backup of a snapshot has to wait for the backup service. It tries to delete the failed
// backups that show an outage.
func (c *copyOperation) probeOutage(ctx context.Context, source block.Volume) (persists bool) {
	known, unscheduled, err := c.p.awaitScheduling(ctx, source, c.p.filterZone(ctx, source, cmp.Or(c.zone, source.AvailabilityZone)))
	return err != nil || slices.ContainsFunc(c.unresolved(ctx, unscheduled), func(b block.Backup) bool { return !c.discardUnscheduled(ctx, b, known) })
}

// retryDelay returns how long an unscheduled backup holds back the others at most.
func (c *copyOperation) retryDelay(unscheduled block.Backup) time.Duration {
	if sameCluster(unscheduled.Metadata, c.metadata) {
		return outageRetryDelay
	}
	return foreignRetryDelay
}

// unresolved returns those of the unscheduled backups that are recent, and have changed or may still change the status of
// their volumes.
func (c *copyOperation) unresolved(ctx context.Context, unscheduled backupList) backupList {
	return lists.Filter(unscheduled.fromSnapshots(), func(b block.Backup) bool {
		if time.Since(b.CreatedAt) > c.retryDelay(b) {
			return false
		}
		v, err := c.p.volume(ctx, b.VolumeID)
		unaffected := err == nil && (v.Status == block.StatusGone || v.Status == workingStatus(v))
		return !b.NeverScheduled() || !unaffected
	})
}

// workingStatus returns the status in which Nova attaches or detaches a volume.
func workingStatus(v block.Volume) block.Status {
	if len(v.Attachments) > 0 {
		return block.StatusInUse
	}
	return block.StatusAvailable
}

// refuseDuringOutage returns the error for a backup that has no temporary volume, and might block a second volume.
func (c *copyOperation) refuseDuringOutage(ctx context.Context, unscheduled block.Backup, noVolume error) error {
	refusal := status.Errorf(codes.FailedPrecondition, "backup %s needs a temporary volume until the backup service is seen to run, or until %s, because Cinder has not assigned backup %s to a backup service: %s",
		c.name, unscheduled.CreatedAt.Add(c.retryDelay(unscheduled)).UTC().Format("Jan 2 15:04 MST"), backupLabel(unscheduled), status.Convert(noVolume).Message())
	if v, err := c.p.volume(ctx, unscheduled.VolumeID); err == nil && v.Status != block.StatusGone && unscheduled.NeverScheduled() {
		return withRemedy(refusal, verdict.Remedy{Text: "your OpenStack administrator can start the backup service, and then run " +
			"`openstack volume set --state " + string(workingStatus(v)) + " " + v.ID + "`"})
	}
	return withRemedy(refusal, verdict.Remedy{Text: "your OpenStack administrator can check with `openstack volume service list` that the scheduler and the backup service run"})
}
