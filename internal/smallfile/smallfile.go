// Package smallfile reads files that belong in memory as a whole: configuration, certificates, tokens. A wrong path,
// such as that of a disk image, a device or a named pipe, costs neither the process's memory nor endless waiting.
package smallfile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"syscall"
	"time"
)

// Limit is the size of the largest file in bytes. A system's bundle of CA certificates has about 250 KiB.
const Limit = 4 << 20

// How long a pipe may be without a writer, and how long its writer may take. That may be a program that asks for a
// passphrase.
const (
	writerTimeout = 5 * time.Second
	pipeTimeout   = time.Minute
)

// TooLargeError is the error for content beyond a limit.
type TooLargeError struct{ Limit int }

// Error names the limit.
func (e TooLargeError) Error() string {
	if e.Limit%(1<<20) == 0 {
		return fmt.Sprintf("it is longer than the limit of %d MiB", e.Limit>>20)
	}
	return fmt.Sprintf("it is longer than the limit of %d KiB", e.Limit>>10)
}

// ErrSilentPipe is the error for a pipe that was not written and closed in time.
var ErrSilentPipe = errors.New("it is a pipe, and no program has written it to the end")

// Read is os.ReadFile for at most Limit bytes.
func Read(path string) ([]byte, error) { return ReadUpTo(path, Limit) }

// ReadUpTo is os.ReadFile for at most limit bytes. Errors are *fs.PathError.
func ReadUpTo(path string, limit int) ([]byte, error) {
	isPipe, flags := IsPipe(path), os.O_RDONLY
	if isPipe {
		flags |= syscall.O_NONBLOCK // or opening it waits for a writer without end
	}
	file, err := os.OpenFile(path, flags, 0)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }() // it was only read
	var from io.Reader = file
	if isPipe {
		from = newPipe(file)
	}
	content, err := ReadAll(from, limit)
	if named := (*fs.PathError)(nil); err != nil && !errors.As(err, &named) {
		err = &fs.PathError{Op: "read", Path: path, Err: err}
	}
	return content, err
}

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

// IsPipe reports whether the path is that of a pipe, whose content only the first reader gets.
func IsPipe(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode()&fs.ModeNamedPipe != 0
}

// pipe reads a pipe that was opened without blocking.
type pipe struct {
	file    *os.File
	opened  time.Time
	written bool
}

func newPipe(file *os.File) *pipe {
	p := &pipe{file: file, opened: time.Now()}
	_ = file.SetReadDeadline(p.opened.Add(pipeTimeout)) // macOS has no deadline for pipes, and returns EAGAIN instead
	return p
}

// Read implements io.Reader. The end of the file, before anything was written, means that there is no writer yet.
func (p *pipe) Read(into []byte) (int, error) {
	for {
		n, err := p.file.Read(into)
		p.written = p.written || n > 0
		timeout := pipeTimeout
		switch {
		case errors.Is(err, io.EOF) && !p.written:
			timeout = writerTimeout
		case !errors.Is(err, syscall.EAGAIN) && !errors.Is(err, os.ErrDeadlineExceeded):
			return n, err
		}
		if time.Since(p.opened) >= timeout {
			return 0, ErrSilentPipe
		}
		time.Sleep(10 * time.Millisecond)
	}
}
