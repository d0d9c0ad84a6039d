package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"underlay/pkg/volumes/device"
)

// resizeTimeout is how long a starting Pod waits for its volume to grow, over several calls. The
// kubelet grows volumes while it mounts them, and continues without that only after a final error
// (pkg/volume/util/operationexecutor, expandVolumeDuringMount). Otherwise the Pod would never start
// if the hypervisor does not report the new size or the filesystem cannot grow. A running Pod can
// wait without harm.
const resizeTimeout = 3 * time.Minute

// resizeStalled records that the volume failed to grow, and reports whether it has failed for longer
// than resizeTimeout.
func (s *Service) resizeStalled(volumeID string, err error) bool {
	return time.Since(s.resizeFailures.Fail(volumeID, err, 0, time.Hour).First) > resizeTimeout
}

// NodeExpandVolume grows the filesystem to the size of its device after the device has the
// requested size. A raw volume has no filesystem to grow.
func (s *Service) NodeExpandVolume(ctx context.Context, r *csi.NodeExpandVolumeRequest) (*csi.NodeExpandVolumeResponse, error) {
	if err := checkVolumeAndPath(r.GetVolumeId(), "the volume path", r.GetVolumePath()); err != nil {
		return nil, err
	}
	wanted := r.GetCapacityRange().GetRequiredBytes()
	if limit := r.GetCapacityRange().GetLimitBytes(); limit > 0 && limit < wanted {
		return nil, errorf(codes.OutOfRange, "the limit of %d bytes is below the required %d bytes", limit, wanted)
	}
	unlock, err := s.lock(r.GetVolumeId())
	if err != nil {
		return nil, err
	}
	defer unlock()
	_, mounting := s.published.LoadAndDelete(r.GetVolumeId())
	size, err := s.expand(ctx, r, wanted)
	if err != nil {
		if stalled := s.resizeStalled(r.GetVolumeId(), err); !mounting || !stalled || status.Code(err) != codes.Unknown {
			return nil, grpcError(err)
		}
		return nil, errorf(codes.FailedPrecondition, "the Pod starts with the current size: %v%s", err, adviceFor(err))
	}
	s.resizeFailures.Reset(r.GetVolumeId())
	return &csi.NodeExpandVolumeResponse{CapacityBytes: size}, nil
}

func (s *Service) expand(ctx context.Context, r *csi.NodeExpandVolumeRequest, wanted int64) (int64, error) {
	existing, isBlock, err := device.NumberAt(r.GetVolumePath())
	if errors.Is(err, os.ErrNotExist) {
		return 0, errorf(codes.NotFound, "there is no %s", r.GetVolumePath())
	}
	if err != nil {
		return 0, fmt.Errorf("inspect the volume path: %w", err)
	}
	// The kubelet does not always say that a volume is raw; the path shows it then.
	raw := isBlock || r.GetVolumeCapability().GetBlock() != nil
	d, err := s.host.Find(r.GetVolumeId())
	if errors.Is(err, device.ErrAbsent) {
		d, err = s.findByAddress(ctx, r.GetVolumeId(), err)
	}
	switch {
	case errors.Is(err, device.ErrAbsent) && !errors.Is(err, device.ErrSerialLost): // NotFound is final, but the disk may report its serial again
		return 0, errorf(codes.NotFound, "%v%s", err, adviceFor(err))
	case err != nil:
		return 0, err
	case isBlock && existing != d.Number:
		return 0, wrongDeviceError(r.GetVolumePath(), existing, r.GetVolumeId(), d.Number)
	case !raw:
		if err := s.checkMounted(r.GetVolumePath(), r.GetVolumeId(), d); err != nil {
			return 0, err
		}
	}
	// awaitDevice rescans a device that is too small, which it cannot tell without a size.
	if s.options.Rescan || wanted == 0 {
		if err := s.host.Rescan(d); err != nil {
			return 0, err
		}
	}
	if d, err = s.awaitDevice(ctx, r.GetVolumeId(), wanted); err != nil {
		return 0, err
	}
	if raw {
		return device.Size(d.Path)
	}
	path, err := writableMount(d, r.GetVolumeId())
	if err != nil {
		return 0, err
	}
	return s.tools.Grow(ctx, d, path, wanted)
}

// writableMount returns the oldest writable mount of a device, which is the staged one. xfs and btrfs
// grow only through such a mount, and the kubelet may name that of a Pod that only reads.
func writableMount(d device.Disk, volumeID string) (string, error) {
	all, err := listMounts()
	if err != nil {
		return "", err
	}
	for i, m := range all {
		covers := func(later mountPoint) bool { return later.path == m.path }
		if m.number == d.Number && !m.readOnly && !slices.ContainsFunc(all[i+1:], covers) {
			return m.path, nil
		}
	}
	return "", readOnlyMountError(volumeID)
}

// checkMounted returns an error unless the volume is mounted at the path and its filesystem is writable.
func (s *Service) checkMounted(path, volumeID string, d device.Disk) error {
	m, isMounted, err := mountAt(path)
	switch {
	case err != nil:
		return err
	case !isMounted:
		return errorf(codes.NotFound, "nothing is mounted at %s", path)
	case m.number != d.Number:
		return wrongDeviceError(path, m.number, volumeID, d.Number)
	case m.readOnlyFS:
		return readOnlyMountError(volumeID)
	}
	return nil
}

// readOnlyMountError is the error for a filesystem that cannot grow now. The kubelet continues to mount after it.
func readOnlyMountError(volumeID string) error {
	return errorf(codes.FailedPrecondition, "volume %s is mounted read-only: its filesystem grows when it is mounted writable", volumeID)
}
