package ociarchive

import (
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"underlay/internal/testing/debian"
	"underlay/internal/testing/disk"
)

// TestTheDriversImageOfPackagesRuns: a repository of packages, with what this machine
// has, makes an image whose programs run with nothing else around them.
func TestTheDriversImageOfPackagesRuns(t *testing.T) {
	if !disk.Able(t) {
		return
	}
	binary := image(t).Files[0].Source
	sources := repository(t)
	packages, err := FetchDebian(t.Context(), t.TempDir(), sources, runtime.GOARCH)
	if err != nil {
		t.Fatal(err)
	}
	i, err := packages.Driver(driverRef, binary)
	if err != nil {
		t.Fatal(err)
	}
	runPrograms(t, i)
	for _, want := range []string{"/var/lib/dpkg/status.d/e2fsprogs", "/etc/os-release", authoritiesPath} {
		if !slices.ContainsFunc(i.Files, func(f File) bool { return f.Path == want }) {
			t.Errorf("the image has no %s", want)
		}
	}
	authorities := packages.Controller(ControllerRef, binary).Files[1]
	if got, err := os.ReadFile(authorities.Source); err != nil || string(got) != "first\nsecond\n" {
		t.Errorf("certificate authorities: got %q, %v, want those of the package", got, err)
	}
}

// repository has the packages that the images need, with this machine's programs.
func repository(t *testing.T) string {
	t.Helper()
	machine, err := Driver(driverRef, image(t).Files[0].Source)
	if err != nil {
		t.Fatal(err)
	}
	files := map[string][]byte{}
	for _, file := range machine.Files {
		if files[file.Path], err = os.ReadFile(file.Source); err != nil {
			t.Fatal(err)
		}
	}
	return debian.Repository(t, map[string]map[string][]byte{
		"base-files": {osRelease: []byte("ID=debian\n")},
		"ca-certificates": {
			"usr/share/ca-certificates/mozilla/1.crt": []byte("first"),
			"usr/share/ca-certificates/mozilla/2.crt": []byte("second\n"),
		},
		"e2fsprogs": files, "btrfs-progs": nil, "mount": nil, "util-linux": nil, "xfsprogs": nil,
	})
}

// TestLinksOfPackagesStayInTheirTree: an absolute one means the image's, and not this machine's.
func TestLinksOfPackagesStayInTheirTree(t *testing.T) {
	tree := t.TempDir()
	if err := os.WriteFile(filepath.Join(tree, "mke2fs"), nil, 0o755); err != nil {
		t.Fatal(err)
	}
	for link, target := range map[string]string{"absolute": "/mke2fs", "relative": "../../absolute", "circle": "circle"} {
		if err := os.Symlink(target, filepath.Join(tree, link)); err != nil {
			t.Fatal(err)
		}
	}
	packages := system{trees: []string{tree}}
	for _, link := range []string{"/absolute", "/relative"} {
		if source, found := packages.find(link); !found || source != filepath.Join(tree, "mke2fs") {
			t.Errorf("%s: got %q, %t", link, source, found)
		}
	}
	if source, found := packages.find("/circle"); found {
		t.Errorf("a link to itself: got %q", source)
	}
}

// TestThePackagesAreThoseOfTheContainerfile: of one release of Debian.
func TestThePackagesAreThoseOfTheContainerfile(t *testing.T) {
	text, err := os.ReadFile("../../manifests/image/Containerfile.csi")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(DebianSources) {
		release, _, _ := strings.Cut(strings.Fields(line)[3], "-")
		if !strings.Contains(string(text), "debian:"+release+"-slim\n") {
			t.Errorf("the Containerfile builds on another release than %s", release)
		}
	}
}

// TestWithoutDebiansToolsItSaysWhatIsMissing: as on macOS or Fedora.
func TestWithoutDebiansToolsItSaysWhatIsMissing(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	if _, err := FetchDebian(t.Context(), t.TempDir(), DebianSources, "arm64"); err == nil || !strings.Contains(err.Error(), "apt-get not found") {
		t.Errorf("got %v", err)
	}
}
