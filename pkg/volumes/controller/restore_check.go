package controller

import (
	"context"
	"errors"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"underlay/internal/advice"
	"underlay/internal/cloud"
	"underlay/internal/text"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/verdict"
)

// checkRestored decides whether a restored volume may be returned, whichever driver or release began its restore. The
// volume's status is not enough for that, because an administrator may have reset it. If ready is false and there is no
// error, checkRestored has taken the next step, and the caller reads the volume again.
func (c *creation) checkRestored(ctx context.Context, v block.Volume) (ready bool, err error) {
	if !c.s.isRestored(c.request, v) {
		return true, nil
	}
	if c.awaitsRestore(v) && c.facts.version.recordsRestore() {
		return false, c.restore(ctx, v)
	}
	if c.restoreProgress(v) == restoreUnfinished && !isMarkedReturned(v) {
		return false, c.replaceUnfinished(ctx, v)
	}
	if replaced, err := c.replaceRisky(ctx, v); replaced || err != nil {
		return false, err
	}
	if c.awaitsExtension(v) {
		return false, c.extend(ctx, v)
	}
	risks, short := c.risksOfRestored(v), c.mayBeShort(v) && c.canAddExtension(v)
	if len(risks) == 0 && !short {
		return true, nil
	}
	switch use, err := c.usageOf(ctx, v); {
	case err != nil && !short: // an extension is safe whoever uses the volume
		return false, err
	case use == inUse && short:
		risks = append(risks, c.shortFileRisk(v))
	case use == inUse:
	case short:
		return false, c.addExtension(ctx, v, use)
	default:
		if err := c.checkAccepted(ctx, risks); err != nil {
			return false, keptVolumeError(v, err)
		}
	}
	c.warnOfRisks(ctx, v, risks)
	return true, nil
}

// risksOfRestored returns the risks of a volume whose restore has ended.
func (c *creation) risksOfRestored(v block.Volume) []restoreRisk {
	risks := c.dataRisks(v)
	if c.restoreProgress(v) != restoreFinished {
		risks = append(risks, restoreRisk{problem: "Cinder does not show that it has finished the restore", acceptedBy: allowInexact})
	}
	if c.hasLostEncryption(v) {
		risks = append(risks, c.plainBackupRisk())
	}
	return risks
}

// keptVolumeError returns the gRPC error for a volume that is neither returned nor deleted. It is not final, because
// external-provisioner would then forget the volume.
func keptVolumeError(v block.Volume, cause error) error {
	kept := abortedBy(cause, "volume %s is kept, but not used for the PVC", v.ID)
	if remedy := remedyOf(cause); remedy.Text != "" {
		remedy.GracePeriod = 0
		return withRemedy(kept, remedy.WithRepair(deleteIfUnused(v)))
	}
	return kept
}

// deleteIfUnused returns the repair that lets the restore into a volume start again.
func deleteIfUnused(v block.Volume) advice.Repair {
	return advice.NewRepair("delete volume "+v.ID+" if nothing uses it and you do not need its data, so that the restore starts again",
		text.Commandf("openstack volume delete %s", v.ID), "the data in the volume is lost", block.ManualPending).
		Requires("# to restore again, if no server or PersistentVolume uses the volume")
}

// restoreProgress says whether the restore into a volume has finished, as far as Cinder reveals. It applies to a volume
// with a usable status.
type restoreProgress int

const (
	restoreFinished restoreProgress = iota
	restoreUnfinished
	restoreUnknown
)

// restoreProgress finds out whether a restore has finished. From Ussuri, Cinder then writes src_backup_id.
//
// Up to Train, the only sign is that the restore replaces the volume's metadata with those of the original volume. The
// original is known to have had metadata if the backup names a PVC. A vendor's backup driver may not restore metadata
// at all, so unchanged metadata cause only one new attempt.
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
	case f.backup.metadata[claimName] != "" && !c.restoreRecord().restarted:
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
	// The restore may still be running. checkRepeatable waits until the backup is available again, and by then the
	// restore has ended.
	unusable := c.checkRepeatable(ctx)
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
	switch use, err := c.usageOf(ctx, v); {
	case err != nil:
		return err
	case unusable != nil: // deleting the volume would not let the restore start again
		return withRemedy(aborted("%s; the volume is kept, because the backup can no longer be restored, so it may be the only copy of the data", why),
			verdict.Remedy{Text: "create the PVC again from another backup; `openstack volume backup list` shows them"})
	case use != unused:
		return withRemedy(aborted("%s; the volume is kept, because it may be in use", why),
			verdict.Remedy{Text: "check the data in the volume"}.WithRepair(deleteIfUnused(v)))
	}
	return c.restartRestore(ctx, v, why)
}

// replaceRisky deletes an unused restored volume if it must be encrypted and is not, or if restoring it again would
// have fewer risks.
func (c *creation) replaceRisky(ctx context.Context, v block.Volume) (replaced bool, err error) {
	var refusal error
	if c.hasLostEncryption(v) {
		if refusal = c.checkAccepted(ctx, []restoreRisk{c.plainBackupRisk()}); isRetriable(status.Code(refusal)) {
			return false, refusal
		}
	}
	why, err := c.reasonToRestart(ctx, v)
	if err != nil || why == "" && refusal == nil {
		return false, err
	}
	if use, err := c.usageOf(ctx, v); use != unused || err != nil {
		return false, err
	}
	switch unusable := c.checkRepeatable(ctx); {
	case isRetriable(status.Code(unusable)):
		return false, unusable
	case unusable != nil:
		return false, nil //nolint:nilerr // the volume may be the only copy of the data
	case refusal != nil:
		return true, c.p.deleteUnsuitable(ctx, v, refusal)
	default:
		return true, c.restartRestore(ctx, v, why)
	}
}

// reasonToRestart returns why restoring the backup again would be safer than using the existing volume, or "".
func (c *creation) reasonToRestart(ctx context.Context, v block.Volume) (string, error) {
	direct := "Cinder has created volume " + v.ID + " directly from backup " + c.facts.backup.id
	if c.oneStepRisk(v) != "" {
		if denied, err := c.p.isDeniedRestore(ctx, c.facts.backup.id); !denied || err != nil {
			return direct + ", which may not be exact", err
		}
	}
	if unknown, err := c.mayHaveLostEncryption(ctx, v); unknown || err != nil {
		return direct + ", and no longer shows whether its type encrypts", err
	}
	return "", nil
}

// usage is what is known about the users of a restored volume.
type usage int

const (
	// unused means that the volume was never returned.
	unused usage = iota
	// maybeUsed means that the volume may have been returned, but has no known PersistentVolume. It is never deleted.
	maybeUsed
	// inUse means that the volume is attached or bound, as far as the driver can tell. It is returned unchanged.
	inUse
)

func (c *creation) usageOf(ctx context.Context, v block.Volume) (usage, error) {
	if len(v.Attachments) > 0 {
		return inUse, nil
	}
	// The driver itself extends restored volumes, so the statuses of an extension do not indicate another user.
	idle := slices.Contains([]block.Status{block.StatusAvailable, block.StatusExtending, block.StatusErrorExtending}, v.Status)
	returned := isMarkedReturned(v) || c.wasReturnedWithoutMark(v)
	err := c.checkPersistentVolume(ctx, v)
	unreadable := errors.Is(err, cloud.ErrDenied)
	switch {
	case err == nil, unreadable && returned:
		return inUse, nil
	case !unreadable && !errors.Is(err, cloud.ErrNotFound):
		return maybeUsed, status.Errorf(codes.Unavailable, "find out whether a PersistentVolume names volume %s: %v", v.ID, err)
	case returned, !idle, unreadable && v.Description == pluginDescription: // cinder-csi-plugin does not mark the volumes that it returns
		return maybeUsed, nil
	default:
		return unused, nil
	}
}

// checkPersistentVolume returns cloud.ErrNotFound if no PersistentVolume names the volume, and cloud.ErrDenied if the
// driver cannot read them.
func (c *creation) checkPersistentVolume(ctx context.Context, v block.Volume) error {
	volumes := c.s.options.PersistentVolumes
	if volumes == nil {
		return cloud.ErrDenied
	}
	return volumes.CheckVolumeHandle(ctx, v.ID)
}

// restartRestore deletes the volume. If this call has created it, the next call creates it again.
func (c *creation) restartRestore(ctx context.Context, v block.Volume, why string) error {
	c.s.recordEvent(ctx, claimSubject(c.request.metadata), eventRestoreRestarted, v.ID, why+". The volume is deleted, and the restore starts again")
	if err := c.p.deleteAndWait(ctx, v); err != nil {
		return abortedBy(err, "%s; the volume is not deleted yet", why)
	}
	c.recordRestore(func(r *restoreRecord) { r.restarted = true })
	if c.requested {
		return aborted("%s; the volume is deleted, and the next attempt starts again", why)
	}
	return nil
}
