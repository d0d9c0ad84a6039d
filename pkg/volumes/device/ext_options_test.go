//go:build linux

package device_test

import (
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"underlay/internal/testing/disk"
)

// A loop device frees the blocks of its file when they are discarded.
func TestFormat_ExtendedOptions(t *testing.T) {
	disk.Need(t)
	const size, stride, width = 64 << 20, "RAID stride: 4", "RAID stripe width: 8"
	for options, want := range map[string]struct {
		discards   bool
		superblock []string
	}{
		"":                             {},
		"-E stride=4 -L data":          {false, []string{stride, "volume name: data"}},
		"-Estride=4":                   {false, []string{stride}},
		"-O ^has_journal -jE stride=4": {false, []string{stride, "has_journal"}},
		"-E stride=4 -Estripe_width=8": {false, []string{stride, width}},
		"-E nodiscard,stride=4":        {false, []string{stride}},
		"-LEurope":                     {false, []string{"volume name: Europe"}},
		"-E discard":                   {true, nil},
		"-E stride=4,discard":          {true, []string{stride}},
		"-E discard -E stripe_width=8": {true, []string{width}},
	} {
		t.Run(options, func(t *testing.T) {
			b := newBench(t, size)
			b.Write(t, 0, make([]byte, size))
			if err := b.format(t, "ext4", strings.Fields(options)...); err != nil {
				t.Fatal(err)
			}
			var file unix.Stat_t
			if err := unix.Stat(b.File, &file); err != nil {
				t.Fatal(err)
			}
			if got := file.Blocks*512 < size/2; got != want.discards {
				t.Errorf("discarded: got %t, want %t", got, want.discards)
			}
			superblock := strings.Join(strings.Fields(command(t, "dumpe2fs", "-h", b.Path)), " ")
			for _, field := range want.superblock {
				if !strings.Contains(superblock, field) {
					t.Errorf("want %q in %s", field, superblock)
				}
			}
		})
	}
}

func TestFormat_ExtendedOptionsWithoutValue(t *testing.T) {
	disk.Need(t)
	if err := newBench(t, 64<<20).format(t, "ext4", "-E"); err == nil {
		t.Error("got no error")
	}
}
