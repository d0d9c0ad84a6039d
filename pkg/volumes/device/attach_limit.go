package device

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// MaxVolumes is how many disks Nova attaches to a server, the boot disk included
// (nova/virt/libvirt/driver.py: device names from vda to two letters). Operators lower it with
// max_disk_devices_to_attach.
const MaxVolumes = 256

const (
	minVolumes    = 1 // in CSI, 0 means "no limit"
	virtioBlkDisk = "vd"
)

// AttachLimit returns how many volumes of Pods can be attached to this machine at the same time. A configured limit
// from 1 to 255 is returned unchanged. For any other value, such as the default of 256 that no server reaches, it
// returns the Capacity.
func (h Host) AttachLimit(configured int) int {
	if configured >= minVolumes && configured < MaxVolumes {
		return configured
	}
	capacity, _ := h.Capacity()
	return capacity
}

// Capacity returns how many disks can be attached to the machine in addition to its own, at least 1. reason tells an
// operator what limits the number and how to raise it. The volumes of Pods must not change the result, whatever their
// state, because the scheduler subtracts them itself.
//
// Each virtio-blk disk needs a PCI slot, so a server supports far fewer than Nova would attach. virtio-scsi disks
// share one slot.
func (h Host) Capacity() (capacity int, reason string) {
	disks := h.disks()
	own := h.ownDisks(disks)
	// The boot disk counts also if it was not recognized.
	room := MaxVolumes - max(1, len(own))
	reason = boundByNova
	if bus := h.pciDevices(); len(bus) > 0 && countVirtioBlk(disks) > 0 {
		room = min(room, virtioBlkSlots(bus)-countVirtioBlk(own))
		reason = boundBySlots
		if hasPorts(bus) {
			reason = boundByPorts
		}
	}
	return max(minVolumes, room), reason
}

// Capacity returns these messages to explain what limits the number of attachable disks.
const (
	boundByNova  = "Nova attaches at most 256 disks to a server, its own included"
	boundBySlots = "each virtio-blk disk needs a free PCI slot; for more volumes, " + useSCSI
	boundByPorts = "each virtio-blk disk of a q35 machine needs a free PCI Express port; " +
		"for more volumes, have num_pcie_ports raised in nova.conf and hard-reboot the server, or " + useSCSI
	useSCSI = "create the server from an image with hw_disk_bus=scsi and hw_scsi_model=virtio-scsi"
)

// disks returns the names of the disks of this machine.
func (h Host) disks() []string {
	var names []string
	entries, _ := os.ReadDir(filepath.Join(h.Sys, "block"))
	for _, e := range entries {
		if slices.ContainsFunc([]string{virtioBlkDisk, "sd", "xvd", "nvme", "hd"}, func(prefix string) bool { return strings.HasPrefix(e.Name(), prefix) }) {
			names = append(names, e.Name())
		}
	}
	return names
}

func countVirtioBlk(disks []string) int {
	n := 0
	for _, name := range disks {
		if strings.HasPrefix(name, virtioBlkDisk) {
			n++
		}
	}
	return n
}

// ownDisks returns the disks that are not volumes of Pods. These are the disks without the serial of a volume, and the
// volumes that the machine itself uses, such as a boot volume. A volume that is attached but not yet used counts as
// that of a Pod. Device names are ignored, because after a reboot any volume may be the first disk.
func (h Host) ownDisks(disks []string) []string {
	kubelet := h.kubeletUse()
	return slices.DeleteFunc(slices.Clone(disks), func(name string) bool {
		if kubelet.hasMounted(name, attribute(h.block(name), "dev")) {
			return true
		}
		serial := h.serial(name)
		return looksLikeID(serial) && (kubelet.hasRecorded(serial) || !h.inUse(name))
	})
}

// looksLikeID reports whether a serial is an ID of OpenStack: a UUID, with or without its hyphens, or
// its first 20 characters.
func looksLikeID(serial string) bool {
	const digits = 32
	hyphens := len(serial) >= serialLimit && serial[8] == '-' && serial[13] == '-' && serial[18] == '-'
	return (hyphens || len(serial) == digits) && strings.Trim(strings.ToLower(serial), "0123456789abcdef-") == ""
}

func attribute(path, name string) string {
	text, _ := os.ReadFile(filepath.Join(path, name))
	return strings.TrimSpace(string(text))
}
