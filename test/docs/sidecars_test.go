package docs_test

import (
	"regexp"
	"slices"
	"testing"
)

// TestMirrorGuide_ListsSidecars: an offline cluster has only the images that the guide lists.
func TestMirrorGuide_ListsSidecars(t *testing.T) {
	images := func(text string) []string {
		return slices.Sorted(slices.Values(regexp.MustCompile(`registry\.k8s\.io/[\w/-]+:v[\d.]+`).FindAllString(text, -1)))
	}
	got, want := images(read(t, "docs/how-to/publish.md")), images(read(t, "manifests/csi/controller.yaml")+read(t, "manifests/csi/node.yaml"))
	if len(want) == 0 || !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
