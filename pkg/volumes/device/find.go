package device

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// serialLimit is the length of a serial on virtio-blk (VIRTIO_BLK_ID_BYTES, Virtual I/O Device
// specification 1.2, 5.2.6).
const serialLimit = 20

// Find returns the device of a volume. The serial that a disk itself reports takes precedence over sysfs and udev's
// links, which can be stale. It returns ErrAbsent if there is no such device. It returns ErrConflict if several devices
// match, or if the only match is a link to a device with another serial.
func (h Host) Find(volumeID string) (Disk, error) {
	if !isValidID(volumeID) {
		return Disk{}, fmt.Errorf("%w: %q is not a volume ID", ErrAbsent, volumeID)
	}
	s := search{host: h, volumeID: volumeID, found: map[string]string{}}
	if err := s.byLink(); err != nil {
		return Disk{}, err
	}
	// The other devices are read only if necessary: one whose storage hangs may block the read.
	if !s.confirmed {
		if err := s.bySerial(); err != nil {
			return Disk{}, err
		}
	}
	names := slices.Sorted(maps.Keys(s.found))
	switch {
	case s.wrongLink != nil && !s.confirmed:
		return Disk{}, s.wrongLink
	case len(names) == 0:
		return Disk{}, fmt.Errorf("%w %s", ErrAbsent, volumeID)
	case len(names) > 1:
		return Disk{}, fmt.Errorf("%w %s: %s all match", ErrConflict, volumeID, strings.Join(names, ", "))
	}
	d, err := h.disk(names[0], s.found[names[0]])
	if err != nil {
		return d, err
	}
	return d, h.refresh(d, volumeID)
}

// search is the state of one Find.
type search struct {
	host     Host
	volumeID string
	// found has the matching devices by name, each with a description for logs.
	found map[string]string
	// confirmed is true if a device has the serial of the volume.
	confirmed bool
	// wrongLink is the error for a link whose device is not the volume.
	wrongLink error
}

// maxIDLength is the limit of CSI for IDs in bytes (specification, "Size limits").
const maxIDLength = 128

// isValidID reports whether an ID can be used in paths: it must not lead out of their directory.
func isValidID(id string) bool {
	return id != "" && len(id) <= maxIDLength && !strings.ContainsFunc(id, func(r rune) bool {
		return (r < '0' || r > '9') && (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && r != '-' && r != '_'
	})
}

// bySerial adds the devices that have the serial of the volume. SCSI disks for which sysfs has another serial are
// queried last, and only until the volume is found.
func (s *search) bySerial() error {
	entries, err := os.ReadDir(filepath.Join(s.host.Sys, "block"))
	if err != nil {
		return fmt.Errorf("list the block devices: %w", err)
	}
	var unlikely []string
	for _, entry := range entries {
		if s.host.hasOtherSerialInSysfs(entry.Name(), s.volumeID) {
			unlikely = append(unlikely, entry.Name())
		} else {
			s.checkDevice(entry.Name())
		}
	}
	for _, name := range unlikely {
		if !s.confirmed {
			s.checkDevice(name)
		}
	}
	return nil
}

// byLink adds the devices to which links of the volume lead, unless the device contradicts its link.
func (s *search) byLink() error {
	for _, link := range linkNames(s.volumeID) {
		target, err := filepath.EvalSymlinks(filepath.Join(s.host.Links, link))
		if errors.Is(err, os.ErrNotExist) {
			continue
		}
		if err != nil {
			return fmt.Errorf("follow the link %s: %w", link, err)
		}
		name := filepath.Base(target)
		if _, err := os.Stat(s.host.block(name)); err != nil {
			continue // a stale link
		}
		switch same, serial := s.checkDevice(name); {
		case same == matchNo:
			s.wrongLink = fmt.Errorf("%w %s: the link %s leads to %s, whose serial is %s", ErrConflict, s.volumeID, link, name, serial)
		case same == matchSerialLost:
			s.wrongLink = serialLostError(name, s.volumeID)
		case s.found[name] == "":
			s.found[name] = "link " + link
		}
	}
	return nil
}

// checkDevice compares a device with the volume, and adds it to s.found if they match. It returns the result and the
// device's serial.
func (s *search) checkDevice(name string) (identityMatch, string) {
	same, serial := s.host.identity(name, s.volumeID)
	if same == matchYes {
		s.found[name] = "serial " + serial
		s.confirmed = true
	}
	return same, serial
}

// linkNames returns the names of udev's links for a volume. libvirt sets the serial of a disk to
// the volume ID, of which virtio-blk and old QEMU show 20 characters.
func linkNames(volumeID string) []string {
	short := volumeID[:min(serialLimit, len(volumeID))]
	names := []string{
		"virtio-" + short, "virtio-" + volumeID,
		"scsi-0QEMU_QEMU_HARDDISK_" + short, "scsi-0QEMU_QEMU_HARDDISK_" + volumeID,
		"wwn-0x" + strings.ReplaceAll(volumeID, "-", ""),
	}
	slices.Sort(names)
	return slices.Compact(names)
}
