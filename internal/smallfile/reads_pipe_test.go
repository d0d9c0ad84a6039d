//go:build unix

package smallfile_test

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"underlay/internal/smallfile"
)

func TestReadsPipe_UntilWriterCloses(t *testing.T) {
	path := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	done := make(chan error)
	go func() {
		_, err := smallfile.Read(path)
		done <- err
	}()
	writer, err := os.OpenFile(path, os.O_WRONLY, 0) // returns once the reader has opened the pipe
	if err != nil {
		t.Fatal(err)
	}
	during := smallfile.ReadsPipe()
	writer.Close()
	if err := <-done; err != nil || !during || smallfile.ReadsPipe() {
		t.Errorf("got %t during the read and %t after it (%v), want true and false", during, smallfile.ReadsPipe(), err)
	}
}
