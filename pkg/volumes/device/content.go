package device

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
)

// ErrNotBlank is returned for a device with data on it that must not be overwritten, or if that cannot be ruled out.
var ErrNotBlank = errors.New("not formatted")

// Volume has the properties of a volume that affect the content of its device.
type Volume struct {
	ID string
	// Encrypted is true if the volume type encrypts the volume. Blocks that were never written then
	// read as random data, not zeros.
	Encrypted bool
	// ReadOnly is true if nothing may be written to the device.
	ReadOnly bool
}

// Kind is the kind of content of a device.
type Kind int

const (
	// Blank is a device without data, as far as it was read.
	Blank Kind = iota + 1
	// Unfinished is the result of an interrupted mkfs of this driver. It has no files.
	Unfinished
	// Filesystem is any content that blkid recognizes, including a partition table.
	Filesystem
	// Data is content that blkid does not recognize.
	Data
)

// Content is the content of a device.
type Content struct {
	Kind Kind
	// Type is the name that blkid reports, or "".
	Type string
	// At is the offset of the first byte of Data.
	At int64
}

// Inspect returns the content of a device. It uses blkid to recognize content, but never to conclude that a device is
// blank, because blkid gives the same result for an empty device and an unreadable one
// (https://github.com/kubernetes/kubernetes/issues/142243). It returns ErrNotBlank if an interrupted mkfs cannot be
// distinguished from a filesystem in use.
func (t Tools) Inspect(ctx context.Context, d Disk, v Volume) (Content, error) {
	f, err := os.Open(d.Path)
	if err != nil {
		return Content{}, fmt.Errorf("open %s to inspect it: %w", d.Path, err)
	}
	defer func() { _ = f.Close() }()
	size, err := sizeOf(f)
	if err != nil {
		return Content{}, err
	}
	content, err := t.inspect(ctx, f, size, d, v)
	if err != nil || content.Kind != Unfinished {
		return content, err
	}
	if v.ReadOnly && content.Type != "" { // looking for files would replay the journal
		return Content{Kind: Filesystem, Type: content.Type}, nil
	}
	used, err := t.hasFiles(f, d, content.Type)
	if err != nil {
		return Content{}, fmt.Errorf("inspect %s: %w", d.Path, err)
	}
	if used {
		content.Kind = Filesystem
	}
	return content, nil
}

func (t Tools) inspect(ctx context.Context, r io.ReaderAt, size int64, d Disk, v Volume) (Content, error) {
	begun, unfinished, err := readMarker(r, size, v.ID)
	if err != nil {
		return Content{}, fmt.Errorf("inspect %s: %w", d.Path, err)
	}
	if unfinished {
		r = withoutMarker{r, size}
	}
	at, blank, err := isBlank(r, size, v)
	if err != nil {
		return Content{}, fmt.Errorf("inspect %s: %w", d.Path, err)
	}
	kind, err := t.probe(ctx, d.Path, blank && v.Encrypted)
	switch {
	case err != nil:
		return Content{}, err
	case unfinished && kind == "" && !blank:
		if err := checkInterruptedMkfs(r, size, d, begun, at); err != nil {
			return Content{}, fmt.Errorf("inspect %s: %w", d.Path, err)
		}
		return Content{Kind: Unfinished}, nil
	case unfinished:
		return Content{Kind: Unfinished, Type: kind}, nil
	case kind != "":
		return Content{Kind: Filesystem, Type: kind}, nil
	case blank:
		return Content{Kind: Blank}, nil
	default:
		return Content{Kind: Data, At: at}, nil
	}
}

// isBlank reports whether a device looks as if it had never been written to. If not, at is the
// offset of the first data.
func isBlank(r io.ReaderAt, size int64, v Volume) (at int64, blank bool, err error) {
	at, found, err := FirstData(r, size)
	switch {
	case err != nil:
		return 0, false, err
	case !found:
		return 0, true, nil
	case !v.Encrypted:
		return at, false, nil
	}
	noise, err := IsRandom(r, size)
	return at, noise, err
}
