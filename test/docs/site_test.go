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
		if !p.onSite() {
			continue
		}
		name := strings.TrimPrefix(p.path, "docs/")
		if at := slices.Index(listed, name); at >= 0 {
			listed = slices.Delete(listed, at, at+1)
		} else {
			t.Errorf("mkdocs.yml lacks %s", name)
		}
	}
	for _, name := range listed {
		t.Errorf("mkdocs.yml has %s twice, or it is no page of the manual", name)
	}
}
