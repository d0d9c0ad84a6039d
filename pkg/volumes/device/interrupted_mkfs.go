package device

import (
	"fmt"
	"io"
	"slices"
)

// zeroPrefix is how many bytes at the start of a device are zero between the first write of a mkfs
// and its superblock, by which blkid recognizes the filesystem. Whoever uses a volume without a
// filesystem writes there first. A mkfs that is not in this table writes its superblock first, or
// its order is unknown.
//
// ext: the boot block and the superblock, which is written last (zap_sector in misc/mke2fs.c,
// ext2fs_flush2 in lib/ext2fs/closefs.c of e2fsprogs). btrfs: 64 KiB. The superblock after them has
// a temporary magic until everything is written (BTRFS_MAGIC_TEMPORARY in kernel-shared/ctree.h of
// btrfs-progs).
var zeroPrefix = map[string]int64{"ext2": 2 * kib, "ext3": 2 * kib, "ext4": 2 * kib, "btrfs": 64 * kib}

// checkInterruptedMkfs examines a device that has the marker and data at offset at, but no known filesystem. It returns
// nil if the device starts with zeroPrefix zeros, as after an interrupted mkfs of that kind. Otherwise the volume has
// been used since, and it returns ErrNotBlank.
func checkInterruptedMkfs(r io.ReaderAt, size int64, d Disk, kind string, at int64) error {
	if start := min(zeroPrefix[kind], size); start > 0 {
		head := make([]byte, start)
		if n, err := r.ReadAt(head, 0); n < len(head) {
			return fmt.Errorf("read the first %d bytes: %w", start, err)
		}
		i := slices.IndexFunc(head, func(b byte) bool { return b != 0 })
		if i < 0 {
			return nil
		}
		at = int64(i)
	}
	return fmt.Errorf("%w: a mkfs.%s was interrupted on this device, which has other data at byte %d; %s",
		ErrNotBlank, kind, at, UnknownDataAdvice(d.Path))
}

// withoutMarker reads a device as if it had no marker. In place of the marker, it returns the data of the preceding
// block.
type withoutMarker struct {
	io.ReaderAt
	size int64
}

// ReadAt implements io.ReaderAt.
func (m withoutMarker) ReadAt(p []byte, at int64) (int, error) {
	n, err := m.ReaderAt.ReadAt(p, at)
	from, to := max(markerAt(m.size), at), min(markerAt(m.size)+markerSize, at+int64(n))
	if from >= to {
		return n, err
	}
	if n, err := m.ReaderAt.ReadAt(p[from-at:to-at], from-markerSize); int64(n) < to-from {
		return int(from - at), fmt.Errorf("read the block before the marker: %w", err)
	}
	return n, err
}
