package charts_test

import (
	"encoding/base64"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"underlay/test/internal/helm"
)

// upstreamValue is a value of upstream's chart with an example, and what this chart does with it. See the files in testdata.
type upstreamValue struct {
	Value                        any
	Adds, Removes, Note, Refusal string
}

// TestUpstreamValues checks that each value of upstream's charts changes the objects, gets a note or is refused.
func TestUpstreamValues(t *testing.T) {
	for file, release := range map[string]helm.Release{
		"testdata/csi/upstream-values.yaml":      driverRelease(""),
		controllerData + "/upstream-values.yaml": controllerRelease("cloudConfig: {global: {username: a}}"),
	} {
		content, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		var groups []map[string]upstreamValue
		if err := yaml.UnmarshalStrict(content, &groups); err != nil {
			t.Fatal(err)
		}
		plain, err := helm.Template(t, release)
		if err != nil {
			t.Fatal(err)
		}
		for _, group := range groups {
			release.Files = []string{valuesOf(t, group)}
			text, err := helm.Template(t, release)
			for name, value := range group {
				switch {
				case value.Refusal != "":
					refused(t, err, value.Refusal)
				case err != nil:
					t.Fatal(err)
				case !value.isShown(plain, text):
					t.Errorf("%s: %s has no result, want %+v", release.Name, name, value)
				}
			}
		}
	}
}

// isShown reports whether the expected result is the difference between the renderings without and with the value.
func (v upstreamValue) isShown(without, with string) bool {
	objectsBefore, notesBefore := splitComments(without)
	objects, notes := splitComments(with)
	appears := func(text, before, after string) bool {
		return !strings.Contains(before, text) && strings.Contains(after, text)
	}
	return appears(v.Adds, objectsBefore, objects) || appears(v.Removes, objects, objectsBefore) || appears(v.Note, notesBefore, notes)
}

// splitComments separates the objects of a rendering from the comments that have its notes. It decodes cloud.conf.
func splitComments(text string) (objects, comments string) {
	var parts [2]strings.Builder
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, "#") {
			parts[1].WriteString(line)
		} else {
			parts[0].WriteString(line)
		}
		if encoded, found := strings.CutPrefix(strings.TrimSpace(line), "cloud.conf: "); found {
			if file, err := base64.StdEncoding.DecodeString(strings.Trim(encoded, `"`)); err == nil {
				parts[0].Write(file)
			}
		}
	}
	return parts[0].String(), parts[1].String()
}

// valuesOf writes a values file with all examples of a group, and returns its path.
func valuesOf(t *testing.T, group map[string]upstreamValue) string {
	t.Helper()
	values := map[string]any{}
	for name, example := range group {
		section, keys := values, strings.Split(name, ".")
		for _, key := range keys[:len(keys)-1] {
			inner, exists := section[key].(map[string]any)
			if !exists {
				inner = map[string]any{}
				section[key] = inner
			}
			section = inner
		}
		section[keys[len(keys)-1]] = example.Value
	}
	text, err := yaml.Marshal(values)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "examples.yaml")
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}
