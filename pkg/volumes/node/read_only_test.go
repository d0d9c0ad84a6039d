//go:build linux

package node_test

import (
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"

	"underlay/internal/testing/disk"
	"underlay/pkg/volumes/block"
)

// unchanged fails the test if do changes a byte of the device.
func (v *attachedVolume) unchanged(do func()) {
	v.Helper()
	sum := func() string {
		v.command("blockdev", "--flushbufs", v.disk.Path)
		return v.command("cksum", v.disk.File)
	}
	before := sum()
	do()
	if sum() != before {
		v.Error("the device was written to")
	}
}

// copyFilesystem gives the volume a copy of a filesystem with the file "file". If the copy is dirty, it
// was taken as a snapshot of a volume in use is: the file "recent" is only in the journal, and a deleted
// file is still open.
func (v *attachedVolume) copyFilesystem(kind string, bytes int64, dirty bool) {
	source, at := disk.New(v.T, bytes), v.TempDir()
	v.command("mkfs."+kind, "-q", source.Path)
	v.command("mount", source.Path, at)
	defer release(at)
	v.command("sh", "-c", "cd "+at+" && printf kept > file && printf gone > orphan")
	if dirty {
		orphan, err := os.Open(filepath.Join(at, "orphan"))
		if err != nil {
			v.Fatal(err)
		}
		defer func() { _ = orphan.Close() }()
		v.command("sh", "-c", "cd "+at+" && rm orphan && fsfreeze -f . && fsfreeze -u . && printf new > recent && sync recent .")
	} else {
		release(at)
	}
	v.command("cp", "--sparse=always", source.File, v.disk.File)
	v.disk.Resize(v.T, bytes+32<<20) // a writer would grow the filesystem
	v.disk.Rescan(v.T)
	v.command("blockdev", "--flushbufs", v.disk.Path)
}

func (v *attachedVolume) must(errs ...error) {
	v.Helper()
	for _, err := range errs {
		if err != nil {
			v.Fatal(err)
		}
	}
}

// filesystems are the types that have a journal, with a size for each.
var filesystems = map[string]int64{"ext3": 16 << 20, "ext4": 16 << 20, "xfs": xfsSize, "btrfs": 128 << 20}

func readOnlyMany(kind string) *csi.VolumeCapability {
	return withMode(mountCapability(kind), csi.VolumeCapability_AccessMode_MULTI_NODE_READER_ONLY)
}

// readerCapabilities are the ways to ask for a read-only filesystem.
func readerCapabilities(kind string) []*csi.VolumeCapability {
	return []*csi.VolumeCapability{
		readOnlyMany(kind),
		withMode(mountCapability("", "ro", "rw"), csi.VolumeCapability_AccessMode_SINGLE_NODE_READER_ONLY),
		mountCapability(kind, "noatime,ro"),
	}
}

// attachedAs is the publish context of a volume that other nodes may have too, or not.
func attachedAs(shared bool) map[string]string {
	return map[string]string{block.PublishShared: strconv.FormatBool(shared)}
}

func TestReadOnly_WritesNothing(t *testing.T) {
	for kind, bytes := range filesystems {
		for name, tc := range map[string]struct{ dirty, shared bool }{"clean": {}, "clean and shared": {shared: true}, "dirty and shared": {true, true}} {
			t.Run(kind+" "+name, func(t *testing.T) {
				w := attachVolume(t, bytes)
				w.publishContext = attachedAs(tc.shared)
				w.copyFilesystem(kind, bytes, tc.dirty)
				w.unchanged(func() {
					for _, c := range readerCapabilities(kind) {
						if tc.dirty {
							want(t, "stage", w.stage(c), codes.FailedPrecondition, "while another node may have it attached")
							continue
						}
						w.twice("stage", func() error { return w.stage(c) })
						w.twice("publish", func() error { return w.publish(c, w.target, false) })
						if got := w.read(); got != "kept" {
							t.Errorf("got %q", got)
						}
						_, err := w.expand(w.target, bytes+32<<20, c)
						want(t, "expand", err, codes.FailedPrecondition, "read-only")
						w.must(w.unpublish(w.target), w.unstage())
					}
				})
				if got := w.command("blockdev", "--getro", w.disk.Path); got != "0" {
					t.Error("the device is still read-only")
				}
				// The journal is intact, and the next writer replays it.
				w.must(w.stage(mountCapability(kind)))
				if _, err := os.Stat(filepath.Join(w.staging, "recent")); tc.dirty && err != nil {
					t.Error(err)
				}
			})
		}
	}
}

func TestReadOnly_SeesSyncedFiles(t *testing.T) {
	for kind, bytes := range filesystems {
		for _, c := range readerCapabilities(kind) {
			t.Run(kind+" "+c.GetAccessMode().GetMode().String(), func(t *testing.T) {
				w := attachVolume(t, bytes)
				w.publishContext = attachedAs(false)
				w.copyFilesystem(kind, bytes, true)
				read := func() {
					w.twice("stage", func() error { return w.stage(c) })
					w.must(w.publish(c, w.target, false))
					if got, err := os.ReadFile(filepath.Join(w.target, "recent")); string(got) != "new" {
						t.Errorf("got %q, %v", got, err)
					}
					if os.WriteFile(filepath.Join(w.target, "file"), nil, 0o600) == nil || w.command("blockdev", "--getro", w.disk.Path) != "1" {
						t.Error("the reader can write")
					}
					w.must(w.unpublish(w.target), w.unstage())
				}
				read()
				w.unchanged(read) // the journal was replayed by the first reader
			})
		}
	}
}

// These publish contexts do not say whether other nodes may have the volume.
func TestReadOnly_AttachedByAnEarlierDriver(t *testing.T) {
	for name, context := range map[string]map[string]string{
		"cinder-csi-plugin":  {block.PublishDevice: "/dev/vdb"},
		"an earlier release": {block.PublishDevice: "/dev/vdb", block.PublishSize: strconv.Itoa(small)},
	} {
		t.Run(name, func(t *testing.T) {
			w := attachVolume(t, small)
			w.publishContext = context
			w.copyFilesystem("ext4", small, true)
			w.unchanged(func() {
				want(t, "for many nodes", w.stage(readOnlyMany("ext4")), codes.FailedPrecondition, "until it is detached")
			})
			w.must(w.stage(mountCapability("ext4", "ro")))
			if _, err := os.Stat(filepath.Join(w.staging, "recent")); err != nil {
				t.Errorf("for one node: %v", err)
			}
		})
	}
}

func TestReadOnly_BlankCopy(t *testing.T) {
	for _, kind := range []string{"ext4", "xfs"} {
		t.Run(kind, func(t *testing.T) {
			w, c := attachVolume(t, filesystems[kind]), readOnlyMany(kind)
			w.unchanged(func() {
				w.publishContext = attachedAs(true)
				want(t, "a shared copy", w.stage(c, block.ContextOrigin, block.OriginSnapshot), codes.FailedPrecondition, "not formatted")
				w.publishContext = attachedAs(false)
				want(t, "no copy", w.stage(c), codes.FailedPrecondition, "populate a ReadWriteOnce PVC")
			})
			w.must(w.stage(c, block.ContextOrigin, block.OriginSnapshot), w.publish(c, w.target, false))
			if os.WriteFile(filepath.Join(w.target, "file"), nil, 0o600) == nil {
				t.Error("the reader can write")
			}
		})
	}
}

// The process was killed after it had protected the device, or somebody unmounted the volume by hand.
func TestReadOnly_WriterAfterLeftProtection(t *testing.T) {
	w := attachVolume(t, small)
	w.command("blockdev", "--setro", w.disk.Path)
	c := mountCapability("ext4")
	w.must(w.stage(c), w.publish(c, w.target, false))
	w.write("kept")
}

// A reader of a volume that is staged writable changes nothing, not even a time of access, and does
// not hinder a writer.
func TestReadOnly_PublishedBesideAWriter(t *testing.T) {
	w := attachVolume(t, small)
	w.copyFilesystem("xfs", xfsSize, true)
	c := mountCapability("xfs", "strictatime")
	w.must(w.stage(c), w.publish(c, w.target, true), w.publish(c, w.target+"2", false))
	accessed := func() string { return w.command("stat", "-c", "%x", filepath.Join(w.target, "file")) }
	before := accessed()
	if got := w.read(); got != "kept" || accessed() != before {
		t.Errorf("got %q, and the time of access went from %s to %s", got, before, accessed())
	}
	if os.WriteFile(filepath.Join(w.target, "recent"), nil, 0o600) == nil {
		t.Error("the reader can write")
	}
	w.must(os.WriteFile(filepath.Join(w.target+"2", "recent"), nil, 0o600))
}

func TestReadOnly_ReaderFormatsNothing(t *testing.T) {
	w := attachVolume(t, small)
	w.command("mkdir", w.staging) // as after a lost mount
	w.unchanged(func() {
		want(t, "publish", w.publish(mountCapability("ext4"), w.target, true), codes.FailedPrecondition, "not formatted")
	})
}

func TestReadOnly_DeviceInUseStaysWritable(t *testing.T) {
	w := attachVolume(t, small)
	w.command("mkfs.ext4", "-q", w.disk.Path)
	w.command("mount", "-o", "X-mount.mkdir", w.disk.Path, w.target)
	want(t, "stage", w.stage(mountCapability("ext4", "ro")), codes.Unavailable, "is in use")
	if got := w.command("blockdev", "--getro", w.disk.Path); got != "0" {
		t.Error("the device became read-only under its writer")
	}
}

// The process was killed between the two calls of a read-only bind mount.
func TestReadOnly_RawPublishResumes(t *testing.T) {
	w := attachVolume(t, small)
	w.command("install", "-D", "/dev/null", w.target)
	w.command("mount", "--bind", w.disk.Path, w.target)
	w.must(w.publish(blockCapability(), w.target, true))
	if got := w.command("blockdev", "--getro", w.target); got != "1" {
		t.Error("the reader can write")
	}
}

func TestReadOnly_ProtectedWhileMountedElsewhere(t *testing.T) {
	w, c := attachVolume(t, small), readOnlyMany("ext4")
	w.command("mkfs.ext4", "-q", w.disk.Path)
	w.must(w.stage(c), w.publish(c, w.target, false), w.unstage())
	if got := w.command("blockdev", "--getro", w.disk.Path); got != "1" {
		t.Error("the device became writable under a reader's mount")
	}
}

// A failed mkfs has left its marker, and another driver has used the volume since. Looking for files would replay the journal.
func TestReadOnly_FilesystemWithMarker(t *testing.T) {
	const bytes, markerAt = 48 << 20, 45 << 20
	w := attachVolume(t, bytes)
	want(t, "mkfs", w.stage(mountCapability("ext4"), block.ContextMkfs, "-O unknown"), codes.Unavailable, "run mkfs")
	content, err := os.ReadFile(w.disk.File)
	w.must(err)
	if content[markerAt] == 0 {
		t.Fatal("the device has no marker")
	}
	w.copyFilesystem("ext4", bytes-32<<20, true)
	w.disk.Write(t, markerAt, content[markerAt:markerAt+4096])
	w.publishContext = attachedAs(true)
	w.unchanged(func() {
		c := readOnlyMany("ext4")
		want(t, "stage", w.stage(c), codes.FailedPrecondition, "files would be missing")
		c.GetMount().MountFlags = []string{"noload"}
		w.must(w.stage(c), w.publish(c, w.target, false))
		if got := w.read(); got != "kept" {
			t.Errorf("got %q", got)
		}
	})
}

func TestReadOnly_RawVolume(t *testing.T) {
	w := attachVolume(t, small)
	writable := func(path string) bool {
		f, err := os.OpenFile(path, os.O_WRONLY|os.O_SYNC, 0)
		if err == nil {
			_, err = f.WriteString("mine")
			_ = f.Close()
		}
		return err == nil
	}
	c, reader, writer := blockCapability(), w.target, w.target+"2"
	many := withMode(blockCapability(), csi.VolumeCapability_AccessMode_MULTI_NODE_READER_ONLY)
	w.unchanged(func() {
		w.must(w.stage(many))
		w.twice("publish for readers", func() error { return w.publish(many, reader, false) })
		if writable(reader) {
			t.Error("written in a read-only access mode")
		}
		w.must(w.unpublish(reader), w.unstage(), w.stage(c), w.publish(c, reader, true))
		// The kubelet binds the device once more, without "ro".
		mapped := filepath.Join(t.TempDir(), "volumeDevices", "pvc-1", "dev", "pod-1")
		w.command("install", "-D", "/dev/null", mapped)
		w.command("mount", "--bind", w.disk.Path, mapped)
		defer release(mapped)
		w.must(w.publish(c, reader, true))
		if writable(reader) {
			t.Error("written in spite of the readonly flag")
		}
	})
	want(t, "writable at the same path", w.publish(c, reader, false), codes.AlreadyExists, "read-only true")
	w.must(w.publish(c, writer, false), w.publish(c, reader, true))
	if !writable(writer) {
		t.Error("a reader hinders a writer")
	}
	w.must(w.unpublish(writer))
	if writable(reader) {
		t.Error("written after the writer has left")
	}
	w.must(w.unpublish(reader))
	if !writable(w.disk.Path) {
		t.Error("the device is still read-only")
	}
}
