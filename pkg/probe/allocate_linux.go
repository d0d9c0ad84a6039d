package probe

import (
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

// fiemap is the argument of the ioctl FS_IOC_FIEMAP (linux/fiemap.h), which needs no privileges.
type fiemap struct {
	start, length           uint64
	flags, mapped, count, _ uint32
	extents                 [256]struct {
		logical, physical, length uint64
		_                         [32]byte
	}
}

const ioctlFiemap = 0xc020660b

// allocate reserves most of the filesystem for an empty file without writing to it, and returns the file's extents on the
// device. It returns nil if the filesystem does not support fallocate or FIEMAP.
func allocate(file *os.File) []extent {
	var stat unix.Statfs_t
	if unix.Fstatfs(int(file.Fd()), &stat) != nil {
		return nil
	}
	// Leave an eighth free for metadata, and for filesystems that copy on write.
	size := min(stat.Bavail*uint64(stat.Bsize), volumeBlocks*blockSize) / 8 * 7
	if unix.Fallocate(int(file.Fd()), 0, 0, int64(size)) != nil || file.Sync() != nil {
		return nil
	}
	request := &fiemap{length: size}
	request.count = uint32(len(request.extents))
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, file.Fd(), ioctlFiemap, uintptr(unsafe.Pointer(request))); errno != 0 {
		return nil
	}
	var extents []extent
	for _, e := range request.extents[:request.mapped] {
		extents = append(extents, extent{inFile: int64(e.logical), onDevice: int64(e.physical), length: int64(e.length)})
	}
	return extents
}
