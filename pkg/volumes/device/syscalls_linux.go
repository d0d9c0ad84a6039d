package device

import (
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
	"k8s.io/mount-utils"
)

// sysStat returns the device number of a device node.
func sysStat(info os.FileInfo) (uint64, bool) {
	stat, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return 0, false
	}
	return stat.Rdev, true
}

// birthTime returns when a file was created, if its filesystem records that.
func birthTime(path string) (time.Time, bool) {
	var stat unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_BTIME, &stat)
	return time.Unix(stat.Btime.Sec, int64(stat.Btime.Nsec)), err == nil && stat.Mask&unix.STATX_BTIME != 0
}

func syncfs(f *os.File) error { return unix.Syncfs(int(f.Fd())) }

func flushBuffers(f *os.File) error { return unix.IoctlSetInt(int(f.Fd()), unix.BLKFLSBUF, 0) }

func setReadOnlyFlag(f *os.File, value int) error {
	return unix.IoctlSetPointerInt(int(f.Fd()), unix.BLKROSET, value)
}

// tryMount mounts a filesystem read-only and unmounts it again. Unlike mount(8), it returns the kernel's error number.
func tryMount(path, where, kind, options string) error {
	if err := unix.Mount(path, where, kind, unix.MS_RDONLY, options); err != nil {
		return err
	}
	return unix.Unmount(where, unix.MNT_DETACH)
}

// NewMounter returns a mounter that does not use systemd.
func NewMounter() mount.Interface { return mount.NewWithoutSystemd("") }
