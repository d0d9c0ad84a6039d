package docs_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestSidebar_Complete: the site's sidebar has each page of the manual once, and no other.
func TestSidebar_Complete(t *testing.T) {
	_, sidebar, _ := strings.Cut(read(t, "mkdocs.yml"), "\nnav:\n")
	listed := regexp.MustCompile(`\S+\.md\b`).FindAllString(sidebar, -1)
	for _, p := range pages(t) {
		name, inManual := strings.CutPrefix(p.path, "docs/")
		if at := slices.Index(listed, name); inManual && at >= 0 {
			listed = slices.Delete(listed, at, at+1)
		} else if inManual && !p.retired() {
			t.Errorf("mkdocs.yml lacks %s", name)
		}
	}
	for _, name := range listed {
		t.Errorf("mkdocs.yml has %s twice, or there is no such page", name)
	}
}
