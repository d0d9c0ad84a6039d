// Command gotest runs "go test -json", and lets it use cached results only where they cannot be stale.
//
// Go's test cache tracks the files and environment variables that a test reads, but not those that its child processes
// read. So the packages whose tests can start a process run first, with -count=1.
//
// Usage: gotest [FLAG...] -- PACKAGE...
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
)

func main() {
	if err := run(context.Background(), os.Args[1:], os.Stdout); err != nil {
		if !errors.Is(err, errFailed) {
			_, _ = fmt.Fprintln(os.Stderr, "Error:", err)
		}
		os.Exit(1)
	}
}

// errFailed means that go test has failed, and has printed why.
var errFailed = errors.New("go test failed")

func run(ctx context.Context, args []string, out io.Writer) error {
	separator := slices.Index(args, "--")
	if separator < 0 {
		return errors.New("usage: gotest [FLAG...] -- PACKAGE [PACKAGE...]")
	}
	flags, patterns := args[:separator], args[separator+1:]
	uncached, cacheable, err := splitPackages(ctx, patterns)
	if err != nil {
		return err
	}
	if len(uncached)+len(cacheable) == 0 {
		return fmt.Errorf("no package matches %s", strings.Join(patterns, " "))
	}
	if hasRapidSettings() {
		uncached, cacheable = append(uncached, cacheable...), nil
	}
	return errors.Join(
		goTest(ctx, slices.Concat(flags, []string{"-count=1"}), uncached, out),
		goTest(ctx, flags, cacheable, out),
	)
}

// hasRapidSettings reports whether a variable such as RAPID_SEED is set. The property tests read these variables before
// the test cache starts tracking.
func hasRapidSettings() bool {
	return slices.ContainsFunc(os.Environ(), func(variable string) bool { return strings.HasPrefix(variable, "RAPID_") })
}

func goTest(ctx context.Context, flags, packages []string, out io.Writer) error {
	if len(packages) == 0 {
		return nil
	}
	cmd := exec.CommandContext(ctx, "go", slices.Concat([]string{"test", "-json"}, flags, packages)...)
	cmd.Stdout, cmd.Stderr = out, os.Stderr
	err := cmd.Run()
	if _, exited := errors.AsType[*exec.ExitError](err); exited {
		return errFailed
	}
	return err
}
