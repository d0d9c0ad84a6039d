//go:build linux

package testbed

import (
	"io"
	"os"
	"slices"
	"strings"
	"testing"
)

func TestAmphorae_OnRequest(t *testing.T) {
	for asked, driver := range map[bool]string{false: "amphora_noop_driver", true: "amphora_haproxy_rest_driver"} {
		opts := Options{Dir: t.TempDir(), Progress: io.Discard, With: []string{"ovn", "octavia"}, PortOffset: 10000}
		if asked {
			opts.With = append(opts.With, "amphora")
		}
		b, err := New(opts)
		if err != nil {
			t.Fatal(err)
		}
		if err := b.configure(t.Context()); err != nil {
			t.Fatal(err)
		}
		config, err := os.ReadFile(b.path("/etc/octavia/octavia.conf"))
		if err != nil || !strings.Contains(string(config), "amphora_driver = "+driver+"\n") || strings.Contains(string(config), "bind_port = 19443\n") != asked {
			t.Errorf("asked %v: got (%v)\n%s", asked, err, config)
		}
		var packages, programs []string
		ownMounts := false
		for _, s := range b.services {
			packages = append(packages, s.packages...)
			for _, p := range s.workers {
				programs, ownMounts = append(programs, p.name), ownMounts || p.ownMounts
			}
		}
		if slices.Contains(packages, "haproxy") != asked || slices.Contains(programs, healthManager) != asked || ownMounts != asked {
			t.Errorf("asked %v: got packages %v, programs %v, mounts of their own: %v", asked, packages, programs, ownMounts)
		}
		if got := b.amphorae(); (got != "") != asked {
			t.Errorf("asked %v: got amphorae in %q", asked, got)
		}
		if got := b.lacks(nil, ""); slices.Contains(got, "amphora") != asked {
			t.Errorf("asked %v, and up without them: got %v", asked, got)
		}
	}
}

func TestAmphorae_NeedOVNAndOctavia(t *testing.T) {
	for _, other := range []string{"ovn", "octavia"} {
		if _, err := services("amphora", other); err == nil || !strings.Contains(err.Error(), "needs ovn and octavia") {
			t.Errorf("with %s alone: got %v, want a refusal", other, err)
		}
	}
}
