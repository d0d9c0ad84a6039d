package docs_test

import (
	"os/exec"
	"strings"
	"testing"
)

// TestPrintedLinks_LeadSomewhere checks the links in all files other than pages.
func TestPrintedLinks_LeadSomewhere(t *testing.T) {
	const link = `(docs/(adr|developing|how-to|reference|tutorial)|examples/migrations)/[A-Za-z0-9-]+\.md(#[a-z0-9-]+)?`
	out, err := exec.CommandContext(t.Context(), "git", "-C", root, "grep", "-IhoE", link, "--", ":!*.md").Output()
	if err != nil {
		t.Fatalf("list the links: %v", err)
	}
	anchors := map[string]map[string]bool{}
	for _, p := range pages(t) {
		anchors[p.path] = p.anchors()
	}
	for _, printed := range strings.Fields(string(out)) {
		path, anchor, _ := strings.Cut(printed, "#")
		if headings, exists := anchors[path]; !exists || anchor != "" && !headings[anchor] {
			t.Errorf("%s leads nowhere", printed)
		}
	}
}
