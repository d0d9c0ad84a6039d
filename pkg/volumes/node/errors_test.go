//go:build linux

package node_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/grpc/status"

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

// A filesystem has lost its first block. The command in the message brings its files back.
func TestErrors_RepairBeforeErasure(t *testing.T) {
	for kind, tc := range map[string]struct {
		superblock     int64
		repair, option string
	}{
		"ext4":  {0, "e2fsck", "-y"},
		"xfs":   {0, "xfs_repair", ""},
		"btrfs": {64 << 10, "btrfs rescue super-recover", "-y"},
	} {
		t.Run(kind, func(t *testing.T) {
			w := attachVolume(t, xfsSize)
			c := mountCapability(kind)
			w.must(w.stage(c), w.publish(c, w.target, false))
			w.write("kept")
			w.must(w.unpublish(w.target), w.unstage())
			w.disk.Write(t, tc.superblock, make([]byte, 4096))
			message := status.Convert(w.stage(c)).Message()
			if first, _, _ := strings.Cut(message, "blkdiscard"); !strings.Contains(first, tc.repair+" "+w.disk.Path) {
				t.Fatalf("got %q, want %s before blkdiscard", message, tc.repair)
			}
			// The exit status of a repair that has changed something is not 0.
			t.Log(w.command("sh", "-c", tc.repair+" "+tc.option+" "+w.disk.Path+" 2>&1 | tail -n 3"))
			w.must(w.stage(c), w.publish(c, w.target, false))
			if got := w.read(); got != "kept" {
				t.Errorf("got %q", got)
			}
		})
	}
}
