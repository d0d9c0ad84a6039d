package docs_test

import (
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"underlay/internal/testing/skip"
)

// read returns a file of the repository.
func read(t *testing.T, name string) string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(root, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

// TestMakefile_Parts: make test-full runs every test target, and .ci/run none that is not there.
func TestMakefile_Parts(t *testing.T) {
	makefile, part := read(t, "Makefile"), regexp.MustCompile(`\btest-[a-z0-9-]+`)
	listed := regexp.MustCompile(`(?m)^PARTS (.*\\\n)*.*|hack/parts .*`).FindAllString(makefile, -1)
	full := part.FindAllString(strings.Join(listed, " "), -1)
	for _, match := range target.FindAllStringSubmatch(makefile, -1) {
		if name := match[1]; part.MatchString(name) && name != "test-full" && !slices.Contains(full, name) {
			t.Errorf("make test-full does not run %s: add it to PARTS", name)
		}
	}
	for _, name := range slices.Concat(full, part.FindAllString(read(t, ".ci/run"), -1)) {
		if !strings.Contains(makefile, "\n"+name+":") {
			t.Errorf("the Makefile has no %s", name)
		}
	}
}

// TestMakefile_Packages: some target runs each package that UNIT leaves out.
func TestMakefile_Packages(t *testing.T) {
	makefile := read(t, "Makefile")
	excluded := regexp.MustCompile(regexp.MustCompile(`(?m)^UNIT .* grep -vE '(.*)'`).FindStringSubmatch(makefile)[1])
	named := func(dir string) bool {
		return slices.ContainsFunc(strings.Fields(makefile), func(word string) bool {
			tree, below := strings.CutSuffix(word, "...")
			return word == "./"+dir || below && strings.HasPrefix(tree, "./test/") && strings.HasPrefix("./"+dir+"/", tree)
		})
	}
	err := fs.WalkDir(os.DirFS(root), "test", func(file string, _ fs.DirEntry, err error) error {
		if dir := path.Dir(file); strings.HasSuffix(file, "_test.go") && excluded.MatchString("underlay/"+dir) && !named(dir) {
			t.Errorf("no target runs %s", file)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

// fakeMake stands for make: bad fails, and slow ends when beside has begun.
const fakeMake = `#!/bin/sh
echo "this is $2"
case $2 in
bad) exit 2 ;;
beside) : >"$0.begun" ;;
slow) for i in $(seq 600); do [ -e "$0.begun" ] && exit 0; sleep 0.1; done; exit 1 ;;
esac
`

// TestPartsRunInLists: all parts run whichever fails, the second list runs beside
// the first, and the table and the exit status tell what came of each.
func TestPartsRunInLists(t *testing.T) {
	skip.UnlessLinux(t, "a current bash")
	stand := filepath.Join(t.TempDir(), "make")
	if err := os.WriteFile(stand, []byte(fakeMake), 0o755); err != nil {
		t.Fatal(err)
	}
	parts := func(lists ...string) (string, error) {
		run := exec.CommandContext(t.Context(), filepath.Join(root, "hack", "parts"), lists...)
		run.Env = append(os.Environ(), "MAKE="+stand)
		out, err := run.CombinedOutput()
		return string(out), err
	}
	out, err := parts("slow bad | beside other", "last")
	if err == nil {
		t.Error("a part failed, and the exit status is 0")
	}
	_, table, _ := strings.Cut(out, "=== The parts of the tests")
	want := []string{"passed slow", "FAILED bad", "passed beside", "passed other", "passed last"}
	var got []string
	for _, row := range regexp.MustCompile(`(?m)^ +[0-9:]+ +(passed|FAILED) +(.+)$`).FindAllStringSubmatch(table, -1) {
		got = append(got, row[1]+" "+row[2])
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("table (-want +got):\n%s\n%s", diff, out)
	}
	if last, of := strings.Index(out, "this is last"), strings.Index(out, "this is other"); of < 0 || last < of {
		t.Errorf("the last list did not wait for what runs beside the first:\n%s", out)
	}
	if out, err := parts("good"); err != nil {
		t.Errorf("one part that passes: %v\n%s", err, out)
	}
}

func TestMakefile_Help(t *testing.T) {
	out, err := exec.CommandContext(t.Context(), "make", "--no-print-directory", "-C", root).Output()
	if err != nil {
		t.Fatal(err)
	}
	help := string(out)
	for _, match := range target.FindAllStringSubmatch(read(t, "Makefile"), -1) {
		if name := match[1]; name != "help" && !strings.Contains(help, "\n  "+name+" ") {
			t.Errorf("make help lacks %s", name)
		}
	}
	for line := range strings.SplitSeq(help, "\n") {
		if len(line) > 80 {
			t.Errorf("wider than 80 columns: %s", line)
		}
	}
}
