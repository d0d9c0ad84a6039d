// Package skip ends labs that nobody has asked for, and tests that cannot run on this machine or cloud, with the reason.
// With CI=true the latter fail instead, unless UNDERLAY_WITHOUT names what they need.
package skip

import (
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"testing"
)

// Variable names what tests must do without, separated by commas: disks, nodes, openstack,
// ovn, l3agent, a program such as chromium, or all.
const Variable = "UNDERLAY_WITHOUT"

// Meant reports whether tests that need name are skipped even where it is there.
func Meant(name string) bool {
	names := strings.Split(os.Getenv(Variable), ",")
	return !LabsRun() || slices.Contains(names, name) || slices.Contains(names, "all")
}

// Allowed reports whether tests that need name may be skipped where it is missing.
func Allowed(name string) bool { return os.Getenv("CI") != "true" || Meant(name) }

// Missing ends a test that cannot run for want of name: it is skipped if that is Allowed, and
// fails if not.
func Missing(t testing.TB, name, reason string) {
	t.Helper()
	Lab(t)
	if Allowed(name) {
		t.Skip(reason)
	} else {
		t.Fatalf("%s; with CI=true that is an error, unless %s=%s is set", reason, Variable, name)
	}
}

// Lacking ends a test that needs name if that is Meant, or if the machine lacks anything.
func Lacking(t testing.TB, name string, lacks ...string) {
	t.Helper()
	Lab(t)
	switch {
	case Meant(name):
		t.Skipf("needs %s, which %s excludes", name, Variable)
	case len(lacks) > 0:
		Missing(t, name, "this machine lacks "+strings.Join(lacks, "; "))
	}
}

// Program returns the path of the first of the programs that is installed, or ends the test
// as Lacking does. debian is the package that has it.
func Program(t testing.TB, name, debian string, programs ...string) string {
	t.Helper()
	for _, program := range programs {
		if path, err := exec.LookPath(program); err == nil {
			Lacking(t, name)
			return path
		}
	}
	Lacking(t, name, "the program "+programs[0]+" (on Debian: apt-get install "+debian+")")
	return ""
}

// UnlessLinux skips a test on other systems. need is what it needs of Linux.
func UnlessLinux(t testing.TB, need string) {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skipf("needs Linux for %s", need)
	}
}

// SlowVariable makes the slow tests run beside the quick ones, if it is not empty.
const SlowVariable = "UNDERLAY_SLOW"

// Slow skips a test in make test, unless SLOW=1 is set. It is for tests that compute for some seconds, and that CI must run.
func Slow(t testing.TB) {
	t.Helper()
	if os.Getenv(LabsVariable) == "demo" && os.Getenv(SlowVariable) == "" {
		t.Skip("slow: run make test SLOW=1")
	}
}

// Large skips a test with -short, and wherever labs skip. It is for tests that take too long for CI.
func Large(t testing.TB) {
	t.Helper()
	if testing.Short() || !LabsRun() {
		t.Skipf("large: run make %s", targetOf(packageFolder))
	}
}
