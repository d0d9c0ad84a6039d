package tree_test

import (
	"testing"

	"underlay/pkg/loadbalancer/tree"
)

func TestStatistics_ShowTraffic(t *testing.T) {
	idle, connected := tree.Statistics{Connections: 3, BytesIn: 10}, tree.Statistics{Connections: 3, BytesIn: 10, Open: 1}
	for name, c := range map[string]struct {
		earlier, now tree.Statistics
		want         bool
	}{
		"no client":                  {idle, idle, false},
		"a request":                  {idle, tree.Statistics{Connections: 4, BytesIn: 20}, true},
		"an open, quiet connection":  {connected, connected, true},
		"the last connection closed": {connected, idle, false},
	} {
		if got := c.now.ShowTraffic(c.earlier); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
