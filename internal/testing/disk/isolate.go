//go:build linux

package disk

import (
	"errors"
	"fmt"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// isolatedVariable is set in a process that Isolate has restarted, and in its children.
const isolatedVariable = "UNDERLAY_DISK_ISOLATED"

// errNotIsolated is why this process shares the machine's mounts; nil if it does not.
var errNotIsolated = errors.New("TestMain does not call disk.Isolate")

// Isolate restarts the test binary in a private mount namespace. A package that calls Need
// calls it first in TestMain. Where that is not permitted, Need says so.
//
// Any new mount namespace on the machine, such as a lab's, copies the machine's mounts. A
// copy of a test's mount would keep its device busy after the test has unmounted it.
func Isolate() {
	if os.Getenv(isolatedVariable) != "" {
		errNotIsolated = nil
		return
	}
	errNotIsolated = restartIsolated()
}

// restartIsolated returns only if it fails.
func restartIsolated() error {
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("find the test binary: %w", err)
	}
	runtime.LockOSThread() // the namespace is this thread's until exec
	if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
		return fmt.Errorf("unshare: %w", err)
	}
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return fmt.Errorf("make mounts private: %w", err)
	}
	return fmt.Errorf("restart: %w", unix.Exec(self, os.Args, append(os.Environ(), isolatedVariable+"=true")))
}
