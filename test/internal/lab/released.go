//go:build linux

package lab

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"underlay/internal/testing/releases"
)

// ReleasedDriverRef is the image of the CSI driver of 0.5.0, whose backups lose data on Ceph.
const ReleasedDriverRef = "registry.example.org/released/cinder-csi-plugin:v0.5.0"

// ReleasedDriverImage is the archive that BuildReleasedDriver has made.
func (o Options) ReleasedDriverImage() string { return filepath.Join(o.Dir, "released-driver.tar") }

// BuildReleasedDriver builds ReleasedDriverRef from the repository's history.
func BuildReleasedDriver(ctx context.Context, opts Options) (err error) {
	source, err := os.MkdirTemp(opts.Dir, "released-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(source)) }()
	archive := filepath.Join(source, "source.tar")
	for _, args := range [][]string{
		{"git", "-C", opts.Root, "archive", "--output", archive, releases.V050.Commit}, {"tar", "-C", source, "-xf", archive},
	} {
		if out, err := exec.CommandContext(ctx, args[0], args[1:]...).CombinedOutput(); err != nil {
			return fmt.Errorf("unpack 0.5.0 (in a shallow clone, run git fetch --unshallow): %w: %s", err, bytes.TrimSpace(out))
		}
	}
	return writeDriverImage(ctx, source, source, ReleasedDriverRef, opts.ReleasedDriverImage())
}
