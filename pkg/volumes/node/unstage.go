package node

import (
	"context"
	"errors"
	"syscall"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"k8s.io/klog/v2"

	"underlay/pkg/volumes/device"
)

// releaseTimeout is how long NodeUnstageVolume keeps failing while another mount namespace still has the filesystem.
// That is enough for a container that is terminating. A container that has mounted the kubelet's directory without
// mount propagation never releases the filesystem, and must not keep the volume from moving to another node.
const releaseTimeout = 30 * time.Second

// unmountedFilesystem is a writable filesystem that was unmounted from its staging path.
type unmountedFilesystem struct {
	number device.Number
	at     time.Time
}

// NodeUnstageVolume unmounts the staging path and removes it. After its success the volume is
// detached, so everything that was written is on the disk by then.
func (s *Service) NodeUnstageVolume(ctx context.Context, r *csi.NodeUnstageVolumeRequest) (*csi.NodeUnstageVolumeResponse, error) {
	if err := checkVolumeAndPath(r.GetVolumeId(), "the staging path", r.GetStagingTargetPath()); err != nil {
		return nil, err
	}
	unlock, err := s.lock(r.GetVolumeId())
	if err != nil {
		return nil, err
	}
	defer unlock()
	if err := s.unstage(ctx, r.GetVolumeId(), r.GetStagingTargetPath()); err != nil {
		return nil, grpcError(err)
	}
	if err := s.checkReleased(ctx, r.GetVolumeId()); err != nil {
		return nil, err
	}
	s.unmounted.Delete(r.GetVolumeId())
	s.resizeFailures.Reset(r.GetVolumeId())
	s.published.Delete(r.GetVolumeId())
	return &csi.NodeUnstageVolumeResponse{}, nil
}

func (s *Service) unstage(ctx context.Context, volumeID, path string) error {
	staged, isMounted, err := mountAt(path)
	if err != nil {
		return err
	}
	if isMounted && !staged.readOnlyFS && s.host.HasDevice(staged.number) {
		// Only the last unmount of a filesystem writes its cache. One that has failed must be unmounted anyway.
		if err := device.SyncFilesystem(path); err != nil {
			klog.FromContext(ctx).Info("The last writes may not be on the disk", "volume", volumeID, "err", err)
		}
		s.unmounted.Store(volumeID, unmountedFilesystem{staged.number, time.Now()})
	}
	switch err := s.unmountAndRemove(ctx, path); {
	case errors.Is(err, syscall.ENOTEMPTY):
		// Files in the directory below the mount do not belong to the volume.
		klog.FromContext(ctx).Info("The staging path is not empty after unmounting", "path", path)
	case err != nil:
		return err
	}
	if staged.readOnlyFS {
		s.releaseProtection(ctx, staged.number)
	}
	return nil
}

// checkReleased returns an error while the filesystem that this process has unmounted is still mounted
// elsewhere, for at most releaseTimeout.
func (s *Service) checkReleased(ctx context.Context, volumeID string) error {
	stored, _ := s.unmounted.Load(volumeID)
	fs, ok := stored.(unmountedFilesystem)
	if !ok {
		return nil
	}
	d, ok := s.host.ByNumber(fs.number)
	if !ok || !device.IsClaimed(d) {
		return nil
	}
	find := "`grep -l ' " + fs.number.String() + " ' /proc/*/mountinfo` on this node shows its processes"
	if time.Since(fs.at) < releaseTimeout {
		return errorf(codes.Unavailable, "the filesystem of volume %s is still mounted elsewhere, for example in a container that is still running; %s; after %s the volume is detached anyway",
			volumeID, find, releaseTimeout)
	}
	klog.FromContext(ctx).Info("The filesystem is still mounted elsewhere, and further writes to it are lost; "+find, "volume", volumeID, "device", d.Path, "flushError", device.Flush(d))
	return nil
}
