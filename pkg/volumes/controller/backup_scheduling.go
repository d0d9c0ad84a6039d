package controller

import (
	"context"
	"errors"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"underlay/internal/cloud"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/verdict"
)

// If Cinder's scheduler finds no backup service for the backup of a snapshot, it clears the status of the snapshot's volume
// (cinder/scheduler/manager.py, create_backup). Nova then neither attaches nor detaches the volume until an administrator
// resets it. A project cannot see whether a backup service runs, so each backup of a snapshot waits until the previous one in
// its zone is scheduled. If that does not happen, the following backups use temporary volumes.

const (
	// schedulingTimeout limits the wait for the scheduler, which usually decides within a second.
	schedulingTimeout = time.Minute
	// outageRetryDelay is how long a zone gets no backup of a snapshot after one was not scheduled, even if there is no
	// room for temporary volumes. Such a project has no other way to see that the outage is over. The delay is shorter than
	// the interval of daily backups.
	outageRetryDelay = 12 * time.Hour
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

// lockBackupZone keeps this process from starting other backups of snapshots in a zone.
func (p *project) lockBackupZone(ctx context.Context, zone string) (unlock func(), err error) {
	if unlock, err = p.backupLocks.Lock(ctx, "zone "+zone); err != nil {
		return nil, readError(ctx, "wait for the start of other backups in zone "+quote(zone), err)
	}
	return unlock, nil
}

// backupsAfterScheduling is relevantBackups after the scheduler has decided on the zone's last backup of a snapshot, or
// schedulingTimeout has passed.
func (p *project) backupsAfterScheduling(ctx context.Context, source block.Volume, inZone zoneFilter) (backupList, error) {
	known, err := p.relevantBackups(ctx, source, inZone)
	pending := known.unscheduled(inZone)
	if err != nil || len(pending) == 0 || pending[0].NeverScheduled() {
		return known, err
	}
	id := pending[0].ID
	limited, cancel := context.WithDeadline(ctx, p.awaitedBackups.firstAdded(id).Add(schedulingTimeout))
	defer cancel()
	_, err = p.backups.await(limited, id, func(b block.Backup) bool { return isScheduled(b) || b.NeverScheduled() })
	if timedOut := limited.Err() != nil && ctx.Err() == nil; err != nil && !timedOut && !errors.Is(err, cloud.ErrNotFound) {
		return nil, readError(ctx, "wait until Cinder has scheduled backup "+id, err)
	}
	return p.relevantBackups(ctx, source, inZone)
}

// findUnresolved returns one of the unscheduled backups that is recent, and whose snapshot no administrator has reset.
func (p *project) findUnresolved(ctx context.Context, unscheduled backupList) *block.Backup {
	for _, b := range unscheduled.fromSnapshots() {
		if time.Since(b.CreatedAt) > outageRetryDelay {
			break
		}
		if s, err := p.Snapshot(ctx, b.SnapshotID); s.Status == block.SnapshotBackingUp || err != nil && !errors.Is(err, cloud.ErrNotFound) {
			return &b
		}
	}
	return nil
}

// refuseDuringOutage returns the error for a backup that has no temporary volume, and might block a second volume.
func (c *copyOperation) refuseDuringOutage(unscheduled block.Backup, noVolume error) error {
	refusal := status.Errorf(codes.FailedPrecondition, "backup %s needs a temporary volume until %s, because Cinder has found no backup service for backup %s: %s",
		c.name, unscheduled.CreatedAt.Add(outageRetryDelay).UTC().Format("Jan 2 15:04 MST"), backupLabel(unscheduled), status.Convert(noVolume).Message())
	return withRemedy(refusal, verdict.Remedy{Text: "when a backup service runs in the zone, your OpenStack administrator can run `openstack volume snapshot set --state available " +
		unscheduled.SnapshotID + "`, and reset volume " + unscheduled.VolumeID + " to in-use or available"})
}
