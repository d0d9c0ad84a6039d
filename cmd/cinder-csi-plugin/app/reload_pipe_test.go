//go:build linux

package app

import (
	"errors"
	"path/filepath"
	"syscall"
	"testing"

	"underlay/internal/smallfile"
)

func TestReload_DoesNotWaitForPipe(t *testing.T) {
	path := filepath.Join(t.TempDir(), "cloud.conf")
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := reload([]string{path}, ""); !errors.Is(err, smallfile.ErrPipeReadOnce) {
		t.Errorf("got %v", err)
	}
}
