package controller

import (
	"testing"

	"underlay/pkg/volumes/block"
)

func TestStillLacksRoom(t *testing.T) {
	used := func(volumes, gigabytes int64) block.Limits {
		return block.Limits{MaxVolumes: 10, UsedVolumes: volumes, MaxGigabytes: 1000, UsedGigabytes: gigabytes}
	}
	for name, c := range map[string]struct {
		before, now block.Limits
		want        bool
	}{
		"no room for the volume":                    {used(3, 900), used(3, 800), true},
		"room for the volume and the snapshot":      {used(3, 400), used(3, 400), false},
		"room for the volume, as before":            {used(2, 600), used(2, 600), true},
		"room for the volume after another backup":  {used(3, 900), used(2, 600), false},
		"room for the volume, and more than before": {used(2, 700), used(2, 600), false},
		"room for the volume after a deletion":      {used(10, 600), used(9, 600), false},
	} {
		if got := stillLacksRoom(c.before, c.now, 300); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}
