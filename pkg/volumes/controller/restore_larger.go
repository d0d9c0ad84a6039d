package controller

import (
	"context"
	"errors"
	"strings"

	"google.golang.org/grpc/status"
	"k8s.io/klog/v2"

	"underlay/internal/cloud"
	"underlay/pkg/volumes/block"
)

// With a chunked backup driver, a restored volume that is a file is only as long as the backup, whatever size Cinder shows.
// Extending the volume corrects its length. A volume that is to be larger than its backup is therefore created smaller than
// requested, and extended after the restore. If Cinder refuses either, the restore starts again at the requested size.

// extensionGiB is the minimum, so that Cinder checks quota and capacity for almost the whole volume before the restore.
const extensionGiB = 1

// planExtension reduces the size of the volume for a chunked backup, if the backup still fits.
func (c *creation) planExtension(request *block.VolumeRequest) {
	if request.SizeGiB > c.facts.backup.sizeGiB && !c.p.notExtendable.has(c.request.name) {
		request.SizeGiB -= extensionGiB
	}
}

// awaitsExtension reports whether a volume has the reduced size, and no response has named it yet.
func (c *creation) awaitsExtension(v block.Volume) bool {
	return c.s.isRestored(c.request, v) && !isMarkedReturned(v) && v.SizeGiB+extensionGiB == c.request.sizes.minGiB
}

// extend gives a restored volume the requested size, or deletes it so that the restore can start again.
func (c *creation) extend(ctx context.Context, v block.Volume) error {
	c.p.extended.add(v.ID)
	_, err := (&expansion{p: c.p, desired: c.request.sizes}).run(ctx, v)
	if err == nil || isRetriable(status.Code(err)) {
		return err
	}
	// The volume may be the only copy of the data.
	if unusable := c.awaitBackup(ctx); unusable != nil {
		return abortedBy(err, "the restored volume %s is kept, because its backup cannot be restored again (%s)", v.ID, status.Convert(unusable).Message())
	}
	c.restartAtRequestedSize()
	klog.FromContext(ctx).Info("Deleting a restored volume that Cinder could not extend", "volume", v.ID, "err", err)
	if kept := c.p.deleteAndWait(ctx, v); kept != nil {
		return abortedBy(kept, "Cinder could not extend the restored volume %s, and it is not deleted yet", v.ID)
	}
	return nil
}

// isReducedSizeRefused reports whether a request has failed because of planExtension. A volume type can have a minimum
// size (cinder/volume/volume_types.py, provision_filter_on_size).
func (c *creation) isReducedSizeRefused(request block.VolumeRequest, err error) bool {
	return request.SizeGiB < c.request.sizes.minGiB && errors.Is(err, cloud.ErrInvalid) && strings.Contains(strings.ToLower(err.Error()), "size")
}

// restartAtRequestedSize prepares a restore without the extension.
func (c *creation) restartAtRequestedSize() {
	c.p.notExtendable.add(c.request.name)
	c.requested, c.restoreRequested = false, false
}

// mayBeShort reports whether a restored volume is shorter than its size if it is a file, and no extension will correct that.
func (c *creation) mayBeShort(v block.Volume) bool {
	f := c.facts
	if f.driver == driverCeph || c.awaitsExtension(v) || c.p.extended.has(v.ID) {
		return false
	}
	if v.SizeGiB > f.backup.sizeGiB {
		return !isMarkedReturned(v) // the call that returned it has extended it, or has warned
	}
	return f.version.maySkipZeros() && !c.hasTwoSteps(v) || v.SizeGiB > dataSize(f.backup.stored)
}

// shortFileWarning follows the ID of the volume. Cinder's NFS driver fails to extend an attached volume, and only an
// administrator can then reset its status (cinder/volume/drivers/nfs.py, extend_volume).
const shortFileWarning = " is too short if your volumes are files, as on NFS. Its Pod then does not start, and reports that the device has not grown yet. " +
	"In that case, stop the Pod, wait until the volume is detached, expand the PVC by 1 GiB, and start the Pod again. Do not expand it while it is attached"
