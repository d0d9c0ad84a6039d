package docs_test

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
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
	forUsers := regexp.MustCompile(`^(README|CHANGELOG|SECURITY|charts/|docs/(how-to|explanation|reference|tutorial)/)`)
	named := regexp.MustCompile("`Test[A-Z]\\w+`|27f3a70|0ab5aaf|006ab96|ebc20bb|6c221a4|28dc150")
	for _, p := range pages(t) {
		if found := named.FindString(strings.Join(p.prose, "\n")); found != "" && forUsers.MatchString(p.path) {
			t.Errorf("%s names %s", p.path, found)
		}
	}
}
