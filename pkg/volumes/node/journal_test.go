//go:build linux

package node_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
)

// skipJournal has the mount options that the manual gives for each filesystem.
var skipJournal = map[string]string{"ext3": "noload", "ext4": "noload", "xfs": "norecovery", "btrfs": "rescue=nologreplay"}

// withSharedCopy runs a test for each filesystem, on a copy that other nodes may have attached.
func withSharedCopy(t *testing.T, dirty bool, test func(w *attachedVolume, kind string)) {
	t.Helper()
	for kind, bytes := range filesystems {
		t.Run(kind, func(t *testing.T) {
			w := attachVolume(t, bytes)
			w.publishContext = attachedAs(true)
			w.copyFilesystem(kind, bytes, dirty)
			test(w, kind)
		})
	}
}

// clone returns a copy of the volume.
func (v *attachedVolume) clone(shared bool) *attachedVolume {
	info, err := os.Stat(v.disk.File)
	v.must(err)
	clone := attachVolume(v.T, info.Size())
	clone.publishContext = attachedAs(shared)
	v.command("cp", "--sparse=always", v.disk.File, clone.disk.File)
	v.command("blockdev", "--flushbufs", clone.disk.Path)
	return clone
}

func readOnlyManyWith(kind string, flags ...string) *csi.VolumeCapability {
	c := readOnlyMany(kind)
	c.GetMount().MountFlags = flags
	return c
}

// The kubelet repeats failed calls, and a publication stages a volume that is not mounted.
func TestJournal_NoPodWithoutSyncedFiles(t *testing.T) {
	withSharedCopy(t, true, func(w *attachedVolume, kind string) {
		c := readOnlyMany(kind)
		for range 2 {
			want(w.T, "stage", w.stage(c), codes.FailedPrecondition, "add "+skipJournal[kind]+" to mountOptions")
			want(w.T, "publish", w.publish(c, w.target, false), codes.FailedPrecondition, "Clone the PVC as ReadWriteOnce")
			w.restart()
		}
	})
}

func TestJournal_CloneHasSyncedFiles(t *testing.T) {
	withSharedCopy(t, true, func(w *attachedVolume, kind string) {
		read := func(v *attachedVolume, c *csi.VolumeCapability) {
			v.must(v.stage(c), v.publish(c, v.target, true))
			if got, err := os.ReadFile(filepath.Join(v.target, "recent")); string(got) != "new" {
				v.Errorf("%s: got %q, %v", c.GetAccessMode().GetMode(), got, err)
			}
			v.must(v.unpublish(v.target), v.unstage())
		}
		want(w.T, "stage", w.stage(readOnlyMany(kind)), codes.FailedPrecondition, "Clone the PVC as ReadWriteOnce")
		single := w.clone(false)
		read(single, mountCapability(kind))
		read(single.clone(true), readOnlyMany(kind))
	})
}

func TestJournal_MountOptionSkipsIt(t *testing.T) {
	for name, dirty := range map[string]bool{"clean": false, "dirty": true} {
		t.Run(name, func(t *testing.T) {
			withSharedCopy(t, dirty, func(w *attachedVolume, kind string) {
				c := readOnlyManyWith(kind, skipJournal[kind])
				w.unchanged(func() {
					w.must(w.stage(c), w.publish(c, w.target, false))
					if got := w.read(); got != "kept" {
						w.Errorf("got %q", got)
					}
					w.must(w.unpublish(w.target), w.unstage())
				})
			})
		})
	}
}

// Up to 0.8.0, the driver skipped the journal by itself.
func TestJournal_MountedVolumeStays(t *testing.T) {
	withSharedCopy(t, true, func(w *attachedVolume, kind string) {
		w.must(w.stage(readOnlyManyWith(kind, skipJournal[kind])))
		w.restart()
		c := readOnlyMany(kind)
		w.must(w.stage(c), w.publish(c, w.target, false), w.publish(c, w.target+"2", false))
		if got := w.read(); got != "kept" {
			w.Errorf("got %q", got)
		}
	})
}

func TestJournal_NotBlamedForWrongOption(t *testing.T) {
	for name, dirty := range map[string]bool{"clean": false, "skipped": true} {
		t.Run(name, func(t *testing.T) {
			withSharedCopy(t, dirty, func(w *attachedVolume, kind string) {
				flags := []string{"unknown"}
				if dirty {
					flags = append(flags, skipJournal[kind])
				}
				want(w.T, "stage", w.stage(readOnlyManyWith(kind, flags...)), codes.Unavailable, "a wrong mount option")
			})
		})
	}
}

func TestJournal_NotBlamedForWriter(t *testing.T) {
	withSharedCopy(t, true, func(w *attachedVolume, kind string) {
		want(w.T, "stage", w.stage(mountCapability(kind, "unknown")), codes.Unavailable, "a wrong mount option")
	})
}

// The hypervisor protects the disk of a volume with Cinder's readonly flag.
func TestJournal_ReplayFails(t *testing.T) {
	w := attachVolume(t, small)
	w.publishContext = attachedAs(false)
	w.copyFilesystem("ext4", small, true)
	protected := *w.disk
	protected.Path = w.command("losetup", "--find", "--show", "--read-only", w.disk.File)
	defer func() {
		release(w.staging)
		protected.Detach(t)
	}()
	w.host.Links = t.TempDir()
	protected.Link(t, w.host.Links, volumeID)
	w.restart()
	want(t, "stage", w.stage(readOnlyMany("ext4")), codes.FailedPrecondition, "could not be replayed")
}
