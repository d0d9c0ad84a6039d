//go:build linux

package device_test

import (
	"encoding/hex"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"underlay/internal/testing/disk"
	"underlay/pkg/volumes/device"
)

// successorID has taken the LUN of volumeID. It is the serial of a staleSCSIDisk after a rescan.
var successorID = "1" + volumeID[1:]

// answerInquiry makes SCSI disks answer with pages of vital product data, and with an error for other commands.
func answerInquiry(t *testing.T, otherwise error, pages ...string) {
	device.AnswerSCSI(t, func(_ string, command []byte, length uint32) ([]byte, error) {
		for _, page := range pages {
			if strings.HasPrefix(string(command), "\x12\x01"+page[1:2]) {
				answer := make([]byte, length)
				copy(answer, page)
				return answer, nil
			}
		}
		return nil, otherwise
	})
}

// page83 is a page of vital product data with a volume's ID as its NAA designator.
func page83(id string) string {
	name, _ := hex.DecodeString(strings.ReplaceAll(id, "-", ""))
	return "\x00\x83\x00\x14\x01\x03\x00\x10" + string(name)
}

func TestConfirm_InquiryBeforeSysfs(t *testing.T) {
	for name, test := range map[string]struct {
		inSysfs       string
		pages         []string
		failure, want error
	}{
		"both agree":             {inSysfs: volumeID, pages: []string{page80(volumeID)}},
		"20 characters":          {inSysfs: volumeID, pages: []string{page80(volumeID[:20])}},
		"replaced by another":    {inSysfs: volumeID, pages: []string{page80(successorID)}, want: device.ErrConflict},
		"has replaced another":   {inSysfs: "other", pages: []string{page80(volumeID)}},
		"the volume's WWN":       {inSysfs: "array", pages: []string{page80("array"), page83(volumeID)}},
		"another WWN":            {inSysfs: volumeID, pages: []string{page80("array"), page83(successorID)}, want: device.ErrConflict},
		"replaced by a nameless": {inSysfs: volumeID, want: device.ErrSerialLost},
		"gone":                   {inSysfs: volumeID, failure: unix.EIO, want: device.ErrSerialLost},
	} {
		t.Run(name, func(t *testing.T) {
			h := device.Host{Sys: t.TempDir(), Dev: t.TempDir()}
			files(t, h.Sys, map[string]string{"block/sdb/device/vpd_pg80": page80(test.inSysfs)})
			answerInquiry(t, test.failure, test.pages...)
			if err := h.Confirm(device.Disk{Name: "sdb"}, volumeID); !errors.Is(err, test.want) {
				t.Errorf("got %v, want %v", err, test.want)
			}
			checkNoRescan(t, h)
		})
	}
}

func checkNoRescan(t *testing.T, h device.Host) {
	t.Helper()
	if _, err := os.Stat(filepath.Join(h.Sys, "block/sdb/device/rescan")); !os.IsNotExist(err) {
		t.Errorf("the disk was rescanned: %v", err)
	}
}

func checkStillInUse(t *testing.T, err error) {
	t.Helper()
	if !errors.Is(err, device.ErrConflict) || !strings.Contains(err.Error(), "still in use") {
		t.Errorf("got %v, want a conflict with the disk that is still in use", err)
	}
}

// The bind mount of a raw volume does not claim its device.
func TestRefresh_PredecessorPublished(t *testing.T) {
	root := t.TempDir()
	h := device.Host{Sys: root, Dev: root, Kubelet: root, Mounts: filepath.Join(root, "mountinfo")}
	files(t, root, map[string]string{
		"block/sdb/device/vpd_pg80": page80(volumeID),
		"mountinfo":                 "90 25 0:5 /sdb /var/lib/kubelet/plugins/kubernetes.io/csi/volumeDevices/publish/pv/pod rw - devtmpfs udev rw\n",
	})
	checkStillInUse(t, device.Refresh(h, device.Disk{Name: "sdb", Path: filepath.Join(root, "sdb")}, successorID))
	checkNoRescan(t, h)
}

// LVM, or a mount in another namespace, claims a device of which the kubelet has no mount.
func TestFind_PredecessorClaimed(t *testing.T) {
	disk.Need(t)
	h := device.Host{Sys: t.TempDir(), Dev: "/dev", Links: t.TempDir()}
	d := staleSCSIDisk(t, h, volumeID)
	d.Link(t, h.Links, volumeID)
	answerInquiry(t, nil, page80(successorID))
	if got, err := h.Find(volumeID); err == nil {
		t.Errorf("got %+v for the volume that has left", got)
	}

	claim, err := os.OpenFile(d.Path, os.O_RDONLY|os.O_EXCL, 0)
	if err != nil {
		t.Fatal(err)
	}
	_, err = h.Find(successorID)
	claim.Close()
	checkStillInUse(t, err)

	if got, err := h.Find(successorID); err != nil || got.Path != d.Path {
		t.Errorf("without the claim: got %+v and %v, want %s", got, err, d.Path)
	}
}
