package device

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sys/unix"
	"k8s.io/klog/v2"
)

// ErrNotGrown is returned for a device that is smaller than its volume. The machine may see the new
// size later.
var ErrNotGrown = errors.New("the device has not grown yet")

// ErrNotResizable is returned for a filesystem that cannot grow.
var ErrNotResizable = errors.New("the filesystem cannot grow")

// resizableTypes are the filesystems that can grow while they are mounted.
var resizableTypes = []string{"ext3", "ext4", "xfs", "btrfs"}

// Grow grows the mounted filesystem to the size of its device and returns that size. The device
// must be large enough for a volume of required bytes (0: any size). Repeated calls have no effect.
func (t Tools) Grow(ctx context.Context, d Disk, mountedAt string, required int64) (int64, error) {
	size, err := Size(d.Path)
	if err != nil {
		return 0, err
	}
	if !IsLargeEnough(size, required) {
		return size, fmt.Errorf("%w: %s has %d bytes, not %d", ErrNotGrown, d.Path, size, required)
	}
	kind, err := t.probe(ctx, d.Path, false)
	if err != nil {
		return 0, err
	}
	if kind != "" && !slices.Contains(resizableTypes, kind) {
		return size, fmt.Errorf("%w: there is %s on %s", ErrNotResizable, kind, d.Path)
	}
	before, err := capacity(mountedAt)
	if err != nil {
		return 0, err
	}
	needed, err := t.resize.NeedResize(d.Path, mountedAt)
	if err != nil {
		return 0, fmt.Errorf("check whether the filesystem on %s must grow: %w", d.Path, err)
	}
	if !needed {
		return size, nil
	}
	if _, err := t.resize.Resize(d.Path, mountedAt); err != nil {
		return 0, fmt.Errorf("grow the filesystem on %s: %w", d.Path, err)
	}
	after, err := capacity(mountedAt)
	if err != nil {
		return 0, err
	}
	if after != before {
		klog.FromContext(ctx).Info("Grew the filesystem", "device", d.Path, "deviceBytes", size, "before", before, "after", after)
	}
	return size, nil
}

// capacity returns the size of a mounted filesystem in bytes.
func capacity(path string) (int64, error) {
	var s unix.Statfs_t
	if err := unix.Statfs(path, &s); err != nil {
		return 0, fmt.Errorf("read the size of the filesystem at %s: %w", path, err)
	}
	return int64(s.Blocks * uint64(s.Bsize)), nil
}
