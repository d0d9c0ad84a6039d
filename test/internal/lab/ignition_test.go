//go:build linux

package lab

import (
	"slices"
	"testing"
)

// A kubelet without --cloud-provider=external brings up a node that no cloud
// controller manager ever looks at.
func TestIgnition_KubeletFlags(t *testing.T) {
	l := &Lab{opts: Options{Root: "../../.."}}
	for _, controlPlane := range []bool{false, true} {
		_, flags, err := l.provisioned(controlPlane)
		if err != nil || !slices.Contains(flags, "--cloud-provider=external") {
			t.Errorf("control plane %t: got the flags %q: %v", controlPlane, flags, err)
		}
	}
}
