//go:build linux

package lab

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestEnclose_NoProxy(t *testing.T) {
	for _, name := range []string{"http_proxy", "HTTPS_PROXY", "no_proxy"} {
		t.Setenv(name, "http://proxy.example:3128")
	}
	if err := forgetProxies(); err != nil {
		t.Fatal(err)
	}
	if got := strings.ToLower(strings.Join(os.Environ(), "\n")); strings.Contains(got, "_proxy=") {
		t.Errorf("got %s, want no proxy", got)
	}
}

func TestEnclose_FolderInUse(t *testing.T) {
	dir := t.TempDir()
	held, err := lock(dir)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = held.Close() })
	for _, name := range []string{"a", "z/z"} { // before and after the lock in the alphabet
		if err := os.MkdirAll(filepath.Join(dir, name), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	if err := empty(dir); err != nil {
		t.Fatal(err)
	}
	left, err := os.ReadDir(dir)
	if err != nil || len(left) != 1 || !InUse(dir) {
		t.Errorf("left: got %v (%v), in use %v, want the lock, held", left, err, InUse(dir))
	}
	if err := empty(filepath.Join(dir, "none")); err != nil {
		t.Errorf("a folder that is not there: %v", err)
	}
}
