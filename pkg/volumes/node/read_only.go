package node

import (
	"context"
	"fmt"
	"slices"

	"google.golang.org/grpc/codes"
	"k8s.io/klog/v2"

	"underlay/pkg/volumes/device"
)

// protectFilesystem sets the device to read-only or writable before its filesystem is inspected. The
// mount option "ro" is not enough: with it ext3, ext4, xfs and btrfs replay their journal, xfs writes
// to its log, and ext4 deletes orphans and records errors, all under other nodes that read the same
// volume.
func (s *Service) protectFilesystem(d device.Disk, req stageRequest) error {
	if req.readOnly && !s.host.IsReadOnly(d) && device.IsClaimed(d) { // its user may be writing
		return fmt.Errorf("volume %s is requested read-only, and %s is in use%s: find and stop what uses it with `lsblk %[2]s` on this node", req.volumeID, d.Path, s.host.HeldBy(d))
	}
	return device.SetReadOnly(d, !req.mayWrite())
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

// mountForReaders mounts a filesystem and leaves its device read-only. The kernel refuses such a device
// if the journal has to be replayed, as in every copy of a mounted volume. The journal is then replayed
// if the driver may write, and otherwise skipped, which the result reports.
func (s *Service) mountForReaders(ctx context.Context, d device.Disk, kind string, flags []string, req stageRequest) (skippedJournal bool, err error) {
	mount := func(more ...string) error {
		return s.mounter.MountSensitive(d.Path, req.path, kind, nil, slices.Concat(flags, more))
	}
	if err := device.SetReadOnly(d, true); err != nil {
		return false, err
	}
	refusal := mount()
	if refusal == nil {
		return false, nil
	}
	if req.mayWrite() {
		if err := device.SetReadOnly(d, false); err != nil {
			return false, err
		}
		refusal = mount()
		if err := device.SetReadOnly(d, true); err != nil {
			return false, err
		}
		if refusal == nil {
			klog.FromContext(ctx).Info("The filesystem was not unmounted cleanly; replayed its journal", "volume", req.volumeID, "device", d.Path)
			return false, nil
		}
	}
	for _, flag := range noReplayFlags[kind] {
		if mount(flag) == nil {
			return true, nil
		}
	}
	return false, refusal
}

// journalSkipped is the answer to the call that has mounted a filesystem without its journal. An error
// is the only way to the Pod's events. It is not final, so the kubelet repeats the call at once, and
// that finds the volume staged.
func journalSkipped(req stageRequest) error {
	why := "another node may have it attached"
	if req.mayWrite() { // the hypervisor protects the disk, or the journal is damaged
		why = "the replay failed (see `journalctl -k` on this node)"
	}
	return errorf(codes.Unavailable, "volume %s was not unmounted cleanly, and is mounted without replaying its journal because %s. "+
		"The Pod starts with the next attempt, but its latest files are missing or unreadable, even synced ones. "+
		"To get them, restore the snapshot as ReadWriteOnce with readOnly: true in the Pod. "+
		"If the volume's type is not multiattach, stop its Pods until it is detached, then start them again", req.volumeID, why)
}
