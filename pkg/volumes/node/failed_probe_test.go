//go:build linux

package node_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
)

// usedFilesystem returns a volume onto which a Pod has written "kept".
func usedFilesystem(t *testing.T, kind string, flags ...string) *attachedVolume {
	t.Helper()
	w := attachVolume(t, map[string]int64{"ext3": small, "ext4": small, "xfs": xfsSize}[kind])
	c := mountCapability(kind, flags...)
	w.must(w.stage(c), w.publish(c, w.target, false))
	w.write("kept")
	w.command("sync", "-f", w.target)
	return w
}

func TestFailed_NoFalseAlarm(t *testing.T) {
	for name, prepare := range map[string]func(w *attachedVolume){
		"healthy":                     func(*attachedVolume) {},
		"an error that stops nothing": (*attachedVolume).fail,
		"immutable":                   func(w *attachedVolume) { w.command("chattr", "+i", w.staging) },
		"read-only by hand":           func(w *attachedVolume) { w.command("mount", "-o", "remount,ro", w.staging) },
		"full": func(w *attachedVolume) {
			w.command("sh", "-c", "! fallocate -l 1G "+w.target+"/most && ! cat /dev/zero >"+w.target+"/rest")
		},
		"frozen": func(w *attachedVolume) {
			w.command("fsfreeze", "--freeze", w.staging)
			thaw := func() { _ = exec.Command("fsfreeze", "--unfreeze", w.staging).Run() }
			rescue := time.AfterFunc(2*time.Minute, thaw)
			w.Cleanup(func() {
				if !rescue.Stop() {
					w.Error("a call has waited for the thaw")
				}
				thaw()
				w.must(w.stage(mountCapability("ext4"))) // it waits for the blocked probe
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := usedFilesystem(t, "ext4", "errors=continue")
			prepare(w)
			before := w.command("stat", "-c", "%y %z", w.staging)
			c := mountCapability("ext4")
			w.must(w.stage(c), w.publish(c, w.target+"2", false))
			if after := w.command("stat", "-c", "%y %z", w.staging); after != before {
				t.Errorf("the times of the root directory changed from %s to %s", before, after)
			}
		})
	}
}

func TestFailed_ReaderGetsNoDeadMount(t *testing.T) {
	for _, kind := range []string{"ext3", "ext4", "xfs"} {
		t.Run(kind, func(t *testing.T) {
			w := usedFilesystem(t, kind)
			c := mountCapability(kind)
			w.command("xfs_io", "-x", "-c", "shutdown", w.staging)
			want(t, "beside the first Pod", w.publish(c, w.target+"2", true), codes.FailedPrecondition, "still mounted at "+w.target)
			w.must(w.unpublish(w.target), w.publish(c, w.target, true))
			if got := w.read(); got != "kept" {
				t.Errorf("got %q", got)
			}
		})
	}
}

// After an error, ext4 still reads on some kernels and not on others.
func TestFailed_ReaderServedWhileReadable(t *testing.T) {
	w := usedFilesystem(t, "ext4", "errors=remount-ro")
	w.fail()
	code := codes.OK
	if _, err := os.ReadFile(filepath.Join(w.target, "file")); err != nil {
		code = codes.FailedPrecondition
	}
	want(t, "a reader", w.publish(mountCapability("ext4"), w.target+"2", true), code, "still mounted")
}
