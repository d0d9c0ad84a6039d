package sidecars

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const manifests = `
      containers:
        - image: registry.example.org/team/csi-attacher:v4
          name: csi-attacher
        - name: csi-resizer
          image: "registry.example.org/team/csi-resizer:v2"
        - name: other
          image: registry.example.org/team/not-csi-provisioner:v1
`

func TestImages_Names(t *testing.T) {
	for name, want := range map[string]string{
		"csi-attacher": "registry.example.org/team/csi-attacher:v4",
		"csi-resizer":  "registry.example.org/team/csi-resizer:v2",
	} {
		if got, err := refOf(name, []string{"", manifests}); err != nil || got != want {
			t.Errorf("%s: got %q (%v), want %q", name, got, err, want)
		}
	}
	if got, err := refOf("csi-provisioner", []string{manifests}); err == nil {
		t.Errorf("got %q for an image that nobody asks for", got)
	}
}

func TestPrograms_Built(t *testing.T) {
	if built := slices.Sorted(maps.Keys(sources)); !slices.Equal(built, slices.Sorted(slices.Values(Names))) {
		t.Errorf("the modules build %v, the names are %v", built, Names)
	}
}

// TestVersions_MatchManifests: what is shown on real nodes is what
// the manifests run.
func TestVersions_MatchManifests(t *testing.T) {
	shipped, err := os.ReadFile("../../../manifests/csi/controller.yaml")
	if err != nil {
		t.Fatal(err)
	}
	for name, module := range sources {
		if name == SnapshotController {
			continue // its manifest is external-snapshotter's
		}
		want := regexp.MustCompile(`(?m)^\s` + regexp.QuoteMeta(module) + ` (v\S+)`).FindSubmatch(sidecarsMod)
		if want == nil {
			t.Errorf("sidecars.mod does not require the module of %s", name)
			continue
		}
		ref, err := refOf(name, []string{string(shipped)})
		if got := ref[strings.LastIndex(ref, ":")+1:]; err != nil || got != string(want[1]) {
			t.Errorf("%s: the manifest asks for %s (%v), and %s is built", name, got, err, want[1])
		}
	}
}
