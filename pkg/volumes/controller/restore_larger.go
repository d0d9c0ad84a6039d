package controller

import (
	"context"
	"errors"
	"strconv"
	"strings"

	"google.golang.org/grpc/status"
	"k8s.io/klog/v2"

	"underlay/internal/cloud"
	"underlay/pkg/volumes/block"
)

// With a chunked backup driver, a restored volume that is a file is only as long as the backup, whatever size Cinder reports.
// Extending the volume corrects its length. A volume that is to be larger than its backup is therefore created smaller than
// requested, and extended after the restore. If Cinder refuses either, the restore starts again at the requested size.
//
// A volume that may still be too short after its restore is extended beyond the requested size.

// extensionGiB is the size of the extension. It is the smallest possible, so that Cinder checks quota and capacity for
// almost the whole volume before the restore.
const extensionGiB = 1

// planExtension reduces the requested size by extensionGiB, if the backup still fits, so that the volume can be
// extended after the restore.
func (c *creation) planExtension(request *block.VolumeRequest) {
	if request.SizeGiB > c.facts.backup.sizeGiB && !c.restoreRecord().notReducible {
		request.SizeGiB -= extensionGiB
	}
}

// awaitsExtension reports whether a restored volume still has the size that planExtension chose, and has not been
// returned.
func (c *creation) awaitsExtension(v block.Volume) bool {
	return c.s.isRestored(c.request, v) && !isMarkedReturned(v) && v.SizeGiB+extensionGiB == c.request.sizes.minGiB
}

// extend gives a restored volume the requested size, or deletes it so that the restore can start again.
func (c *creation) extend(ctx context.Context, v block.Volume) error {
	c.recordRestore(func(r *restoreRecord) { r.extendedVolumeID = v.ID })
	_, err := (&expansion{p: c.p, desired: c.request.sizes}).run(ctx, v)
	if err == nil || isRetriable(status.Code(err)) {
		return err
	}
	// The volume may be the only copy of the data.
	if unusable := c.checkRepeatable(ctx); unusable != nil {
		return abortedBy(err, "the restored volume %s is kept, because its backup cannot be restored again (%s)", v.ID, status.Convert(unusable).Message())
	}
	c.restartAtRequestedSize()
	klog.FromContext(ctx).Info("Deleting a restored volume that Cinder could not extend", "volume", v.ID, "err", err)
	if deleteErr := c.p.deleteAndWait(ctx, v); deleteErr != nil {
		return abortedBy(deleteErr, "Cinder could not extend the restored volume %s, and it is not deleted yet", v.ID)
	}
	return nil
}

// isReducedSizeRefused reports whether Cinder rejected the size of a volume after planExtension reduced it below the
// requested size. The reduced size can be less than the volume type's minimum (cinder/volume/volume_types.py,
// provision_filter_on_size).
func (c *creation) isReducedSizeRefused(request block.VolumeRequest, err error) bool {
	return request.SizeGiB < c.request.sizes.minGiB && errors.Is(err, cloud.ErrInvalid) && strings.Contains(strings.ToLower(err.Error()), "size")
}

// restartAtRequestedSize prepares a restore without the extension.
func (c *creation) restartAtRequestedSize() {
	c.recordRestore(func(r *restoreRecord) { r.notReducible = true })
	c.requested, c.restoreRequested = false, false
}

// mayBeShort reports whether a restored volume, if the backend stores it as a file, may be shorter than the size that
// Cinder reports. It returns false if a planned extension will correct the length.
func (c *creation) mayBeShort(v block.Volume) bool {
	f := c.facts
	requested := v.ID != "" && c.restoreRecord().extendedVolumeID == v.ID // a planned volume has no ID
	extended := requested || v.SizeGiB > max(c.request.sizes.minGiB, f.backup.sizeGiB)
	if f.driver == driverCeph || c.awaitsExtension(v) || extended {
		return false
	}
	if v.SizeGiB > f.backup.sizeGiB {
		return !isMarkedReturned(v) // the call that returned it has extended it, or has warned
	}
	return f.version.maySkipZeros() && !c.hasTwoSteps(v) || v.SizeGiB > dataSize(f.backup.cinderBackup)
}

// canAddExtension reports whether a volume may be extended beyond the requested size. A StorageClass with sparseRestore
// states that its volumes are not files.
func (c *creation) canAddExtension(v block.Volume) bool {
	return !c.request.sparseRestore && c.request.sizes.has(v.SizeGiB+extensionGiB) && !c.restoreRecord().notExtendable
}

// addExtension extends a restored volume beyond the requested size. If Cinder refuses, an unused volume is deleted, and
// the next restore requires the annotation allowInexact on the PVC.
func (c *creation) addExtension(ctx context.Context, v block.Volume, use usage) error {
	_, err := (&expansion{p: c.p, desired: sizeRange{minGiB: v.SizeGiB + extensionGiB}}).run(ctx, v)
	if err == nil || isRetriable(status.Code(err)) {
		return err
	}
	klog.FromContext(ctx).Info("Cinder could not extend a restored volume", "volume", v.ID, "err", err)
	c.recordRestore(func(r *restoreRecord) { r.notExtendable = true })
	if now, readErr := c.p.volume(ctx, v.ID); readErr == nil {
		v = now
	}
	risks := []restoreRisk{c.shortFileRisk(v)}
	refusal := c.checkAccepted(ctx, risks)
	accepted := refusal == nil && v.Status == block.StatusAvailable
	if accepted || use != unused || c.checkRepeatable(ctx) != nil {
		return nil //nolint:nilerr // the volume is kept, and the caller reads it again
	}
	if refusal == nil {
		return c.restartRestore(ctx, v, "Cinder could not extend the restored volume "+v.ID)
	}
	return c.p.deleteUnsuitable(ctx, v, withRemedy(status.Errorf(status.Code(refusal), "%s (%s)", status.Convert(refusal).Message(), status.Convert(err).Message()), remedyOf(refusal)))
}

// shortFileRisk returns the risk of a volume that may be too short. Cinder's NFS driver fails to extend an attached volume,
// and only an administrator can then reset its status (cinder/volume/drivers/nfs.py, extend_volume).
func (c *creation) shortFileRisk(v block.Volume) restoreRisk {
	risk := restoreRisk{
		problem: "the volume is too short if your volumes are files, as on NFS. " +
			"If its Pod does not start, stop the Pod and expand the PVC by 1 GiB after the detachment",
		remedy:     "create the PVC again when Cinder can extend a volume to " + strconv.FormatInt(v.SizeGiB+extensionGiB, 10) + " GiB",
		acceptedBy: allowInexact,
	}
	if c.request.sparseRestore {
		risk.acceptedBy = ""
	}
	return risk
}
