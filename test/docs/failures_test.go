package docs_test

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"underlay/internal/lists"
	"underlay/internal/testing/releases"
)

// TestFailures_EachHasATest: every regression test in testdata/failures.tsv exists.
func TestFailures_EachHasATest(t *testing.T) {
	list, err := os.ReadFile("testdata/failures.tsv")
	if err != nil {
		t.Fatal(err)
	}
	tests, err := exec.CommandContext(t.Context(), "git", "-C", root, "grep", "-h", "^func Test", "--", "*_test.go").Output()
	if err != nil {
		t.Fatalf("list the tests: %v", err)
	}
	for line := range strings.Lines(string(list)) {
		test, failure, _ := strings.Cut(strings.TrimSpace(line), "\t")
		if !strings.Contains(string(tests), "func "+test+"(") {
			t.Errorf("%q has no test: got %q", failure, test)
		}
	}
}

// TestUsersPages_NameNoTestsOrCommits: a user has releases. A command that measures a figure may select tests.
func TestUsersPages_NameNoTestsOrCommits(t *testing.T) {
	forUsers := regexp.MustCompile(`^(README|CHANGELOG|SECURITY|charts/|examples/migrations/|docs/(how-to|reference|tutorial)/)`)
	commits := lists.Map(releases.All(), releases.Release.ShortCommit)
	named := regexp.MustCompile("`Test[A-Z]\\w+`|" + strings.Join(commits, "|"))
	for _, p := range pages(t) {
		if found := named.FindString(strings.Join(p.prose, "\n")); found != "" && forUsers.MatchString(p.path) {
			t.Errorf("%s names %s", p.path, found)
		}
	}
}

// TestGuides_NoReleaseHistory: the manual describes the current release. Earlier ones appear only in the changelog.
func TestGuides_NoReleaseHistory(t *testing.T) {
	release := regexp.MustCompile(`(Underlay|[Rr]elease)\s0\.\d+|\s0\.[1-9]\d*\.\d+|early releases?`)
	for _, p := range pages(t) {
		if found := release.FindString(strings.Join(p.prose, "\n")); found != "" && p.onSite() {
			t.Errorf("%s names a release: %q", p.path, found)
		}
	}
}
