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
	matchSilent // sysfs has a serial, and the disk gives none: it is gone, replaced or hangs
)

// identity compares a device with the volume, and returns its serial.
//
// A SCSI disk is asked itself. sysfs and udev have what it answered when it appeared, and a guest that misses
// the events of virtio-scsi, as a paused one does, keeps that answer for the next disk at the same LUN.
func (h Host) identity(name, volumeID string) (identityMatch, string) {
	recorded, serial := h.identityInSysfs(name, volumeID)
	if !h.hasVitalData(name) {
		return recorded, serial
	}
	actual, serial := h.askDisk(name, volumeID)
	if actual == matchUnknown && recorded != matchUnknown {
		return matchSilent, ""
	}
	return actual, serial
}

// hasVitalData reports whether the kernel has read the names of a SCSI disk. It spares devices that are
// known to fail at the question.
func (h Host) hasVitalData(name string) bool {
	return slices.ContainsFunc([]string{"vpd_pg80", "vpd_pg83"}, func(page string) bool {
		_, err := os.Stat(filepath.Join(h.block(name), "device", page))
		return err == nil
	})
}

// askDisk compares the present answer of a SCSI disk with the volume. A rescan is only the second choice: it
// also changes the size of a disk in use, and leaves the old serial in sysfs if the disk gives none.
func (h Host) askDisk(name, volumeID string) (identityMatch, string) {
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

// isRecordedAsOther reports whether the kernel takes a SCSI disk for another one than the volume.
func (h Host) isRecordedAsOther(name, volumeID string) bool {
	if !h.hasVitalData(name) {
		return false
	}
	recorded, _ := h.identityInSysfs(name, volumeID)
	return recorded == matchNo
}

// refresh makes the kernel read the serial and the size of a volume's disk, if it still has those of the
// disk's predecessor. It returns ErrConflict while the predecessor is in use: a new mount would share its
// filesystem, and a read its cache.
func (h Host) refresh(d Disk, volumeID string) error {
	if !h.isRecordedAsOther(d.Name, volumeID) {
		return nil
	}
	if IsClaimed(d) || h.kubeletUse().hasMounted(d.Name, d.Number.String()) {
		return fmt.Errorf("%w %s: it has replaced the disk with the serial %s as %s, which is still in use%s; "+
			"writes for the old disk reach this volume, so first move its Pod to another node", ErrConflict, volumeID, h.serial(d.Name), d.Path, h.HeldBy(d))
	}
	if err := h.Rescan(d); err != nil {
		return err
	}
	if h.isRecordedAsOther(d.Name, volumeID) {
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
	case matchSilent:
		return silentDisk(d.Name, volumeID)
	default:
		return nil
	}
}

func silentDisk(name, volumeID string) error {
	return fmt.Errorf("%w %s: %s %w", ErrAbsent, volumeID, name, ErrSilent)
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

// hasWWN is hasWWID for a page 0x83, in which the name follows its length.
func hasWWN(page []byte, volumeID string) bool {
	const length = 16
	name, err := hex.DecodeString(strings.ReplaceAll(volumeID, "-", ""))
	if err != nil || len(name) != length {
		return false
	}
	return bytes.Contains(page, append([]byte{length}, name...))
}
