package skip

import (
	"fmt"
	"strings"
	"testing"
)

// recorder notes how a test is ended.
type recorder struct {
	testing.TB
	result string
}

func (r *recorder) Skip(args ...any)             { r.result = "skip: " + fmt.Sprint(args...) }
func (r *recorder) Skipf(f string, args ...any)  { r.result = "skip: " + fmt.Sprintf(f, args...) }
func (r *recorder) Fatalf(f string, args ...any) { r.result = "fail: " + fmt.Sprintf(f, args...) }

func TestProgram(t *testing.T) {
	const here, absent = "sh", "no-such-program"
	t.Setenv(LabsVariable, "all")
	for _, test := range []struct{ ci, without, program, want string }{
		{"", "", here, "runs"},
		{"true", "disks", here, "runs"},
		{"", "", absent, "skip: this machine lacks the program no-such-program"},
		{"true", "", absent, "fail: this machine lacks the program no-such-program"},
		{"true", "shells", absent, "fail: "},
		{"true", "disks,shell", absent, "skip: needs shell"},
		{"true", "all", here, "skip: needs shell"},
	} {
		t.Setenv("CI", test.ci)
		t.Setenv(Variable, test.without)
		got := recorder{TB: t, result: "runs"}
		Program(&got, "shell", "dash", test.program)
		if !strings.HasPrefix(got.result, test.want) {
			t.Errorf("%+v: got %q", test, got.result)
		}
	}
}
