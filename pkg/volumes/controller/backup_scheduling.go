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

// If Cinder's scheduler finds no backup service for the backup of a snapshot, it clears the status of the snapshot's
// volume (cinder/scheduler/manager.py, create_backup). Nova then neither attaches nor detaches that volume until an
// administrator resets it.
//
// A project cannot see whether a backup service runs. Each backup of a snapshot therefore waits until the previous one
// in its zone has been scheduled. If that one is not scheduled, the following backups use temporary volumes. If the
// quota has no room for those, they wait until Cinder accepts the deletion of the failed backup, which it does only
// while a backup service runs.

const (
	// schedulingTimeout limits the wait for the scheduler, which usually decides within a second.
	schedulingTimeout = time.Minute
	// incrementalTimeout replaces schedulingTimeout for an incremental backup, which counts as scheduled once it has
	// passed. With the posix driver, such a backup inherits the host of its parent, so its record changes only when the
	// backup service, which may be busy, starts to work on it (Cinder bug 1952805).
	incrementalTimeout = 10 * time.Second
	// outageRetryDelay is how long the driver starts no backup of a snapshot in a zone after one was not scheduled
	// there, unless probeOutage finds that the outage is over. It is shorter than the interval of daily backups.
	outageRetryDelay = 12 * time.Hour
	// foreignRetryDelay replaces outageRetryDelay if the failed backup belongs to another cluster or client, because
	// the driver must not delete that backup to probe the service.
	foreignRetryDelay = 5 * time.Minute
)

// isScheduled reports whether Cinder is known to have found a backup service for a backup. The scheduler updates the
// backup's record when it has. For a backup without a snapshot, Cinder's API also updates the record right after its
// creation, so only a later update counts.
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

// unscheduled returns the zone's backups that are newer than the last scheduled one, newest first. A backup of a
// temporary volume is included only if it has failed.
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

// awaitScheduling waits until each of the zone's backups of snapshots has been scheduled, has failed, or has reached
// its schedulingDeadline. It returns the result of relevantBackups, and those of the backups that indicate an outage of
// the backup service.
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

// schedulingDeadline returns when to stop waiting for a backup to be scheduled. It counts from when this process first
// saw the backup, because Cinder's clock may differ.
func (p *project) schedulingDeadline(b block.Backup) time.Time {
	if b.Incremental {
		return p.awaitedBackups.firstAdded(b.ID).Add(incrementalTimeout)
	}
	return p.awaitedBackups.firstAdded(b.ID).Add(schedulingTimeout)
}

// probeOutage reports whether the backup of a snapshot must still wait for the backup service. To find out, it tries to
// delete the failed backups that indicate the outage.
func (c *copyOperation) probeOutage(ctx context.Context, source block.Volume) (persists bool) {
	known, unscheduled, err := c.p.awaitScheduling(ctx, source, c.p.newZoneFilter(ctx, source, cmp.Or(c.zone, source.AvailabilityZone)))
	return err != nil || slices.ContainsFunc(c.unresolvedFailures(ctx, unscheduled), func(b block.Backup) bool { return !c.discardUnscheduled(ctx, b, known) })
}

// retryDelay returns the longest time for which an unscheduled backup delays other backups.
func (c *copyOperation) retryDelay(unscheduled block.Backup) time.Duration {
	if sameCluster(unscheduled.Metadata, c.metadata) {
		return outageRetryDelay
	}
	return foreignRetryDelay
}

// unresolvedFailures returns the unscheduled backups of snapshots that still indicate an outage: they are recent, and
// Cinder has cleared the status of their volume or may yet do so.
func (c *copyOperation) unresolvedFailures(ctx context.Context, unscheduled backupList) backupList {
	return lists.Filter(unscheduled.fromSnapshots(), func(b block.Backup) bool {
		if time.Since(b.CreatedAt) > c.retryDelay(b) {
			return false
		}
		v, err := c.p.volume(ctx, b.VolumeID)
		unaffected := err == nil && (v.Status == block.StatusGone || v.Status == v.IdleStatus())
		return !b.NeverScheduled() || !unaffected
	})
}

// refuseDuringOutage returns the error for a backup during an outage of the backup service. Its temporary volume could
// not be created, and a backup directly from the snapshot might clear the status of another volume.
func (c *copyOperation) refuseDuringOutage(ctx context.Context, unscheduled block.Backup, volumeErr error) error {
	refusal := status.Errorf(codes.FailedPrecondition, "backup %s needs a temporary volume until %s at the latest, because no backup service has taken backup %s: %s",
		c.name, unscheduled.CreatedAt.Add(c.retryDelay(unscheduled)).UTC().Format("Jan 2 15:04 MST"), backupLabel(unscheduled), status.Convert(volumeErr).Message())
	if v, err := c.p.volume(ctx, unscheduled.VolumeID); err == nil && v.Status != block.StatusGone && unscheduled.NeverScheduled() {
		return withRemedy(refusal, verdict.OfUnscheduledBackup(v))
	}
	return withRemedy(refusal, verdict.Remedy{Text: "your OpenStack administrator can check with `openstack volume service list` that the scheduler and the backup service run"})
}
