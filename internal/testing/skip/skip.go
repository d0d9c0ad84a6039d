// Package skip is about tests that a machine or a cloud cannot run. They are left
// out and say so. With CI=true they fail instead: there nothing is left out by chance.
package skip

import (
	"os"
	"slices"
	"strings"
)

// Variable is that of the environment with the names of what shall be left out, with
// commas between. test/internal/cmd/requirements has the names.
const Variable = "UNDERLAY_WITHOUT"

// Meant reports whether tests of that name shall be left out, whatever there is for them.
func Meant(name string) bool {
	return slices.Contains(strings.Split(os.Getenv(Variable), ","), name)
}

// Allowed reports whether tests of that name may be left out where they cannot run.
func Allowed(name string) bool { return os.Getenv("CI") != "true" || Meant(name) }

// Test is a *testing.T, without linking what belongs to it into commands.
type Test interface {
	Helper()
	Logf(format string, args ...any)
	Fail()
}

// Note says what a test of that name leaves out, and fails it where that is not allowed.
func Note(t Test, name, what string) {
	t.Helper()
	t.Logf("left out: %s", what)
	if !Allowed(name) {
		t.Logf("with CI=true that is an error, unless %s=%s says that it is meant", Variable, name)
		t.Fail()
	}
}
