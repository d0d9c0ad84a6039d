// Package pinned provides the programs of other projects that tests run, at pinned versions. Each is built from
// source or installed from conda-forge once, and kept in the user's cache.
package pinned

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"underlay/sandbox/gocommand"
)

// Module is a Go module that exists only to pin versions.
type Module struct {
	// Name is that of its folder in the cache.
	Name string
	// Mod and Sum are the content of go.mod and go.sum.
	Mod, Sum []byte
	// Main, unless it is nil, is the source of the module's own main package. Build then takes the module's path.
	Main []byte
	// Cgo is for programs with parts in C. They are linked statically.
	Cgo bool
	// Tags are further build tags.
	Tags []string
}

// Build returns the path of the binary of a main package. It builds it unless the cache has one of
// the same versions and linker flags, and reports the progress to say.
func (m Module) Build(ctx context.Context, pkg, ldflags string, say func(string)) (string, error) {
	name := path.Base(pkg)
	dir, release, err := m.open()
	if err != nil {
		return "", fmt.Errorf("build %s: %w", name, err)
	}
	defer release()
	inputs := sha256.Sum256(fmt.Appendf(nil, "%q %q %q %q %t%s%s", m.Mod, m.Sum, pkg, ldflags, m.Cgo, m.Main, strings.Join(m.Tags, ",")))
	target := filepath.Join(dir, fmt.Sprintf("bin-%x", inputs[:6]), name)
	if _, err := os.Stat(target); err == nil {
		return target, nil
	}
	if m.Cgo {
		ldflags += " -extldflags -static"
	}
	done := make(chan error, 1)
	go func() {
		_, err := m.run(ctx, dir, "build", "-ldflags=-s -w "+ldflags, "-o", target+".new", pkg)
		done <- err
	}()
	for began := time.Now(); ; {
		say(fmt.Sprintf("building %s from source, this once: %.0f s", name, time.Since(began).Seconds()))
		select {
		case err := <-done:
			if err != nil {
				return "", fmt.Errorf("build %s: %w", name, err)
			}
			return target, os.Rename(target+".new", target)
		case <-time.After(10 * time.Second):
		}
	}
}

// Source returns the folder with the source of a module that m requires.
func (m Module) Source(ctx context.Context, required string) (string, error) {
	dir, release, err := m.open()
	if err != nil {
		return "", fmt.Errorf("find the source of %s: %w", required, err)
	}
	defer release()
	out, err := m.run(ctx, dir, "mod", "download", "-json", required)
	var module struct{ Dir string }
	if err == nil {
		err = json.Unmarshal(out, &module)
	}
	if err != nil {
		return "", fmt.Errorf("find the source of %s: %w", required, err)
	}
	return module.Dir, nil
}

// open writes the module to its folder, which other processes wait for until release is called.
func (m Module) open() (dir string, release func(), err error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", nil, err
	}
	dir = filepath.Join(cache, "underlay", "pinned", m.Name)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", nil, err
	}
	lock, err := os.Open(dir)
	if err != nil {
		return "", nil, err
	}
	if err = unix.Flock(int(lock.Fd()), unix.LOCK_EX); err == nil {
		err = errors.Join(os.WriteFile(filepath.Join(dir, "go.mod"), m.Mod, 0o644), os.WriteFile(filepath.Join(dir, "go.sum"), m.Sum, 0o644))
	}
	if err == nil && m.Main != nil {
		err = os.WriteFile(filepath.Join(dir, "main.go"), m.Main, 0o644)
	}
	if err != nil {
		return "", nil, errors.Join(err, lock.Close())
	}
	return dir, func() { _ = lock.Close() }, nil
}

// run returns the output of the go command. Without cgo it builds in the same variant as the
// Makefile, so that packages which this project needs as well are compiled once.
func (m Module) run(ctx context.Context, dir string, args ...string) ([]byte, error) {
	cgo, flags, tags := "0", "-mod=readonly -buildvcs=false "+gocommand.Variant, []string{"grpcnotrace"}
	if m.Cgo {
		cgo, tags = "1", []string{"osusergo", "netgo"}
	}
	flags += " -tags=" + strings.Join(append(tags, m.Tags...), ",") // the last -tags replaces the others
	env := []string{"CGO_ENABLED=" + cgo, "GOFLAGS=" + flags, "GOWORK=off"}
	cmd, clear := gocommand.New(ctx, env, args...)
	defer clear()
	var messages bytes.Buffer
	cmd.Dir, cmd.Stderr = dir, &messages
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go %s: %w: %s%s", args[0], err, out, bytes.TrimSpace(messages.Bytes()))
	}
	return out, nil
}
