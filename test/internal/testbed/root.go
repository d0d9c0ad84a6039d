//go:build linux

package testbed

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// mount gives the root a /proc, the one thing of the running machine that the
// services need. Device nodes are in the root itself.
func (te *Testbed) mount() error {
	if te.mounted() {
		return nil
	}
	if err := syscall.Mount("proc", te.path("/proc"), "proc", syscall.MS_NOSUID|syscall.MS_NODEV|syscall.MS_NOEXEC, ""); err != nil {
		return fmt.Errorf("mount /proc: %w", err)
	}
	return nil
}

func (te *Testbed) unmount() error {
	if !te.mounted() {
		return nil
	}
	if err := syscall.Unmount(te.path("/proc"), syscall.MNT_DETACH); err != nil {
		return fmt.Errorf("unmount /proc: %w", err)
	}
	return nil
}

func (te *Testbed) mounted() bool {
	_, err := os.Stat(te.path("/proc/self"))
	return err == nil
}

// removeRoot removes the packages; never while something is mounted among them.
func (te *Testbed) removeRoot() error {
	mounts, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		return fmt.Errorf("read the mounts: %w", err)
	}
	inside := strings.ReplaceAll(te.root, " ", `\040`) + "/" // as proc_pid_mountinfo(5) writes it
	for line := range strings.Lines(string(mounts)) {
		if fields := strings.Fields(line); len(fields) > 4 && strings.HasPrefix(fields[4]+"/", inside) {
			return fmt.Errorf("remove %s: %s is mounted", te.root, fields[4])
		}
	}
	if err := os.RemoveAll(te.root); err != nil {
		return fmt.Errorf("remove %s: %w", te.root, err)
	}
	return nil
}

// lock keeps two runs apart.
func (te *Testbed) lock() (unlock func(), err error) {
	if os.Geteuid() != 0 {
		return nil, errors.New("this needs root: the services live in a folder that they see as /")
	}
	file, err := os.OpenFile(filepath.Join(te.opts.Dir, "lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("lock the testbed: %w", err)
	}
	if err := syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		return nil, errors.Join(fmt.Errorf("lock the testbed: another run is busy with %s", te.opts.Dir), file.Close())
	}
	return func() { _ = file.Close() }, nil
}
