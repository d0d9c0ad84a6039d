//go:build linux

package testbed

import (
	"io"
	"strings"
	"testing"
)

func TestLibvirt_Refusals(t *testing.T) {
	for want, opts := range map[string]Options{
		"needs ovn":         {With: []string{"libvirt"}},
		"loop devices":      {With: []string{"ovn", "cinder", "libvirt"}, LoopDevices: true},
		"needs the release": {With: []string{"libvirt"}, Release: Zed},
	} {
		opts.Dir = t.TempDir()
		opts.Progress = io.Discard
		if _, err := New(opts); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("with %v: got %v, want %q", opts.With, err, want)
		}
	}
}
