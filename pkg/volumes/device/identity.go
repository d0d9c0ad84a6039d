package device

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// identityMatch is the result of comparing the serial of a device with a volume.
type identityMatch int

const (
	matchUnknown identityMatch = iota // it has no serial
	matchYes
	matchNo
	matchSerialLost // sysfs has a serial, but the disk reports none: it was removed or replaced, or it hangs
)

// identity compares a device with the volume, and returns its serial.
//
// A SCSI disk is queried directly, because sysfs and udev only have the serial that it reported when it appeared. If a
// guest misses the hot-plug events of virtio-scsi, as a paused one does, it keeps that serial for the next disk at the
// same LUN.
func (h Host) identity(name, volumeID string) (identityMatch, string) {
	recorded, serial := h.identityInSysfs(name, volumeID)
	if !h.hasVPDPages(name) {
		return recorded, serial
	}
	actual, serial := h.inquireIdentity(name, volumeID)
	if actual == matchUnknown && recorded != matchUnknown {
		return matchSerialLost, ""
	}
	return actual, serial
}

// hasVPDPages reports whether the kernel has read the vital product data (VPD) pages that identify a SCSI disk. The
// kernel skips them for devices that are known to fail on that request, and so does the driver.
func (h Host) hasVPDPages(name string) bool {
	return slices.ContainsFunc([]string{"vpd_pg80", "vpd_pg83"}, func(page string) bool {
		_, err := os.Stat(filepath.Join(h.block(name), "device", page))
		return err == nil
	})
}

// inquireIdentity sends INQUIRY to a SCSI disk and compares the response with the volume. Only if this process cannot send SCSI
// commands does it rescan the disk and read sysfs. A rescan also updates the size of a disk that is in use, and leaves
// the old serial in sysfs if the disk reports none.
func (h Host) inquireIdentity(name, volumeID string) (identityMatch, string) {
	answer, err := inquire(filepath.Join(h.Dev, name))
	if cannotSend(err) && h.Rescan(Disk{Name: name}) == nil {
		return h.identityInSysfs(name, volumeID)
	}
	serial := serialIn(answer.serialPage)
	if hasWWN(answer.identificationPage, volumeID) {
		return matchYes, serial
	}
	return compareSerial(serial, volumeID), serial
}

// identityInSysfs compares the serial and the WWN that sysfs has for a device with the volume.
func (h Host) identityInSysfs(name, volumeID string) (identityMatch, string) {
	serial := h.serial(name)
	if h.hasWWID(name, volumeID) {
		return matchYes, serial
	}
	return compareSerial(serial, volumeID), serial
}

// hasOtherSerialInSysfs reports whether sysfs has a serial for a SCSI disk that is not the volume's.
func (h Host) hasOtherSerialInSysfs(name, volumeID string) bool {
	if !h.hasVPDPages(name) {
		return false
	}
	recorded, _ := h.identityInSysfs(name, volumeID)
	return recorded == matchNo
}

// refresh makes the kernel read the serial and the size of a volume's disk again, if it still has those of the previous
// disk at the same LUN. It returns ErrConflict while the previous disk is in use, because a new mount would share its
// filesystem, and reads would come from its cache.
func (h Host) refresh(d Disk, volumeID string) error {
	if !h.hasOtherSerialInSysfs(d.Name, volumeID) {
		return nil
	}
	if IsClaimed(d) || h.kubeletUse().hasMounted(d.Name, d.Number.String()) {
		return fmt.Errorf("%w %s: it has replaced the disk with the serial %s as %s, which is still in use%s. "+
			"Writes for the old disk reach this volume, so move its Pod first", ErrConflict, volumeID, h.serial(d.Name), d.Path, h.HeldBy(d))
	}
	if err := h.Rescan(d); err != nil {
		return err
	}
	if h.hasOtherSerialInSysfs(d.Name, volumeID) {
		return fmt.Errorf("%w %s: it is %s, for which the kernel keeps the serial %s", ErrConflict, volumeID, d.Path, h.serial(d.Name))
	}
	return nil
}

// Confirm checks a device that was found earlier. It returns ErrConflict if the device has another serial than
// the volume now, and ErrAbsent if it no longer gives its serial. A device that never had one passes.
func (h Host) Confirm(d Disk, volumeID string) error {
	switch same, serial := h.identity(d.Name, volumeID); same {
	case matchNo:
		return fmt.Errorf("%w %s: it was %s, whose serial is %s now", ErrConflict, volumeID, d.Path, serial)
	case matchSerialLost:
		return serialLostError(d.Name, volumeID)
	default:
		return nil
	}
}

func serialLostError(name, volumeID string) error {
	return fmt.Errorf("%w %s: %s %w", ErrAbsent, volumeID, name, ErrSerialLost)
}

func compareSerial(serial, volumeID string) identityMatch {
	switch {
	case serial == "":
		return matchUnknown
	case isSerialOf(serial, volumeID):
		return matchYes
	default:
		return matchNo
	}
}

func isSerialOf(serial, volumeID string) bool {
	serial, volumeID = strings.ToLower(serial), strings.ToLower(volumeID)
	if serial == volumeID || serial == strings.ReplaceAll(volumeID, "-", "") {
		return true
	}
	return len(serial) == serialLimit && strings.HasPrefix(volumeID, serial)
}

// serial returns the serial of a device. virtio-blk and NVMe have a text file, SCSI has page 0x80
// of the vital product data (SPC-4, 7.8.13).
func (h Host) serial(name string) string {
	for _, file := range []string{"serial", "device/serial"} {
		if text, err := os.ReadFile(filepath.Join(h.block(name), file)); err == nil {
			if s := strings.Trim(string(text), " \n\x00"); s != "" {
				return s
			}
		}
	}
	page, _ := os.ReadFile(filepath.Join(h.block(name), "device", "vpd_pg80"))
	return serialIn(page)
}

// hasWWID reports whether the world wide name of a device is the ID of the volume.
func (h Host) hasWWID(name, volumeID string) bool {
	text, err := os.ReadFile(filepath.Join(h.block(name), "device", "wwid"))
	if err != nil {
		return false
	}
	wwid := strings.ToLower(strings.TrimSpace(string(text)))
	return wwid == "naa."+strings.ReplaceAll(strings.ToLower(volumeID), "-", "")
}

// hasWWN reports whether VPD page 0x83 has the volume's ID as a world wide name. In that page, each name is preceded by
// its length.
func hasWWN(page []byte, volumeID string) bool {
	const length = 16
	name, err := hex.DecodeString(strings.ReplaceAll(volumeID, "-", ""))
	if err != nil || len(name) != length {
		return false
	}
	return bytes.Contains(page, append([]byte{length}, name...))
}
