package docs_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"underlay/internal/testing/skip"
)

// hollowPrograms stand for all that the Makefile and .ci/run would build, install or start.
var hollowPrograms = []string{
	"path/go", "path/gofmt", "path/gcc", "path/losetup", "path/tac", "hack/packages", "hack/older-kubernetes", "hack/older-openstack",
	"hack/tools/go.mod", "hack/tools/go.sum", // older than the linter
	"bin/golangci-lint", "bin/underlay", "bin/testbed", "bin/footprint", "bin/start-demo", "bin/demo/controlplane", "path/ln",
}

// hollowProgram prints its command line. It fails where make calls itself without end, and on the word in $FAIL.
const hollowProgram = `#!/bin/sh
echo "ran ${0##*/} $* with GOFLAGS=$GOFLAGS" >&2
[ "$1" != save ] || : >"$2"
case "$*" in *"${FAIL:-nothing fails}"*) exit 1 ;; esac
[ "${MAKELEVEL:-0}" -lt 5 ]
`

// runHollow runs a shell command on the real Makefile, .ci/run and hack/parts, among hollow programs.
func runHollow(t *testing.T, command string, morePrograms ...string) (string, error) {
	t.Helper()
	dir := t.TempDir()
	write := func(name, content string) {
		file := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(content), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"Makefile", ".ci/run", "hack/parts"} {
		write(name, read(t, name))
	}
	for _, name := range slices.Concat(hollowPrograms, morePrograms) {
		write(name, hollowProgram)
	}
	for _, name := range strings.Fields("bash cat cut dirname env find getconf grep make mktemp nice rm sed touch uname xargs") {
		program, err := exec.LookPath(name)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.Symlink(program, filepath.Join(dir, "path", name)); err != nil {
			t.Fatal(err)
		}
	}
	shell := exec.CommandContext(t.Context(), "bash", "-c", command)
	shell.Dir = dir
	shell.Env = []string{"PATH=" + filepath.Join(dir, "path"), "HOME=" + dir, "TMPDIR=" + dir, "MAKEFLAGS=s"}
	out, err := shell.CombinedOutput()
	return string(out), err
}

func TestFull_RunsEachPartOnce(t *testing.T) {
	skip.Large(t)
	const (
		quick      = "-short -p 4 -- ./test/e2e"
		guests     = "-timeout 150m ./test/guests"
		amphorae   = "testbed -with ovn,octavia,barbican,amphora run hack/parts"
		cilium     = "^TestCilium_"
		kubernetes = "ran older-kubernetes"
		scenarios  = "-v ./test/openstack/scenario"
		lint       = "ran golangci-lint"
		demo       = "ran start-demo"
	)
	full := []string{quick, guests, amphorae, cilium, kubernetes}
	for command, want := range map[string][]string{
		"make test":                                {quick},
		"make test FULL=yes":                       full,
		"FULL=yes make test":                       full,
		"make test-full FULL=yes":                  full,
		"make test FULL=yes PARTS=test":            {quick},
		"UNDERLAY_OPENSTACK=up make test FULL=yes": {quick, guests, kubernetes, scenarios},
		"FULL=yes .ci/run":                         slices.Concat(full, []string{lint, demo}),
	} {
		out, err := runHollow(t, command, "path/micromamba")
		if err != nil {
			t.Errorf("%s: %v\n%s", command, err, out)
			continue
		}
		for _, part := range slices.Concat(full, []string{scenarios, lint, demo}) {
			times := 0
			if slices.Contains(want, part) {
				times = 1
			}
			if got := strings.Count(out, part); got != times {
				t.Errorf("%s: got %q %d times, want %d", command, part, got, times)
			}
		}
	}
}

func TestFull_FailsWithPart(t *testing.T) {
	out, err := runHollow(t, "FAIL=./test/guests FULL=yes .ci/run")
	if err == nil || !strings.Contains(out, "test-guests: FAILED") {
		t.Errorf("got %v, want the failure of test-guests:\n%s", err, out)
	}
}

func TestFull_WithoutMicromamba(t *testing.T) {
	out, err := runHollow(t, "FULL=yes .ci/run")
	if err != nil || strings.Contains(out, "ran older-kubernetes") || !strings.Contains(out, "micromamba") {
		t.Errorf("got %v, want the other parts and a note:\n%s", err, out)
	}
}

// TestCI_GoTestFlags: CI uses no cached result. With -exec, a test program can fail to start with "text file busy".
func TestCI_GoTestFlags(t *testing.T) {
	out, err := runHollow(t, "FULL=yes .ci/run")
	commands := regexp.MustCompile(`ran go (test|tool .* gotestsum) .*`).FindAllString(out, -1)
	if err != nil || len(commands) == 0 {
		t.Fatalf("got %v, want commands that run tests:\n%s", err, out)
	}
	for _, command := range commands {
		if !strings.Contains(command, "-count=1") || strings.Contains(command, " -exec") {
			t.Errorf("want -count=1 and no -exec: %s", command)
		}
	}
}

func TestInstall_OnlyProgramsOfHost(t *testing.T) {
	for system, wantsDriver := range map[string]bool{"Linux": true, "Darwin": false} {
		out, err := runHollow(t, "make --dry-run --always-make install HOST_OS="+system+" -o go.mod -o go.sum")
		if err != nil || !strings.Contains(out, "./cmd/underlay") || strings.Contains(out, "cinder-csi-plugin") != wantsDriver {
			t.Errorf("%s: got %v and\n%s", system, err, out)
		}
	}
}
