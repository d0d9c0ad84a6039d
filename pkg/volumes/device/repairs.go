package device

import (
	"underlay/internal/advice"
	"underlay/internal/text"
	"underlay/pkg/volumes/block"
)

// unmountable is the target of the repairs in this file, which are only for a volume that cannot be staged. Its Pod does
// not start.
var unmountable = advice.Target{Fails: true}

const beforeWriting text.Command = "# take a snapshot, and make sure that no other node uses the volume"

const costOfCheck = "damaged files may be lost"

// checkAdvice returns the advice for an ext filesystem with errors that are not repaired automatically.
func checkAdvice(path string) string {
	return advice.NewRepair("take a snapshot and check the filesystem on "+path,
		text.Commandf("fsck %s", path), costOfCheck, block.ManualMount).Requires(beforeWriting, "# on this node").Clause(unmountable)
}

// UnknownDataAdvice returns the advice for a device that cannot be staged because it has data, but no known filesystem.
func UnknownDataAdvice(path string) string {
	repair := advice.NewRepair("take a snapshot and repair the filesystem on "+path,
		text.Commandf("e2fsck %s", path), costOfCheck, block.ManualNotBlank).Requires(beforeWriting, "# on this node, if it had ext4").
		FollowedBy("# or for XFS", text.Commandf("xfs_repair %s", path), "# or for btrfs", text.Commandf("btrfs rescue super-recover %s", path))
	erase := advice.NewRepair("erase "+path+" if you do not need its data",
		text.Commandf("blkdiscard --zeroout %s", path), "all data of the volume is erased", block.ManualNotBlank).
		Requires("# only if the data is not needed and no other node uses the volume")
	return "for raw data, use volumeMode Block; otherwise " + repair.Clause(unmountable) + "; " + erase.Clause(unmountable)
}
