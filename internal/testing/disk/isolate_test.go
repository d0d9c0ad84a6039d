//go:build linux

package disk_test

import (
	"bufio"
	"os"
	"os/exec"
	"strconv"
	"testing"

	"golang.org/x/sys/unix"

	"underlay/internal/testing/disk"
)

func TestMain(m *testing.M) {
	disk.Isolate()
	os.Exit(m.Run())
}

// copyMachineMounts holds a copy of the mounts of the test's parent process until the test ends.
func copyMachineMounts(t *testing.T) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "nsenter", "--mount", "--target", strconv.Itoa(os.Getppid()),
		"unshare", "--mount", "sh", "-c", "echo copied; exec sleep 600")
	cmd.Stderr = t.Output()
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // the test's context kills it
	if _, err := bufio.NewReader(out).ReadString('\n'); err != nil {
		t.Fatalf("copy the mounts: %v", err)
	}
}

func TestIsolate_OtherNamespaceDoesNotHoldDevice(t *testing.T) {
	disk.Need(t)
	device, at := disk.New(t, 16<<20), t.TempDir()
	if out, err := exec.CommandContext(t.Context(), "mkfs.ext4", "-q", device.Path).CombinedOutput(); err != nil {
		t.Fatalf("mkfs.ext4: %v: %s", err, out)
	}
	if err := unix.Mount(device.Path, at, "ext4", 0, ""); err != nil {
		t.Fatal(err)
	}
	copyMachineMounts(t)
	if err := unix.Unmount(at, 0); err != nil {
		t.Fatal(err)
	}
	exclusive, err := os.OpenFile(device.Path, os.O_RDONLY|os.O_EXCL, 0)
	if err != nil {
		t.Fatalf("the unmounted device is in use: %v", err)
	}
	_ = exclusive.Close()
}
