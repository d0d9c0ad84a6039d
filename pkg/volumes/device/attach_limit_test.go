//go:build linux

package device_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"underlay/pkg/volumes/device"
)

// pci adds a PCI device to a sysfs.
func pci(sys map[string]string, address, class, vendor, kind string) {
	for name, text := range map[string]string{"class": class, "vendor": vendor, "device": kind} {
		sys["bus/pci/devices/"+address+"/"+name] = text + "\n"
	}
}

// q35 is a virtio machine of libvirt: ports, of which two have a network card and the root disk.
func q35(ports int) map[string]string {
	sys := map[string]string{"block/vda/serial": "", "block/loop0/ro": "", "block/sr0/ro": "", "fs/ext4/vda/errors_count": "0"}
	pci(sys, "0000:00:00.0", "0x060000", "0x8086", "0x29c0")
	for i := range ports {
		pci(sys, fmt.Sprintf("0000:00:01.%d", i), "0x060400", "0x1b36", "0x000c")
	}
	pci(sys, "0000:01:00.0", "0x020000", "0x1af4", "0x1041")
	pci(sys, "0000:02:00.0", "0x010000", "0x1af4", "0x1042")
	return sys
}

// What the table of mounts has for volumes of pods: a filesystem that is staged, and the node of a raw device.
const (
	podMount  = "36 1 253:16 / /var/lib/kubelet/plugins/kubernetes.io/csi/cinder.csi.openstack.org/0a/globalmount rw - ext4 /dev/vdb rw\n"
	podDevice = "37 1 0:5 /vdb /var/lib/kubelet/plugins/kubernetes.io/csi/volumeDevices/publish/pvc-1/0a rw - devtmpfs devtmpfs rw\n"
)

// podRecord is the kubelet's vol_data.json.
const podRecord = `{"driverName":"cinder.csi.openstack.org","volumeHandle":"` + volumeID + `"}`

func with(sys map[string]string, more map[string]string) map[string]string {
	for k, v := range more {
		sys[k] = v
	}
	return sys
}

func TestAttachLimit_FromMachine(t *testing.T) {
	i440 := map[string]string{"block/vda/serial": ""}
	pci(i440, "0000:00:00.0", "0x060000", "0x8086", "0x1237")
	pci(i440, "0000:00:01.0", "0x060100", "0x8086", "0x7000")
	pci(i440, "0000:00:01.1", "0x010180", "0x8086", "0x7010")
	pci(i440, "0000:00:03.0", "0x020000", "0x1af4", "0x1000")
	pci(i440, "0000:00:04.0", "0x010000", "0x1af4", "0x1001")
	multipath := map[string]string{"block/vdb/serial": volumeID[:20], "block/vdb/holders/dm-0": "", "block/dm-0/dm/uuid": "mpath-0aeb"}
	for name, tc := range map[string]struct {
		sys   map[string]string
		limit int
		want  int
	}{
		"nothing is known":                              {map[string]string{}, 256, 255},
		"virtio-scsi":                                   {map[string]string{"block/sda/device/vpd_pg80": page80("x")}, 256, 255},
		"virtio-scsi, limited":                          {map[string]string{"block/sda/removable": "0"}, 24, 24},
		"q35":                                           {q35(28), 256, 26},
		"q35 with a volume":                             {with(q35(28), map[string]string{"block/vdb/serial": volumeID[:20]}), 256, 26},
		"q35 with a volume for /var/lib/etcd":           {with(q35(28), map[string]string{"block/vdb/serial": volumeID[:20], "fs/ext4/vdb/errors_count": "0"}), 256, 25},
		"q35 with a volume that has a partition":        {with(q35(28), map[string]string{"block/vdb/serial": volumeID[:20], "block/vdb/vdb1/ro": "0", "fs/xfs/vdb1/log/x": ""}), 256, 25},
		"q35 with a volume of btrfs":                    {with(q35(28), map[string]string{"block/vdb/serial": volumeID[:20], "fs/btrfs/0b/devices/vdb/x": ""}), 256, 25},
		"q35 with a volume under LVM":                   {with(q35(28), map[string]string{"block/vdb/serial": volumeID[:20], "block/vdb/holders/dm-0/dm/name": "data"}), 256, 25},
		"q35 with a volume that a pod has mounted":      {with(q35(28), map[string]string{"block/vdb/serial": volumeID[:20], "block/vdb/dev": "253:16\n", "fs/ext4/vdb/errors_count": "0", "mounts": podMount}), 256, 26},
		"q35 with a raw volume that a pod has made LVM": {with(q35(28), map[string]string{"block/vdb/serial": volumeID[:20], "block/vdb/dev": "253:16\n", "block/vdb/holders/dm-0/dm/name": "osd", "mounts": podDevice}), 256, 26},
		"q35 with an ephemeral":                         {with(q35(28), map[string]string{"block/vdb/serial": ""}), 256, 25},
		"q35 from a volume":                             {with(q35(28), map[string]string{"block/vda/serial": volumeID[:20]}), 256, 26},
		"q35 from a volume, with an ephemeral":          {with(q35(28), map[string]string{"block/vda/serial": volumeID[:20], "block/vdb/serial": ""}), 256, 25},
		"q35 full":                                      {q35(1), 256, 1},
		"q35, limited":                                  {q35(28), 8, 8},
		"q35, raised":                                   {q35(28), 40, 40},
		"q35, raised to the most":                       {q35(28), 255, 255},
		"limit 0 is never unlimited":                    {q35(28), 0, 26},
		"q35 with disks that take no port":              {with(q35(28), map[string]string{"block/sda/removable": "0", "block/sdb/device/vpd_pg80": page80("beaf11")}), 256, 26},
		"q35 with a volume as its first disk":           {with(q35(28), map[string]string{"block/sda/device/vpd_pg80": page80(volumeID)}), 256, 26},
		"virtio-scsi with a volume as its first disk":   {map[string]string{"block/sda/device/vpd_pg80": page80(volumeID), "block/sdb/removable": "0", "fs/ext4/sdb/errors_count": "0"}, 256, 255},
		"a volume whose serial has no hyphens":          {map[string]string{"block/sda/removable": "0", "block/sdb/device/vpd_pg80": page80(strings.ReplaceAll(volumeID, "-", ""))}, 256, 255},
		"q35 with a pod's volume without a serial":      {with(q35(28), map[string]string{"block/vdb/dev": "253:16\n", "fs/ext4/vdb/errors_count": "0", "mounts": podMount}), 256, 26},
		"q35 with a volume that multipathd has claimed": {with(q35(28), multipath), 256, 26},
		"q35 with a mounted multipath volume":           {with(with(q35(28), multipath), map[string]string{"fs/xfs/dm-0/log/x": ""}), 256, 25},
		"q35 after a reboot, LVM on a raw volume":       {with(q35(28), map[string]string{"block/vdb/serial": volumeID[:20], "block/vdb/holders/dm-0/dm/name": "osd", "plugins/kubernetes.io/csi/volumeDevices/pvc-1/data/vol_data.json": podRecord}), 256, 26},
		"q35 with a mount in another namespace":         {with(q35(28), map[string]string{"block/vdb/serial": volumeID[:20], "fs/ext4/vdb/errors_count": "0", "plugins/kubernetes.io/csi/cinder.csi.openstack.org/0a/vol_data.json": podRecord}), 256, 26},
		"conventional PCI, 4 used":                      {i440, 256, 28},
	} {
		t.Run(name, func(t *testing.T) {
			sys := t.TempDir()
			files(t, sys, tc.sys)
			if got := (device.Host{Sys: sys, Mounts: filepath.Join(sys, "mounts"), Kubelet: sys}).AttachLimit(tc.limit); got != tc.want {
				t.Errorf("got %d, want %d", got, tc.want)
			}
		})
	}
}

// Only a PCI Express port takes a single device. A conventional bridge has the same class and adds 31
// slots (https://libvirt.org/pci-hotplug.html).
func TestAttachLimit_Bridges(t *testing.T) {
	i440fx := func() map[string]string { // 26 slots are free
		sys := map[string]string{"block/vda/serial": ""}
		for slot, id := range [][3]string{
			{"0x060000", "0x8086", "0x1237"}, {"0x060100", "0x8086", "0x7000"}, {"0x030000", "0x1013", "0x00b8"},
			{"0x020000", "0x1af4", "0x1000"}, {"0x010000", "0x1af4", "0x1001"}, {"0x00ff00", "0x1af4", "0x1002"},
		} {
			pci(sys, fmt.Sprintf("0000:00:%02x.0", slot), id[0], id[1], id[2])
		}
		return sys
	}
	bridge, expressBridge := [3]string{"0x060400", "0x1b36", "0x0001"}, [3]string{"0x060400", "0x1b36", "0x000e"}
	upstream, downstream := [3]string{"0x060400", "0x104c", "0x8232"}, [3]string{"0x060400", "0x104c", "0x8233"}
	usb, blk := [3]string{"0x0c0300", "0x8086", "0x7020"}, [3]string{"0x010000", "0x1af4", "0x1001"}
	type devices map[string][3]string
	for name, tc := range map[string]struct {
		sys  map[string]string
		more devices
		want int
	}{
		"i440fx":                              {i440fx(), nil, 26},
		"i440fx with a bridge":                {i440fx(), devices{"00:1f.0": bridge}, 25 + 31},
		"i440fx with a bridge behind another": {i440fx(), devices{"00:1f.0": bridge, "01:1f.0": bridge}, 25 + 30 + 31},
		"i440fx with a device on a bridge":    {i440fx(), devices{"00:1f.0": bridge, "01:01.0": usb, "01:01.1": usb}, 25 + 30},
		"i440fx with a volume on a bridge":    {i440fx(), devices{"00:1f.0": bridge, "01:01.0": blk}, 25 + 31},
		"q35":                                 {q35(16), nil, 14},
		"q35 with a volume":                   {q35(16), devices{"03:00.0": blk}, 14},
		"q35 with a bridge in a port":         {q35(16), devices{"03:00.0": expressBridge, "04:01.0": usb}, 13},
		"q35 with bridges on the root bus":    {q35(16), devices{"00:1e.0": {"0x060401", "0x8086", "0x244e"}, "20:01.0": bridge, "21:01.0": usb}, 14},
		"q35 with a switch of two ports":      {q35(16), devices{"03:00.0": upstream, "04:00.0": downstream, "04:01.0": downstream}, 15},
	} {
		t.Run(name, func(t *testing.T) {
			for address, id := range tc.more {
				pci(tc.sys, "0000:"+address, id[0], id[1], id[2])
			}
			sys := t.TempDir()
			files(t, sys, tc.sys)
			if got := (device.Host{Sys: sys}).AttachLimit(256); got != tc.want {
				t.Errorf("got %d, want %d", got, tc.want)
			}
		})
	}
}
