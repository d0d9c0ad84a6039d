package node

import (
	"errors"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// absentAttribute is an extended attribute that no file has. Unlike "user", the namespace "trusted" does not
// depend on mount options.
const absentAttribute = "trusted.underlay.absent"

// writeProbeTimeout is how long a filesystem gets to refuse a write. A failed one refuses at once; a frozen
// one answers when it is thawed.
const writeProbeTimeout = 3 * time.Second

// hasFailed reports whether the kernel has disabled a filesystem after an error. A filesystem that only
// refuses writes still serves a reader.
func (s *Service) hasFailed(m mountPoint, forReader bool) bool {
	if m.refusesReads() {
		return true
	}
	if forReader || m.readOnly {
		return false
	}
	return m.errorFlag || m.readOnlyFS || s.refusesWrites(m)
}

// refusesReads reports whether a filesystem is shut down. xfs then fails every call; ext4 still answers stat.
func (m mountPoint) refusesReads() bool {
	_, err := os.Stat(m.path)
	if err == nil && slices.Contains(extTypes, m.kind) {
		_, err = unix.Getxattr(m.path, absentAttribute, nil)
	}
	return errors.Is(err, unix.EIO) || errors.Is(err, unix.ESHUTDOWN)
}

// refusesWrites reports whether a writable mount of ext4 has aborted its journal. The mount table may not reveal that:
// Linux stopped setting "ro" in 6.12 (commit d3476f3dad4a; Debian's 6.1 behaves alike), and has "emergency_ro" only
// from 6.15. It therefore removes an attribute that does not exist, which starts a transaction, changes nothing and
// needs no space.
//
// On a frozen filesystem the call stays blocked, and keeps the mount busy until the filesystem is thawed.
func (s *Service) refusesWrites(m mountPoint) bool {
	if !slices.Contains(extTypes, m.kind) {
		return false
	}
	_, err := s.writeProbes.Do(m.path, writeProbeTimeout, func() (struct{}, error) {
		return struct{}{}, unix.Removexattr(m.path, absentAttribute)
	})
	return errors.Is(err, unix.EROFS) || errors.Is(err, unix.EIO)
}
