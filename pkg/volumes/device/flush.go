package device

import (
	"fmt"
	"os"
)

// SyncFilesystem writes the cache of the filesystem that is mounted at a path to its disk.
func SyncFilesystem(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return fmt.Errorf("sync the filesystem: %w", err)
	}
	defer func() { _ = f.Close() }()
	if err := syncfs(f); err != nil {
		return fmt.Errorf("sync the filesystem at %s: %w", path, err)
	}
	return nil
}

// Flush writes the cache of a device to its disk, as blockdev --flushbufs does. That includes an ext4
// or xfs on it, in whichever namespace it is mounted (blkdev_flushbuf in block/ioctl.c of Linux).
func Flush(d Disk) error {
	f, err := os.Open(d.Path)
	if err != nil {
		return fmt.Errorf("flush the device: %w", err)
	}
	defer func() { _ = f.Close() }()
	if err := flushBuffers(f); err != nil {
		return fmt.Errorf("flush %s: %w", d.Path, err)
	}
	if err := f.Sync(); err != nil {
		return fmt.Errorf("flush %s: %w", d.Path, err)
	}
	return nil
}
