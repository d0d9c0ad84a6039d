package controller

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"underlay/internal/cloud"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/verdict"
)

// Each attempt at a backup takes a snapshot, and may copy the volume. The checks here refuse a backup before that.

func (c *copyOperation) backupKey() string { return "create backup " + c.name }

// checkBackup returns an error if the backup is known to fail.
func (c *copyOperation) checkBackup(ctx context.Context, source block.Volume) error {
	if err := c.ensureBackupQuota(ctx, source.SizeGiB); err != nil {
		return err
	}
	return c.p.refusedRequests.check(ctx, c.backupKey())
}

// rememberRefusal records the final error of an attempt that has written to the cloud.
func (c *copyOperation) rememberRefusal(err error) {
	pause := pauseAfterRefusal
	switch fix := remedyOf(err).Text; {
	case fix == verdict.CinderFails().Text, fix == verdict.NoBackupService().Text:
		pause = pauseAfterFailure
	case c.volumeOverQuota:
		pause = pauseAfterQuota
	}
	c.p.refusedRequests.add(c.backupKey(), err, pause, c.refusalPersists)
}

// ensureBackupQuota is checkBackupQuota, but first makes room by deleting backups that were never scheduled.
func (c *copyOperation) ensureBackupQuota(ctx context.Context, sizeGiB int64) error {
	c.limitsBefore, _ = c.p.Limits(ctx)
	refusal := c.fitsBackupQuota(c.limitsBefore, sizeGiB)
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

// checkBackupQuota returns an error if Cinder would refuse the backup for its quota. Limits that cannot be read are left
// to Cinder.
func (c *copyOperation) checkBackupQuota(ctx context.Context, sizeGiB int64) error {
	limits, _ := c.p.Limits(ctx)
	return c.fitsBackupQuota(limits, sizeGiB)
}

func (c *copyOperation) fitsBackupQuota(limits block.Limits, sizeGiB int64) error {
	for _, q := range []struct {
		name                string
		zero                bool
		limit, used, needed int64
	}{
		{"backups", limits.ZeroBackups, limits.MaxBackups, limits.UsedBackups, 1},
		{"backup-gigabytes", limits.ZeroBackupGigabytes, limits.MaxBackupGigabytes, limits.UsedBackupGigabytes, sizeGiB},
	} {
		if q.zero || q.limit > 0 && q.used+q.needed > q.limit {
			return withRemedy(status.Errorf(codes.ResourceExhausted, "create backup %s: %v: the quota for %s is %d, %d are used, and the backup needs %d",
				c.name, cloud.ErrQuota, q.name, q.limit, q.used, q.needed), verdict.QuotaTooLow(q.name))
		}
	}
	return nil
}

// lacksRoom reports whether the project's limits rule out one more volume, and that many more GiB. They do not show the
// quotas of volume types.
func lacksRoom(l block.Limits, sizeGiB int64) bool {
	return l.MaxVolumes > 0 && l.UsedVolumes >= l.MaxVolumes || l.MaxGigabytes > 0 && l.UsedGigabytes+sizeGiB > l.MaxGigabytes
}

// stillLacksRoom reports whether a temporary volume would be refused again. The next attempt takes a snapshot first, which
// counts against the gigabytes unless the cloud has no_snapshot_gb_quota. If that decides, it is worth an attempt only with
// more room than the last one had.
func stillLacksRoom(before, now block.Limits, sizeGiB int64) bool {
	moreRoom := lacksRoom(before, sizeGiB) || now.MaxGigabytes-now.UsedGigabytes > before.MaxGigabytes-before.UsedGigabytes
	return lacksRoom(now, sizeGiB) || lacksRoom(now, 2*sizeGiB) && !moreRoom
}

// watchRefusal sets refusalPersists for a backup that Cinder has given no temporary volume. outage is true if the backup
// could otherwise do without one.
func (c *copyOperation) watchRefusal(ctx context.Context, source block.Volume, snapshot volumeCopy, outage bool) {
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
