package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"underlay/hack/oci"
	"underlay/internal/testing/skip"
)

// printBuildID replaces go build. With the same flags and environment, it prints the tags and the build ID of a small
// package, which is the package's key in the build cache, and fails. go run would put the real go first in PATH.
const printBuildID = `[ "$1" != run ] || exec "$go" run -exec "env 'PATH=$PATH'" "${@:2}"
if [ "$1" = build ]; then
  flags=()
  while shift && [ $# -gt 0 ]; do
    case $1 in
      -o) shift ;;
      ./cmd/*) ;;
      *) flags+=("$1") ;;
    esac
  done
  "$go" list -export -f 'compiled: {{context.BuildTags}} {{.BuildID}}' "${flags[@]}" unicode/utf8 >&2
  exit 1
fi`

func TestMake_SharesCompiledPackages(t *testing.T) {
	skip.Slow(t)
	skip.UnlessLinux(t, "images for the host's system")
	t.Setenv("PATH", wrapGo(t, printBuildID)+":"+os.Getenv("PATH"))
	registry, out := startRegistry(t, ""), t.TempDir()
	compiled := func(target, releaseFlags string) string {
		cmd := exec.CommandContext(t.Context(), "make", "-C", "../..", target, "BIN="+filepath.Join(out, "bin"), "PREFIX="+out,
			"REGISTRY="+registry.address+"/team", "ONLY="+oci.ControllerName, "ARCH="+runtime.GOARCH, "PLATFORMS="+hostPlatform[0],
			"RELEASE_FLAGS=-out "+out+" "+releaseFlags)
		cmd.Env = append(os.Environ(), "MAKEFLAGS=", "MAKEOVERRIDES=", "CGO_ENABLED=0")
		output, _ := cmd.CombinedOutput() // the build always fails
		_, rest, found := strings.Cut(string(output), "compiled: ")
		if !found {
			t.Fatalf("make %s compiled nothing:\n%s", target, output)
		}
		id, _, _ := strings.Cut(rest, "\n")
		return id
	}
	want := compiled("build", "")
	for _, target := range []string{"install", "push", "release", "publish"} {
		if got := compiled(target, ""); got != want {
			t.Errorf("make %s compiles %s, and make build %s", target, got, want)
		}
	}
	if compiled("release", "-trimpath") == want {
		t.Error("-trimpath has no effect")
	}
}
