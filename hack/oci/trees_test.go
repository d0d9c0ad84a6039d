package oci

import (
	"os"
	"path/filepath"
	"testing"
)

// TestTrees_Links: an absolute link means the package's file, and not this machine's.
func TestTrees_Links(t *testing.T) {
	tree := t.TempDir()
	if err := os.WriteFile(filepath.Join(tree, "mke2fs"), nil, 0o755); err != nil {
		t.Fatal(err)
	}
	for link, target := range map[string]string{"absolute": "/mke2fs", "relative": "../../absolute", "circle": "circle"} {
		if err := os.Symlink(target, filepath.Join(tree, link)); err != nil {
			t.Fatal(err)
		}
	}
	for _, link := range []string{"/absolute", "/relative"} {
		if source, found := (trees{tree}).find(link); !found || source != filepath.Join(tree, "mke2fs") {
			t.Errorf("%s: got %q, %t", link, source, found)
		}
	}
	if source, found := (trees{tree}).find("/circle"); found {
		t.Errorf("a link to itself: got %q", source)
	}
}
