package gocommand_test

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"underlay/sandbox/gocommand"
)

func TestRun_InterruptLeavesNothing(t *testing.T) {
	temporary := t.TempDir()
	t.Setenv("GOTMPDIR", temporary)
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	// The cache is empty, so that the build takes longer than the test lets it.
	env := []string{"GOCACHE=" + t.TempDir(), "CGO_ENABLED=0"}
	build, clear := gocommand.New(ctx, env, "build", "-o", filepath.Join(t.TempDir(), "program"), "underlay/cmd/underlay")
	if err := build.Start(); err != nil {
		t.Fatal(err)
	}
	for deadline := time.Now().Add(time.Minute); len(matches(t, temporary, "*", "go-build*")) == 0; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the build has not begun")
		}
	}
	interrupt()
	if build.Wait() == nil {
		t.Fatal("the build ended before it was interrupted")
	}
	clear()
	if left := matches(t, temporary, "*"); len(left) > 0 {
		t.Errorf("left: %v", left)
	}
}

func TestRun_NoTempDir(t *testing.T) {
	t.Setenv("GOTMPDIR", filepath.Join(t.TempDir(), "missing"))
	cmd, clear := gocommand.New(t.Context(), nil, "version")
	defer clear()
	if err := cmd.Run(); !os.IsNotExist(err) {
		t.Errorf("got %v, want the missing folder", err)
	}
}

func matches(t *testing.T, path ...string) []string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(path...))
	if err != nil {
		t.Fatal(err)
	}
	return found
}
