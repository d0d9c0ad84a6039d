//go:build linux

package disk

import (
	"fmt"
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

// MakeUnreadable replaces the device by one of the same size whose reads fail and whose writes succeed. Path
// may change, and File is empty afterwards.
//
// Linux 6.12 fails a read beyond the end of the file. 6.1 returns zeros there, but fails a read from a file
// that is open only for writing.
func (d *Disk) MakeUnreadable(t testing.TB) {
	t.Helper()
	d.Detach(t)
	file, err := os.OpenFile(d.File, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = file.Close() }()
	// Others look for a free loop device at the same time: the loser asks again.
	for range 10 {
		if d.Path, err = attachFile(file); err == nil {
			d.makeWritable(t)
			d.Resize(t, 0)
			return
		}
	}
	t.Fatalf("attach %s: %v", d.File, err)
}

// attachFile returns a loop device over an open file.
func attachFile(file *os.File) (string, error) {
	control, err := os.Open("/dev/loop-control")
	if err != nil {
		return "", err
	}
	defer func() { _ = control.Close() }()
	number, err := unix.IoctlRetInt(int(control.Fd()), unix.LOOP_CTL_GET_FREE)
	if err != nil {
		return "", err
	}
	loop, err := os.OpenFile(fmt.Sprintf("/dev/loop%d", number), os.O_RDWR, 0)
	if err != nil {
		return "", err
	}
	defer func() { _ = loop.Close() }()
	if err := unix.IoctlSetInt(int(loop.Fd()), unix.LOOP_SET_FD, int(file.Fd())); err != nil {
		return "", err
	}
	return loop.Name(), nil
}
