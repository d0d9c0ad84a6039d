package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"k8s.io/klog/v2"
	"k8s.io/mount-utils"

	"underlay/pkg/volumes/device"
)

const mountTable = "/proc/self/mountinfo"

// mountPoint is an entry of the mount table.
type mountPoint struct {
	path, root string
	// kind is the type of the filesystem.
	kind string
	// number is the device of the filesystem; zero if it has none.
	number   device.Number
	readOnly bool
	// readOnlyFS is true if the filesystem itself is read-only, not only this mount.
	readOnlyFS bool
	// errorFlag is true if the kernel has stopped writing after an error.
	errorFlag bool
}

// listMounts returns the mount table of this namespace. The latest mount of a path is the last one.
func listMounts() ([]mountPoint, error) {
	infos, err := mount.ParseMountInfo(mountTable)
	if err != nil {
		return nil, fmt.Errorf("read the mount table: %w", err)
	}
	all := make([]mountPoint, 0, len(infos))
	for i := range infos {
		info := &infos[i]
		m := mountPoint{
			path: info.MountPoint, root: info.Root, kind: info.FsType,
			number:     device.Number{Major: uint32(info.Major), Minor: uint32(info.Minor)},
			readOnly:   slices.Contains(info.MountOptions, "ro"),
			readOnlyFS: slices.Contains(info.SuperOptions, "ro"),
			errorFlag:  slices.Contains(info.SuperOptions, "emergency_ro") || slices.Contains(info.SuperOptions, "shutdown"),
		}
		if m.number.Major == 0 && strings.HasPrefix(info.Source, "/") {
			// btrfs has an anonymous device number; the source names the device.
			if n, isBlock, err := device.NumberAt(info.Source); err == nil && isBlock {
				m.number = n
			}
		}
		all = append(all, m)
	}
	return all, nil
}

// mountAt returns the mount at a path. It does not access the path, which could block if its device
// is gone.
func mountAt(path string) (mountPoint, bool, error) {
	all, err := listMounts()
	if err != nil {
		return mountPoint{}, false, err
	}
	path = canonical(path)
	for _, m := range slices.Backward(all) {
		if m.path == path {
			return m, true, nil
		}
	}
	return mountPoint{}, false, nil
}

// canonical resolves links in the parent directories of a path, as the kernel does, but not the
// path itself, also if it ends with a slash.
func canonical(path string) string {
	path = filepath.Clean(path)
	parent, err := filepath.EvalSymlinks(filepath.Dir(path))
	if err != nil {
		return path
	}
	return filepath.Join(parent, filepath.Base(path))
}

// unmountAndRemove unmounts a path and removes it. The path must be empty then; it may be missing,
// and must not be a link.
func (s *Service) unmountAndRemove(ctx context.Context, path string) error {
	if err := s.unmount(ctx, path); err != nil {
		return err
	}
	if err := checkNoSymlink(path); err != nil {
		return err
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("remove %s: %w", path, err)
	}
	return nil
}

// unmount removes all mounts at a path.
func (s *Service) unmount(ctx context.Context, path string) error {
	const most = 8 // stacked mounts
	for range most {
		_, isMounted, err := mountAt(path)
		if err != nil || !isMounted {
			return err
		}
		if err := s.mounter.Unmount(path); err != nil {
			return fmt.Errorf("unmount %s: %w", path, err)
		}
		klog.FromContext(ctx).Info("Unmounted", "path", path)
	}
	return nil
}

// unmountStale unmounts a filesystem whose device no longer exists: the volume was detached while
// it was mounted, and is another device now.
func (s *Service) unmountStale(ctx context.Context, m mountPoint) error {
	klog.FromContext(ctx).Info("The mounted device no longer exists; unmounting it", "path", m.path, "device", m.number.String())
	if err := s.mounter.Unmount(m.path); err != nil {
		return fmt.Errorf("unmount %s, whose device %s is gone: %w", m.path, m.number, err)
	}
	return nil
}
