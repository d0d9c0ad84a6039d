//go:build linux

package device_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"underlay/internal/testing/disk"
	"underlay/pkg/volumes/device"
)

func TestFindAt(t *testing.T) {
	disk.Need(t)
	d := disk.New(t, 1<<20)
	number, _, err := device.NumberAt(d.Path)
	if err != nil {
		t.Fatal(err)
	}
	ours, now := "block/"+d.Name(), time.Now().Add(time.Hour)
	scsi, pciRoot := device.Address{Bus: "scsi", ID: "0:0:0:1", AsOf: now}, device.Address{Bus: "pci", ID: "0000:00:07.0", AsOf: now}
	pciPort := device.Address{Bus: "pci", ID: "0000:05:00.0", AsOf: now}
	type links map[string]string
	bridged := map[string]string{}
	pci(bridged, "0000:03:00.0", "0x060400", "0x1b36", "0x000e")
	silent := map[string]string{"devices/host2/2:0:0:1/vpd_pg80": page80(volumeID), "devices/host2/2:0:0:1/rescan/unwritable": ""}
	for name, tc := range map[string]struct {
		address device.Address
		// devices are the parents of disks in sysfs, byPath udev's links.
		devices, byPath links
		files           map[string]string
		class           error
		part            string
	}{
		"SCSI":                          {address: scsi, devices: links{ours: "host2/2:0:0:1", "block/sda": "host2/2:0:0:0", "block/sdk": "host2/2:0:0:11"}},
		"virtio-blk":                    {address: pciRoot, devices: links{ours: "0000:00:07.0/virtio4", "block/vda": "0000:00:04.0/virtio1"}},
		"in a port":                     {address: pciPort, devices: links{ours: "0000:00:02.4/0000:05:00.0/virtio4"}},
		"by a link":                     {address: scsi, byPath: links{"acpi-VMBUS:01-scsi-0:0:0:1": d.Path, "acpi-VMBUS:01-scsi-0:0:0:1-part1": "/dev/null"}},
		"by two links":                  {address: pciRoot, byPath: links{"pci-0000:00:07.0": d.Path, "virtio-pci-0000:00:07.0": d.Path}},
		"nothing there":                 {address: scsi, devices: links{ours: "host2/2:0:0:2"}, class: device.ErrAbsent, part: "no disk has"},
		"two controllers":               {address: scsi, devices: links{ours: "host2/2:0:0:1", "block/sda": "host3/3:0:0:1"}, class: device.ErrConflict, part: "all have"},
		"a link that lags":              {address: scsi, devices: links{ours: "host2/2:0:0:2"}, byPath: links{"x-scsi-0:0:0:1": d.Path}, class: device.ErrConflict, part: "whose address"},
		"another serial":                {address: scsi, devices: links{ours: "host2/2:0:0:1"}, files: map[string]string{ours + "/serial": "f" + volumeID[1:]}, class: device.ErrConflict, part: "whose serial"},
		"no longer gives its serial":    {address: scsi, devices: links{ours: "host2/2:0:0:1"}, files: silent, class: device.ErrAbsent, part: "no longer reports"},
		"metadata from before the disk": {address: device.Address{Bus: "scsi", ID: "0:0:0:1"}, devices: links{ours: "host2/2:0:0:1"}, class: device.ErrAbsent, part: "attached after the metadata was written"},
		"buses that may be renumbered":  {address: pciPort, devices: links{ours: "0000:05:00.0/virtio4"}, files: bridged, class: device.ErrAbsent, part: "does not identify"},
		"a second controller":           {address: device.Address{Bus: "scsi", ID: "2:0:0:1", AsOf: now}, devices: links{ours: "host2/2:0:0:1"}, class: device.ErrAbsent, part: "does not identify"},
		"no address":                    {address: device.Address{Bus: "scsi", ID: "none", AsOf: now}, byPath: links{"x-scsi-none": d.Path}, class: device.ErrAbsent, part: "does not identify"},
		"a pattern":                     {address: device.Address{Bus: "scsi", ID: "*", AsOf: now}, byPath: links{"x-scsi-0:0:0:1": d.Path}, class: device.ErrAbsent, part: "does not identify"},
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			h := device.Host{Sys: filepath.Join(root, "sys"), Dev: "/dev", Links: filepath.Join(root, "by-id")}
			files(t, root, map[string]string{"sys/" + ours + "/dev": number.String(), "by-path/other": ""})
			files(t, h.Sys, tc.files)
			var errs []error
			for folder, parent := range tc.devices {
				files(t, h.Sys, map[string]string{folder + "/ro": "0", "devices/" + parent + "/uevent": ""})
				errs = append(errs, os.Symlink(filepath.Join(h.Sys, "devices", parent), filepath.Join(h.Sys, folder, "device")))
			}
			for link, target := range tc.byPath {
				errs = append(errs, os.Symlink(target, filepath.Join(root, "by-path", link)))
			}
			if err := errors.Join(errs...); err != nil {
				t.Fatal(err)
			}
			got, err := h.FindAt(volumeID, tc.address)
			if !errors.Is(err, tc.class) || err == nil && got.Path != d.Path || err != nil && !strings.Contains(err.Error(), tc.part) {
				t.Errorf("got %+v, %v; want %v with %q", got, err, tc.class, tc.part)
			}
		})
	}
}
