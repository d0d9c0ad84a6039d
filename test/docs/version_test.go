package docs_test

import (
	"flag"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"underlay/internal/version"
)

var updateVersion = flag.Bool("update", false, "Write the version of internal/version into the charts, manifests and guides.")

// versionPlaces match where a file names Underlay's version; the second group is the version. Those of
// kubernetes/cloud-provider-openstack, whose images and charts have the same names, begin with 1 or 2.
var versionPlaces = []*regexp.Regexp{
	regexp.MustCompile(`(/(?:openstack-cloud-controller-manager|cinder-csi-plugin):)(v0\.\d+\.\d+|latest)\b`),
	regexp.MustCompile(`((?:VERSION|\?ref|image\.tag)=|(?:underlay|-manager|-plugin|-csi)-)(v?0\.\d+\.\d+)`),
	regexp.MustCompile("(This is version |with the tag `|git tag |git push origin )(v?0\\.\\d+\\.\\d+)"),
	regexp.MustCompile(`(?m)^( *newTag: |version: |appVersion: )(v?0\.\d+\.\d+|latest)$`),
}

// TestVersion_Followed: charts, manifests and guides name the version of internal/version.
func TestVersion_Followed(t *testing.T) {
	var names []string
	for _, top := range []string{"README.md", "charts", "manifests", "docs"} {
		err := fs.WalkDir(os.DirFS(root), top, func(name string, entry fs.DirEntry, err error) error {
			if err == nil && !entry.IsDir() {
				names = append(names, name)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	var naming []string
	for _, name := range names {
		content, err := os.ReadFile(filepath.Join(root, name))
		if err != nil {
			t.Fatal(err)
		}
		text := string(content)
		for _, place := range versionPlaces {
			text = place.ReplaceAllStringFunc(text, func(found string) string {
				parts, want := place.FindStringSubmatch(found), version.Release
				if strings.HasPrefix(parts[2], "0") { // the version of a chart
					want = strings.TrimPrefix(want, "v")
				}
				if parts[2] != want && !*updateVersion {
					t.Errorf("%s has %q, want %s: run this test with -update", name, found, want)
				}
				naming = append(naming, name)
				return parts[1] + want
			})
		}
		if *updateVersion && text != string(content) {
			if err := os.WriteFile(filepath.Join(root, name), []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, name := range []string{
		"charts/openstack-cloud-controller-manager/Chart.yaml", "charts/openstack-cinder-csi/Chart.yaml", "manifests/image/kustomization.yaml",
		"manifests/daemonset/daemonset.yaml", "manifests/csi/node.yaml", "manifests/static-pod/openstack-cloud-controller-manager.yaml",
	} {
		if !slices.Contains(naming, name) {
			t.Errorf("%s names no version of Underlay", name)
		}
	}
}
