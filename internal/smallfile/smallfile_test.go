//go:build unix

package smallfile_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"underlay/internal/smallfile"
)

func fileOf(t *testing.T, size int) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, make([]byte, size), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func namedPipe(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestRead_Sizes(t *testing.T) {
	for path, want := range map[string]int{os.DevNull: 0, fileOf(t, smallfile.Limit): smallfile.Limit} {
		if got, err := smallfile.Read(path); err != nil || len(got) != want || smallfile.Check(path) != nil {
			t.Errorf("%s: got %d bytes and %v, want %d", path, len(got), err, want)
		}
	}
	for _, path := range []string{"/dev/zero", fileOf(t, smallfile.Limit+1)} {
		_, err := smallfile.Read(path)
		for _, err := range []error{err, smallfile.Check("missing", path)} {
			if err == nil || !strings.Contains(err.Error(), path+": it is longer than the limit of 4 MiB") {
				t.Errorf("%s: got %v, want the path and the limit", path, err)
			}
		}
	}
	if _, err := smallfile.Read("missing"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("got %v, want fs.ErrNotExist", err)
	}
}

func TestRead_Pipe(t *testing.T) {
	path := namedPipe(t)
	if err := smallfile.Check(path); err != nil { // it must not wait for a writer
		t.Fatal(err)
	}
	written := make(chan error)
	go func() { written <- os.WriteFile(path, []byte("text"), 0o600) }()
	got, err := smallfile.Read(path)
	if err = errors.Join(err, <-written); err != nil || string(got) != "text" {
		t.Errorf("got %q and %v, want the text", got, err)
	}
}
