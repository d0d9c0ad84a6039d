package device

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
)

// Size returns the size of a device in bytes, as the kernel sees it now.
func Size(path string) (int64, error) {
	f, err := os.Open(path)
	if err != nil {
		return 0, fmt.Errorf("open %s to read its size: %w", path, err)
	}
	defer func() { _ = f.Close() }()
	return sizeOf(f)
}

// sizeTolerance leaves room for a LUKS header, which takes 2 MiB in version 1 and 16 MiB in version 2
// (cryptsetup-luksFormat(8), --offset).
const sizeTolerance = 32 * mib

// IsLargeEnough reports whether a device of actual bytes can be a volume of required bytes. The
// device of an encrypted volume is smaller by the header of LUKS, also after an extension by Nova.
// A volume grows by at least 1 GiB, so the tolerance does not hide a device that has not grown yet.
func IsLargeEnough(actual, required int64) bool { return actual >= required-sizeTolerance }

func sizeOf(f *os.File) (int64, error) {
	size, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return 0, fmt.Errorf("read the size of %s: %w", f.Name(), err)
	}
	return size, nil
}

// Rescan makes the kernel read the size and the serial of a SCSI device again. Other devices report a new size
// themselves; for them it does nothing.
func (h Host) Rescan(d Disk) error {
	return writeSysfs(filepath.Join(h.block(d.Name), "device", "rescan"), "1")
}

// writeSysfs writes to a file of sysfs if it exists.
func writeSysfs(path, text string) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("open %s: %w", path, err)
	}
	defer func() { _ = f.Close() }()
	if _, err := f.WriteString(text); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return nil
}
