package device

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// pciKind classifies a PCI device by its effect on how many disks can be attached.
type pciKind int

const (
	pciOther pciKind = iota
	pciVirtioBlk
	// pciPort is a root port or a downstream port of PCI Express. It takes one device.
	pciPort
	// pciBridge leads to a conventional bus.
	pciBridge
)

// pciKinds has QEMU's devices by vendor and device ID (docs/specs/pci-ids.rst of QEMU,
// https://libvirt.org/pci-hotplug.html). Ports and bridges have the same class; every device of that
// class that is not here is a port.
var pciKinds = map[string]pciKind{
	"0x1af4:0x1001": pciVirtioBlk, // transitional
	"0x1af4:0x1042": pciVirtioBlk,
	"0x1b36:0x0001": pciBridge, // pci-bridge
	"0x1b36:0x000a": pciBridge, // pci-bridge-seat
	"0x1b36:0x000e": pciBridge, // pcie-pci-bridge
	"0x8086:0x244e": pciOther,  // i82801b11-bridge, which has no hotplug
	"0x104c:0x8232": pciOther,  // x3130-upstream, the upstream port of a switch
}

const (
	classBridge  = "0x0604"
	rootBus      = "0000:00"
	rootBusSlots = 32
	bridgeSlots  = 31 // slot 0 is the bridge's hotplug controller
)

// pciDevice is one function of a PCI device. bus is DOMAIN:BUS.
type pciDevice struct {
	bus, slot string
	kind      pciKind
}

func (h Host) pciDevices() []pciDevice {
	folder := filepath.Join(h.Sys, "bus", "pci", "devices")
	entries, _ := os.ReadDir(folder)
	var all []pciDevice
	for _, e := range entries {
		path := filepath.Join(folder, e.Name())
		kind, known := pciKinds[attribute(path, "vendor")+":"+attribute(path, "device")]
		if !known && strings.HasPrefix(attribute(path, "class"), classBridge) {
			kind = pciPort
		}
		address, _, _ := strings.Cut(e.Name(), ".") // DOMAIN:BUS:SLOT.FUNCTION
		if i := strings.LastIndex(address, ":"); i >= 0 {
			all = append(all, pciDevice{bus: address[:i], slot: address[i+1:], kind: kind})
		}
	}
	return all
}

// virtioBlkSlots returns how many virtio-blk disks the machine can have: those that it has, and one
// for each free place. On a machine with ports (q35) libvirt plugs disks into ports only. On others
// (i440fx) it uses the slots of the root bus and of bridges.
func virtioBlkSlots(devices []pciDevice) int {
	express := hasPorts(devices)
	count, taken := map[pciKind]int{}, map[string]bool{}
	for _, d := range devices {
		count[d.kind]++
		// A device in a port is in slot 0 of the port's bus. Behind a bridge, slots begin at 1.
		if !express || d.kind != pciPort && d.bus != rootBus && d.slot == "00" {
			taken[d.bus+":"+d.slot] = true
		}
	}
	places := count[pciPort]
	if !express {
		places = rootBusSlots + bridgeSlots*count[pciBridge]
	}
	return places - len(taken) + count[pciVirtioBlk]
}

// hasPorts reports whether the machine has PCI Express, as q35 does.
func hasPorts(devices []pciDevice) bool {
	return slices.ContainsFunc(devices, func(d pciDevice) bool { return d.kind == pciPort })
}
