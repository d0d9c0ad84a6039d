package kubernetes

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"underlay/sandbox/gocommand"
)

// goCommand runs the go command in a module's folder and turns what it prints
// into Progress.
type goCommand struct {
	dir            string
	flags          string // GOFLAGS
	reportProgress func(Progress)
}

// list downloads the modules and counts the packages of programs that are not in Go's
// build cache.
func (g *goCommand) list(ctx context.Context, programs ...string) (int, error) {
	var out bytes.Buffer
	downloads := 0
	onLine := func(line string) {
		if strings.HasPrefix(line, "go: downloading ") {
			downloads++
		}
	}
	look := func() Progress { return Progress{Phase: Downloading, Done: downloads} }
	args := append([]string{"list", "-deps", "-f", "{{if .Stale}}{{.ImportPath}}{{end}}"}, programs...)
	if err := g.run(ctx, &out, onLine, look, args...); err != nil {
		return 0, err
	}
	return len(strings.Fields(out.String())), nil
}

// build compiles and links programs into the folder out. `go build -v` prints each
// package when its compilation starts, and a package from the build cache not at all.
func (g *goCommand) build(ctx context.Context, programs []string, ldflags, out string, total int) error {
	done := 0
	phase := Compiling
	onLine := func(line string) {
		if strings.HasPrefix(line, "#") || strings.Contains(line, " ") {
			return
		}
		done++
		if done == total {
			phase = Linking
		}
	}
	look := func() Progress { return Progress{Phase: phase, Done: done, Total: total} }
	args := append([]string{"build", "-v", "-ldflags", ldflags, "-o", out}, programs...)
	return g.run(ctx, io.Discard, onLine, look, args...)
}

// run executes one go command. onLine sees each line of its standard error;
// look is asked for the state once a second. Both run on the caller's goroutine.
func (g *goCommand) run(ctx context.Context, stdout io.Writer, onLine func(string), look func() Progress, args ...string) error {
	cmd, clear := gocommand.New(ctx, []string{"CGO_ENABLED=0", "GOFLAGS=-mod=readonly " + g.flags, "GOWORK=off", "GOOS=", "GOARCH="}, args...)
	defer clear()
	cmd.Dir = g.dir
	cmd.Stdout = stdout
	dieWithParent(cmd.SysProcAttr)
	reader, writer := io.Pipe()
	cmd.Stderr = writer
	if err := cmd.Start(); err != nil {
		return err
	}
	ended := make(chan error, 1)
	go func() {
		err := cmd.Wait()
		_ = writer.Close()
		ended <- err
	}()
	lines := make(chan string)
	go func() {
		defer close(lines)
		for scanner := bufio.NewScanner(reader); scanner.Scan(); {
			lines <- scanner.Text()
		}
		_, _ = io.Copy(io.Discard, reader) // a line too long for the scanner must not block the command
	}()
	last := g.watch(lines, onLine, look)
	if err := <-ended; err != nil {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		return errors.Join(fmt.Errorf("go %s: %w", args[0], err), errors.New(strings.Join(last, "\n")))
	}
	return nil
}

// watch reads all lines and returns the last ones that are not progress, which contain the error of
// a failed command.
func (g *goCommand) watch(lines <-chan string, onLine func(string), look func() Progress) (last []string) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		g.reportProgress(look())
		select {
		case line, more := <-lines:
			if !more {
				return last
			}
			onLine(line)
			if strings.Contains(line, " ") && !strings.HasPrefix(line, "go: downloading ") {
				last = append(last, line)
			}
			if len(last) > 20 {
				last = last[1:]
			}
		case <-tick.C:
		}
	}
}
