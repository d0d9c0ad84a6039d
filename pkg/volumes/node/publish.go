package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"k8s.io/klog/v2"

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
		return errorf(codes.FailedPrecondition, "volume %s is not staged at %s", req.volumeID, req.staging)
	}
	if !isMounted || !s.host.HasDevice(staged.number) || !req.readOnly && staged.failed() {
		if staged, err = s.restage(ctx, r); err != nil {
			return err
		}
	}
	if err := s.checkStagedDevice(req.volumeID, staged); err != nil {
		return err
	}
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
	there, isMounted, err := mountAt(req.path)
	switch {
	case err != nil:
		return false, err
	case !isMounted:
		return false, checkNoSymlink(req.path)
	case there.number != staged.number && !s.host.HasDevice(there.number):
		return false, s.unmountStale(ctx, there)
	case there.number == staged.number && req.readOnly && !there.readOnly:
		// A bind mount becomes read-only in a second step, before which a process may have died.
		if err := s.mounter.Unmount(req.path); err != nil {
			return false, fmt.Errorf("unmount %s, which is not read-only yet: %w", req.path, err)
		}
		return false, nil
	default:
		return true, checkPublished(there, staged, req)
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
		return nil // the link of udev is missing; staging has checked the device
	case err != nil:
		return err
	case d.Number != staged.number:
		return errorf(codes.FailedPrecondition, "%s has device %s mounted, and volume %s is %s (%s)", staged.path, staged.number, volumeID, d.Path, d.Number)
	}
	return nil
}

// checkPublished returns an error if the mount at the target path does not match the request.
func checkPublished(there, staged mountPoint, req publishRequest) error {
	if there.number != staged.number {
		return errorf(codes.FailedPrecondition, "%s has device %s mounted, and volume %s is %s", req.path, there.number, req.volumeID, staged.number)
	}
	// A volume that is staged read-only cannot be published writable.
	if there.readOnly != (req.readOnly || staged.readOnly) {
		return errorf(codes.AlreadyExists, "volume %s is published at %s with read-only %t", req.volumeID, req.path, there.readOnly)
	}
	return nil
}

// checkSinglePath returns an error if a volume that allows a single path is already published at
// another one.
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
			return errorf(codes.FailedPrecondition, "volume %s may be published at only one path on this node and is already published at %s", req.volumeID, m.path)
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

// publishBlock bind-mounts the device node to a file. The container runtime enforces read-only
// access.
func (s *Service) publishBlock(ctx context.Context, req publishRequest) error {
	d, err := s.awaitDevice(ctx, req.volumeID, 0)
	if err != nil {
		return err
	}
	done, err := s.isBlockPublished(ctx, d, req)
	if err != nil || done {
		return err
	}
	if err := s.checkSingleBlockPath(req, d); err != nil {
		return err
	}
	if err := createFile(req.path); err != nil {
		return err
	}
	return s.bind(ctx, d.Path, req)
}

// isBlockPublished reports whether the target path is the device of the volume. It unmounts a stale
// device. Any other device is an error.
func (s *Service) isBlockPublished(ctx context.Context, d device.Disk, req publishRequest) (bool, error) {
	if err := checkNoSymlink(req.path); err != nil {
		return false, err
	}
	there, isBlock, err := device.NumberAt(req.path)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return false, nil
	case err != nil:
		return false, fmt.Errorf("inspect the target path: %w", err)
	case !isBlock:
		return false, nil
	case there == d.Number:
		return true, nil
	}
	m, isMounted, err := mountAt(req.path)
	if err != nil {
		return false, err
	}
	if !isMounted || s.host.HasDevice(there) {
		return false, errorf(codes.FailedPrecondition, "%s is device %s, and volume %s is %s (%s)", req.path, there, req.volumeID, d.Path, d.Number)
	}
	m.number = there
	return false, s.unmountStale(ctx, m)
}

// checkSingleBlockPath is checkSinglePath for raw volumes. The bind mount of a device node has the
// name of the node as its root.
func (s *Service) checkSingleBlockPath(req publishRequest, d device.Disk) error {
	if !req.single {
		return nil
	}
	all, err := listMounts()
	if err != nil {
		return err
	}
	for _, m := range all {
		if filepath.Base(m.root) != filepath.Base(d.Path) || m.path == canonical(req.path) {
			continue
		}
		if there, isBlock, err := device.NumberAt(m.path); err == nil && isBlock && there == d.Number {
			return errorf(codes.FailedPrecondition, "volume %s may be published at only one path on this node and is already published at %s", req.volumeID, m.path)
		}
	}
	return nil
}

// createFile creates an empty file with its directories.
func createFile(path string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o750); err != nil {
		return fmt.Errorf("create the directory of the target path: %w", err)
	}
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDONLY|syscall.O_NOFOLLOW, 0o660)
	if err != nil {
		return fmt.Errorf("create the target path: %w", err)
	}
	if err := f.Close(); err != nil {
		return fmt.Errorf("create the target path: %w", err)
	}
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
	if err := s.unmountAndRemove(ctx, r.GetTargetPath()); err != nil {
		return nil, grpcError(err)
	}
	return &csi.NodeUnpublishVolumeResponse{}, nil
}
