// Package smallfile reads files that belong in memory as a whole: configuration, certificates, tokens. A wrong path,
// such as that of a disk image or a device, causes an error instead of exhausting the process's memory.
package smallfile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"sync/atomic"
)

// Limit is the size of the largest file in bytes. A system's bundle of CA certificates has about 250 KiB.
const Limit = 4 << 20

// TooLargeError is the error for content beyond a limit.
type TooLargeError struct{ Limit int }

// Error names the limit.
func (e TooLargeError) Error() string {
	if e.Limit%(1<<20) == 0 {
		return fmt.Sprintf("it is longer than the limit of %d MiB", e.Limit>>20)
	}
	return fmt.Sprintf("it is longer than the limit of %d KiB", e.Limit>>10)
}

// Read is os.ReadFile for at most Limit bytes.
func Read(path string) ([]byte, error) { return ReadUpTo(path, Limit) }

// ReadUpTo is os.ReadFile for at most limit bytes. Errors are *fs.PathError.
func ReadUpTo(path string, limit int) ([]byte, error) {
	if IsPipe(path) {
		openPipes.Add(1)
		defer openPipes.Add(-1)
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }() // it was only read
	content, err := ReadAll(file, limit)
	if named := (*fs.PathError)(nil); err != nil && !errors.As(err, &named) {
		err = &fs.PathError{Op: "read", Path: path, Err: err}
	}
	return content, err
}

var openPipes atomic.Int32

// ReadsPipe reports whether ReadUpTo is reading a pipe, which blocks until another program writes to it.
func ReadsPipe() bool { return openPipes.Load() > 0 }

// ReadAll is io.ReadAll for at most limit bytes.
func ReadAll(from io.Reader, limit int) ([]byte, error) {
	content, err := io.ReadAll(io.LimitReader(from, int64(limit)+1))
	switch {
	case err != nil:
		return nil, err
	case len(content) > limit:
		return nil, TooLargeError{limit}
	}
	return content, nil
}

// Check returns an error for the first file that is longer than Limit, and so protects a library that reads files
// without a limit. Other faults are left to the library. So are pipes and terminals, which can be read only once.
func Check(paths ...string) error {
	for _, path := range paths {
		if IsPipe(path) {
			continue
		}
		file, err := os.Open(path)
		if err != nil {
			continue
		}
		n, _ := file.ReadAt(make([]byte, 1), Limit) // fails where there is no seeking
		_ = file.Close()
		if n > 0 {
			return &fs.PathError{Op: "read", Path: path, Err: TooLargeError{Limit}}
		}
	}
	return nil
}

// ErrPipeReadOnce is for callers that would read a pipe again, which would block.
var ErrPipeReadOnce = errors.New("a pipe can be read only once")

// IsPipe reports whether the path is that of a pipe, whose content only the first reader gets.
func IsPipe(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode()&fs.ModeNamedPipe != 0
}
