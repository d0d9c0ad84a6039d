//go:build linux

package guests_test

import (
	"crypto/sha256"
	_ "embed"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"underlay/internal/testing/skip"
	"underlay/sandbox/gocommand"
	"underlay/test/internal/testbed"
)

var mirror = flag.String("mirror", testbed.DefaultMirror, "where Debian packages come from")

// kernels are the series that testdata/image.sh provides.
var kernels = []string{"6.1", "6.12"}

var (
	//go:embed testdata/image.sh
	imageScript string
	//go:embed testdata/init.sh
	initScript []byte
)

// imageLifetime is how long the cache is used. Debian's updates change how a kernel behaves.
const imageLifetime = 7 * 24 * time.Hour

// image is what guests boot.
type image struct {
	// debian is the output of testdata/image.sh. own has the files that are added to the guest's root.
	debian, own string
}

// newImage ends the test where the machine cannot run guests.
func newImage(t *testing.T) image {
	t.Helper()
	skip.Large(t)
	skip.Program(t, "guests", "qemu-system-x86", "qemu-system-x86_64")
	skip.Program(t, "guests", "mmdebstrap", "mmdebstrap")
	if os.Geteuid() != 0 || runtime.GOARCH != "amd64" {
		skip.Lacking(t, "guests", "root on amd64")
	}
	i := image{debian: fetchDebian(t), own: t.TempDir()}
	must(t, os.WriteFile(filepath.Join(i.own, "init"), initScript, 0o755))
	return i
}

// fetchDebian returns a folder of the user's cache, which is filled whole or not at all.
func fetchDebian(t *testing.T) string {
	t.Helper()
	cache, err := os.UserCacheDir()
	must(t, err)
	cache = filepath.Join(cache, "underlay", "guests")
	key := sha256.Sum256([]byte(imageScript + *mirror))
	dir := filepath.Join(cache, fmt.Sprintf("%x", key[:4]))
	if info, err := os.Stat(dir); err == nil && time.Since(info.ModTime()) < imageLifetime {
		return dir
	}
	must(t, os.MkdirAll(cache, 0o755))
	partial, err := os.MkdirTemp(cache, "partial-")
	must(t, err)
	defer os.RemoveAll(partial)
	script := exec.CommandContext(t.Context(), "bash", "-c", imageScript, "image.sh", *mirror)
	script.Dir = partial
	run(t, script)
	must(t, os.RemoveAll(dir))
	must(t, os.Rename(partial, dir))
	return dir
}

// compile puts the program of "go build" or "go test -c" for a package into the guest's root.
func (i image) compile(t *testing.T, pkg string, command ...string) {
	t.Helper()
	cmd, clean := gocommand.New(t.Context(), []string{"CGO_ENABLED=0"}, append(command, "-ldflags=-s -w", "-o", i.own+"/", pkg)...)
	defer clean()
	run(t, cmd)
}

// initrd returns a file with the whole root of a guest. Linux unpacks one archive after the other.
func (i image) initrd(t *testing.T, kernel string) string {
	t.Helper()
	const script = `{ cat "$1/root.cpio" "$1/modules-$2.cpio"; find . | "$1/busybox" cpio -o -H newc; } >"$3"`
	file := filepath.Join(t.TempDir(), "initrd")
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", script, "sh", i.debian, kernel, file)
	cmd.Dir = i.own
	run(t, cmd)
	return file
}

func run(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", cmd.Path, err, out)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
