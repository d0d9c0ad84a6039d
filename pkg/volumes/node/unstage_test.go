//go:build linux

package node_test

import (
	"bufio"
	"fmt"
	"os/exec"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
)

// leakedContainer is a mount namespace that has kept the mount of a Pod
// (https://github.com/kubernetes-sigs/gcp-compute-persistent-disk-csi-driver/pull/1658).
type leakedContainer struct {
	// write writes a file and closes it, without a sync.
	write func(text string)
	end   func()
}

func (v *attachedVolume) leakContainer() leakedContainer {
	shell := exec.Command("unshare", "-m", "sh", "-ec", `mount --bind "$0" "$1"; echo; while read -r text; do echo "$text" >"$1/leaked"; echo; done`, v.target, v.TempDir())
	in, err := shell.StdinPipe()
	v.must(err)
	out, err := shell.StdoutPipe()
	v.must(err, shell.Start())
	answers := bufio.NewReader(out)
	await := func() {
		_, err := answers.ReadString('\n')
		v.must(err)
	}
	c := leakedContainer{
		write: func(text string) { _, _ = fmt.Fprintln(in, text); await() },
		end:   func() { _, _ = in.Close(), shell.Wait() },
	}
	v.Cleanup(c.end)
	await()
	return c
}

// isOnDisk reports whether the text would outlast a detachment.
func (v *attachedVolume) isOnDisk(text string) bool {
	return exec.Command("grep", "-qF", text, v.disk.File).Run() == nil
}

func TestUnstage_WaitsForAnotherNamespace(t *testing.T) {
	for _, kind := range []string{"ext4", "xfs"} {
		for _, ends := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s, the container ends: %t", kind, ends), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					w, c := attachVolume(t, filesystems[kind]), mountCapability(kind)
					w.must(w.stage(c), w.publish(c, w.target, false))
					container := w.leakContainer()
					w.write("the last words of the Pod")
					w.must(w.unpublish(w.target))
					want(t, "unstage", w.unstage(), codes.Unavailable, "still mounted elsewhere")
					if !w.isOnDisk("the last words of the Pod") {
						t.Error("the Pod's last file is not on the disk")
					}
					container.write("the words of the leaked container")
					time.Sleep(29 * time.Second)
					want(t, "unstage again", w.unstage(), codes.Unavailable, "still mounted elsewhere")
					if ends {
						container.end()
					} else {
						time.Sleep(time.Second)
					}
					w.must(w.unstage(), w.unstage())
					if !w.isOnDisk("the words of the leaked container") {
						t.Error("the container's last file is not on the disk")
					}
				})
			})
		}
	}
}

func TestUnstage_ReaderIsNotAwaited(t *testing.T) {
	w, c := attachVolume(t, small), readOnlyMany("ext4")
	w.copyFilesystem("ext4", small, false)
	w.must(w.stage(c), w.publish(c, w.target, false))
	w.leakContainer()
	w.must(w.unpublish(w.target), w.unstage())
}
