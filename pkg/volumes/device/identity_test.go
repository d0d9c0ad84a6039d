//go:build linux

package device_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"underlay/internal/testing/disk"
	"underlay/pkg/volumes/device"
)

// staleSCSIDisk adds a loop device to a sysfs as a SCSI disk whose serial changes at a rescan: the rescan
// writes "1" over the first character. test/guests has real SCSI disks, which answer an INQUIRY.
func staleSCSIDisk(t *testing.T, h device.Host, serial string) *disk.Disk {
	t.Helper()
	d := disk.New(t, 1<<20)
	folder := filepath.Join(h.Sys, "block", d.Name())
	files(t, folder, map[string]string{"device/vpd_pg80": "", "device/serial": serial})
	for link, target := range map[string]string{"dev": "/sys/block/" + d.Name() + "/dev", "device/rescan": "serial"} {
		if err := os.Symlink(target, filepath.Join(folder, link)); err != nil {
			t.Fatal(err)
		}
	}
	return d
}

func TestFind_StaleSCSISerial(t *testing.T) {
	disk.Need(t)
	for id, want := range map[string]error{volumeID: device.ErrConflict, successorID: nil} {
		h := device.Host{Sys: t.TempDir(), Dev: "/dev", Links: t.TempDir()}
		d := staleSCSIDisk(t, h, volumeID)
		d.Link(t, h.Links, volumeID)
		if _, err := h.Find(id); !errors.Is(err, want) {
			t.Errorf("find %s: got %v, want %v", id, err, want)
		}
	}
}

func TestFind_SerialBeforeStaleLink(t *testing.T) {
	disk.Need(t)
	id := "1" + volumeID[1:]
	h := device.Host{Sys: t.TempDir(), Dev: "/dev", Links: t.TempDir()}
	staleSCSIDisk(t, h, "1-other").Link(t, h.Links, id)
	want := staleSCSIDisk(t, h, id)
	if got, err := h.Find(id); err != nil || got.Path != want.Path {
		t.Errorf("got %+v and %v, want %s", got, err, want.Path)
	}
}

// Neither an INQUIRY nor a rescan is possible, so the serial in sysfs proves nothing.
func TestFind_SilentSCSIDisk(t *testing.T) {
	h := device.Host{Sys: t.TempDir(), Dev: t.TempDir(), Links: t.TempDir()}
	files(t, h.Sys, map[string]string{"block/sdb/dev": "8:16", "block/sdb/device/vpd_pg80": page80(volumeID), "block/sdb/device/rescan/unwritable": ""})
	files(t, h.Dev, map[string]string{"sdb": ""})
	(&disk.Disk{Path: filepath.Join(h.Dev, "sdb")}).Link(t, h.Links, volumeID)
	if _, err := h.Find(volumeID); !errors.Is(err, device.ErrAbsent) || !strings.Contains(err.Error(), "sdb no longer reports") {
		t.Errorf("got %v, want %v", err, device.ErrAbsent)
	}
}

func TestConfirm_BySerial(t *testing.T) {
	h := device.Host{Sys: t.TempDir(), Dev: t.TempDir()}
	files(t, h.Sys, map[string]string{
		"block/same/device/vpd_pg80":            page80(volumeID),
		"block/other/device/vpd_pg80":           page80("other"),
		"block/silent/device/vpd_pg80":          page80(volumeID),
		"block/silent/device/rescan/unwritable": "",
	})
	for name, want := range map[string]error{"same": nil, "nameless": nil, "other": device.ErrConflict, "silent": device.ErrSerialLost} {
		if err := h.Confirm(device.Disk{Name: name}, volumeID); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", name, err, want)
		}
	}
}
