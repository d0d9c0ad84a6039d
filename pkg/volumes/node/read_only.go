package node

import (
	"context"
	"fmt"
	"slices"

	"google.golang.org/grpc/codes"
	"k8s.io/klog/v2"

	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/device"
)

// protectFilesystem sets the device to read-only or writable before its filesystem is inspected. The mount option "ro"
// does not prevent all writes: ext3, ext4, xfs and btrfs still replay their journal, xfs writes to its log, and ext4
// deletes orphans and records errors. Other nodes may have the same volume mounted meanwhile.
func (s *Service) protectFilesystem(d device.Disk, req stageRequest) error {
	if req.readOnly && !s.host.IsReadOnly(d) && device.IsClaimed(d) { // its user may be writing
		return fmt.Errorf("volume %s is requested read-only, and %s is in use%s: find and stop what uses it with `lsblk %[2]s` on this node", req.volumeID, d.Path, s.host.HeldBy(d))
	}
	return device.SetReadOnly(d, !req.mayWrite())
}

// updateProtection sets a device to read-only if it is published as a raw volume only for readers, and to writable if
// it has a writer or no user. This is needed because a read-only bind mount does not prevent writes to a device. If
// there is also a writer, only the container runtime restricts the readers.
func updateProtection(d device.Disk) error {
	published, err := rawMounts(d)
	if err != nil || len(published) == 0 && device.IsClaimed(d) {
		return err
	}
	writer := slices.ContainsFunc(published, func(m mountPoint) bool { return !m.readOnly })
	return device.SetReadOnly(d, len(published) > 0 && !writer)
}

// releaseProtection calls updateProtection after a device has lost a user. A failure is only logged, because the next
// user sets the mode that it needs.
func (s *Service) releaseProtection(ctx context.Context, number device.Number) {
	d, ok := s.host.ByNumber(number)
	if !ok {
		return
	}
	if err := updateProtection(d); err != nil {
		klog.FromContext(ctx).Info("The device keeps its read-only setting", "device", d.Path, "err", err)
	}
}

// mountForReaders mounts a filesystem and leaves its device read-only. The kernel refuses such a device
// if the journal has to be replayed, as in every copy of a mounted volume. The journal is then replayed
// if the driver may write.
func (s *Service) mountForReaders(ctx context.Context, d device.Disk, kind string, flags []string, req stageRequest) error {
	mount := func() error { return s.mounter.MountSensitive(d.Path, req.path, kind, nil, flags) }
	if err := device.SetReadOnly(d, true); err != nil {
		return err
	}
	refusal := mount()
	if refusal == nil || !req.mayWrite() {
		return refusal
	}
	if err := device.SetReadOnly(d, false); err != nil {
		return err
	}
	refusal = mount()
	if err := device.SetReadOnly(d, true); err != nil {
		return err
	}
	if refusal == nil {
		klog.FromContext(ctx).Info("The filesystem was not unmounted cleanly; replayed its journal", "volume", req.volumeID, "device", d.Path)
	}
	return refusal
}

// noReplayFlags are the mount options with which a user can skip the journal. The driver never adds
// them, because files would be missing, even synced ones.
var noReplayFlags = map[string]string{"ext3": "noload", "ext4": "noload", "xfs": "norecovery", "btrfs": "rescue=nologreplay"}

// checkJournal returns an error if a read-only mount has failed because the journal is not replayed.
func checkJournal(d device.Disk, kind string, req stageRequest) error {
	flag, hasJournal := noReplayFlags[kind]
	if !req.readOnly || !hasJournal || slices.Contains(req.flags, flag) || !device.NeedsReplay(d, kind) {
		return nil
	}
	why := "cannot be replayed while another node may have it attached"
	fix := "Clone the PVC as ReadWriteOnce, or add " + flag + " to mountOptions of the PersistentVolume to do without them"
	switch {
	case req.mayWrite(): // the hypervisor protects the disk, the journal is damaged, or a mount option is wrong
		why = "could not be replayed (see `journalctl -k` on this node)"
	case req.sharingUnknown:
		fix = "Stop its Pods until it is detached, then start them again"
	}
	return errorf(codes.FailedPrecondition, "volume %s is not mounted, because files would be missing: its journal %s. %s; see %s",
		req.volumeID, why, fix, block.ManualReadOnly)
}
