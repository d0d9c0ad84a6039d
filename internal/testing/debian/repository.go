// Package debian makes small repositories of Debian packages for tests.
package debian

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

// Repository makes one with the packages that are named, for this machine's architecture,
// and returns its line of an apt sources.list. The files of each package are contents by path.
func Repository(t testing.TB, packages map[string]map[string][]byte) string {
	t.Helper()
	dir := t.TempDir()
	var list strings.Builder
	for name, files := range packages {
		tree := filepath.Join(dir, name)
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
	return "deb [trusted=yes] copy:" + dir + " ./\n"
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
