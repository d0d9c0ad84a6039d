package device

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"k8s.io/klog/v2"
	"k8s.io/utils/exec"

	"underlay/pkg/volumes/block"
)

// weakTypes are the filesystem types that blkid occasionally detects in random bytes. Their magic number has at most
// four bytes, and some releases of libblkid verify little or nothing else (libblkid/src/superblocks of util-linux
// 2.38). ext4 and jmicron_raid_member match one in 65,536 devices. All of these signatures lie in the ranges that
// IsRandom reads.
var weakTypes = []string{
	"ext2", "ext3", "ext4", "ext4dev", "jbd", "minix", "hfs", "hfsplus", "vfat", "sysv", "xenix", "ufs",
	"bfs", "cramfs", "erofs", "f2fs", "hpfs", "jfs", "nss", "squashfs", "squashfs3", "ubi", "ubifs", "vxfs",
	"VMFS", "VMFS_volume_member", "DM_snapshot_cow", "LVM1_member", "ddf_raid_member", "hpt37x_raid_member",
	"hpt45x_raid_member", "jmicron_raid_member", "silicon_medley_raid_member", "via_raid_member",
}

// weakTables are the same for partition tables (libblkid/src/partitions). atari has no magic number,
// and matches one in 1,800 devices of 1000 GiB.
var weakTables = []string{"atari", "aix", "dos", "PMBR", "mac", "sgi", "sun", "solaris", "unixware"}

// The exit codes of blkid(8).
const (
	blkidNothing    = 2
	blkidAmbivalent = 8
)

// probe returns the filesystem that blkid finds, a description of a partition table, or "". If the device is known to
// have only random data, it ignores weakTypes and weakTables.
func (t Tools) probe(ctx context.Context, path string, noise bool) (string, error) {
	args := []string{"-p", "-s", "TYPE", "-s", "PTTYPE", "-o", "export"}
	if noise {
		args = append(args, "-n", "no"+strings.Join(weakTypes, ","))
	}
	out, err := t.run.Command("blkid", append(args, path)...).CombinedOutput()
	klog.FromContext(ctx).V(4).Info("Ran blkid", "device", path, "output", shortOutput(out))
	var exit exec.ExitError
	switch {
	case errors.As(err, &exit) && exit.ExitStatus() == blkidNothing:
		return "", nil
	case errors.As(err, &exit) && exit.ExitStatus() == blkidAmbivalent:
		return "", fmt.Errorf("%w: %s has the signatures of several filesystems; list them with `wipefs %[2]s` on this node, "+
			"take a snapshot, and erase the outdated one; see %s", ErrNotBlank, path, block.ManualNotBlank)
	case err != nil:
		return "", fmt.Errorf("run blkid on %s: %w: %s", path, err, shortOutput(out))
	}
	kind := ""
	for _, field := range strings.Fields(string(out)) {
		if table, ok := strings.CutPrefix(field, "PTTYPE="); ok && (!noise || !slices.Contains(weakTables, table)) {
			return "partitions (" + table + ")", nil
		}
		if name, ok := strings.CutPrefix(field, "TYPE="); ok {
			kind = name
		}
	}
	return kind, nil
}
