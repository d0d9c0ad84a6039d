package device

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
)

// SetReadOnly makes the kernel refuse or allow writes to a device, as blockdev --setro does. The
// setting lasts until the device is detached. A device that the hypervisor protects stays read-only.
func SetReadOnly(d Disk, readOnly bool) error {
	f, err := os.Open(d.Path)
	if err != nil {
		return fmt.Errorf("set read-only to %t: %w", readOnly, err)
	}
	defer func() { _ = f.Close() }()
	value := 0
	if readOnly {
		value = 1
	}
	if err := setReadOnlyFlag(f, value); err != nil {
		return fmt.Errorf("set read-only to %t on %s: %w", readOnly, d.Path, err)
	}
	return nil
}

// IsReadOnly reports whether the kernel refuses writes to a device.
func (h Host) IsReadOnly(d Disk) bool { return attribute(h.block(d.Name), "ro") == "1" }

// IsClaimed reports whether something has exclusive use of a device or of one of its partitions: a
// filesystem that is mounted in any namespace, swap, or another device.
func IsClaimed(d Disk) bool {
	f, err := os.OpenFile(d.Path, os.O_RDONLY|os.O_EXCL, 0)
	if err == nil {
		_ = f.Close()
	}
	return errors.Is(err, syscall.EBUSY)
}

// ByNumber returns the disk with a number; false if there is none. Unlike Find, it sends no request
// to any device, so it does not block.
func (h Host) ByNumber(n Number) (Disk, bool) {
	entries, _ := os.ReadDir(filepath.Join(h.Sys, "block"))
	for _, e := range entries {
		if attribute(h.block(e.Name()), "dev") == n.String() {
			d, err := h.disk(e.Name(), "number "+n.String())
			return d, err == nil
		}
	}
	return Disk{}, false
}
