package cluster_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"underlay/internal/testing/skip"
	sandbox "underlay/sandbox/cluster"
)

// builder stands for go build: it ends when two of it have written what -o names.
const builder = `#!/bin/sh
while [ "$1" != -o ]; do shift; done
echo program > "$2"
mkdir "$MET/1" 2>/dev/null || mkdir "$MET/2"
while [ ! -d "$MET/2" ]; do sleep 0.01; done
`

// Builds at the same time, within one process too, do not take each other's file away.
func TestTwoBuildsAtOnce(t *testing.T) {
	skip.Large(t)
	tools, dir := t.TempDir(), t.TempDir()
	if err := os.WriteFile(filepath.Join(tools, "go"), []byte(builder), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", tools+":"+os.Getenv("PATH"))
	t.Setenv("MET", t.TempDir())
	t.Setenv("XDG_CACHE_HOME", t.TempDir()) // what it writes is no program for others
	ended := make(chan error, 2)
	for range 2 {
		go func() {
			_, err := sandbox.BuildController(t.Context(), dir)
			ended <- err
		}()
	}
	if err := errors.Join(<-ended, <-ended); err != nil {
		t.Error(err)
	}
	files, err := os.ReadDir(dir)
	if err != nil || len(files) != 1 || files[0].Name() != sandbox.ControllerName {
		t.Errorf("got %v, %v, want the program alone", files, err)
	}
}

// A build gets the last binary, which the go command leaves as it is where nothing has changed.
func TestBuild_ReusesLastBinary(t *testing.T) {
	skip.Large(t)
	tools := t.TempDir()
	// It stands for go build, and adds a letter to what is there.
	const builder = "#!/bin/sh\nwhile [ \"$1\" != -o ]; do shift; done\nprintf x >> \"$2\"\n"
	if err := os.WriteFile(filepath.Join(tools, "go"), []byte(builder), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", tools+":"+os.Getenv("PATH"))
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	for _, build := range []struct {
		flags []string
		want  string
	}{{nil, "x"}, {nil, "xx"}, {[]string{"-race"}, "x"}} {
		path, err := sandbox.BuildController(t.Context(), t.TempDir(), build.flags...)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(path); err != nil || string(got) != build.want {
			t.Errorf("flags %v: got %q, %v, want %q", build.flags, got, err, build.want)
		}
	}
}

// Away from the source tree the program is the one that is installed, and where there is
// none the error says where it has to be.
func TestFindController_OutsideSourceTree(t *testing.T) {
	t.Chdir(t.TempDir())
	path := t.TempDir()
	t.Setenv("PATH", path)
	if found, err := sandbox.FindController(t.Context()); err == nil || !strings.Contains(err.Error(), "nor in PATH") {
		t.Errorf("got %q, %v, want where to put it", found, err)
	}
	installed := filepath.Join(path, sandbox.ControllerName)
	if err := os.WriteFile(installed, []byte("#!/bin/sh\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	if found, err := sandbox.FindController(t.Context()); err != nil || found != installed {
		t.Errorf("got %q, %v, want %s", found, err, installed)
	}
}
