//go:build linux

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"underlay/internal/testing/skip"
	"underlay/test/internal/lab"
)

// asCommand is the variable with which this program is nodesctl, and no test.
const asCommand = "NODESCTL_TEST_COMMAND"

func TestMain(m *testing.M) {
	if os.Getenv(asCommand) != "" {
		main()
		return
	}
	os.Exit(m.Run())
}

// nodesctl runs the command and returns what it says to people.
func nodesctl(ctx context.Context, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, "/proc/self/exe", args...)
	cmd.Env = append(os.Environ(), asCommand+"=yes")
	var out, messages bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &messages
	err := cmd.Run()
	if err != nil {
		err = fmt.Errorf("nodesctl %s: %w: %s", strings.Join(args, " "), err, messages.String())
	}
	return out.String(), err
}

// ownPlace gives the test a folder for labs: on a disk, since machines put overlays there.
func ownPlace(t *testing.T) {
	t.Helper()
	place, err := os.MkdirTemp(lab.Place(), "nodesctl-test-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.Remove(place); err != nil { // it is empty
			t.Error(err)
		}
	})
	t.Setenv("UNDERLAY_NODES_DIR", place)
	t.Setenv("TMPDIR", t.TempDir()) // where the log is
}

// TestUpExecDown is what run-real-nodes.md tells people to do, and a lab that is
// killed in between.
func TestUpExecDown(t *testing.T) {
	skip.Lab(t) // finding what is lacking starts processes and mounts
	skip.Lacking(t, "nodes", lab.Lacks(t.Context())...)
	ownPlace(t)
	t.Setenv("UNDERLAY_OPENSTACK", "") // a lab that is killed would leave servers there
	t.Cleanup(func() {
		if _, err := nodesctl(context.Background(), "down"); err != nil {
			t.Error(err)
		}
	})
	follow := upAndLook(t, 2)
	if out, err := nodesctl(t.Context(), "exec", "node-2", "hostname"); err != nil || strings.TrimSpace(out) != "node-2" {
		t.Errorf("exec: got %q (%v), want node-2", out, err)
	}
	if out, err := nodesctl(t.Context(), "up"); err == nil || !strings.Contains(err.Error(), "nodes are up already") {
		t.Errorf("up once more: got %q (%v), want a refusal", out, err)
	}
	server, err := readNumber(serverPID)
	if err != nil {
		t.Fatal(err)
	}
	if err := syscall.Kill(server, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	for deadline := time.Now().Add(time.Minute); lab.InUse(home()); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the killed server holds its folder")
		}
	}
	if again := upAndLook(t, 1); again == follow {
		t.Errorf("the new lab is said to be the one that was killed:\n%s", again)
	}
	if out, err := nodesctl(t.Context(), "down"); err != nil || !strings.Contains(out, "are down") {
		t.Errorf("down: got %q (%v)", out, err)
	}
	if left, err := (&lab.Enclosure{Dir: home()}).Exists(); err != nil || len(left) > 0 {
		t.Errorf("left: %v (%v)", left, err)
	}
}

// upAndLook starts nodes and does what up says at its end. It returns that.
func upAndLook(t *testing.T, nodes int) string {
	t.Helper()
	guide, err := nodesctl(t.Context(), "up", "-root", "../../../..", "-nodes", fmt.Sprint(nodes))
	if err != nil {
		t.Fatal(err)
	}
	t.Log(guide)
	lines := strings.Split(guide, "\n")
	if len(lines) < 3 {
		t.Fatal("up does not say how to use them")
	}
	out, err := exec.CommandContext(t.Context(), "sh", "-c", lines[1]+"\n"+lines[2]).CombinedOutput()
	if got := strings.Count(string(out), " Ready "); err != nil || got != nodes {
		t.Errorf("%s: got %d nodes (%v), want %d:\n%s", strings.TrimSpace(lines[2]), got, err, nodes, out)
	}
	page := regexp.MustCompile(`http://127\.0\.0\.1:\d+/`).FindString(guide)
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, page, nil)
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Accept", "text/html") // as a browser does
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	if text, err := io.ReadAll(answer.Body); err != nil || !strings.Contains(string(text), "node-1") {
		t.Errorf("the cloud's live page does not show node-1 (%v): %.300s", err, text)
	}
	return guide
}

// TestStatus_KilledLab: its folder has what up waits for.
func TestStatus_KilledLab(t *testing.T) {
	ownPlace(t)
	if err := os.MkdirAll(home(), 0o755); err != nil {
		t.Fatal(err)
	}
	held, err := os.Create(filepath.Join(home(), "enclosure.lock"))
	if err != nil {
		t.Fatal(err)
	}
	if err := unix.Flock(int(held.Fd()), unix.LOCK_EX); err != nil {
		t.Fatal(err)
	}
	if err := makeRoom(); err == nil || !strings.Contains(err.Error(), "being started") {
		t.Errorf("nodes are on their way: got %v, want a refusal that says so", err)
	}
	guide := filepath.Join(home(), readyText)
	if err := os.WriteFile(guide, []byte("3 real nodes"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := makeRoom(); err == nil || !strings.Contains(err.Error(), guide) {
		t.Errorf("nodes are up: got %v, want a refusal that names %s", err, guide)
	}
	if err := errors.Join(held.Close(), makeRoom()); err != nil {
		t.Errorf("the lab was killed: got %v, want room", err)
	}
	if _, err := os.Stat(guide); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("%s is still there (%v)", guide, err)
	}
}

func TestDown_NamesFolder(t *testing.T) {
	ownPlace(t)
	var out strings.Builder
	if err := down(t.Context(), &out); err != nil || !strings.Contains(out.String(), lab.Place()) {
		t.Errorf("got %q (%v), want %s in it", out.String(), err, lab.Place())
	}
}
