package scenario_test

import (
	"bytes"
	"errors"
	"hash/crc32"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
)

// chunkSize is how much Cinder's Ceph backup driver copies at a time. It treats a chunk of zeros differently.
const chunkSize = 128 << 20

// blockSize is how much is read at a time.
const blockSize = 4 << 20

// checksums has one for each chunk of a device, and 0 for a chunk of zeros.
type checksums []uint32

// devicePath is where the first node sees a volume.
func (s *volumeSuite) devicePath(volume string) string {
	return filepath.Join(os.Getenv(devices), s.nodes[0], "by-id", "virtio-"+volume[:20])
}

func (s *volumeSuite) run(program string, args ...string) {
	s.Helper()
	if out, err := exec.CommandContext(s.Context(), program, args...).CombinedOutput(); err != nil {
		s.Fatalf("%s %v: %v\n%s", program, args, err, out)
	}
}

// changeFiles adds a file, overwrites another, deletes a third, and zeroes a part of a fourth that had data. The mount
// has a namespace of its own, so that no other test inherits it.
const changeFiles = `mount "$1" "$2"
cd "$2"
head -c 3M /dev/urandom >"$(mktemp file.XXXXXX)"
head -c 2M /dev/urandom | dd of=database conv=notrunc status=none
if [ -e log ]; then rm log; else head -c 1M /dev/urandom >log; fi
[ -e zeroed ] || head -c 32M /dev/urandom >zeroed
dd if=/dev/zero of=zeroed bs=3M count=1 seek="$(ls file.* | wc -l)" conv=notrunc status=none
cd /
umount "$2"`

// change writes to the filesystem of an attached volume, and leaves it unmounted.
func (s *volumeSuite) change(volume string) {
	s.Helper()
	s.run("unshare", "--mount", "sh", "-ec", changeFiles, "sh", s.devicePath(volume), s.TempDir())
}

// checksums reads all of an attached volume.
func (s *volumeSuite) checksums(volume string) checksums {
	s.Helper()
	return s.checksumsUpTo(volume, s.sizeOf(volume))
}

// checksumsUpTo reads that many bytes of an attached volume.
func (s *volumeSuite) checksumsUpTo(volume string, size int64) checksums {
	s.Helper()
	device := s.device(volume, s.nodes[0])
	defer device.Close()
	var all checksums
	block, zeros := make([]byte, blockSize), make([]byte, blockSize)
	for start := int64(0); start < size; start += chunkSize {
		sum, empty := uint32(0), true
		for at := start; at < min(size, start+chunkSize); at += blockSize {
			n := min(blockSize, size-at)
			if _, err := device.ReadAt(block[:n], at); err != nil {
				s.Fatalf("read volume %s: %v", volume, err)
			}
			sum, empty = crc32.Update(sum, crc32.IEEETable, block[:n]), empty && bytes.Equal(block[:n], zeros[:n])
		}
		if empty {
			sum = 0
		}
		all = append(all, sum)
	}
	return all
}

func (s *volumeSuite) sizeOf(volume string) int64 {
	s.Helper()
	device := s.device(volume, s.nodes[0])
	defer device.Close()
	size, err := device.Seek(0, io.SeekEnd)
	if err != nil {
		s.Fatal(err)
	}
	return size
}

// writeLastBlock puts data at the end of an attached volume, where a new filesystem has none.
func (s *volumeSuite) writeLastBlock(volume string) {
	s.Helper()
	device := s.device(volume, s.nodes[0])
	_, err := device.WriteAt(kept[:4096], s.sizeOf(volume)-4096)
	if err := errors.Join(err, device.Sync(), device.Close()); err != nil {
		s.Fatal(err)
	}
}

// hasGap reports whether data follow a chunk of zeros.
func (c checksums) hasGap() bool {
	gap := slices.Index(c, 0)
	return gap >= 0 && slices.Max(c[gap:]) != 0
}

// grownTo returns the checksums of the same data on a device of that many GiB.
func (c checksums) grownTo(size int64) checksums {
	return slices.Concat(c, make(checksums, int(size*gib/chunkSize)-len(c)))
}
