package node_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"underlay/internal/testing/disk"
	"underlay/pkg/volumes/block"
)

// The kubelet repeats these calls forever, and shows their errors as events of the Pod.
func TestErrors_NameTheWayOut(t *testing.T) {
	ext4 := mountCapability("ext4")
	for advice, call := range map[string]func(w *attachedVolume) error{
		"openstack server volume list": func(w *attachedVolume) error {
			w.must(os.Remove(filepath.Join(w.host.Links, "virtio-"+volumeID[:20])))
			return w.stage(ext4)
		},
		"udevadm trigger": func(w *attachedVolume) error {
			link(w.T, disk.New(w.T, small).Path, filepath.Join(w.host.Links, "virtio-"+volumeID))
			return w.stage(ext4)
		},
		"blkdiscard --zeroout /dev/loop": func(w *attachedVolume) error {
			w.disk.Write(w.T, 0, []byte("mine"))
			return w.stage(ext4)
		},
		"wipefs /dev/loop": func(w *attachedVolume) error {
			w.command("mkfs.ext4", "-q", w.disk.Path)
			w.disk.Write(w.T, 0, []byte("\xce\xfa\xad\x1b")) // bfs
			return w.stage(ext4)
		},
		"with fsType ext4": func(w *attachedVolume) error {
			w.command("mkfs.ext4", "-q", w.disk.Path)
			return w.stage(mountCapability("xfs"))
		},
		"fsck /dev/loop": func(w *attachedVolume) error {
			w.command("mkfs.ext4", "-q", w.disk.Path)
			w.command("debugfs", "-w", "-R", "clri <2>", w.disk.Path)
			w.command("debugfs", "-w", "-R", "set_super_value state 2", w.disk.Path)
			return w.stage(ext4)
		},
		"a claim without that source":      func(w *attachedVolume) error { return w.stage(ext4, block.ContextOrigin, block.OriginSnapshot) },
		"mount it writable once":           func(w *attachedVolume) error { return w.stage(mountCapability("ext4", "ro")) },
		"mkfs-options of the StorageClass": func(w *attachedVolume) error { return w.stage(ext4, block.ContextMkfs, "-b 3") },
		"a wrong mount option":             func(w *attachedVolume) error { return w.stage(mountCapability("ext4", "noatiem")) },
		"until it is detached": func(w *attachedVolume) error {
			w.must(w.stage(blockCapability()), w.publish(blockCapability(), w.target, false))
			_, err := w.expand(w.target, 2*small, nil)
			return err
		},
	} {
		t.Run(advice, func(t *testing.T) {
			w := attachVolume(t, small)
			if err := call(w); err == nil || !strings.Contains(err.Error(), advice) {
				t.Errorf("got %v", err)
			}
		})
	}
}
