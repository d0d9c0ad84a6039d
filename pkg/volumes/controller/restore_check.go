package controller

import (
	"context"
	"errors"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"underlay/internal/cloud"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/verdict"
)

// checkRestored decides whether an existing volume may be returned, whichever driver or release began its restore. The
// status does not show that: an administrator may have reset it. If the volume is not ready, checkRestored has taken the
// next step, and the caller reads the volume again.
func (c *creation) checkRestored(ctx context.Context, v block.Volume) (ready bool, err error) {
	if !c.s.isRestored(c.request, v) {
		return true, nil
	}
	if c.awaitsRestore(v) && c.facts.version.recordsRestore() {
		return false, c.restore(ctx, v)
	}
	progress := c.restoreProgress(v)
	if progress == restoreUnfinished && !isMarkedReturned(v) {
		return false, c.replaceUnfinished(ctx, v)
	}
	if c.riskOf(v) != "" {
		if kept, err := c.replaceInexact(ctx, v); err != nil || !kept {
			return false, err
		}
	}
	if c.awaitsExtension(v) {
		return false, c.extend(ctx, v)
	}
	c.warnOfRestore(ctx, v, progress)
	return true, nil
}

// riskOf says how the restore of a volume may have corrupted its data, or is "".
func (c *creation) riskOf(v block.Volume) string {
	if c.hasTwoSteps(v) {
		return ""
	}
	risk, _ := c.facts.oneStepRisk()
	return risk
}

// restoreProgress is what Cinder shows of a restore whose volume has a usable status.
type restoreProgress int

const (
	restoreFinished restoreProgress = iota
	restoreUnfinished
	restoreUnknown
)

// restoreProgress uses src_backup_id. Up to Train, the only sign is that a restore replaces the volume's metadata with those
// of the original volume, which had some if the backup names a PVC. A vendor's backup driver may not do that, so the restore
// starts again only once.
func (c *creation) restoreProgress(v block.Volume) restoreProgress {
	f := c.facts
	upstreamWithoutNames := v.Description == pluginDescription && v.Metadata[claimName] == ""
	unchanged := c.hasRequestedMetadata(v) || upstreamWithoutNames
	switch {
	case v.SourceBackupID == f.backup.id:
		return restoreFinished
	case f.version.recordsRestore() || c.awaitsRestore(v):
		return restoreUnfinished
	case isMarkedReturned(v) || !unchanged:
		return restoreFinished
	case f.backup.metadata[claimName] != "" && !c.p.restartedRestores.has(c.request.name):
		return restoreUnfinished
	default:
		return restoreUnknown
	}
}

// hasRequestedMetadata reports whether the volume has the metadata of this request, and not those of its backup.
func (c *creation) hasRequestedMetadata(v block.Volume) bool {
	name := c.request.metadata[persistentVolumeName]
	return name != "" && v.Metadata[persistentVolumeName] == name
}

// replaceUnfinished deletes a volume that lacks the data of its backup.
func (c *creation) replaceUnfinished(ctx context.Context, v block.Volume) error {
	// The restore may still be running, and then ends before the backup is available.
	unusable := c.awaitBackup(ctx)
	if isRetriable(status.Code(unusable)) {
		return unusable
	}
	v, err := c.p.volume(ctx, v.ID)
	switch {
	case err != nil:
		return readError(ctx, "read the restored volume of "+c.request.name, err)
	case v.Status == block.StatusGone || c.restoreProgress(v) != restoreUnfinished:
		return nil
	}
	why := "Cinder has not finished restoring backup " + c.facts.backup.id + " into volume " + v.ID
	switch used, err := c.mayBeInUse(ctx, v); {
	case err != nil:
		return err
	case unusable != nil: // deleting the volume would not let the restore start again
		return withRemedy(aborted("%s; the volume is kept, because the backup can no longer be restored, so it may be the only copy of the data", why),
			verdict.Remedy{Text: "create the PVC again from another backup; `openstack volume backup list` shows them"})
	case used:
		return withRemedy(aborted("%s; the volume is kept, because it may be in use", why),
			verdict.Remedy{Text: "check the data in the volume; if you do not need them, and no server or PersistentVolume uses it, run `openstack volume delete " + v.ID + "`"})
	}
	return c.restartRestore(ctx, v, why)
}

// replaceInexact deletes a volume that was restored in one step, if two steps can replace it.
func (c *creation) replaceInexact(ctx context.Context, v block.Volume) (kept bool, err error) {
	if denied, err := c.p.isDeniedRestore(ctx, c.facts.backup.id); denied || err != nil {
		return true, err
	}
	if used, err := c.mayBeInUse(ctx, v); used || err != nil {
		return true, err
	}
	switch unusable := c.awaitBackup(ctx); {
	case isRetriable(status.Code(unusable)):
		return true, unusable
	case status.Code(unusable) != codes.OK: // the volume is the only copy of the data
		return true, nil
	}
	return false, c.restartRestore(ctx, v, "Cinder has created volume "+v.ID+" directly from backup "+c.facts.backup.id+", which may not be exact")
}

// mayBeInUse reports whether a response may have named a restored volume, or somebody has begun to use it.
func (c *creation) mayBeInUse(ctx context.Context, v block.Volume) (bool, error) {
	// Releases before 0.4.0 wrote the requested metadata without the mark.
	returned := isMarkedReturned(v) || v.SourceBackupID != "" && c.hasRequestedMetadata(v)
	if returned || v.Status != block.StatusAvailable {
		return true, nil
	}
	switch err := c.checkPersistentVolume(ctx, v); {
	case err == nil:
		return true, nil
	case errors.Is(err, cloud.ErrNotFound):
		return false, nil
	case errors.Is(err, cloud.ErrDenied):
		return v.Description == pluginDescription, nil // that driver leaves no sign on a volume that it returns
	default:
		return false, status.Errorf(codes.Unavailable, "find out whether a PersistentVolume names volume %s: %v", v.ID, err)
	}
}

// checkPersistentVolume returns cloud.ErrNotFound if no PersistentVolume names the volume, and cloud.ErrDenied if the
// driver cannot read them.
func (c *creation) checkPersistentVolume(ctx context.Context, v block.Volume) error {
	volumes := c.s.options.PersistentVolumes
	if volumes == nil {
		return cloud.ErrDenied
	}
	if finder, can := volumes.(volumeFinder); can {
		return finder.CheckVolumeHandle(ctx, v.ID)
	}
	return volumes.CheckPersistentVolume(ctx, c.request.name)
}

// restartRestore deletes the volume. If this call has created it, the next call creates it again.
func (c *creation) restartRestore(ctx context.Context, v block.Volume, why string) error {
	c.s.recordEvent(ctx, claimSubject(c.request.metadata), eventRestoreRestarted, v.ID, why+". The volume is deleted, and the restore starts again")
	if err := c.p.deleteAndWait(ctx, v); err != nil {
		return abortedBy(err, "%s; the volume is not deleted yet", why)
	}
	c.p.restartedRestores.add(c.request.name)
	if c.requested {
		return aborted("%s; the volume is deleted, and the next attempt starts again", why)
	}
	return nil
}

// warnOfRestore records an event for each doubt about a volume that is about to be returned.
func (c *creation) warnOfRestore(ctx context.Context, v block.Volume, progress restoreProgress) {
	f := c.facts
	if progress != restoreFinished {
		c.warnUncertain(ctx, "Cinder does not show that it has finished restoring backup "+f.backup.id+" into volume "+v.ID+". Check the restored data")
	}
	if risk := c.riskOf(v); risk != "" {
		c.warnUncertain(ctx, "Backup "+f.backup.id+" was not restored into an existing volume. Without that, "+risk+". Check the restored data. "+
			"For an exact restore, create a new PVC from the backup, with credentials that allow `"+restoreRule+"` and backup:restore")
	}
	if c.mayBeShort(v) {
		c.warnUncertain(ctx, "The restored volume "+v.ID+shortFileWarning)
	}
	if status.Code(f.overwritten) == codes.FailedPrecondition {
		c.warnUncertain(ctx, "Check the restored data, because "+status.Convert(f.overwritten).Message())
	}
}

func (c *creation) warnUncertain(ctx context.Context, message string) {
	c.s.recordEvent(ctx, claimSubject(c.request.metadata), eventRestoreUncertain, message, message)
}
