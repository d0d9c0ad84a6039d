package oci_test

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"underlay/hack/oci"
	"underlay/hack/oci/debiantest"
	"underlay/internal/testing/skip"
)

func TestDriver_Files(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	debian, err := oci.FetchDebian(t.Context(), debiantest.Sources(t), runtime.GOARCH)
	check(t, err)
	image, err := debian.Driver(ref, binary(t))
	check(t, err)
	files, listing := contents(t, loaded(t, archive(t, image)))
	if !slices.Contains(listing, "dtrwxrwxrwx tmp") {
		t.Errorf("there is no /tmp to mount a config drive in: %q", listing)
	}
	for name, want := range map[string]string{
		"bin/cinder-csi-plugin": "program", "usr/sbin/mkfs.xfs": "mkfs.xfs", "etc/os-release": "ID=debian",
		"var/lib/dpkg/status.d/e2fsprogs": "Package: e2fsprogs", "etc/ssl/certs/ca-certificates.crt": "BEGIN CERTIFICATE",
		"etc/debian_version": "12.", "usr/share/doc/e2fsprogs/copyright": "of e2fsprogs", "usr/share/common-licenses/GPL-2": "licence",
	} {
		if !strings.Contains(string(files[name]), want) {
			t.Errorf("%s lacks %q", name, want)
		}
	}
}

// TestFetchDebian_Cache: it has whole downloads of the same sources, and none of earlier days.
func TestFetchDebian_Cache(t *testing.T) {
	cache, sources := t.TempDir(), debiantest.Sources(t)
	t.Setenv("XDG_CACHE_HOME", cache)
	old := filepath.Join(cache, "underlay", "debian", "old")
	check(t, os.MkdirAll(old, 0o755))
	check(t, os.Chtimes(old, time.Time{}, time.Unix(1, 0)))
	_, err := oci.FetchDebian(t.Context(), sources, runtime.GOARCH)
	check(t, err)
	if left, _ := filepath.Glob(filepath.Join(cache, "underlay", "debian", "*")); len(left) != 1 || left[0] == old {
		t.Errorf("got %q, want only today's packages", left)
	}
	check(t, os.WriteFile(sources, []byte("deb [trusted=yes] copy:"+t.TempDir()+" ./\n"), 0o600))
	if _, err := oci.FetchDebian(t.Context(), sources, runtime.GOARCH); err == nil {
		t.Error("other sources, which have no packages, got those of the cache")
	}
	if left, _ := filepath.Glob(filepath.Join(cache, "underlay", "debian", "*")); len(left) != 1 {
		t.Errorf("got %q after a failure", left)
	}
}

func TestFetchDebian_WithoutApt(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	if _, err := oci.FetchDebian(t.Context(), "", "arm64"); !errors.Is(err, oci.ErrUnavailable) || !strings.Contains(err.Error(), "needs the program apt-get") {
		t.Errorf("got %v", err)
	}
}

// TestFetchDriverPackages_Failures: these are errors, and not packages that this machine cannot get.
func TestFetchDriverPackages_Failures(t *testing.T) {
	sources, empty := debiantest.Sources(t), filepath.Join(t.TempDir(), "sources.list")
	check(t, os.WriteFile(empty, []byte("deb [trusted=yes] copy:"+t.TempDir()+" ./\n"), 0o600))
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	interrupted, interrupt := context.WithCancel(t.Context())
	interrupt()
	architectures := []string{runtime.GOARCH}
	if _, err := oci.FetchDriverPackages(interrupted, sources, architectures); !errors.Is(err, context.Canceled) {
		t.Errorf("interrupted: got %v", err)
	}
	if _, err := oci.FetchDriverPackages(t.Context(), sources+".misspelt", architectures); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("without the file: got %v", err)
	}
	if _, err := oci.FetchDriverPackages(t.Context(), empty, architectures); err == nil || !strings.Contains(err.Error(), "provide no packages") {
		t.Errorf("with an empty mirror: got %v", err)
	}
	t.Setenv("PATH", t.TempDir())
	if packages, err := oci.FetchDriverPackages(t.Context(), sources, architectures); err != nil || packages.Complete() {
		t.Errorf("with a mirror but without apt-get: got %v, %v", packages, err)
	}
}

// TestDriver_ProgramsRun unpacks the image with Debian's real packages, and runs its programs with nothing around them.
func TestDriver_ProgramsRun(t *testing.T) {
	lacks := oci.DebianLacks("")
	if os.Geteuid() != 0 {
		lacks = append(lacks, "root")
	}
	skip.Lacking(t, "disks", lacks...)
	debian, err := oci.FetchDebian(t.Context(), "", runtime.GOARCH)
	check(t, err)
	image, err := debian.Driver(ref, binary(t))
	check(t, err)
	root := t.TempDir()
	// resize2fs looks into the table of mounts, which every container has.
	image.Files = append(image.Files, oci.File{Path: "proc/mounts", Content: []byte("none / tmpfs rw 0 0\n"), Mode: 0o444})
	check(t, image.Unpack(root))
	check(t, os.WriteFile(filepath.Join(root, "disk"), make([]byte, 8<<20), 0o600))
	for _, command := range []string{
		"mkfs.ext4 -q -F -m0 -E nodiscard /disk", "blkid -p -s TYPE -o value /disk", "fsck.ext4 -a /disk", "resize2fs /disk",
		"mkfs.xfs -V", "xfs_growfs -V", "mkfs.btrfs --version", "btrfs --version", "mount --version", "umount --version", "fsck --version", "blockdev --version",
	} {
		cmd := exec.CommandContext(t.Context(), "chroot", append([]string{root}, strings.Fields(command)...)...)
		cmd.Env = []string{oci.SearchPath} // as the driver calls them
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%s: %v: %s", command, err, out)
		}
	}
}
