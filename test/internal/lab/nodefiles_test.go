//go:build linux

package lab

import (
	"os"
	"strings"
	"testing"
)

// Nodes have the containerd configuration that is shipped, but for what cannot be.
func TestContainerd_ShippedConfig(t *testing.T) {
	shipped, err := os.ReadFile("../../../manifests/node/containerd.toml")
	if err != nil {
		t.Fatal(err)
	}
	for otherNetwork, differing := range map[bool]int{false: 1, true: 2} {
		got, err := containerdConfig(string(shipped), otherNetwork)
		if err != nil {
			t.Fatal(err)
		}
		var gone []string
		for line := range strings.Lines(string(shipped)) {
			if !strings.Contains(got, line) {
				gone = append(gone, line)
			}
		}
		if len(gone) != differing {
			t.Errorf("another network %v: %q are not as shipped, want %d lines:\n%s", otherNetwork, gone, differing, got)
		}
	}
	if _, err := containerdConfig("version = 3\n", false); err == nil {
		t.Error("a file that is unlike the one that is known is changed without a word")
	}
}
