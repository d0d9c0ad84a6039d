package docs_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// hollowPrograms stand for all that the Makefile and .ci/run would build, install or start.
var hollowPrograms = []string{
	"path/go", "path/gofmt", "path/gcc", "path/losetup", "path/tac", "hack/packages", "hack/other-kubernetes", "hack/older-openstack",
	"hack/get-kubernetes",
	"hack/tools/go.mod", "hack/tools/go.sum", // older than the linter
	"bin/golangci-lint", "bin/underlay", "bin/testbed", "bin/start-demo", "bin/demo/controlplane", "path/ln",
}

// hollowProgram prints its command line. It fails where make calls itself without end, and on the word in $FAIL.
const hollowProgram = `#!/bin/sh
echo "ran ${0##*/} $* with GOFLAGS=$GOFLAGS" >&2
case "$*" in *"${FAIL:-nothing fails}"*) exit 1 ;; esac
[ "${MAKELEVEL:-0}" -lt 5 ]
`

// runHollow runs a shell command on the real Makefile, .ci/run and hack/parts, among hollow programs.
func runHollow(t *testing.T, command string) (string, error) {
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
	for _, name := range hollowPrograms {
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
	out, err := runHollow(t, "make test-full")
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, part := range []string{
		"-short -p 4 -count=1 ./test/e2e", "-timeout 150m ./test/guests", "^TestCilium_", "ran other-kubernetes",
		"testbed -with ovn,octavia,barbican,amphora run hack/parts test-amphora | test-services test-ingress",
	} {
		if got := strings.Count(out, part); got != 1 {
			t.Errorf("got %q %d times, want once", part, got)
		}
	}
}

func TestFull_FailsWithPart(t *testing.T) {
	out, err := runHollow(t, "FAIL=./test/guests make test-full")
	if err == nil || !strings.Contains(out, "test-guests: FAILED") {
		t.Errorf("got %v, want the failure of test-guests:\n%s", err, out)
	}
}

// TestNodes_StopsWithoutKubernetes: otherwise the tests would pass on the default version.
func TestNodes_StopsWithoutKubernetes(t *testing.T) {
	out, err := runHollow(t, "FAIL=1.38 make test-nodes KUBERNETES=1.38")
	if err == nil || !strings.Contains(out, "ran get-kubernetes 1.38") || strings.Contains(out, "ran go test") {
		t.Errorf("got %v, want a failure before the tests:\n%s", err, out)
	}
}

// runCI runs .ci/run. It first writes the file that a real OpenStack would write.
const runCI = "command -p mkdir -p .cache/underlay/openstack; : >.cache/underlay/openstack/openstack.env; .ci/run"

// TestCI_GoTestFlags: CI uses no cached result. With -exec, a test program can fail to start with "text file busy".
func TestCI_GoTestFlags(t *testing.T) {
	out, err := runHollow(t, runCI+" && GOFLAGS=-count=1 make test-full")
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
