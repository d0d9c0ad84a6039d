package docs_test

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// TestFailures_EachHasATest: the pages say that each of their rows is tested, and testdata/failures.tsv says by what.
func TestFailures_EachHasATest(t *testing.T) {
	page := read(t, "docs/explanation/differences.md") + read(t, "docs/developing/rarer-failures.md")
	list, err := os.ReadFile("testdata/failures.tsv")
	if err != nil {
		t.Fatal(err)
	}
	tests, err := exec.CommandContext(t.Context(), "git", "-C", root, "grep", "-h", "^func Test", "--", "*_test.go").Output()
	if err != nil {
		t.Fatalf("list the tests: %v", err)
	}
	testOf := map[string]string{}
	for line := range strings.Lines(string(list)) {
		test, failure, _ := strings.Cut(strings.TrimSpace(line), "\t")
		testOf[failure] = test
	}
	for _, row := range regexp.MustCompile(`(?m)^\| ([^|]+) \|`).FindAllStringSubmatch(page, -1) {
		failure := row[1]
		if failure != "Failure" && !strings.Contains(string(tests), "func "+testOf[failure]+"(") {
			t.Errorf("%q has no test: got %q", failure, testOf[failure])
		}
		delete(testOf, failure)
	}
	for failure := range testOf {
		t.Errorf("the page has no row %q", failure)
	}
}

// TestUsersPages_NameNoTestsOrCommits: a user has releases. A command that measures a figure may select tests.
func TestUsersPages_NameNoTestsOrCommits(t *testing.T) {
	forUsers := regexp.MustCompile(`^(README|CHANGELOG|SECURITY|charts/|docs/(how-to|explanation|reference|tutorial)/)`)
	named := regexp.MustCompile("`Test[A-Z]\\w+`|27f3a70|0ab5aaf|006ab96|ebc20bb")
	for _, p := range pages(t) {
		if found := named.FindString(strings.Join(p.prose, "\n")); found != "" && forUsers.MatchString(p.path) {
			t.Errorf("%s names %s", p.path, found)
		}
	}
}
