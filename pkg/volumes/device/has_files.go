package device

import (
	"fmt"
	"io"
	"os"
	"slices"
)

// hasFiles reports whether there are files on a device with the marker of an unfinished mkfs. A
// driver that does not know the marker may have created a filesystem since, or mounted one that was
// complete except for the removal of the marker. It returns ErrNotBlank if that cannot be
// determined.
func (t Tools) hasFiles(r io.ReaderAt, d Disk, kind string) (bool, error) {
	switch kind {
	case "": // see checkInterruptedMkfs
		return false, nil
	case "ext2", "ext3", "ext4", "btrfs":
	case "xfs":
		if begun, err := inProgress(r); err != nil || begun {
			return false, err
		}
	default: // not created by this driver
		return true, nil
	}
	names, err := t.listRoot(d.Path, kind)
	if err != nil {
		return false, fmt.Errorf("%w: a mkfs was interrupted on this device, and it is unknown whether the %s on it was used since: %w", ErrNotBlank, kind, err)
	}
	return slices.ContainsFunc(names, func(name string) bool { return name != "lost+found" }), nil
}

// inProgress reports whether the mkfs of an xfs was interrupted (sb_inprogress in
// fs/xfs/libxfs/xfs_format.h).
func inProgress(r io.ReaderAt) (bool, error) {
	const at = 126
	b := make([]byte, 1)
	if n, err := r.ReadAt(b, at); n < len(b) {
		return false, fmt.Errorf("read the superblock: %w", err)
	}
	return b[0] != 0, nil
}

// listRoot returns the names in the root directory of a filesystem, which it mounts read-only for
// that.
func (t Tools) listRoot(path, kind string) (names []string, err error) {
	where, err := os.MkdirTemp("", "unfinished-")
	if err != nil {
		return nil, fmt.Errorf("create a directory to mount %s at: %w", path, err)
	}
	defer func() {
		if failed := os.Remove(where); failed != nil && err == nil {
			err = fmt.Errorf("remove the directory that %s was mounted at: %w", path, failed)
		}
	}()
	flags := []string{"ro"}
	if kind == "xfs" {
		flags = append(flags, "nouuid")
	}
	mounter := NewMounter()
	if err := mounter.Mount(path, where, kind, flags); err != nil {
		return nil, err
	}
	defer func() {
		if failed := mounter.Unmount(where); failed != nil && err == nil {
			err = failed
		}
	}()
	entries, err := os.ReadDir(where)
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names, err
}
