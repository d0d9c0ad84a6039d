//go:build linux

package node_test

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"underlay/pkg/volumes/device"
	"underlay/pkg/volumes/node"
)

// ownSysfs gives the service a sysfs that the test can write to, and returns the folder of the disk.
func (v *attachedVolume) ownSysfs() string {
	v.host.Sys = v.TempDir()
	folder := filepath.Join("block", v.disk.Name())
	for _, path := range []string{"dev", folder + "/dev"} {
		link(v.T, filepath.Join("/sys", path), filepath.Join(v.host.Sys, path))
	}
	v.restart()
	return filepath.Join(v.host.Sys, folder)
}

func TestSilentDisk_CallsAreRepeated(t *testing.T) {
	w := usedFilesystem(t, "ext4")
	c := mountCapability("ext4")
	fillSysfs(t, w.ownSysfs(), map[string]string{"device/vpd_pg80": "\x00\x80\x00\x24" + volumeID, "device/rescan/unwritable": ""})
	want(t, "stage", w.stage(c), codes.Unavailable, "no longer reports")
	want(t, "publish", w.publish(c, w.target+"2", false), codes.Unavailable, "no longer reports")
	_, err := w.expand(w.target, small, c)
	want(t, "expand", err, codes.Unavailable, "no longer reports")
	w.write("the first Pod keeps its mount")
}

func TestPublish_StagedDiskReplaced(t *testing.T) {
	w := attachVolume(t, small)
	c := mountCapability("ext4")
	w.must(w.stage(c), os.RemoveAll(w.host.Links))
	folder := w.ownSysfs()
	want(t, "without serial and link", w.publish(c, w.target, false), codes.OK, "")
	fillSysfs(t, folder, map[string]string{"device/vpd_pg80": "\x00\x80\x00\x05other"})
	want(t, "with another serial", w.publish(c, w.target+"2", false), codes.FailedPrecondition, "whose serial is other")
}

// addressed is a machine whose metadata have the address of the volume.
type addressed struct{ machine }

func (addressed) DiskAddress(context.Context, string) (device.Address, error) {
	return device.Address{Bus: "pci", ID: "0000:00:07.0", AsOf: time.Now().Add(time.Hour)}, nil
}

// A disk that is known only by its address and already has a user probably belongs to another volume.
func TestAddress_DiskInUseIsRefused(t *testing.T) {
	for name, use := range map[string]func(w *attachedVolume, path string){
		"mounted": func(w *attachedVolume, path string) {
			w.command("mkfs.ext4", "-q", w.disk.Path)
			w.command("mount", "-o", "ro,X-mount.mkdir", w.disk.Path, path)
		},
		"published as a raw volume": func(w *attachedVolume, path string) {
			w.command("install", "-D", "/dev/null", path)
			w.command("mount", "--bind", w.disk.Path, path)
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := attachVolume(t, 16<<20)
			w.host.Links = t.TempDir()
			folder := w.ownSysfs()
			parent := filepath.Join(w.host.Sys, "devices", "0000:00:07.0", "virtio4")
			w.must(os.MkdirAll(parent, 0o755))
			link(t, parent, filepath.Join(folder, "device"))
			w.service = newService(t, w.host, addressed{}, node.Options{DeviceWait: time.Millisecond})
			use(w, w.target+"2")
			w.unchanged(func() {
				want(t, "stage", w.stage(mountCapability("ext4")), codes.FailedPrecondition, "which is in use")
				if name == "mounted" { // a raw volume can be published at several paths
					want(t, "publish", w.publish(blockCapability(), w.target, false), codes.FailedPrecondition, "which is in use")
				}
			})
			release(w.target + "2")
			w.must(w.stage(mountCapability("ext4")))
		})
	}
}
