package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"underlay/sandbox/gocommand"
)

// ControllerName is the product's binary.
const ControllerName = "openstack-cloud-controller-manager"

// FindController returns the product's binary: the one beside this program, one
// built from the source tree when the working directory is in it (go run, go test), or the
// one in PATH.
func FindController(ctx context.Context) (string, error) {
	self, err := os.Executable()
	if err == nil {
		self, err = filepath.EvalSymlinks(self)
	}
	if err != nil {
		return "", fmt.Errorf("find %s: %w", ControllerName, err)
	}
	if beside, err := exec.LookPath(filepath.Join(filepath.Dir(self), ControllerName)); err == nil {
		return beside, nil
	}
	if root, err := sourceRoot(ctx); err == nil {
		return BuildController(ctx, filepath.Join(root, "bin", "demo")) // bin has what make install installs
	}
	if installed, err := exec.LookPath(ControllerName); err == nil {
		return installed, nil
	}
	return "", fmt.Errorf("%s is neither in the directory of %s nor in PATH; get both from the release archive, or with make build",
		ControllerName, self)
}

// BuildController builds the product's binary from the source tree into dir.
func BuildController(ctx context.Context, dir string, flags ...string) (string, error) {
	return BuildCommand(ctx, dir, ControllerName, flags...)
}

// BuildCommand builds a command of the source tree, by its name below cmd, into dir.
// It may run several times at once: the binary is replaced in one step. flags
// are further ones of go build; -race needs a C compiler.
func BuildCommand(ctx context.Context, dir, name string, flags ...string) (string, error) {
	path := filepath.Join(dir, name)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", fmt.Errorf("make the folder of %s: %w", name, err)
	}
	own, err := os.MkdirTemp(dir, ".build-")
	if err != nil {
		return "", fmt.Errorf("make a folder to build %s in: %w", name, err)
	}
	defer func() { _ = os.RemoveAll(own) }()
	temporary, last := filepath.Join(own, name), lastBuild(name, flags)
	// The go command does not link again what it finds up to date.
	_ = os.Link(last, temporary)
	cgo := "CGO_ENABLED=0"
	if slices.Contains(flags, "-race") {
		cgo = "CGO_ENABLED=1"
	}
	args := slices.Concat([]string{"build"}, flags, []string{"-o", temporary, "underlay/cmd/" + name})
	cmd, clear := gocommand.New(ctx, []string{cgo}, args...)
	defer clear()
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", errors.Join(fmt.Errorf("build %s: %w", name, err), errors.New(strings.TrimSpace(string(out))))
	}
	keepBuild(temporary, last)
	return path, os.Rename(temporary, path)
}

// lastBuild is where the last binary of a command is kept for the next build, in the user's cache.
func lastBuild(name string, flags []string) string {
	cache, err := os.UserCacheDir()
	if err != nil {
		return ""
	}
	return filepath.Join(cache, "underlay", "commands", strings.Join(append([]string{name}, flags...), ""))
}

// keepBuild keeps a binary for the next build. Without it that one takes longer, and is right all the same.
func keepBuild(binary, last string) {
	if last == "" || os.MkdirAll(filepath.Dir(last), 0o755) != nil {
		return
	}
	next := binary + ".next"
	if os.Link(binary, next) == nil {
		_ = os.Rename(next, last)
	}
}

// sourceRoot is the folder of this module, when the working directory is inside it.
func sourceRoot(ctx context.Context) (string, error) {
	out, err := exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Path}} {{.Dir}}").Output()
	if err != nil {
		return "", fmt.Errorf("look for the source tree: %w", err)
	}
	name, dir, _ := strings.Cut(strings.TrimSpace(string(out)), " ")
	if name != "underlay" {
		return "", fmt.Errorf("the working directory belongs to %s", name)
	}
	return dir, nil
}
