// Package gocommand runs the go command so that an interrupted one leaves nothing.
package gocommand

import (
	"context"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"time"
)

// Variant is the GOFLAGS with which the Makefile builds. Other modules that are built with them
// share the compiled packages that they have in common with this one.
const Variant = "-tags=grpcnotrace -gcflags=all=-dwarf=false"

// Quick is the GOFLAGS of make demo and make test. Only the standard library is optimized and inlined,
// which saves a third of the compiler's time. It is not for programs that are released or measured.
const Quick = "-tags=grpcnotrace '-gcflags=all=-dwarf=false -N -l' -gcflags=std=-dwarf=false"

// collector makes the compiler and the linker collect garbage only near a memory limit, which saves
// time on large packages. The Makefile has the same.
var collector = []string{"GOGC=off", "GOMEMLIMIT=768MiB"}

// New prepares a go command with env beside this process's environment. When ctx ends, it is
// interrupted with the compilers that it has started. clear is called once it has ended, and removes
// its temporary files, of which an interrupted build can leave gigabytes.
func New(ctx context.Context, env []string, args ...string) (cmd *exec.Cmd, clear func()) {
	cmd = exec.CommandContext(ctx, "go", args...)
	temporary, err := os.MkdirTemp(os.Getenv("GOTMPDIR"), "go-command-")
	if err != nil {
		cmd.Err = err
		return cmd, func() {}
	}
	cmd.Env = slices.Concat(collector, os.Environ(), env, []string{"GOTMPDIR=" + temporary})
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGINT) }
	cmd.WaitDelay = 10 * time.Second
	return cmd, func() { _ = os.RemoveAll(temporary) }
}
