package controller

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"

	"underlay/internal/cloud"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/verdict"
)

// metadataTemporary marks a Cinder snapshot that exists only until the backup of the same name is created from it.
const metadataTemporary = "cinder.csi.openstack.org/backup-source"

// volumeCopy is a CSI snapshot, which in Cinder is either a snapshot or a backup.
type volumeCopy struct {
	id, name, volumeID string
	// isBackup is true for a backup, and false for a snapshot.
	isBackup bool
	// cinderBackup is the backup as Cinder reports it, or the zero value for a snapshot. Its VolumeID may be that of a
	// temporary volume, while volumeID never is.
	cinderBackup block.Backup
	status       block.SnapshotStatus
	sizeGiB      int64
	created      time.Time
	// zone is that of the volume, set by fillZones, or "".
	zone string
	// group is the ID of the group snapshot that a snapshot belongs to, or "".
	group    string
	metadata map[string]string
	// reason is why a backup failed, if Cinder says so.
	reason string
	// remedy is the advice in case the object stays in its status.
	remedy verdict.Remedy
}

func copyOfSnapshot(s block.Snapshot) volumeCopy {
	return volumeCopy{id: s.ID, name: s.Name, volumeID: s.VolumeID, status: s.Status, sizeGiB: s.SizeGiB, created: s.CreatedAt, group: s.GroupSnapshotID, metadata: s.Metadata, remedy: verdict.OfSnapshot(s)}
}

func copyOfBackup(b block.Backup) volumeCopy {
	return volumeCopy{id: b.ID, name: b.Name, volumeID: b.SourceVolumeID(), isBackup: true, cinderBackup: b, status: b.Status, sizeGiB: b.SizeGiB, created: b.CreatedAt, metadata: b.Metadata, reason: b.FailReason, remedy: verdict.OfBackup(b)}
}

func (c volumeCopy) kind() string {
	if c.isBackup {
		return "backup"
	}
	return "snapshot"
}

// refusal is like refusalError, and adds the remedy for the status of the snapshot or backup.
func (c volumeCopy) refusal(rule verdict.Verdict, detail string) error {
	refusal := refusalError(rule, c.kind()+" "+c.id, string(c.status), detail)
	if rule.Code == codes.NotFound {
		return refusal
	}
	return withRemedy(refusal, c.remedy)
}

// describe returns the snapshot in the form of CSI responses, without its topology.
func (c volumeCopy) describe() *csi.Snapshot {
	return &csi.Snapshot{
		SnapshotId: c.id, SourceVolumeId: c.volumeID, SizeBytes: c.sizeGiB * gib, CreationTime: timestamppb.New(c.created),
		ReadyToUse: c.status == block.SnapshotAvailable || c.status == block.SnapshotRestoring || c.status == block.SnapshotBackingUp, GroupSnapshotId: c.group,
	}
}

// volumeCopy reads a snapshot or a backup by ID. The status is SnapshotGone only if Cinder has confirmed that there is
// no such snapshot, and a backup with this ID is ruled out too.
func (p *project) volumeCopy(ctx context.Context, id string) (volumeCopy, error) {
	s, err := p.Snapshot(ctx, id)
	if err == nil {
		return copyOfSnapshot(s), nil
	}
	if !errors.Is(err, cloud.ErrNotFound) {
		return volumeCopy{}, readError(ctx, "read snapshot "+id, err)
	}
	gone := volumeCopy{id: id, status: block.SnapshotGone}
	if p.deletedSnapshots.has(id) {
		return gone, nil
	}
	b, err := p.Backup(ctx, id)
	switch {
	case err == nil:
		return copyOfBackup(b), nil
	case errors.Is(err, cloud.ErrNotFound), errors.Is(err, cloud.ErrDenied) && p.hasNoBackups(ctx):
		return gone, nil
	case errors.Is(err, cloud.ErrDenied):
		return volumeCopy{}, readError(ctx, "there is no snapshot "+id+"; to rule out a backup with this ID, the driver's credentials must be allowed to read backups", err)
	default:
		return volumeCopy{}, readError(ctx, "read backup "+id, err)
	}
}

// hasNoBackups reports whether the quota shows that the project has no backups. That needs no permission to read them.
func (p *project) hasNoBackups(ctx context.Context) bool {
	limits, err := p.Limits(ctx)
	return err == nil && limits.UsedBackups == 0
}

// awaitCopy waits until settled is true for the status, or the object is gone.
func (p *project) awaitCopy(ctx context.Context, c volumeCopy, settled func(block.SnapshotStatus) bool) (volumeCopy, error) {
	var now volumeCopy
	var err error
	if c.isBackup {
		var b block.Backup
		b, err = p.backups.await(ctx, c.id, func(b block.Backup) bool { return settled(b.Status) })
		now = copyOfBackup(b)
	} else {
		var s block.Snapshot
		s, err = p.snapshots.await(ctx, c.id, func(s block.Snapshot) bool { return settled(s.Status) })
		now = copyOfSnapshot(s)
	}
	switch {
	case errors.Is(err, cloud.ErrNotFound):
		c.status = block.SnapshotGone
		return c, nil
	case err != nil && now.status != "":
		return c, withRemedy(readError(ctx, c.kind()+" "+c.id+" is still "+string(now.status), err), now.remedy)
	case err != nil:
		return c, readError(ctx, "wait for "+c.kind()+" "+c.id, err)
	default:
		return now, nil
	}
}

// awaitRestorable waits until a volume can be created from the snapshot or backup.
func (p *project) awaitRestorable(ctx context.Context, c volumeCopy) (volumeCopy, error) {
	decide := func(s block.SnapshotStatus) verdict.Verdict {
		return verdict.Decide(verdict.SourceSnapshot, verdict.Facts{Status: string(s)})
	}
	if decide(c.status).Action == verdict.Wait {
		var err error
		if c, err = p.awaitCopy(ctx, c, func(s block.SnapshotStatus) bool { return decide(s).Action != verdict.Wait }); err != nil {
			return c, err
		}
	}
	if rule := decide(c.status); rule.Action == verdict.Refuse {
		return c, c.refusal(rule, c.reason)
	}
	return c, nil
}

// deleteCopyAndWait deletes a snapshot or backup and waits until it is gone.
func (p *project) deleteCopyAndWait(ctx context.Context, c volumeCopy) error {
	decide := func(s block.SnapshotStatus) verdict.Verdict {
		return verdict.Decide(verdict.DeleteSnapshot, verdict.Facts{Status: string(s)})
	}
	for requested := false; ; {
		rule := decide(c.status)
		switch {
		case rule.Action == verdict.Done:
			return nil
		case rule.Action == verdict.Act && requested:
			return p.explainFailedDeletion(ctx, c)
		case rule.Action == verdict.Act:
			requested = true
			if err := p.deleteCopy(ctx, c); err != nil {
				return err
			}
		case rule.Action == verdict.Refuse:
			return c.refusal(rule, p.failureReason(ctx, c.id))
		}
		var err error
		if c, err = p.awaitCopy(ctx, c, func(s block.SnapshotStatus) bool { return decide(s).Action != verdict.Wait }); err != nil {
			return err
		}
	}
}

// explainFailedDeletion returns the error for a snapshot or backup that still exists after Cinder accepted its deletion.
func (p *project) explainFailedDeletion(ctx context.Context, c volumeCopy) error {
	if !c.isBackup && c.status == block.SnapshotAvailable {
		if err := p.dependentVolumesError(ctx, c.kind(), c.id); err != nil {
			return err
		}
	}
	return withRemedy(aborted("Cinder did not delete %s %s: its status is %s again (%s)", c.kind(), c.id, c.status, p.copyFailureReason(ctx, c)),
		verdict.NotDeleted("volume "+c.kind(), c.id))
}

// deleteCopy sends the DELETE for a snapshot or backup.
func (p *project) deleteCopy(ctx context.Context, c volumeCopy) error {
	remove := p.DeleteSnapshot
	if c.isBackup {
		remove = p.DeleteBackup
		unlock, err := p.lockBackupsOf(ctx, c.cinderBackup.VolumeID)
		if err != nil {
			return err
		}
		defer unlock()
		if err := p.checkErasesNoOtherBackup(ctx, c); err != nil {
			return err
		}
	}
	err := remove(ctx, c.id)
	switch {
	case err == nil || errors.Is(err, cloud.ErrNotFound):
		return nil
	case isAnyOf(err, cloud.ErrBusy, cloud.ErrInvalid):
		// A repeated DELETE is refused if the first one, whose response was lost, is in progress.
		now, readErr := p.volumeCopy(ctx, c.id)
		if readErr != nil {
			return readErr
		}
		if verdict.Decide(verdict.DeleteSnapshot, verdict.Facts{Status: string(now.status)}).Action != verdict.Act {
			return nil
		}
		refusal := withRemedy(status.Errorf(codes.FailedPrecondition, "%s %s cannot be deleted while something else uses it: %v", c.kind(), c.id, err),
			verdict.NotDeleted("volume "+c.kind(), c.id))
		if c.isBackup {
			return p.postponed.add(c, cmp.Or(p.dependentBackupsError(ctx, c, err), refusal))
		}
		return refusal
	case c.isBackup:
		return backupWriteError(ctx, "delete backup "+c.id, err)
	default:
		return writeError(ctx, "delete "+c.kind()+" "+c.id, err)
	}
}
