package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"k8s.io/klog/v2"

	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/device"
)

// NodePublishVolume makes a staged volume available at the target path: a directory for a
// filesystem, a device node for a raw volume.
func (s *Service) NodePublishVolume(ctx context.Context, r *csi.NodePublishVolumeRequest) (*csi.NodePublishVolumeResponse, error) {
	req, err := parsePublishRequest(r)
	if err != nil {
		return nil, err
	}
	unlock, err := s.lock(req.volumeID)
	if err != nil {
		return nil, err
	}
	defer unlock()
	if req.block {
		err = s.publishBlock(ctx, req)
	} else {
		err = s.publishMount(ctx, r, req)
	}
	if err != nil {
		return nil, grpcError(err)
	}
	s.published.Store(req.volumeID, true)
	return &csi.NodePublishVolumeResponse{}, nil
}

func (s *Service) publishMount(ctx context.Context, r *csi.NodePublishVolumeRequest, req publishRequest) error {
	staged, isMounted, err := mountAt(req.staging)
	if err != nil {
		return err
	}
	if _, err := os.Stat(req.staging); !isMounted && err != nil {
		return errorf(codes.FailedPrecondition, "volume %s is not staged at %s: delete the Pods that use it on this node, so that the kubelet stages it again; see %s", req.volumeID, req.staging, block.ManualMount)
	}
	if !isMounted || !s.host.HasDevice(staged.number) || s.hasFailed(staged, req.readOnly) {
		if staged, err = s.restage(ctx, r); err != nil {
			return err
		}
	}
	if err := s.checkStagedDevice(req.volumeID, staged); err != nil {
		return err
	}
	req.readOnly = req.readOnly || staged.readOnly // what is staged read-only cannot be published writable
	done, err := s.isMountPublished(ctx, staged, req)
	if err != nil || done {
		return err
	}
	if err := s.checkSinglePath(req, staged.number); err != nil {
		return err
	}
	if err := os.MkdirAll(req.path, 0o750); err != nil {
		return fmt.Errorf("create the target path: %w", err)
	}
	return s.bind(ctx, req.staging, req)
}

// restage stages a volume again if its device was replaced, its filesystem failed, or somebody
// unmounted it. The kubelet does that itself only if no Pod on the node wants the volume
// (pkg/kubelet/volumemanager/reconciler), so each new Pod would fail.
func (s *Service) restage(ctx context.Context, r *csi.NodePublishVolumeRequest) (mountPoint, error) {
	req, err := parseStageRequest(&csi.NodeStageVolumeRequest{
		VolumeId: r.GetVolumeId(), StagingTargetPath: r.GetStagingTargetPath(), VolumeCapability: r.GetVolumeCapability(),
		VolumeContext: r.GetVolumeContext(), PublishContext: r.GetPublishContext(), Secrets: r.GetSecrets(),
	})
	if err != nil {
		return mountPoint{}, err
	}
	req.forReader = r.GetReadonly()
	d, err := s.awaitDevice(ctx, req.volumeID, req.size)
	if err != nil {
		return mountPoint{}, err
	}
	if err := s.stage(ctx, d, req); err != nil {
		return mountPoint{}, err
	}
	staged, isMounted, err := mountAt(req.path)
	if err == nil && !isMounted {
		err = fmt.Errorf("volume %s was staged at %s and is no longer mounted there", req.volumeID, req.path)
	}
	return staged, err
}

// isMountPublished reports whether the target path has the staged filesystem. It unmounts a stale
// mount, and one that is writable although the request is read-only. Any other mount is an error.
func (s *Service) isMountPublished(ctx context.Context, staged mountPoint, req publishRequest) (bool, error) {
	existing, isMounted, err := mountAt(req.path)
	switch {
	case err != nil:
		return false, err
	case !isMounted:
		return false, checkNoSymlink(req.path)
	case existing.number != staged.number && !s.host.HasDevice(existing.number):
		return false, s.unmountStale(ctx, existing)
	case existing.number == staged.number && req.readOnly && !existing.readOnly:
		// A bind mount becomes read-only in a second step, before which a process may have died.
		if err := s.mounter.Unmount(req.path); err != nil {
			return false, fmt.Errorf("unmount %s, which is not read-only yet: %w", req.path, err)
		}
		return false, nil
	default:
		return true, checkPublished(existing, staged, req)
	}
}

// checkStagedDevice returns an error if the staged device is no longer that of the volume.
func (s *Service) checkStagedDevice(volumeID string, staged mountPoint) error {
	if !s.host.HasDevice(staged.number) {
		return fmt.Errorf("the device %s of volume %s, mounted at %s, is gone", staged.number, volumeID, staged.path)
	}
	d, err := s.host.Find(volumeID)
	switch {
	case errors.Is(err, device.ErrAbsent):
		// A disk without a serial has lost its link, or the volume is gone and the kernel has not noticed.
		if mounted, ok := s.host.ByNumber(staged.number); ok {
			return s.host.Confirm(mounted, volumeID)
		}
	case err != nil:
		return err
	case d.Number != staged.number:
		return wrongDeviceError(staged.path, staged.number, volumeID, d.Number)
	}
	return nil
}

// checkPublished returns an error if the mount at the target path does not match the request.
func checkPublished(existing, staged mountPoint, req publishRequest) error {
	if existing.number != staged.number {
		return wrongDeviceError(req.path, existing.number, req.volumeID, staged.number)
	}
	if existing.readOnly != req.readOnly {
		return errorf(codes.AlreadyExists, "volume %s is published at %s with read-only %t", req.volumeID, req.path, existing.readOnly)
	}
	return nil
}

// checkSinglePath returns an error if a ReadWriteOncePod volume is already published at another path.
func (s *Service) checkSinglePath(req publishRequest, number device.Number) error {
	if !req.single {
		return nil
	}
	all, err := listMounts()
	if err != nil {
		return err
	}
	for _, m := range all {
		// The kubelet bind-mounts directories of a published volume for containers. These do not
		// count.
		if m.number != number || m.root != "/" || m.path == canonical(req.staging) || strings.Contains(m.path, "/volume-subpaths/") {
			continue
		}
		if m.path != canonical(req.path) {
			return alreadyPublishedError(req.volumeID, m.path)
		}
	}
	return nil
}

// bindMountFlags are the flags that apply to a bind mount. All others belong to the filesystem and
// are set when it is staged.
var bindMountFlags = []string{
	"nosuid", "suid", "nodev", "dev", "noexec", "exec", "noatime", "atime", "nodiratime", "diratime",
	"relatime", "norelatime", "strictatime", "nostrictatime",
}

func (s *Service) bind(ctx context.Context, source string, req publishRequest) error {
	options := []string{"bind"}
	for _, flag := range req.flags {
		if slices.Contains(bindMountFlags, flag) {
			options = append(options, flag)
		}
	}
	if req.readOnly {
		options = append(options, "ro")
	}
	if err := s.mounter.Mount(source, req.path, "", options); err != nil {
		return fmt.Errorf("publish volume %s: %w", req.volumeID, err)
	}
	klog.FromContext(ctx).Info("Published", "volume", req.volumeID, "source", source, "path", req.path, "readOnly", req.readOnly, "block", req.block)
	return nil
}

// NodeUnpublishVolume unmounts the target path and removes it.
func (s *Service) NodeUnpublishVolume(ctx context.Context, r *csi.NodeUnpublishVolumeRequest) (*csi.NodeUnpublishVolumeResponse, error) {
	if err := checkVolumeAndPath(r.GetVolumeId(), "the target path", r.GetTargetPath()); err != nil {
		return nil, err
	}
	unlock, err := s.lock(r.GetVolumeId())
	if err != nil {
		return nil, err
	}
	defer unlock()
	number, raw := rawDeviceAt(r.GetTargetPath())
	if err := s.unmountAndRemove(ctx, r.GetTargetPath()); err != nil {
		return nil, grpcError(err)
	}
	if raw {
		s.releaseProtection(ctx, number)
	}
	return &csi.NodeUnpublishVolumeResponse{}, nil
}
