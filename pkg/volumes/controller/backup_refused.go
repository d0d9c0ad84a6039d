package controller

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"underlay/internal/cloud"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/verdict"
)

// Each attempt to create a backup takes a snapshot, and may copy the volume. The checks in this file reject a backup
// that is known to fail before any of that work is done.

func (c *copyOperation) backupKey() string { return "create backup " + c.name }

// checkBackup returns an error if the backup is known to fail.
func (c *copyOperation) checkBackup(ctx context.Context, source block.Volume) error {
	if err := c.ensureBackupQuota(ctx, source.SizeGiB); err != nil {
		return err
	}
	return c.p.refusedRequests.check(ctx, c.backupKey())
}

// rememberRefusal records the final error of an attempt that has written to the cloud, so that the following attempts
// are delayed.
func (c *copyOperation) rememberRefusal(err error) {
	pause := pauseAfterRefusal
	switch kind := remedyOf(err).Kind; {
	case kind == verdict.KindCinderFails, kind == verdict.KindNoBackupService:
		pause = pauseAfterFailure
	case c.volumeOverQuota:
		pause = pauseAfterQuota
	}
	c.p.refusedRequests.add(c.backupKey(), err, pause, c.refusalPersists)
}

// ensureBackupQuota is checkBackupQuota, but first makes room by deleting backups that were never scheduled.
func (c *copyOperation) ensureBackupQuota(ctx context.Context, sizeGiB int64) error {
	limits, err := c.p.Limits(ctx)
	if c.limitsBefore = limits; err != nil {
		return nil //nolint:nilerr // Cinder enforces the quota itself
	}
	refusal := c.fitsBackupQuota(limits, sizeGiB)
	if refusal == nil {
		return nil
	}
	all, _ := c.p.backupsOf(ctx, "")
	for _, b := range all {
		if !c.discardUnscheduled(ctx, b, all) {
			continue
		}
		if _, err := c.p.awaitCopy(ctx, copyOfBackup(b), func(s block.SnapshotStatus) bool { return s != block.SnapshotDeleting }); err != nil {
			return refusal
		}
		if refusal = c.checkBackupQuota(ctx, sizeGiB); refusal == nil {
			return nil
		}
	}
	return refusal
}

// checkBackupQuota returns an error if the backup would exceed a quota. If the limits cannot be read, it returns nil.
func (c *copyOperation) checkBackupQuota(ctx context.Context, sizeGiB int64) error {
	limits, err := c.p.Limits(ctx)
	if err != nil {
		return nil //nolint:nilerr // Cinder enforces the quota itself
	}
	return c.fitsBackupQuota(limits, sizeGiB)
}

func (c *copyOperation) fitsBackupQuota(limits block.Limits, sizeGiB int64) error {
	for _, q := range []struct {
		name                string
		limit, used, needed int64
	}{
		{"backups", limits.MaxBackups, limits.UsedBackups, 1},
		{"backup-gigabytes", limits.MaxBackupGigabytes, limits.UsedBackupGigabytes, sizeGiB},
	} {
		if q.limit >= 0 && q.used+q.needed > q.limit {
			return withRemedy(status.Errorf(codes.ResourceExhausted, "create backup %s: %v: the quota for %s is %d, %d are used, and the backup needs %d",
				c.name, cloud.ErrQuota, q.name, q.limit, q.used, q.needed), verdict.NamedQuotaExceeded(q.name))
		}
	}
	return nil
}

// lacksRoom reports whether one more volume of sizeGiB would exceed the project's limits. The limits do not include the
// quotas of individual volume types.
func lacksRoom(l block.Limits, sizeGiB int64) bool {
	return l.MaxVolumes > 0 && l.UsedVolumes >= l.MaxVolumes || l.MaxGigabytes > 0 && l.UsedGigabytes+sizeGiB > l.MaxGigabytes
}

// stillLacksRoom reports whether a temporary volume would exceed the quota again. before are the limits at the start of
// the last attempt.
//
// An attempt also takes a snapshot, which counts against the gigabytes unless the cloud sets no_snapshot_gb_quota. If
// there is room for the volume but not for both, another attempt is therefore made only if there is more room than
// before.
func stillLacksRoom(before, now block.Limits, sizeGiB int64) bool {
	moreRoom := lacksRoom(before, sizeGiB) || now.MaxGigabytes-now.UsedGigabytes > before.MaxGigabytes-before.UsedGigabytes
	return lacksRoom(now, sizeGiB) || lacksRoom(now, 2*sizeGiB) && !moreRoom
}

// setRefusalCheck sets c.refusalPersists after the temporary volume of a backup could not be created, so that later calls
// can check cheaply whether a retry makes sense. outage is true if only an outage of the backup service prevents a
// backup directly from the snapshot.
func (c *copyOperation) setRefusalCheck(ctx context.Context, source block.Volume, snapshot volumeCopy, outage bool) {
	limits, _ := c.p.Limits(ctx)
	full := lacksRoom(limits, snapshot.sizeGiB)
	if !full && !outage {
		return
	}
	c.refusalPersists = func(ctx context.Context) bool {
		if full {
			if now, _ := c.p.Limits(ctx); !stillLacksRoom(c.limitsBefore, now, snapshot.sizeGiB) {
				return false
			}
		}
		return !outage || c.probeOutage(ctx, source)
	}
}
