package device

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"k8s.io/klog/v2"
	"k8s.io/mount-utils"
	"k8s.io/utils/exec"
)

// Tools runs the programs for filesystems: blkid, mkfs.*, fsck, resize2fs, xfs_growfs, btrfs.
type Tools struct {
	run    exec.Interface
	resize *mount.ResizeFs
}

// NewTools returns Tools that use the programs in PATH.
func NewTools() Tools {
	run := exec.New()
	return Tools{run: run, resize: mount.NewResizeFs(run)}
}

// DefaultType is the filesystem of a volume whose class names none.
const DefaultType = "ext4"

// mkfsArguments returns the arguments for mkfs.TYPE. The device is known to be blank, so they turn off confirmation
// prompts and the discarding of blocks. The user's arguments come last and take precedence.
func (t Tools) mkfsArguments(ctx context.Context, kind, path string, options []string) []string {
	var own []string
	switch kind {
	case "ext2", "ext3", "ext4":
		own, options = []string{"-F", "-m0"}, withNoDiscard(options)
	case "xfs":
		own = append([]string{"-f", "-K"}, t.disableNewFeatures(ctx, options)...)
	case "btrfs":
		own = []string{"-f", "-K"}
	}
	return append(append(own, options...), path)
}

// KnownType reports whether the name can be a filesystem type. It becomes part of a program name.
func KnownType(kind string) bool {
	return kind != "" && !strings.ContainsFunc(kind, func(r rune) bool {
		return (r < '0' || r > '9') && (r < 'a' || r > 'z')
	})
}

// shortOutput returns the end of a program's output, short enough for an error.
func shortOutput(out []byte) string {
	const limit = 500
	text := strings.Join(strings.Fields(string(out)), " ")
	if len(text) > limit {
		text = "…" + text[len(text)-limit:]
	}
	return text
}

// The exit codes of fsck(8).
const (
	fsckCorrected   = 1
	fsckUncorrected = 4
)

// ErrDamaged is returned for a filesystem with errors that fsck does not repair automatically.
var ErrDamaged = errors.New("the filesystem is damaged")

// Check runs fsck on an unmounted ext2, ext3 or ext4 filesystem and repairs what is safe to repair.
func (t Tools) Check(ctx context.Context, path string) error {
	log := klog.FromContext(ctx).WithValues("device", path)
	out, err := t.run.CommandContext(context.WithoutCancel(ctx), "fsck", "-a", path).CombinedOutput()
	if err == nil {
		return nil
	}
	var exit exec.ExitError
	switch {
	case !errors.As(err, &exit):
		log.Error(err, "The filesystem is mounted without a check")
	case exit.ExitStatus()&fsckUncorrected != 0:
		return fmt.Errorf("check %s: %w: %s; %s", path, ErrDamaged, shortOutput(out), checkAdvice(path))
	case exit.ExitStatus() == fsckCorrected:
		log.Info("Repaired the filesystem", "output", shortOutput(out))
	default:
		log.Info("The filesystem check failed", "status", exit.ExitStatus(), "output", shortOutput(out))
	}
	return nil
}
