package device

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"k8s.io/klog/v2"
	"k8s.io/utils/exec"
)

// weakTypes are the names that blkid gives to random bytes now and then: their magic number has at
// most four bytes, and some release of libblkid verifies little or nothing beside it
// (libblkid/src/superblocks of util-linux 2.38). ext4 and jmicron_raid_member match one in 65,536
// devices. All of them lie in the ranges that IsRandom reads.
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

// probe returns the filesystem that blkid finds, a description of a partition table, or "". On a
// device that is proven to be noise it does not look for weak signatures.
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
		return "", fmt.Errorf("%w: %s has the signatures of several filesystems; take a snapshot, list them with `wipefs %[2]s` on this node, "+
			"find the one that has the data with `e2fsck -n %[2]s` or `xfs_repair -n %[2]s`, and only then erase the outdated signature with `wipefs --backup -o OFFSET %[2]s`", ErrNotBlank, path)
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
