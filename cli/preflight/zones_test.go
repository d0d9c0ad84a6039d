package preflight_test

import (
	"strings"
	"testing"

	"underlay/internal/testing/cloudtest"
	simulator "underlay/sandbox/openstack"
)

func TestCheck_VolumeZones(t *testing.T) {
	for want, c := range map[string]struct{ zones, setting string }{
		"ok Cinder has Nova's zones": {zones: "a b c"},
		"ok Cinder's only zone":      {zones: "nova"},
		"warning Pods in b may":      {zones: "a"},
		"ok Pods in b use":           {zones: "a ceph"},
		"ok Pods in a, b use":        {zones: "x y"},
		"ok nodes in every zone":     {zones: "x y", setting: "ignore-volume-az=true"},
	} {
		t.Run(want, func(t *testing.T) {
			got := check(t, func(p *project) {
				p.Cloud = cloudtest.New(simulator.Options{Zones: []string{"a", "b"}, VolumeZones: strings.Fields(c.zones)})
				p.Config = cloudtest.Config(t, p.Cloud, "[BlockStorage]", c.setting)
			})
			if !strings.Contains(got, "\nvolume zones "+want) || strings.HasPrefix(want, "warning") != strings.Contains(got, "ignore-volume-az=true") {
				t.Errorf("got%s", got)
			}
		})
	}
}

func TestCheck_DisabledVolumeZone(t *testing.T) {
	for want, c := range map[string]struct{ zones, disabled string }{
		"ok Cinder's only zone, ceph": {"nova ceph", "nova"},
		"warning Pods in b may":       {"a b", "b"},
	} {
		t.Run(want, func(t *testing.T) {
			got := check(t, func(p *project) {
				p.Cloud = cloudtest.New(simulator.Options{Zones: []string{"a", "b"}, VolumeZones: strings.Fields(c.zones)})
				p.DisableVolumeZone(c.disabled)
				p.Config = cloudtest.Config(t, p.Cloud)
			})
			if !strings.Contains(got, "\nvolume zones "+want) {
				t.Errorf("got%s", got)
			}
		})
	}
}
