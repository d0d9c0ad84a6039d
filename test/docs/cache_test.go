package docs_test

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// sampleModule has a test without a child process, and two whose child process reads the file state.
var sampleModule = map[string]string{
	"go.mod":  "module underlay\n\ngo 1.26.0\n",
	"state":   "good",
	"summary": `while [ "$1" != -- ]; do shift; done; shift; exec go test -json "$@"`, // in place of gotestsum
	"pkg/helper/helper.go": `package helper
		import "os/exec"
		func Check() error { return exec.Command("grep", "-q", "good", "../../state").Run() }`,
	"pkg/pure/pure_test.go": `package pure
		import "testing"
		func Test(t *testing.T) {}`,
	"cli/direct/direct_test.go": `package direct_test
		import ("os/exec"; "testing")
		func Test(t *testing.T) { if exec.Command("grep", "-q", "good", "../../state").Run() != nil { t.Fail() } }`,
	"cli/indirect/indirect_test.go": `package indirect
		import ("testing"; "underlay/pkg/helper")
		func Test(t *testing.T) { if helper.Check() != nil { t.Fail() } }`,
	"cli/empty/README": "",
}

var resultLine = regexp.MustCompile(`"Output":"(ok|FAIL) *\\tunderlay/\w+/(\w+)\\t(\(cached\))?`)

func TestMakefile_UsesNoCachedResults(t *testing.T) {
	dir := t.TempDir()
	write := func(name, content string) {
		file := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, []byte(content), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	write("Makefile", read(t, "Makefile"))
	for name, content := range sampleModule {
		write(name, content)
	}
	// makeTest returns results such as "ok pure", which ends with "(cached)" if the test did not run.
	makeTest := func(variables ...string) (results []string, err error) {
		command := exec.CommandContext(t.Context(), "make", append([]string{"test", "SUMMARY=sh summary"}, variables...)...)
		command.Dir = dir
		command.Env = slices.DeleteFunc(os.Environ(), regexp.MustCompile(`^(MAKE|GOFLAGS=)`).MatchString)
		out, err := command.Output()
		for _, match := range resultLine.FindAllStringSubmatch(string(out), -1) {
			results = append(results, strings.TrimSpace(strings.Join(match[1:], " ")))
		}
		slices.Sort(results)
		return results, err
	}

	if got, err := makeTest("PACKAGES=./..."); err != nil || len(got) != 3 {
		t.Fatalf("first run: got %q and %v, want three packages that pass", got, err)
	}
	write("state", "bad")
	got, err := makeTest("PACKAGES=./...")
	if want := []string{"FAIL direct", "FAIL indirect", "ok pure"}; err == nil || !slices.Equal(got, want) {
		t.Errorf("after the file has changed: got %q and %v, want %q and a failure", got, err, want)
	}
	for _, pattern := range []string{"./misspelled", "./cli/empty/..."} {
		if _, err := makeTest("PACKAGES=" + pattern); err == nil {
			t.Errorf("%s: got no error", pattern)
		}
	}
}
