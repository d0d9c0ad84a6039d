package device

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"k8s.io/klog/v2"
)

// FormatRequest describes a filesystem to create.
type FormatRequest struct {
	Volume Volume
	// Type is the filesystem, Options are additional arguments for its mkfs.
	Type    string
	Options []string
}

// Format creates a filesystem on the device of a volume. It checks again that the device is that of the volume and is
// blank, and returns ErrNotBlank if it has data. Only the check for files on Unfinished content is left to the caller,
// who must have called Inspect. Format completes even if ctx ends, because an incomplete filesystem is useless.
func (t Tools) Format(ctx context.Context, h Host, d Disk, req FormatRequest) error {
	ctx = context.WithoutCancel(ctx)
	if !KnownType(req.Type) {
		return fmt.Errorf("format %s: %q is not a filesystem type", d.Path, req.Type)
	}
	size, err := t.prepareFormat(ctx, h, d, req)
	if err != nil {
		return fmt.Errorf("format %s for volume %s: %w", d.Path, req.Volume.ID, err)
	}
	started := time.Now()
	out, err := t.run.CommandContext(ctx, "mkfs."+req.Type, t.mkfsArguments(ctx, req.Type, d.Path, req.Options)...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("run mkfs.%s on %s: %w: %s; if this repeats, check the filesystem type and mkfs-options of the StorageClass, and recreate the PVC", req.Type, d.Path, err, shortOutput(out))
	}
	if err := t.finishFormat(ctx, d, req); err != nil {
		return fmt.Errorf("format %s for volume %s: %w", d.Path, req.Volume.ID, err)
	}
	klog.FromContext(ctx).Info("Created a filesystem", "volume", req.Volume.ID, "device", d.Path, "identity", d.IdentifiedBy,
		"bytes", size, "type", req.Type, "options", req.Options, "took", time.Since(started).Round(time.Millisecond))
	return nil
}

// prepareFormat checks again that the device belongs to the volume and is blank. It then records on the device that
// formatting has begun, and returns the device's size. It opens the device exclusively, so that nobody can mount it
// meanwhile.
func (t Tools) prepareFormat(ctx context.Context, h Host, d Disk, req FormatRequest) (int64, error) {
	f, err := os.OpenFile(d.Path, os.O_RDWR|os.O_EXCL, 0)
	if errors.Is(err, syscall.EBUSY) {
		return 0, fmt.Errorf("%w: it is in use%s", ErrNotBlank, h.HeldBy(d))
	}
	if err != nil {
		return 0, err
	}
	defer func() { _ = f.Close() }()
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	again, err := h.findAgain(req.Volume.ID, d)
	if err != nil {
		return 0, err
	}
	if opened, ok := numberOf(info); !ok || opened != d.Number || again.Number != d.Number {
		return 0, fmt.Errorf("%w: it was %s, and now %s is the volume", ErrConflict, d.Number, again.Number)
	}
	size, err := sizeOf(f)
	if err != nil {
		return 0, err
	}
	content, err := t.inspect(ctx, f, size, d, req.Volume)
	if err != nil {
		return 0, err
	}
	if err := mayFormat(content); err != nil {
		return 0, err
	}
	return size, writeMarker(f, size, req.Volume.ID, req.Type)
}

func mayFormat(c Content) error {
	switch c.Kind {
	case Blank, Unfinished:
		return nil
	case Filesystem:
		return fmt.Errorf("%w: there is %s on it", ErrNotBlank, c.Type)
	default:
		return fmt.Errorf("%w: there is data at byte %d that is not a known filesystem", ErrNotBlank, c.At)
	}
}

// finishFormat verifies the new filesystem and removes the marker.
func (t Tools) finishFormat(ctx context.Context, d Disk, req FormatRequest) error {
	kind, err := t.probe(ctx, d.Path, false)
	if err != nil {
		return err
	}
	if kind != req.Type {
		return fmt.Errorf("mkfs.%s succeeded, but blkid finds %q", req.Type, kind)
	}
	f, err := os.OpenFile(d.Path, os.O_RDWR|os.O_EXCL, 0)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	size, err := sizeOf(f)
	if err != nil {
		return err
	}
	return removeMarker(f, size, req.Volume.ID)
}
