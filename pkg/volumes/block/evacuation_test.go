package block_test

import (
	"strings"
	"testing"

	"underlay/internal/advice"
	"underlay/pkg/volumes/block"
)

func TestEvacuation_ResetsOnlyBlockingVolume(t *testing.T) {
	for name, tt := range map[string]struct {
		status block.Status
		server string
		want   bool
	}{
		"detaching":                   {block.StatusDetaching, "S", true},
		"in use":                      {block.StatusInUse, "S", false},
		"reserved":                    {block.StatusReserved, "S", false},
		"detaching from other server": {block.StatusDetaching, "other", false},
	} {
		v := block.Volume{ID: "V", Status: tt.status, Attachments: []block.Attachment{{ServerID: tt.server}}}
		before, _, _ := strings.Cut(v.Evacuation("S").Clause(advice.Target{Fails: true}), "server evacuate S")
		if strings.Contains(before, "volume set --state in-use V") != tt.want {
			t.Errorf("%s: got %q", name, before)
		}
	}
}
