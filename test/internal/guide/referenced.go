package guide

import (
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
)

var (
	reference   = regexp.MustCompile(`(docs/[\w/-]+\.md)#([\w-]+)`)
	notInAnchor = regexp.MustCompile(`[^\w -]`)
)

// Referenced returns the text of the sections of the manual that a message names, each on new lines. It ends the test if
// one of them does not exist.
func Referenced(t testing.TB, message string) (text string) {
	t.Helper()
	_, source, _, _ := runtime.Caller(0)
	for _, match := range reference.FindAllStringSubmatch(message, -1) {
		content, err := os.ReadFile(filepath.Join(filepath.Dir(source), Root, match[1]))
		if err != nil {
			t.Fatal(err)
		}
		section := sectionAt(string(content), match[2])
		if section == "" {
			t.Fatalf("the manual has no section %s", match[0])
		}
		text += "\n" + section
	}
	return text
}

// sectionAt returns the lines of a page from the heading with an anchor up to the next heading.
func sectionAt(page, anchor string) string {
	var section strings.Builder
	inSection := false
	for line := range strings.Lines(page) {
		if strings.HasPrefix(line, "##") {
			title := notInAnchor.ReplaceAllString(strings.Trim(line, "# \n"), "")
			inSection = strings.ReplaceAll(strings.ToLower(title), " ", "-") == anchor
		}
		if inSection {
			section.WriteString(line)
		}
	}
	return section.String()
}
