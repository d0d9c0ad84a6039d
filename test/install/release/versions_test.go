//go:build linux

package release_test

import (
	"strings"
	"testing"

	kube "underlay/sandbox/kubernetes"
	"underlay/test/internal/testbed"
)

// TestReadme_Versions: the README names the Kubernetes and the OpenStack that the tests run.
func TestReadme_Versions(t *testing.T) {
	readme := read(t, "../../../README.md")
	for _, want := range []string{"Kubernetes " + strings.TrimPrefix(kube.KubernetesVersion, "v") + " ", "OpenStack " + testbed.DefaultRelease + " "} {
		if !strings.Contains(readme, want) {
			t.Errorf("the README does not name %s", want)
		}
	}
}
