//go:build linux

package testbed

import (
	"io"
	"os"
	"slices"
	"strings"
	"testing"
)

func TestCeph_OnRequest(t *testing.T) {
	for storage, c := range map[string]struct{ with, config []string }{
		"files": {[]string{"cinder"}, []string{"\nenabled_backends = files\n", "\nbackup_driver = cinder.backup.drivers.posix."}},
		"ceph":  {[]string{"cinder", "ceph"}, []string{"\nenabled_backends = ceph,files\n", "\nbackup_driver = cinder.backup.drivers.ceph.", "\n[ceph]\n"}},
	} {
		b, err := New(Options{Dir: t.TempDir(), Progress: io.Discard, With: c.with})
		if err != nil {
			t.Fatal(err)
		}
		if err := b.configure(t.Context()); err != nil {
			t.Fatal(err)
		}
		config, err := os.ReadFile(b.path("/etc/cinder/cinder.conf"))
		for _, want := range c.config {
			if !strings.Contains(string(config), want) {
				t.Errorf("%s: got no %q (%v)", storage, want, err)
			}
		}
		if got := b.storage(); got != storage {
			t.Errorf("got the storage %q, want %q", got, storage)
		}
		if got := b.lacks(nil, ""); slices.Contains(got, withCeph) != (storage == "ceph") {
			t.Errorf("%s, and up without Ceph: got %v", storage, got)
		}
	}
}

func TestCeph_RefusedCombinations(t *testing.T) {
	for _, with := range [][]string{{"ceph"}, {"cinder", "ceph", "ovn", "libvirt"}} {
		if _, err := services(with...); err == nil || !strings.Contains(err.Error(), "ceph needs") {
			t.Errorf("%v: got %v, want a refusal", with, err)
		}
	}
}
