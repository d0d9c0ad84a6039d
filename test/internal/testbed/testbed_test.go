//go:build linux

package testbed

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

func newTestbed(t *testing.T, opts Options) *Testbed {
	t.Helper()
	opts.Dir, opts.Progress = t.TempDir(), io.Discard
	opts.With = []string{"barbican", "octavia", "cinder"}
	b, err := New(opts)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestServices_Complete(t *testing.T) {
	b := newTestbed(t, Options{})
	for i, s := range b.services {
		if s.kind == "" || len(s.packages) == 0 || len(s.databases) == 0 || len(s.setup) == 0 || len(s.apis) == 0 {
			t.Errorf("%s is not whole: %+v", s.name, s)
		}
		if _, known := DefaultPorts[s.name]; !known {
			t.Errorf("%s has no port", s.name)
		}
		if (i == 0) != (s.kind == "identity") {
			t.Errorf("service %d is %s; Keystone, and nothing else, comes first", i, s.name)
		}
		for _, words := range append(s.setup, s.apis[0].command) {
			rendered, err := b.renderAll(s, words)
			if err != nil || strings.Contains(strings.Join(rendered, " "), "{{") {
				t.Errorf("%s: %v (%v)", s.name, rendered, err)
			}
		}
	}
}

// TestServices_ConfigRenders also finds a section that is there twice: of
// such, oslo.config reads only what the last one of a key says.
func TestServices_ConfigRenders(t *testing.T) {
	b := newTestbed(t, Options{PortOffset: 10000})
	files := 0
	for _, s := range b.services {
		if err := b.configureService(s); err != nil {
			t.Fatal(err)
		}
		err := fs.WalkDir(os.DirFS(b.path("/etc")), s.name, func(name string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() {
				return err
			}
			files++
			content, err := os.ReadFile(b.path(path.Join("/etc", name)))
			seen := map[string]bool{}
			for line := range strings.Lines(string(content)) {
				line = strings.TrimSpace(line)
				if strings.HasPrefix(line, "[") {
					if seen[line] {
						t.Errorf("%s has %s twice", name, line)
					}
					seen[line] = true
				} else if line != "" && !strings.HasPrefix(line, "#") && !strings.Contains(line, " = ") {
					t.Errorf("%s: no key and value: %q", name, line)
				}
			}
			if strings.Contains(string(content), "127.0.0.1:5000") {
				t.Errorf("%s does not know of the port offset", name)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if files < 8 {
		t.Errorf("found only %d files", files)
	}
}

func TestServices_Optional(t *testing.T) {
	plain, err := services()
	if err != nil {
		t.Fatal(err)
	}
	more, err := services("octavia")
	if err != nil || len(more) != len(plain)+1 || more[len(plain)].name != "octavia" {
		t.Errorf("with octavia: got %d services (%v), want %d", len(more), err, len(plain)+1)
	}
	if _, err := services("octopus"); err == nil || !strings.Contains(err.Error(), "octavia") {
		t.Errorf("with octopus: got %v, want the names of those there are", err)
	}
}

// TestLoopDevices_Optional: without them Nova's driver is its own.
func TestLoopDevices_Optional(t *testing.T) {
	for asked, want := range map[bool]string{false: "compute_driver = fake.FakeDriver\n", true: "compute_driver = underlay.LoopDevices\n"} {
		b := newTestbed(t, Options{LoopDevices: asked})
		if err := b.configure(t.Context()); err != nil {
			t.Fatal(err)
		}
		config, err := os.ReadFile(b.path("/etc/nova/nova-compute.conf"))
		if err != nil || !strings.Contains(string(config), want) {
			t.Errorf("asked %v: got no %q (%v)", asked, want, err)
		}
		if _, err := os.Stat(b.path(ourDriver)); (err == nil) != asked {
			t.Errorf("asked %v: the driver is there: %v", asked, err == nil)
		}
		if got := b.devices() != ""; got != asked {
			t.Errorf("asked %v: got devices %q", asked, b.devices())
		}
	}
}

// TestOVNChangesServicesOnRequest: what it adds is there with it, and not without.
func TestOVNChangesServicesOnRequest(t *testing.T) {
	for asked, want := range map[bool]string{false: "mechanism_drivers = bind_all,openvswitch\n", true: "mechanism_drivers = ovn\n"} {
		opts := Options{Dir: t.TempDir(), Progress: io.Discard, With: []string{"octavia"}}
		if asked {
			opts.With = append(opts.With, "ovn")
		}
		b, err := New(opts)
		if err != nil {
			t.Fatal(err)
		}
		if err := b.configure(t.Context()); err != nil {
			t.Fatal(err)
		}
		config, err := os.ReadFile(b.path("/etc/neutron/plugins/ml2/ml2_conf.ini"))
		if err != nil || !strings.Contains(string(config), want) {
			t.Errorf("asked %v: got no %q (%v)", asked, want, err)
		}
		var packages, programs []string
		recorded := map[string]int{}
		for _, s := range b.services {
			packages = append(packages, s.packages...)
			for _, p := range append(s.apis, s.workers...) {
				programs = append(programs, p.name)
			}
			recorded[s.apis[0].name] = 1
		}
		if slices.Contains(packages, "ovn-central") != asked || slices.Contains(programs, "octavia-driver-agent") != asked {
			t.Errorf("asked %v: got packages %v and programs %v", asked, packages, programs)
		}
		if _, err := os.Stat(b.path(ourDriver)); (err == nil) != asked || (b.namespaces() != "") != asked {
			t.Errorf("asked %v: the driver is there: %v; namespaces in %q", asked, err == nil, b.namespaces())
		}
		if got := b.lacks(recorded, ""); slices.Contains(got, "ovn") != asked {
			t.Errorf("asked %v, and up without it: got %v", asked, got)
		}
	}
}

// TestSockets_BeyondLoopback: Up fails with them. One line each is that of a
// socket of somebody else, of a connection, and of loopback in all its forms.
func TestSockets_BeyondLoopback(t *testing.T) {
	const table = `  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode
   0: 0100007F:1388 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 1 1 0 100 0 0 10 0
   1: 00000000:1F90 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 2 1 0 100 0 0 10 0
   2: 0500000A:D431 0600000A:01BB 01 00000000:00000000 00:00000000 00000000     0        0 1 1 0 100 0 0 10 0
   3: 00000000:3D39 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 1 1 0 100 0 0 10 0
   4: 00000000000000000000000001000000:0050 00000000000000000000000000000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 1 1
   5: 0000000000000000FFFF00000100007F:0051 00000000000000000000000000000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 1 1
   6: 00000000000000000000000000000000:3D3A 00000000000000000000000000000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 1 1
`
	want := []string{"00000000:3D39", "00000000000000000000000000000000:3D3A"}
	if got := beyondLoopback(table, map[string]bool{"1": true}); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestUp_RunningCloudMustMatch(t *testing.T) {
	recorded := map[string]int{"mariadb": 1}
	for _, s := range newTestbed(t, Options{}).services {
		if s.name != "cinder" {
			recorded[s.apis[0].name] = 1
		}
	}
	b := newTestbed(t, Options{LoopDevices: true})
	if got, want := b.lacks(recorded, "export UNDERLAY_OPENSTACK_DEVICES=''\n"), []string{"cinder", "loop devices"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	recorded["cinder-api"] = 1
	if got := b.lacks(recorded, "export UNDERLAY_OPENSTACK_DEVICES='"+b.devices()+"'\n"); got != nil {
		t.Errorf("got %v, want nothing", got)
	}
}

// TestPackages_InterruptedInstall: the root counts as none until the
// installation has succeeded.
func TestPackages_InterruptedInstall(t *testing.T) {
	b := newTestbed(t, Options{})
	if err := b.write(baseNote, b.release.suite, 0o644); err != nil {
		t.Fatal(err)
	}
	interrupted := errors.New("interrupted")
	for _, result := range []error{nil, interrupted} {
		err := b.whole(func() error {
			if _, err := os.Stat(b.path(baseNote)); err == nil {
				t.Error("the root counts while its packages change")
			}
			return result
		})
		if _, missing := os.Stat(b.path(baseNote)); !errors.Is(err, result) || (missing == nil) != (result == nil) {
			t.Errorf("after %v: got %v, and the root counts: %v", result, err, missing == nil)
		}
	}
}

// TestCommand_EndsChildren: dpkg would work on without apt-get.
func TestCommand_EndsChildren(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cmd := exec.CommandContext(ctx, "sh", "-c", "sleep 600 & echo $!; wait")
	cmd.SysProcAttr = &syscall.SysProcAttr{}
	endTogether(cmd)
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	var child int
	if _, err := fmt.Fscan(out, &child); err != nil {
		t.Fatal(err)
	}
	cancel()
	// The pipe ends when nobody can write to it any more.
	if _, err := io.ReadAll(out); err != nil {
		t.Error(err)
	}
	if err := cmd.Wait(); err == nil {
		t.Error("the command succeeded although it was ended")
	}
	// A process closes its files before the kernel counts it as ended.
	for deadline := time.Now().Add(time.Minute); stat(child).started != ""; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the child lives")
		}
	}
}

func TestServices_NoProxy(t *testing.T) {
	t.Setenv("http_proxy", "http://proxy.example:3128")
	t.Setenv("https_proxy", "")
	for own, want := range map[string]string{"": "no_proxy=127.0.0.1,localhost", "mirror.example": "no_proxy=mirror.example,127.0.0.1,localhost"} {
		t.Setenv("no_proxy", own)
		if got := proxies(); !slices.Equal(got, []string{"http_proxy=http://proxy.example:3128", want}) {
			t.Errorf("with no_proxy=%q: got %q, want %q", own, got, want)
		}
	}
}

func TestPorts_Override(t *testing.T) {
	b := newTestbed(t, Options{PortOffset: 10000, Ports: map[string]int{"nova": 18000}})
	for name, want := range map[string]int{"nova": 18000, "keystone": 15000} {
		if got := b.port(name); got != want {
			t.Errorf("%s: got %d, want %d", name, got, want)
		}
	}
	_, err := New(Options{Dir: t.TempDir(), Progress: io.Discard, Ports: map[string]int{"nowa": 1}})
	if err == nil || !strings.Contains(err.Error(), "nova") {
		t.Errorf("a port that nobody has: got %v, want the names of those there are", err)
	}
}

func TestPorts_InUse(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	_, text, _ := net.SplitHostPort(listener.Addr().String())
	port, err := strconv.Atoi(text)
	if err != nil {
		t.Fatal(err)
	}
	b := newTestbed(t, Options{PortOffset: 30000, Ports: map[string]int{"glance": port}})
	if err := b.checkPorts(t.Context()); err == nil || !strings.Contains(err.Error(), "-port glance=") {
		t.Errorf("got %v, want how to choose another", err)
	}
}

// TestProcesses_OnlyRecorded records this process under a root that it
// does not live in, and as one that began at another time.
func TestProcesses_OnlyRecorded(t *testing.T) {
	b := newTestbed(t, Options{})
	if err := os.MkdirAll(b.path(runDir), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := b.record("keystone", os.Getpid()); err != nil {
		t.Fatal(err)
	}
	if got := b.recorded(); len(got) != 1 || got["keystone"] != 0 {
		t.Errorf("a process outside the root: got %v, want none", got)
	}
	if got := b.family(); len(got) > 0 {
		t.Errorf("family: got %v, want nobody to end", got)
	}
	b.root = "/" // where this process lives
	if !b.inRoot(os.Getpid()) {
		t.Error("this process does not live in /")
	}
	if got := stat(os.Getpid()); got.started == "" || got.parent != os.Getppid() {
		t.Errorf("this process: got %+v, want parent %d", got, os.Getppid())
	}
	if got := stat(1 << 30); got.started != "" {
		t.Errorf("no process: got %+v", got)
	}
}

func TestProcesses_Daemon(t *testing.T) {
	b := newTestbed(t, Options{})
	b.root = "/" // where these processes live
	for variable, want := range map[string]bool{"PYTHONPATH=" + driversDir: true, "TERM=xterm": false} {
		daemon := exec.Command("sh", "-c", "echo; read line")
		daemon.Env, daemon.SysProcAttr = []string{variable}, &syscall.SysProcAttr{Setsid: true}
		input, _ := daemon.StdinPipe()
		output, _ := daemon.StdoutPipe()
		if err := daemon.Start(); err != nil {
			t.Fatal(err)
		}
		output.Read(make([]byte, 1)) // it runs
		if _, got := b.family()[daemon.Process.Pid]; got != want {
			t.Errorf("with %s: got %v, want %v", variable, got, want)
		}
		input.Close()
		daemon.Wait()
	}
}

// Processes end at any moment while stop looks at them; none of them may be waited for afterwards.
func TestProcesses_ExitWhileRead(t *testing.T) {
	b := newTestbed(t, Options{})
	b.root = "/"
	recorded := map[string]int{}
	for i := range 100 {
		service := exec.CommandContext(t.Context(), "sleep", fmt.Sprintf("0.%03d", 100+2*i))
		service.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
		if err := service.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = service.Wait() })
		recorded[strconv.Itoa(i)] = service.Process.Pid
	}
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); {
		family := b.familyOf(recorded)
		if len(family) == 0 {
			return
		}
		for pid, started := range family {
			if started == "" {
				t.Fatalf("process %d has no start time, so stop cannot see that it has ended", pid)
			}
		}
	}
	t.Fatal("the processes still count as running")
}

func TestSweep_KilledCloud(t *testing.T) {
	b := newTestbed(t, Options{})
	if err := errors.Join(os.MkdirAll(b.path(runDir), 0o755), os.WriteFile(b.EnvFile(), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(b.path(runDir)+"/keystone.pid", []byte("1073741824 1"), 0o600); err != nil {
		t.Fatal(err)
	}
	err := b.Sweep(t.Context())
	if os.Geteuid() != 0 {
		if err == nil || !strings.Contains(err.Error(), "needs root") {
			t.Errorf("got %v, want a refusal without root", err)
		}
		return
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, left := range []string{b.EnvFile(), b.path(stateDir)} {
		if _, err := os.Stat(left); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s: got %v, want it gone", left, err)
		}
	}
}

func TestRoot_KeptWhileMounted(t *testing.T) {
	b := newTestbed(t, Options{})
	b.root = "/proc" // something is mounted there
	if err := b.removeRoot(); err == nil || !strings.Contains(err.Error(), "mounted") {
		t.Errorf("got %v, want a refusal", err)
	}
}
