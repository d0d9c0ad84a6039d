package block_test

import (
	"slices"
	"testing"

	"underlay/internal/cloud"
	"underlay/pkg/volumes/block"
)

func TestZones_Unrestricted(t *testing.T) {
	type names = []string
	for name, c := range map[string]struct {
		zones       block.Zones
		nodes, want names
	}{
		"Nova has the same zones":              {block.Zones{Volume: names{"a", "b"}, Compute: names{"a", "b"}}, names{"a"}, nil},
		"Nova has other zones":                 {block.Zones{Volume: names{"ssd"}, Compute: names{"a", "b"}}, names{"a"}, names{"ssd"}},
		"Nova lacks one zone":                  {block.Zones{Volume: names{"a", "ssd"}, Compute: names{"a", "b"}}, names{"a"}, names{"ssd"}},
		"only the default zone matches":        {block.Zones{Volume: names{"nova"}, Compute: names{"nova", "a"}}, names{"a"}, names{"nova"}},
		"nodes are in the default zone":        {block.Zones{Volume: names{"nova"}, Compute: names{"nova"}}, names{"nova"}, nil},
		"Nova's zones cannot be read":          {block.Zones{Volume: names{"a", "b", "nova"}, Servers: names{"a"}}, nil, names{"nova"}},
		"only a disabled zone matches":         {block.Zones{Volume: names{"b"}, Disabled: names{"a"}}, names{"a"}, nil},
		"a node is in a zone that Nova lacks":  {block.Zones{Volume: names{"a", "b"}, Compute: names{"a"}}, names{"a", "c"}, nil},
		"the label differs from the zone name": {block.Zones{Volume: names{"Zone 1"}}, names{cloud.VolumeZoneValue("Zone 1")}, nil},
	} {
		if got := c.zones.Unrestricted(c.nodes); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
