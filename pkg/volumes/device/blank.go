package device

import (
	"fmt"
	"io"
	"slices"
)

const (
	kib = int64(1) << 10
	mib = int64(1) << 20
	gib = int64(1) << 30

	// edgeSize is how much is read at each end of a device. Every filesystem, partition table, LVM, LUKS and RAID has
	// data there.
	edgeSize = 4 * mib
	// sampleSize is how much is read at each of sampleCount places in between.
	sampleSize  = 64 * kib
	sampleCount = 32
)

// superblockCopies are the offsets at which ext4 (with blocks of 1 KiB and 4 KiB) and btrfs keep
// copies of the superblock, which remain after the start of a device was wiped.
var superblockCopies = []int64{8 * mib, 64 * mib, 128 * mib, 256 * gib}

// span is a range of bytes of a device.
type span struct{ from, length int64 }

// spans returns the ranges that must be zero on a blank device.
func spans(size int64) []span {
	if size <= 2*edgeSize {
		return []span{{0, size}}
	}
	all := []span{{0, edgeSize}, {size - edgeSize, edgeSize}}
	starts := slices.Clone(superblockCopies)
	for i := range int64(sampleCount) {
		starts = append(starts, size/sampleCount*i/(4*kib)*(4*kib))
	}
	slices.Sort(starts)
	for _, from := range slices.Compact(starts) {
		if from >= edgeSize && from+sampleSize <= size-edgeSize {
			all = append(all, span{from, sampleSize})
		}
	}
	return all
}

// FirstData returns the offset of the first byte that is not zero. It reads both ends of the
// device, the places of superblock copies, and samples in between. A read error is returned as
// such: an unreadable device never counts as blank.
func FirstData(r io.ReaderAt, size int64) (at int64, found bool, err error) {
	err = eachPart(r, size, func(from int64, part []byte) bool {
		i := slices.IndexFunc(part, func(b byte) bool { return b != 0 })
		at, found = from+int64(i), i >= 0
		return !found
	})
	if err != nil || !found {
		return 0, false, err
	}
	return at, true, nil
}

// eachPart calls visit with the ranges of spans until it returns false.
func eachPart(r io.ReaderAt, size int64, visit func(at int64, part []byte) bool) error {
	if size <= 0 {
		return fmt.Errorf("a device of %d bytes cannot be checked", size)
	}
	buffer := make([]byte, mib)
	for _, s := range spans(size) {
		for from := s.from; from < s.from+s.length; from += int64(len(buffer)) {
			part := buffer[:min(int64(len(buffer)), s.from+s.length-from)]
			if n, err := r.ReadAt(part, from); n < len(part) {
				return fmt.Errorf("read %d bytes at %d: %w", len(part), from, err)
			}
			if !visit(from, part) {
				return nil
			}
		}
	}
	return nil
}
