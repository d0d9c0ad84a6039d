//go:build linux

package node_test

import (
	"os"
	"path/filepath"
	"testing"

	"google.golang.org/grpc/codes"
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
