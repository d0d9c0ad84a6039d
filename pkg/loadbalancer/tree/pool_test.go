package tree_test

import (
	"testing"
	"time"

	"underlay/pkg/loadbalancer/tree"
)

func TestMonitor_DetectionUsesLargerRetryCount(t *testing.T) {
	for want, m := range map[time.Duration]tree.Monitor{
		0:                {},
		29 * time.Second: {Delay: new(5), Timeout: new(3), MaxRetries: new(1), MaxRetriesDown: new(3)},
		37 * time.Second: {Delay: new(5), Timeout: new(3), MaxRetries: new(4), MaxRetriesDown: new(3)},
	} {
		if got := m.Detection(); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
