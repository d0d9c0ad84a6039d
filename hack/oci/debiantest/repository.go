// Package debiantest makes a small repository of Debian packages for tests.
package debiantest

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"underlay/hack/oci"
	"underlay/internal/testing/skip"
)

// Sources returns an apt sources.list for a repository with the packages of the driver's image, for this machine's
// architecture. Their programs are empty scripts. It skips the test on a machine without apt.
func Sources(t testing.TB) string {
	t.Helper()
	skip.Lacking(t, "apt", oci.DebianLacks("sources.list")...)
	packages := map[string]map[string][]byte{"base-files": {
		"usr/lib/os-release": []byte("ID=debian\n"), "etc/debian_version": []byte("12.0\n"), "usr/share/common-licenses/GPL-2": []byte("A licence\n"),
	}}
	for program, name := range oci.DriverPrograms {
		if packages[name] == nil {
			packages[name] = map[string][]byte{}
		}
		packages[name]["sbin/"+program] = []byte("#!/bin/sh\n# Stands in for " + program + ".\n")
	}
	dir := t.TempDir()
	var list strings.Builder
	for name, files := range packages {
		tree := filepath.Join(dir, name)
		files["usr/share/doc/"+name+"/copyright"] = []byte("Copyright of " + name + "\n")
		for path, content := range files {
			write(t, filepath.Join(tree, path), content, 0o755)
		}
		control := fmt.Sprintf("Package: %s\nVersion: 1\nArchitecture: %s\nMaintainer: nobody <nobody@example.org>\nDescription: for a test\n", name, runtime.GOARCH)
		write(t, filepath.Join(tree, "DEBIAN/control"), []byte(control), 0o644)
		if out, err := exec.CommandContext(t.Context(), "dpkg-deb", "-Znone", "--build", tree, dir).CombinedOutput(); err != nil {
			t.Fatalf("build the package %s: %v: %s", name, err, out)
		}
		file := name + "_1_" + runtime.GOARCH + ".deb"
		content, err := os.ReadFile(filepath.Join(dir, file))
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(&list, "%sFilename: ./%s\nSize: %d\nSHA256: %x\n\n", control, file, len(content), sha256.Sum256(content))
	}
	write(t, filepath.Join(dir, "Packages"), []byte(list.String()), 0o644)
	sources := filepath.Join(t.TempDir(), "sources.list")
	write(t, sources, []byte("deb [trusted=yes] copy:"+dir+" ./\n"), 0o644)
	return sources
}

func write(t testing.TB, name string, content []byte, mode os.FileMode) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(name, content, mode); err != nil {
		t.Fatal(err)
	}
}
