// Command apidiff fails if an exported Go name of a release was removed or changed.
// Run it in the root of the repository. It reads the releases from git's history.
package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"underlay/internal/testing/releases"
)

// release is a commit whose exported names in pkg and sandbox other programs may rely on.
type release struct {
	commit string
	// unstable is a prefix of import paths for which the release made no promise, or "".
	unstable string
	// moved has the present folders of internal packages whose types occur in exported names. No other module can spell
	// such a type, so its path may change.
	moved map[string]string
}

// checked returns the releases that promise their Go names, oldest first.
func checked() (all []release) {
	exceptions := map[releases.Release]release{
		releases.V020: {unstable: "underlay/pkg/loadbalancer/"},
		releases.V030: {moved: map[string]string{"internal/tool/snapshot": "internal/snapshot"}},
	}
	for _, version := range releases.Since(releases.V020) {
		r := exceptions[version]
		r.commit = version.Commit
		all = append(all, r)
	}
	return all
}

var errNoHistory = errors.New("the exported Go names were NOT checked")

func main() {
	code := 0
	for _, r := range checked() {
		err := check(context.Background(), ".", r)
		code = max(code, report(os.Stderr, err, os.Getenv("CI") == "true"))
	}
	os.Exit(code)
}

// report prints the result and returns the exit code. Like a test that cannot run,
// a check without the release's commit fails only in continuous integration.
func report(out io.Writer, err error, inCI bool) int {
	if err == nil {
		return 0
	}
	_, _ = fmt.Fprintln(out, err)
	if errors.Is(err, errNoHistory) && !inCI {
		return 0
	}
	return 1
}

// check compares the working tree of a repository with one of its commits.
func check(ctx context.Context, repository string, r release) error {
	commit := r.commit
	if _, err := output(ctx, repository, "git", "cat-file", "-e", commit+"^{commit}"); err != nil {
		return fmt.Errorf("%w: %w\nIn a shallow clone, run: git fetch --depth=1 origin %s", errNoHistory, err, commit)
	}
	releasedTree, err := os.MkdirTemp("", "apidiff-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(releasedTree) }()
	if err := unpack(ctx, repository, commit, releasedTree); err != nil {
		return err
	}
	if err := useCurrentDependencies(repository, releasedTree); err != nil {
		return err
	}
	for from, to := range r.moved {
		if err := movePackage(releasedTree, from, to); err != nil {
			return fmt.Errorf("move %s in the release: %w", from, err)
		}
	}
	released, err := load(ctx, releasedTree)
	if err != nil {
		return fmt.Errorf("load the release: %w", err)
	}
	current, err := load(ctx, repository)
	if err != nil {
		return fmt.Errorf("load the working tree: %w", err)
	}
	if broken := r.incompatible(released, current); len(broken) > 0 {
		return fmt.Errorf("exported Go names of %.8s were removed or changed; keep them, and add new names beside them:\n  %s",
			commit, strings.Join(broken, "\n  "))
	}
	return nil
}

// unpack writes the files of a commit into a folder.
func unpack(ctx context.Context, repository, commit, into string) error {
	archive := filepath.Join(into, "release.tar")
	if _, err := output(ctx, repository, "git", "archive", "--output", archive, commit); err != nil {
		return err
	}
	_, err := output(ctx, into, "tar", "-xf", archive)
	return err
}

// useCurrentDependencies gives a release the go.mod and go.sum of the working tree. Otherwise each release's versions of
// the dependencies would be compiled too, although their types are compared only by name.
func useCurrentDependencies(repository, releasedTree string) error {
	for _, name := range []string{"go.mod", "go.sum"} {
		content, err := os.ReadFile(filepath.Join(repository, name))
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(releasedTree, name), content, 0o600); err != nil {
			return err
		}
	}
	return nil
}

// output runs a program in a folder.
func output(ctx context.Context, dir, program string, args ...string) ([]byte, error) {
	var stderr bytes.Buffer
	command := exec.CommandContext(ctx, program, args...)
	command.Dir = dir
	command.Env = append(command.Environ(), "GOWORK=off")
	command.Stderr = &stderr
	out, err := command.Output()
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w: %s", program, args[0], err, bytes.TrimSpace(stderr.Bytes()))
	}
	return out, nil
}
