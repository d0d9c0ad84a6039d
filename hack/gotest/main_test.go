package main

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// sampleModule has one test that starts no process, and two that read the file "state" through a child process.
var sampleModule = map[string]string{
	"go.mod": "module sample\n\ngo 1.26.0\n",
	"state":  "good",
	"helper/helper.go": `package helper
		import "os/exec"
		func Check() error { return exec.Command("grep", "-q", "good", "../state").Run() }`,
	"pure/pure_test.go": `package pure
		import "testing"
		func Test(t *testing.T) {}`,
	"direct/direct_test.go": `package direct_test
		import ("os/exec"; "testing")
		func Test(t *testing.T) { if exec.Command("grep", "-q", "good", "../state").Run() != nil { t.Fail() } }`,
	"indirect/indirect_test.go": `package indirect
		import ("sample/helper"; "testing")
		func Test(t *testing.T) { if helper.Check() != nil { t.Fail() } }`,
}

func enterSampleModule(t *testing.T) {
	t.Helper()
	t.Chdir(t.TempDir())
	t.Setenv("GOFLAGS", strings.ReplaceAll(os.Getenv("GOFLAGS"), "-count=1", ""))
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "RAPID_") {
			t.Setenv(name, "") // restores the variable after the test
			if err := os.Unsetenv(name); err != nil {
				t.Fatal(err)
			}
		}
	}
	for name, content := range sampleModule {
		write(t, name, content)
	}
}

func write(t *testing.T, name, content string) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, []byte(content), 0o644)); err != nil {
		t.Fatal(err)
	}
}

var resultLine = regexp.MustCompile(`"Output":"(ok|FAIL) *\\tsample/(\w+)\\t(\(cached\))?`)

// results runs the command, and returns lines such as "ok pure (cached)".
func results(t *testing.T, pattern string) (lines []string, err error) {
	t.Helper()
	var out strings.Builder
	err = run(t.Context(), []string{"-vet=off", "--", pattern}, &out)
	for _, match := range resultLine.FindAllStringSubmatch(out.String(), -1) {
		lines = append(lines, strings.TrimSpace(strings.Join(match[1:], " ")))
	}
	slices.Sort(lines)
	return lines, err
}

func TestRun_CachesOnlyWithoutChildProcesses(t *testing.T) {
	enterSampleModule(t)
	if got, err := results(t, "./..."); err != nil || len(got) != 3 {
		t.Fatalf("first run: got %q and %v, want three packages that pass", got, err)
	}

	write(t, "state", "bad")
	got, err := results(t, "./...")
	if want := []string{"FAIL direct", "FAIL indirect", "ok pure (cached)"}; !errors.Is(err, errFailed) || !slices.Equal(got, want) {
		t.Errorf("after the file has changed: got %q and %v, want %q and a failure", got, err, want)
	}

	t.Setenv("RAPID_SEED", "0")
	if got, err := results(t, "./pure"); err != nil || !slices.Equal(got, []string{"ok pure"}) {
		t.Errorf("with RAPID_SEED: got %q and %v, want a new run", got, err)
	}
}

func TestRun_FailsWithoutPackages(t *testing.T) {
	enterSampleModule(t)
	write(t, "empty/README", "")
	for _, pattern := range []string{"./misspelled", "./empty/..."} {
		if _, err := results(t, pattern); err == nil {
			t.Errorf("%s: got no error", pattern)
		}
	}
}
