//go:build linux

package guests_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"
)

// patience bounds one step of a guest. The longest test of a package takes three minutes there, and ten times
// as long beside other labs.
const patience = 45 * time.Minute

// guest is a running QEMU. It is not safe for concurrent use.
type guest struct {
	// shell and csi are serial ports of the guest; monitor speaks QMP.
	shell, csi, monitor net.Conn
	output              *bufio.Reader
	answers             *json.Decoder
}

// boot starts a guest that ends with the test. hardware are arguments of QEMU.
func (i image) boot(t *testing.T, kernel string, hardware ...string) *guest {
	t.Helper()
	console := filepath.Join(t.TempDir(), "console")
	qemu := exec.CommandContext(t.Context(), "qemu-system-x86_64",
		"-nodefaults", "-no-reboot", "-display", "none", "-accel", "tcg", "-cpu", "Westmere", "-m", "3072",
		"-kernel", filepath.Join(i.debian, "vmlinuz-"+kernel), "-initrd", i.initrd(t, kernel), "-append", commandLine(),
		"-serial", "file:"+console, "-mon", "monitor,mode=control", "-device", "virtio-serial-pci",
		"-device", "virtserialport,chardev=shell,name=shell", "-device", "virtserialport,chardev=csi,name=csi")
	qemu.Args = append(qemu.Args, hardware...)
	qemu.Stderr = t.Output()
	qemu.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	g := &guest{shell: connect(t, qemu, "shell"), csi: connect(t, qemu, "csi"), monitor: connect(t, qemu, "monitor")}
	g.output = bufio.NewReader(g.shell)
	g.answers = json.NewDecoder(g.monitor)

	must(t, qemu.Start())
	for _, file := range qemu.ExtraFiles {
		file.Close()
	}
	t.Cleanup(func() {
		qemu.Wait() // the test's context kills it
		t.Logf("the guest took %s of CPU", (qemu.ProcessState.UserTime() + qemu.ProcessState.SystemTime()).Round(time.Second))
		if t.Failed() {
			text, _ := os.ReadFile(console)
			t.Logf("the end of its console:\n%s", text[max(0, len(text)-4000):])
		}
	})
	g.qmp(t, "qmp_capabilities", object{})
	g.result(t) // init is ready
	release := g.sh(t, "uname -rv")
	if !strings.HasPrefix(release, kernel+".") {
		t.Fatalf("got Linux %s, want %s", release, kernel)
	}
	t.Log("Linux", release)
	return g
}

// commandLine turns off what is slow under emulation: with random addresses, QEMU translates each program
// again at each start. A starved guest measures its clock wrongly, so it is told the frequency.
func commandLine() string {
	line := "console=ttyS0 quiet panic=-1 nokaslr norandmaps mitigations=off nowatchdog init_on_alloc=0 cryptomgr.notests no_timer_check"
	cpus, _ := os.ReadFile("/proc/cpuinfo")
	if mhz := regexp.MustCompile(`cpu MHz\s*: (\d+)`).FindSubmatch(cpus); mhz != nil {
		line += fmt.Sprintf(" tsc=reliable tsc_early_khz=%s000", mhz[1])
	}
	return line
}

// connect gives QEMU a character device, and returns its other end.
func connect(t *testing.T, qemu *exec.Cmd, id string) net.Conn {
	t.Helper()
	pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	must(t, err)
	const firstExtraFile = 3
	qemu.Args = append(qemu.Args, "-chardev", fmt.Sprintf("socket,id=%s,fd=%d", id, firstExtraFile+len(qemu.ExtraFiles)))
	qemu.ExtraFiles = append(qemu.ExtraFiles, os.NewFile(uintptr(pair[0]), id))
	ours := os.NewFile(uintptr(pair[1]), id)
	defer ours.Close()
	conn, err := net.FileConn(ours)
	must(t, err)
	t.Cleanup(func() { conn.Close() })
	return conn
}

// try runs one line of shell in the guest, and reports whether it succeeded.
func (g *guest) try(t *testing.T, line string) (string, bool) {
	t.Helper()
	_, err := fmt.Fprintln(g.shell, line)
	must(t, err)
	return g.result(t)
}

// sh runs one line of shell that must succeed.
func (g *guest) sh(t *testing.T, line string) string {
	t.Helper()
	out, ok := g.try(t, line)
	if !ok {
		t.Fatalf("%s: %s", line, out)
	}
	return out
}

// result reads one answer of testdata/init.sh.
func (g *guest) result(t *testing.T) (string, bool) {
	t.Helper()
	g.shell.SetReadDeadline(time.Now().Add(patience))
	out, err := g.output.ReadString(0)
	if err != nil {
		g.shell.Close() // a late answer must not count for the next command
		t.Fatalf("the guest does not answer: %v\n%s", err, out)
	}
	status, err := g.output.ReadString('\n')
	must(t, err)
	return strings.Trim(out, "\n\x00"), status == "0\n"
}

type object = map[string]any

// qmp runs a command of QEMU's monitor, and returns the result as JSON.
func (g *guest) qmp(t *testing.T, command string, arguments object) string {
	t.Helper()
	must(t, json.NewEncoder(g.monitor).Encode(object{"execute": command, "arguments": arguments}))
	g.monitor.SetReadDeadline(time.Now().Add(patience))
	for {
		var answer struct{ Return, Error json.RawMessage } // an event has neither
		must(t, g.answers.Decode(&answer))
		if answer.Error != nil {
			t.Fatalf("%s %v: %s", command, arguments, answer.Error)
		}
		if answer.Return != nil {
			return string(answer.Return)
		}
	}
}

func eventually(t *testing.T, what string, done func() bool) {
	t.Helper()
	deadline := time.Now().Add(patience)
	for !done() {
		if time.Now().After(deadline) {
			t.Fatalf("waited %s until %s", patience, what)
		}
		time.Sleep(300 * time.Millisecond)
	}
}
