//go:build linux

package node_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"underlay/internal/testing/disk"
	"underlay/pkg/volumes/node"
)

// asSCSI gives the device a sysfs in which it learns its size only by a rescan.
func (v *attachedVolume) asSCSI() {
	v.host.Sys = v.TempDir()
	folder := filepath.Join(v.host.Sys, "block", v.disk.Name())
	link(v.T, "/sys/dev", filepath.Join(v.host.Sys, "dev"))
	link(v.T, "/sys/block/"+v.disk.Name()+"/dev", filepath.Join(folder, "dev"))
	rescan := filepath.Join(folder, "device", "rescan")
	v.must(os.Mkdir(filepath.Dir(rescan), 0o755), syscall.Mkfifo(rescan, 0o600))
	requests, err := os.OpenFile(rescan, os.O_RDWR, 0)
	v.must(err)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			if _, err := requests.Read(make([]byte, 1)); err != nil {
				return
			}
			_ = exec.Command("losetup", "--set-capacity", v.disk.Path).Run()
		}
	}()
	v.Cleanup(func() { _ = requests.Close(); <-done })
	v.service = newService(v.T, v.host, machine{}, node.Options{})
}

func TestExpand_RawVolumeIsRescanned(t *testing.T) {
	for name, required := range map[string]int64{"with the size": 2 * small, "without a size": 0} {
		t.Run(name, func(t *testing.T) {
			w := attachVolume(t, small)
			w.asSCSI()
			c := blockCapability()
			w.must(w.stage(c), w.publish(c, w.target, true))
			w.disk.Resize(t, 2*small)
			got, err := w.expand(w.target, required, c)
			// The kernel ends a rescan before the write returns; this one ends a moment later.
			for i := 0; required == 0 && got == small && i < 100; i++ {
				time.Sleep(100 * time.Millisecond)
				got, err = w.expand(w.target, required, c)
			}
			if err != nil || got != 2*small {
				t.Errorf("got %d, %v", got, err)
			}
		})
	}
}

func TestExpand_RawPathOfAnotherDevice(t *testing.T) {
	w := attachVolume(t, small)
	_, err := w.expand(disk.New(t, small).Path, small, blockCapability())
	want(t, "expand", err, codes.FailedPrecondition, "has device")
}

// The kubelet names the path of one Pod, which may have readOnly: true. The staged mount is writable.
func TestExpand_ThroughAReadOnlyPod(t *testing.T) {
	w, c := attachVolume(t, xfsSize), mountCapability("xfs")
	w.must(w.stage(c), w.publish(c, w.target, true))
	w.disk.Resize(t, 2*xfsSize)
	w.disk.Rescan(t)
	_, err := w.expand(w.target, 2*xfsSize, c)
	var fs syscall.Statfs_t
	w.must(err, syscall.Statfs(w.target, &fs))
	if got := int64(fs.Blocks) * fs.Bsize; got <= xfsSize {
		t.Errorf("the filesystem has %d bytes", got)
	}
}
