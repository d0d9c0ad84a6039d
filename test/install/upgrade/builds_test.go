package upgrade_test

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"underlay/internal/testing/releases"
	sandbox "underlay/sandbox/cluster"
)

// build is one set of the three programs, by the folder that they are in, and the manifests beside it. release
// is the zero value for this build.
type build struct {
	programs, tree string
	release        releases.Release
}

func (b build) program(name string) string { return filepath.Join(b.programs, name) }

// builds are a release and one program of this build.
func builds(t *testing.T, release releases.Release, name string) (old, current build) {
	t.Helper()
	old = oldBuild(t, release)
	current = build{programs: filepath.Join(t.TempDir(), "bin"), tree: filepath.Join("..", "..", "..")}
	if _, err := sandbox.BuildCommand(t.Context(), current.programs, name); err != nil {
		t.Fatal(err)
	}
	return old, current
}

// compiling lets tests that run in parallel build a release once.
var compiling sync.Mutex

// oldBuild is a release, which is built once and kept, as Kubernetes is. With -short, a test that needs
// another release than the latest is skipped.
func oldBuild(t *testing.T, release releases.Release) build {
	t.Helper()
	if testing.Short() && release != releases.Latest() {
		t.Skip("compiles an older release: run make release-tests")
	}
	old := build{tree: t.TempDir(), release: release}
	released(t, release, old.tree)
	cache, err := os.UserCacheDir()
	if err != nil {
		t.Fatal(err)
	}
	old.programs = filepath.Join(cache, "underlay", "released-"+release.ShortCommit())
	compiling.Lock()
	defer compiling.Unlock()
	if _, err := os.Stat(old.programs); err != nil {
		compile(t, old.tree, old.programs)
	}
	return old
}

// compile builds the programs of a source tree. Their folder is there whole or not at all.
// Without symbols and with rare garbage collection, as in the Makefile, the build takes less time.
func compile(t *testing.T, tree, into string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(into), 0o755); err != nil {
		t.Fatal(err)
	}
	made, err := os.MkdirTemp(filepath.Dir(into), ".build-")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = os.RemoveAll(made) }() // gone, when all went well
	compiler := exec.CommandContext(context.WithoutCancel(t.Context()), "go", "build", "-ldflags=-s -w", "-o", made+string(filepath.Separator), "./cmd/...")
	compiler.Dir, compiler.Env = tree, append(os.Environ(), "CGO_ENABLED=0", "GOWORK=off", "GOGC=off", "GOMEMLIMIT=768MiB")
	if out, err := compiler.CombinedOutput(); err != nil {
		t.Fatalf("build %s: %v\n%s", tree, err, out)
	}
	if err := os.Rename(made, into); err != nil {
		t.Fatal(err)
	}
}
