package device

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"k8s.io/mount-utils"
)

// inUse reports whether a filesystem on a disk is mounted in any namespace, or another device is
// built on it. A map of multipathd counts only if it is in use itself: multipathd claims every disk.
func (h Host) inUse(name string) bool {
	parts, _ := filepath.Glob(filepath.Join(h.block(name), name+"*"))
	for _, part := range append(parts, h.block(name)) {
		holders, _ := os.ReadDir(filepath.Join(part, "holders"))
		for _, holder := range holders {
			if !strings.HasPrefix(attribute(h.block(holder.Name()), "dm/uuid"), "mpath-") || h.inUse(holder.Name()) {
				return true
			}
		}
		// sysfs has a directory with the name of the device for each mounted filesystem.
		mounted, _ := filepath.Glob(filepath.Join(h.Sys, "fs", "*", filepath.Base(part)))
		btrfs, _ := filepath.Glob(filepath.Join(h.Sys, "fs", "btrfs", "*", "devices", filepath.Base(part)))
		if len(mounted)+len(btrfs) > 0 {
			return true
		}
	}
	return false
}

// kubeletUse has the evidence that disks are volumes of Pods.
type kubeletUse struct {
	// mounts are those of staged and published volumes.
	mounts []mount.MountInfo
	// volumeIDs are from the kubelet's records. These exist before a volume is staged and outlast a
	// reboot, after which the node's LVM may activate a raw volume before any Pod has it.
	volumeIDs []string
}

// kubeletFolders are parts of the paths at which the kubelet mounts volumes of CSI drivers.
var kubeletFolders = []string{"/kubernetes.io/csi/", "/kubernetes.io~csi/"}

// kubeletRecords match the kubelet's records of filesystems and of raw volumes (saveVolumeData in
// pkg/volume/csi of Kubernetes).
var kubeletRecords = []string{"plugins/kubernetes.io/csi/*/*/vol_data.json", "plugins/kubernetes.io/csi/volumeDevices/*/data/vol_data.json"}

// kubeletUse reads the kubelet's mounts and records. Either is enough to recognize the volume of a Pod, so errors are
// ignored.
func (h Host) kubeletUse() kubeletUse {
	var use kubeletUse
	all, _ := mount.ParseMountInfo(h.Mounts)
	for _, m := range all {
		if slices.ContainsFunc(kubeletFolders, func(folder string) bool { return strings.Contains(m.MountPoint, folder) }) {
			use.mounts = append(use.mounts, m)
		}
	}
	for _, pattern := range kubeletRecords {
		files, _ := filepath.Glob(filepath.Join(h.Kubelet, pattern))
		for _, file := range files {
			var record struct {
				VolumeHandle string `json:"volumeHandle"`
			}
			if text, err := os.ReadFile(file); err == nil && json.Unmarshal(text, &record) == nil {
				use.volumeIDs = append(use.volumeIDs, record.VolumeHandle)
			}
		}
	}
	return use
}

// hasMounted reports whether a disk is staged or published, as a filesystem or a raw device. btrfs
// has a number of its own and names the disk as its source.
func (u kubeletUse) hasMounted(name, number string) bool {
	return slices.ContainsFunc(u.mounts, func(m mount.MountInfo) bool {
		if m.Root != "/" { // a device node, or a directory on any disk that another driver has bind-mounted
			return filepath.Base(m.Root) == name
		}
		return fmt.Sprintf("%d:%d", m.Major, m.Minor) == number || filepath.Base(m.Source) == name
	})
}

// hasRecorded reports whether the kubelet has a record of the volume with this serial.
func (u kubeletUse) hasRecorded(serial string) bool {
	return slices.ContainsFunc(u.volumeIDs, func(id string) bool { return isSerialOf(serial, id) })
}
