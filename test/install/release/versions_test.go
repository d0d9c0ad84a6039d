package release_test

import (
	"regexp"
	"strings"
	"testing"

	kube "underlay/sandbox/kubernetes"
)

// TestReadme_Versions: Kubernetes' is what tests build, and
// OpenStack's what Debian's release has that they install.
func TestReadme_Versions(t *testing.T) {
	openstack := regexp.MustCompile(`Debian release that has (OpenStack \d+\.\d)`).FindStringSubmatch(read(t, "../../internal/testbed/packages.go"))
	if openstack == nil {
		t.Fatal("test/openstack does not say which OpenStack it installs")
	}
	readme := read(t, "../../../README.md")
	for _, want := range []string{"Kubernetes " + strings.TrimPrefix(kube.KubernetesVersion, "v") + " ", openstack[1] + " "} {
		if !strings.Contains(readme, want) {
			t.Errorf("the README does not name %s", want)
		}
	}
}
