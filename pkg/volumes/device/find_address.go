package device

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

// Address is where the hypervisor has put a disk, according to the server's metadata.
type Address struct {
	// Bus is "pci" with an ID like 0000:00:07.0, or "scsi" with an ID like 0:0:0:1.
	Bus, ID string
	// AsOf is a time at or after which the metadata were generated. The address may be wrong for a disk that appeared
	// later.
	AsOf time.Time
}

// String returns the address as udev writes it in links by path.
func (a Address) String() string { return a.Bus + "-" + strings.ToLower(a.ID) }

var (
	// usableAddress excludes other SCSI controllers than the first: the guest numbers them in its own
	// way.
	usableAddress = regexp.MustCompile(`^(pci-[0-9a-f]{4}:[0-9a-f]{2}:[0-9a-f]{2}\.[0-7]|scsi-0(:\d+){3})$`)
	scsiDevice    = regexp.MustCompile(`^\d+((:\d+){3})$`)
)

// FindAt returns the disk at an address, for a volume that Find does not find. An address is weaker evidence than a
// serial. Exactly one disk must therefore have the address, and that disk must have no other serial and must have
// existed at a.AsOf. It returns the same errors as Find.
func (h Host) FindAt(volumeID string, a Address) (Disk, error) {
	if !usableAddress.MatchString(a.String()) || !h.busNumbersMatch(a) {
		return Disk{}, fmt.Errorf("%w %s: its address in the metadata, %.64q, does not identify a disk of this machine", ErrAbsent, volumeID, a.String())
	}
	if a.Bus == "scsi" {
		// Disks on different controllers can have the same address. Scan for all of them first, so that such a conflict
		// is noticed.
		if err := h.Discover(); err != nil {
			return Disk{}, err
		}
	}
	names, err := h.disksAt(a)
	switch {
	case err != nil:
		return Disk{}, fmt.Errorf("%w %s: %w", ErrConflict, volumeID, err)
	case len(names) == 0:
		return Disk{}, fmt.Errorf("%w %s: no disk has its address %s", ErrAbsent, volumeID, a)
	case len(names) > 1:
		return Disk{}, fmt.Errorf("%w %s: %s all have its address %s", ErrConflict, volumeID, strings.Join(names, ", "), a)
	}
	same, serial := h.identity(names[0], volumeID)
	if same == matchSerialLost {
		return Disk{}, serialLostError(names[0], volumeID)
	}
	if same == matchNo {
		return Disk{}, fmt.Errorf("%w %s: its address %s leads to %s, whose serial is %s", ErrConflict, volumeID, a, names[0], serial)
	}
	d, err := h.disk(names[0], "address "+a.String())
	if err != nil {
		return Disk{}, err
	}
	if !h.existedAt(d, a.AsOf) {
		return Disk{}, fmt.Errorf("%w %s: %s has its address %s, but may have been attached after the metadata was written", ErrAbsent, volumeID, d.Path, a)
	}
	d.Address = &a
	return d, h.refresh(d, volumeID)
}

// busNumbersMatch reports whether the guest numbers the bus of an address as libvirt does. libvirt numbers PCI controllers
// in the order in which they were added, and the firmware numbers them depth first. The two can differ if controllers
// are nested.
func (h Host) busNumbersMatch(a Address) bool {
	return a.Bus != "pci" || strings.HasPrefix(a.ID, rootBus+":") || !slices.ContainsFunc(h.pciDevices(), func(d pciDevice) bool {
		return d.kind == pciBridge || d.kind == pciPort && d.bus != rootBus
	})
}

// disksAt returns the disks that have an address according to sysfs, or to udev's links in the directory by-path next
// to h.Links. It returns an error if a link contradicts sysfs.
func (h Host) disksAt(a Address) ([]string, error) {
	found := map[string]bool{}
	entries, _ := os.ReadDir(filepath.Join(h.Sys, "block"))
	for _, e := range entries {
		if h.address(e.Name()) == a.String() {
			found[e.Name()] = true
		}
	}
	folder := filepath.Join(h.Links, "..", "by-path")
	links, _ := os.ReadDir(folder)
	for _, link := range links {
		if !strings.HasSuffix("-"+link.Name(), "-"+a.String()) {
			continue
		}
		target, err := filepath.EvalSymlinks(filepath.Join(folder, link.Name()))
		name := filepath.Base(target)
		if err != nil || attribute(h.block(name), "dev") == "" {
			continue // a stale link
		}
		if actual := h.address(name); actual != "" && actual != a.String() {
			return nil, fmt.Errorf("the link %s leads to %s, whose address is %s", link.Name(), name, actual)
		}
		found[name] = true
	}
	return slices.Sorted(maps.Keys(found)), nil
}

// address returns the address of a SCSI or virtio-blk disk in the form of Address.String, or "".
func (h Host) address(name string) string {
	path, err := filepath.EvalSymlinks(filepath.Join(h.block(name), "device"))
	if err != nil {
		return ""
	}
	if parts := scsiDevice.FindStringSubmatch(filepath.Base(path)); parts != nil {
		return "scsi-0" + parts[1]
	}
	if strings.HasPrefix(filepath.Base(path), "virtio") {
		return "pci-" + filepath.Base(filepath.Dir(path))
	}
	return ""
}

// existedAt reports whether a disk is known to have existed at time t. If it appeared later, another volume may have
// had its address at t. Device nodes have a birth time from Linux 5.18. On older kernels it uses the time in sysfs,
// which is that of the first access and so never too early.
func (h Host) existedAt(d Disk, t time.Time) bool {
	if born, known := birthTime(d.Path); known {
		return born.Before(t)
	}
	info, err := os.Stat(h.block(d.Name))
	return err == nil && info.ModTime().Before(t)
}

// findAgain looks for the device of a volume in the way in which d was found.
func (h Host) findAgain(volumeID string, d Disk) (Disk, error) {
	again, err := h.Find(volumeID)
	if errors.Is(err, ErrAbsent) && d.Address != nil {
		return h.FindAt(volumeID, *d.Address)
	}
	return again, err
}
