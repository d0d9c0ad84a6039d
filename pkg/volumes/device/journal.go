package device

import (
	"encoding/binary"
	"errors"
	"os"
	"syscall"
)

// NeedsReplay reports whether the filesystem on a read-only device cannot be mounted until its
// journal is replayed. It returns false if that cannot be determined.
func NeedsReplay(d Disk, kind string) bool {
	if kind == "btrfs" { // its mount fails with EIO, as for a damaged filesystem
		return hasLogTree(d)
	}
	where, err := os.MkdirTemp("", "journal-")
	if err != nil {
		return false
	}
	defer func() { _ = os.Remove(where) }()
	options := ""
	if kind == "xfs" {
		options = "nouuid"
	}
	return errors.Is(tryMount(d.Path, where, kind, options), syscall.EROFS)
}

// hasLogTree reports whether a btrfs has synced changes that are not committed yet (log_root in
// include/uapi/linux/btrfs_tree.h).
func hasLogTree(d Disk) bool {
	const at = 64<<10 + 96
	f, err := os.Open(d.Path)
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }()
	root := make([]byte, 8)
	_, err = f.ReadAt(root, at)
	return err == nil && binary.LittleEndian.Uint64(root) != 0
}
