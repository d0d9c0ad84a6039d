package device

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"strings"
)

// The marker is a block on the device that says which filesystem is being created. It is written before mkfs runs and
// removed before the filesystem is mounted. So this driver never used the filesystem of a device with a marker, and it
// may format the device again unless someone else used it since (see hasFiles and checkInterruptedMkfs). Without it, a
// killed mkfs would leave a device that is neither blank nor usable. The marker lies in the data area of all
// filesystems; a mkfs that does write there only loses the marker.
const (
	markerSize          = 4 * kib
	markerOffsetFromEnd = 3 * mib // from the end; mkfs.btrfs clears the last 2 MiB
	markerText          = "underlay: a filesystem is being made on this volume: "
)

func markerAt(size int64) int64 { return (size - markerOffsetFromEnd) / markerSize * markerSize }

// marker returns the marker for a volume and a filesystem.
func marker(volumeID, kind string) []byte {
	block := make([]byte, markerSize)
	text := markerText + volumeID + " " + kind
	copy(block, text+"\n")
	sum := sha256.Sum256([]byte(text))
	copy(block[len(block)-len(sum):], sum[:])
	return block
}

// readMarker reports whether the device has the marker of the volume, and for which filesystem.
func readMarker(r io.ReaderAt, size int64, volumeID string) (kind string, found bool, err error) {
	if size < 2*markerOffsetFromEnd {
		return "", false, nil
	}
	block := make([]byte, markerSize)
	if n, err := r.ReadAt(block, markerAt(size)); n < len(block) {
		return "", false, fmt.Errorf("read the marker block: %w", err)
	}
	line, _, _ := bytes.Cut(block, []byte("\n"))
	kind, ours := strings.CutPrefix(string(line), markerText+volumeID+" ")
	return kind, ours && bytes.Equal(block, marker(volumeID, kind)), nil
}

// readWriterAt is a device to which a marker is written.
type readWriterAt interface {
	io.ReaderAt
	io.WriterAt
	Sync() error
}

func writeMarker(m readWriterAt, size int64, volumeID, kind string) error {
	if size < 2*markerOffsetFromEnd {
		return nil // too small for a marker, and for any volume
	}
	return writeAndSync(m, marker(volumeID, kind), markerAt(size))
}

// removeMarker removes the marker unless mkfs has overwritten it.
func removeMarker(m readWriterAt, size int64, volumeID string) error {
	_, found, err := readMarker(m, size, volumeID)
	if err != nil || !found {
		return err
	}
	return writeAndSync(m, make([]byte, markerSize), markerAt(size))
}

func writeAndSync(m readWriterAt, block []byte, at int64) error {
	if _, err := m.WriteAt(block, at); err != nil {
		return fmt.Errorf("write the marker: %w", err)
	}
	if err := m.Sync(); err != nil {
		return fmt.Errorf("write the marker: %w", err)
	}
	return nil
}
