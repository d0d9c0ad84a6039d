package node

import (
	"context"
	"fmt"
	"slices"

	"k8s.io/klog/v2"

	"underlay/pkg/volumes/device"
)

// protectFilesystem sets the device to read-only or writable before its filesystem is inspected and
// mounted. The mount option "ro" is not enough: with it ext3, ext4, xfs and btrfs replay their journal,
// xfs writes to its log, and ext4 deletes orphans and records errors, all under other nodes that read
// the same volume.
func (s *Service) protectFilesystem(d device.Disk, req stageRequest) error {
	if req.readOnly && !s.host.IsReadOnly(d) && device.IsClaimed(d) { // its user may be writing
		return fmt.Errorf("volume %s is requested read-only, and %s is in use%s: end that use, see `lsblk %[2]s` on this node", req.volumeID, d.Path, s.host.HeldBy(d))
	}
	return device.SetReadOnly(d, req.readOnly)
}

// updateProtection sets a device to read-only if it is published as a raw volume for readers only,
// and to writable if it has a writer or no user. A read-only bind mount does not protect a device.
// Beside a writer, only the container runtime restricts the readers.
func updateProtection(d device.Disk) error {
	published, err := rawMounts(d)
	if err != nil || len(published) == 0 && device.IsClaimed(d) {
		return err
	}
	writer := slices.ContainsFunc(published, func(m mountPoint) bool { return !m.readOnly })
	return device.SetReadOnly(d, len(published) > 0 && !writer)
}

// releaseProtection is updateProtection for a device that has lost a user. A failure is only logged:
// the next user sets what it needs.
func (s *Service) releaseProtection(ctx context.Context, number device.Number) {
	d, ok := s.host.ByNumber(number)
	if !ok {
		return
	}
	if err := updateProtection(d); err != nil {
		klog.FromContext(ctx).Info("The device keeps its read-only setting", "device", d.Path, "err", err)
	}
}

// noReplayFlags are the mount options that skip the journal. btrfs has the first one from Linux 5.9
// on.
var noReplayFlags = map[string][]string{
	"ext3": {"noload"}, "ext4": {"noload"}, "xfs": {"norecovery"}, "btrfs": {"rescue=nologreplay", "nologreplay"},
}

// mountWithoutReplay mounts a filesystem that the kernel has refused on a read-only device, as it
// does if the journal has to be replayed. It reports whether that worked.
func (s *Service) mountWithoutReplay(ctx context.Context, d device.Disk, kind string, flags []string, req stageRequest) bool {
	for _, flag := range noReplayFlags[kind] {
		if s.mounter.MountSensitive(d.Path, req.path, kind, nil, append(slices.Clone(flags), flag)) == nil {
			klog.FromContext(ctx).Info("The filesystem was not unmounted cleanly and is mounted read-only without its journal: its last changes are missing, "+
				"and files that they touch may be unreadable. To recover them, mount the volume writable once while no other node has it",
				"volume", req.volumeID, "device", d.Path, "flag", flag)
			return true
		}
	}
	return false
}
