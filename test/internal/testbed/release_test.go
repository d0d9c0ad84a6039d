//go:build linux

package testbed

import (
	"io"
	"path/filepath"
	"slices"
	"testing"
)

func TestRelease_OwnFolder(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	for name, want := range map[string]string{"": "openstack", Zed: "openstack-zed"} {
		b, err := New(Options{Release: name, Progress: io.Discard})
		if err != nil {
			t.Fatal(err)
		}
		if got := filepath.Base(b.opts.Dir); got != want {
			t.Errorf("release %q: got %s, want %s", name, got, want)
		}
	}
}

func TestRelease_ApplicationsReplaced(t *testing.T) {
	b := newTestbed(t, Options{Release: Zed})
	for _, want := range b.release.applications {
		if !slices.ContainsFunc(b.services, func(s service) bool { return slices.Contains(s.apis[0].command, want) }) {
			t.Errorf("no service runs %s", want)
		}
	}
}

func TestRelease_Refusals(t *testing.T) {
	if _, err := findRelease("yoga", nil); err == nil {
		t.Error("an unknown release: want an error")
	}
	if _, err := findRelease(Zed, []string{withOVN}); err == nil {
		t.Error("Zed with OVN: want an error")
	}
	b := newTestbed(t, Options{Release: Zed})
	for suite, refused := range map[string]bool{"trixie": true, "bookworm": false} {
		if err := b.write(baseNote, suite+"\n", 0o644); err != nil {
			t.Fatal(err)
		}
		if _, err := b.alreadyUp(); (err != nil) != refused {
			t.Errorf("Zed in a folder with %s: got %v", suite, err)
		}
	}
}
