package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"underlay/hack/oci"
	"underlay/internal/version"
)

const changelog = `# Changelog

## [Unreleased]

- Something new.

## [0.2.0] - 2027-01-02

### Added

- [Two](docs/two.md#more), as [others](https://example.org/two) have.

## [0.1.0] - 2026-12-22

- One.

[Unreleased]: https://example.org/compare
`

func TestNotes_Section(t *testing.T) {
	file := filepath.Join(t.TempDir(), "CHANGELOG.md")
	if err := os.WriteFile(file, []byte(changelog), 0o600); err != nil {
		t.Fatal(err)
	}
	for version, want := range map[string]string{
		"v0.2.0":             "# Underlay v0.2.0\n\n### Added\n\n- Two (`docs/two.md`), as [others](https://example.org/two) have.\n",
		"v0.1.0":             "# Underlay v0.1.0\n\n- One.\n",
		"v0.2.0-5-gabcdef0":  "# Underlay v0.2.0-5-gabcdef0, between releases\n\n- Something new.\n",
		"v0.0.0-g27f3a70":    "# Underlay v0.0.0-g27f3a70, between releases\n\n- Something new.\n",
		"v0.3.0-rc.1-dirty1": "# Underlay v0.3.0-rc.1-dirty1, between releases\n\n- Something new.\n",
	} {
		if got, err := notesOf(file, version); err != nil || got != want {
			t.Errorf("%s: got %q, %v, want %q", version, got, err, want)
		}
	}
	if got, err := notesOf(file, "v0.3.0"); err == nil || !strings.Contains(err.Error(), "[0.3.0]") {
		t.Errorf("a release that the changelog does not know: got %q, %v", got, err)
	}
}

// TestNotes_ThisRelease: make release fails without them.
func TestNotes_ThisRelease(t *testing.T) {
	for _, name := range []string{"v0.1.0", version.Release, version.Release + "-mine"} {
		notes, err := notesOf("../../CHANGELOG.md", name)
		if err != nil || strings.Count(notes, "\n") < 5 {
			t.Errorf("%s: got %q, %v", name, notes, err)
		}
	}
}

// TestChart_VersionAndRegistry: with the version, the registry and nothing hidden.
func TestChart_VersionAndRegistry(t *testing.T) {
	charts := t.TempDir()
	for name, content := range map[string]string{
		"Chart.yaml": "apiVersion: v2\nname: web\nversion: 0.0.0\nappVersion: latest\n", "values.yaml": "repository: " + oci.ExampleRegistry + "/web\n",
		"templates/web.yaml": "kind: Pod\n", ".helmignore": "*.orig\n",
	} {
		file := filepath.Join(charts, "web", name)
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	r := newRelease()
	r.version, r.registry, r.out = "v1.2.3", "registry.test/team", t.TempDir()
	files, err := r.chart(filepath.Join(charts, "web"))
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]string{}
	for _, f := range files {
		got[f.name] = string(f.content)
	}
	if want := "apiVersion: v2\nname: web\nversion: 1.2.3\nappVersion: v1.2.3\n"; got["Chart.yaml"] != want {
		t.Errorf("Chart.yaml: got %q, want %q", got["Chart.yaml"], want)
	}
	if want := "repository: registry.test/team/web\n"; got["values.yaml"] != want || len(got) != 3 {
		t.Errorf("got %v", got)
	}
	for range 2 {
		if err := r.charts(charts); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := os.Stat(filepath.Join(r.out, "web-1.2.3.tgz")); err != nil {
		t.Error(err)
	}
}

// TestRelease_ReplacesPrevious: and leaves what else is in the folder.
func TestRelease_ReplacesPrevious(t *testing.T) {
	r := release{out: t.TempDir(), version: "v1.0.0"}
	if err := os.WriteFile(filepath.Join(r.out, "diary"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	var sums [2]string
	for i, created := range []time.Time{time.Unix(1, 0), time.Unix(1, 0).UTC()} {
		r.made, r.files = created, nil
		if err := r.archive("old.tar.gz", "old", []file{{name: "b", content: []byte("b")}, {name: "a", link: "b"}}); err != nil {
			t.Fatal(err)
		}
		if err := r.checksums(); err != nil {
			t.Fatal(err)
		}
		text, err := os.ReadFile(filepath.Join(r.out, checksumsName))
		if err != nil {
			t.Fatal(err)
		}
		sums[i] = string(text)
	}
	if sums[0] != sums[1] || !strings.HasSuffix(sums[0], "  old.tar.gz\n") {
		t.Errorf("the same release has other checksums: %q", sums)
	}
	if err := removeReleased(r.out); err != nil {
		t.Fatal(err)
	}
	left, err := os.ReadDir(r.out)
	if err != nil || len(left) != 2 || left[0].Name() != checksumsName || left[1].Name() != "diary" {
		t.Errorf("got %v, %v, want the checksums, which are written next, and the diary", left, err)
	}
}
