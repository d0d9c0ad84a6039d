package main

import (
	"fmt"
	"os"
	"regexp"
	"strings"

	tree "underlay/internal/version"
)

// notesOf returns the section of a version in a changelog of Keep a Changelog's form.
// A version between releases, such as v0.0.0-27f3a70, has what is unreleased, or else the newest section.
func notesOf(changelog, version string) (string, error) {
	text, err := os.ReadFile(changelog)
	if err != nil {
		return "", err
	}
	number := strings.TrimPrefix(version, "v")
	if notes, found := section(string(text), number); found {
		return "# Underlay " + version + "\n\n" + notes, nil
	}
	if !strings.Contains(number, "-") {
		return "", fmt.Errorf("%s has no section [%s], which the release notes are", changelog, number)
	}
	notes, _ := section(string(text), "Unreleased")
	if strings.TrimSpace(notes) == "" {
		notes, _ = section(string(text), strings.TrimPrefix(tree.Release, "v"))
	}
	return "# Underlay " + version + ", between releases\n\n" + notes, nil
}

// relativeLink is a link to a file of the source tree.
var relativeLink = regexp.MustCompile(`\[([^\]]+)\]\(([^):#]+)(?:#[^)]*)?\)`)

// section is what stands below a heading "## [name]", up to the next one or the links
// at the end. It is read outside the source tree, so links into that become paths.
func section(text, name string) (string, bool) {
	_, rest, found := strings.Cut(text, "\n## ["+name+"]")
	if !found {
		return "", false
	}
	_, rest, _ = strings.Cut(rest, "\n") // the date
	rest, _, _ = strings.Cut(rest, "\n## ")
	rest, _, _ = strings.Cut(rest, "\n[Unreleased]: ")
	return relativeLink.ReplaceAllString(strings.TrimSpace(rest), "$1 (`$2`)") + "\n", true
}
