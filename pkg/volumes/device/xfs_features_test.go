//go:build linux

package device_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"underlay/internal/testing/disk"
)

// TestFormat_XFSForOlderKernels: what a new mkfs.xfs turns on by itself, an older kernel
// does not mount; and an older mkfs.xfs refuses what it does not know.
func TestFormat_XFSForOlderKernels(t *testing.T) {
	disk.Need(t)
	for name, test := range map[string]struct {
		usage, want string
		options     []string
	}{
		"5.10": {"[-i size=num,sparse=0|1] [-n size=num,ftype=0|1]", "-f -K", nil},
		"6.6":  {"[-i size=num,sparse=0|1,nrext64=0|1] [-n size=num,ftype=0|1]", "-f -K -i nrext64=0", nil},
		"6.19": {"[-i size=num,nrext64=0|1, exchange=0|1] [-n ftype=0|1,parent=0|1]", "-f -K -i nrext64=0 -i exchange=0 -n parent=0", nil},
		// mkfs.xfs refuses what is said twice.
		"the user knows better": {"[-i size=num,nrext64=0|1]", "-f -K -i size=512,nrext64=1", []string{"-i", "size=512,nrext64=1"}},
		"the user has a file":   {"[-i size=num,nrext64=0|1]", "-f -K -c options=lts.conf", []string{"-c", "options=lts.conf"}},
	} {
		t.Run(name, func(t *testing.T) {
			b, bin := newBench(t, 512<<20), t.TempDir()
			// Without a device it prints its usage and fails, as the real one does.
			script := "#!/bin/sh\n[ $# = 0 ] && echo 'Usage: mkfs.xfs " + test.usage + "' >&2 && exit 1\necho \"$@\" > " + bin + "/said\nexit 1\n"
			if err := os.WriteFile(filepath.Join(bin, "mkfs.xfs"), []byte(script), 0o755); err != nil {
				t.Fatal(err)
			}
			t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
			if err := b.format(t, "xfs", test.options...); err == nil {
				t.Error("a mkfs that failed is a success")
			}
			output, err := os.ReadFile(filepath.Join(bin, "said"))
			if got, want := strings.TrimSpace(string(output)), test.want+" "+b.Path; got != want || err != nil {
				t.Errorf("got %q (%v), want %q", got, err, want)
			}
		})
	}
}
