//go:build linux

package node_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"underlay/pkg/volumes/block"
)

// fail has the kernel find an error in the mounted ext4.
func (v *attachedVolume) fail() {
	v.Helper()
	if err := os.WriteFile(filepath.Join("/sys/fs/ext4", v.disk.Name(), "trigger_fs_error"), []byte("1"), 0); err != nil {
		v.Fatal(err)
	}
}

// TestStage_FailedFilesystemRemounted: the kernel stopped writing to it after an error. The next
// Pod gets it checked and writable, whether the kubelet stages the volume again or not, but not while
// another Pod has it.
func TestStage_FailedFilesystemRemounted(t *testing.T) {
	for name, tc := range map[string]struct {
		kind  string
		bytes int64
		flags []string
		fail  func(w *attachedVolume)
	}{
		"ext4, by an error": {"ext4", small, []string{"errors=remount-ro"}, (*attachedVolume).fail},
		"ext4, shown as read-only by old kernels": {"ext4", small, nil, func(w *attachedVolume) {
			w.command("mount", "-o", "remount,ro", w.staging)
			w.command("mount", "-o", "remount,bind,rw", w.staging)
		}},
		"xfs, shut down": {"xfs", xfsSize, nil, func(w *attachedVolume) { w.command("xfs_io", "-x", "-c", "shutdown", w.staging) }},
	} {
		t.Run(name, func(t *testing.T) {
			w := attachVolume(t, tc.bytes)
			c := mountCapability(tc.kind, tc.flags...)
			w.twice("stage", func() error { return w.stage(c) })
			w.twice("publish", func() error { return w.publish(c, w.target, false) })
			w.write("kept")
			w.command("sync", "-f", w.target)
			tc.fail(w)
			want(t, "for a second Pod", w.publish(c, w.target+"2", false), codes.FailedPrecondition, "still mounted at "+w.target)
			if err := w.unpublish(w.target); err != nil {
				t.Fatal(err)
			}
			w.twice("publish for the next Pod", func() error { return w.publish(c, w.target, false) })
			if got := w.read(); got != "kept" {
				t.Errorf("got %q", got)
			}
			w.write("by the next Pod")
			if err := w.unpublish(w.target); err != nil {
				t.Fatal(err)
			}
			tc.fail(w)
			w.twice("stage", func() error { return w.stage(c) })
			w.twice("publish", func() error { return w.publish(c, w.target, false) })
			w.write("after staging")
		})
	}
}

// TestStage_Unmounted by hand, or by systemd while the device was away, is staged again.
func TestStage_Unmounted(t *testing.T) {
	w := attachVolume(t, small)
	c := mountCapability("ext4")
	w.twice("stage", func() error { return w.stage(c) })
	w.command("umount", w.staging)
	w.twice("publish", func() error { return w.publish(c, w.target, false) })
	w.write("kept")
}

// TestStage_GrowFails: the kernel grows no ext4 that it knows to be faulty. The kubelet starts
// the Pod with the old size after FailedPrecondition alone; a copy is staged anyway.
func TestStage_GrowFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := attachVolume(t, small)
		c := mountCapability("ext4", "errors=continue")
		if err := w.stage(c); err != nil {
			t.Fatal(err)
		}
		w.fail()
		w.disk.Resize(t, 2*small)
		w.disk.Rescan(t)
		until := func(what string, call func() error, code codes.Code) {
			t.Helper()
			err := call()
			want(t, what, err, codes.Unavailable, "grow the filesystem")
			for range 10 {
				time.Sleep(time.Minute)
				if err = call(); status.Code(err) == code {
					return
				}
			}
			t.Errorf("%s after ten minutes: %v", what, err)
		}
		until("expand", func() error {
			if err := w.publish(c, w.target, false); err != nil {
				t.Fatal(err)
			}
			_, err := w.expand(w.target, 2*small, c)
			return err
		}, codes.FailedPrecondition)
		if err := w.unpublish(w.target); err != nil {
			t.Fatal(err)
		}
		w.restart()
		until("stage a copy", func() error { return w.stage(c, block.ContextOrigin, block.OriginVolume) }, codes.OK)
	})
}

// TestStage_BusyDiskHolderNamed: multipathd took the disk of the volume.
func TestStage_BusyDiskHolderNamed(t *testing.T) {
	w := attachVolume(t, small)
	// sysfs as the kernel shows it, but for a device mapper that holds the disk.
	sys := t.TempDir()
	for path, target := range map[string]string{"dev": "/sys/dev", "block/" + w.disk.Name() + "/dev": "/sys/block/" + w.disk.Name() + "/dev"} {
		link(t, target, filepath.Join(sys, path))
	}
	for path, text := range map[string]string{"block/" + w.disk.Name() + "/holders/dm-3": "", "block/dm-3/dm/name": "mpatha\n"} {
		w.command("mkdir", "-p", filepath.Dir(filepath.Join(sys, path)))
		if err := os.WriteFile(filepath.Join(sys, path), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	w.host.Sys = sys
	w.restart()
	held := func(what string, code codes.Code) {
		f, err := os.OpenFile(w.disk.Path, os.O_RDWR|os.O_EXCL, 0) // as the device mapper opens it
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = f.Close() }()
		want(t, what, w.stage(mountCapability("ext4")), code, "is held by dm-3 mpatha")
	}
	held("an empty volume", codes.FailedPrecondition)
	w.command("mkfs.ext4", "-q", w.disk.Path)
	held("a volume with a filesystem", codes.Unavailable)
}

func link(t *testing.T, target, path string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(target, path); err != nil {
		t.Fatal(err)
	}
}

// TestMountOptionsInOneItem are read one by one, and a comma in quotes is a part of its option.
func TestMountOptionsInOneItem(t *testing.T) {
	w := attachVolume(t, small)
	c := mountCapability("ext4", "noatime, nodiratime,commit=30", "nosuid")
	w.twice("stage", func() error { return w.stage(c) })
	w.twice("publish", func() error { return w.publish(c, w.target, false) })
	got := w.command("findmnt", "-n", "-o", "OPTIONS", w.target)
	for _, option := range []string{"noatime", "nodiratime", "commit=30", "nosuid"} {
		if !strings.Contains(got, option) {
			t.Errorf("mounted with %s, without %s", got, option)
		}
	}
	readOnly := mountCapability("ext4", "noatime,ro")
	if err := w.unpublish(w.target); err != nil {
		t.Fatal(err)
	}
	if err := w.unstage(); err != nil {
		t.Fatal(err)
	}
	w.twice("stage read-only", func() error { return w.stage(readOnly) })
	if got := w.command("findmnt", "-n", "-o", "OPTIONS", w.staging); !strings.HasPrefix(got, "ro") {
		t.Errorf("staged with %s", got)
	}
}
