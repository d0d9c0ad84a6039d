//go:build linux

package testbed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// Folders in the root.
const (
	// stateDir has everything that a run makes, apart from configuration.
	stateDir = "/srv/underlay"
	logDir   = stateDir + "/log"
	runDir   = stateDir + "/run"
)

// process is a program that serves until Down.
type process struct {
	name    string
	command []string // rendered as a template
	env     []string
	// ownMounts keeps what it and its children mount from this machine.
	ownMounts bool
	// namespaces are flags of clone(2): what else it has of its own.
	namespaces uintptr
	// port is the name of the port where it is ready when it accepts
	// connections, or answers HTTP if it is a service's; "" = ready at once.
	port string
	// ready replaces that check.
	ready func(context.Context) error

	ended chan struct{}
	err   error // of its end; valid once ended is closed
}

// path is where something in the root is on this machine.
func (te *Testbed) path(inside string) string { return filepath.Join(te.root, inside) }

// command runs in the root, with nothing of this process's environment but what
// fetches packages. When the context ends, it is asked to end with all that it has
// started.
func (te *Testbed) command(ctx context.Context, argv ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Dir = "/"
	cmd.Env = []string{
		"PATH=/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/root", "LC_ALL=C.UTF-8", "DEBIAN_FRONTEND=noninteractive", "PYTHONPATH=" + driversDir,
	}
	cmd.Env = append(cmd.Env, proxies()...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Chroot: te.root}
	endTogether(cmd)
	return cmd
}

// endTogether gives a command a session of its own, which ends with its context. The
// child of a command that is killed alone would work on.
func endTogether(cmd *exec.Cmd) {
	cmd.SysProcAttr.Setsid = true
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	cmd.WaitDelay = stopGrace
}

// proxies are the variables with which packages are fetched where there is a proxy.
// The services, which get them as well, ask each other without it.
func proxies() []string {
	var env []string
	for _, name := range []string{"http_proxy", "https_proxy"} {
		if value := os.Getenv(name); value != "" {
			env = append(env, name+"="+value)
		}
	}
	return append(env, "no_proxy="+strings.TrimPrefix(os.Getenv("no_proxy")+",127.0.0.1,localhost", ","))
}

// run waits for a command in the root; its output goes to a log of that name.
func (te *Testbed) run(ctx context.Context, log string, argv ...string) error {
	file, err := te.openLog(log)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // the command has written by then
	cmd := te.command(ctx, argv...)
	cmd.Stdout, cmd.Stderr = file, file
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("run %s: %w\n%s", strings.Join(argv, " "), err, te.logTail(log))
	}
	return nil
}

// startAll starts processes at once and waits until each is ready.
func (te *Testbed) startAll(ctx context.Context, all []process) error {
	for i := range all {
		if err := te.start(ctx, &all[i]); err != nil {
			return err
		}
	}
	var waiting []func() error
	for i := range all {
		waiting = append(waiting, func() error { return te.await(ctx, &all[i]) })
	}
	return together(len(waiting), waiting)
}

// start has the process outlive this program, in a session of its own.
func (te *Testbed) start(ctx context.Context, p *process) error {
	argv, err := te.renderAll(service{}, p.command)
	if err != nil {
		return err
	}
	env, err := te.renderAll(service{}, p.env)
	if err != nil {
		return err
	}
	log, err := te.openLog(p.name)
	if err != nil {
		return err
	}
	defer func() { _ = log.Close() }() // the process has a descriptor of its own
	cmd := te.command(context.WithoutCancel(ctx), argv...)
	cmd.Env = append(cmd.Env, env...)
	cmd.SysProcAttr.Cloneflags = p.namespaces
	if p.ownMounts {
		cmd.SysProcAttr.Unshareflags = syscall.CLONE_NEWNS // and Go makes all mounts there private
	}
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start %s: %w", p.name, err)
	}
	p.ended = make(chan struct{})
	go func() {
		p.err = cmd.Wait()
		close(p.ended)
	}()
	te.running = append(te.running, p)
	return te.record(p.name, cmd.Process.Pid)
}

// await waits until the process is ready, has ended, or the context has.
func (te *Testbed) await(ctx context.Context, p *process) error {
	ready := p.ready
	switch _, infrastructure := infrastructurePorts[p.port]; {
	case ready != nil:
	case p.port == "":
		return nil
	case infrastructure:
		ready = func(ctx context.Context) error { return accepts(ctx, te.address(p.port)) }
	default:
		ready = func(ctx context.Context) error { return answers(ctx, te.url(p.port)) }
	}
	for {
		err := ready(ctx)
		if err == nil {
			return nil
		}
		select {
		case <-p.ended:
			return fmt.Errorf("%s has ended: %w\n%s", p.name, cmp.Or(p.err, errors.New("exit status 0")), te.logTail(p.name))
		case <-ctx.Done():
			return errors.Join(fmt.Errorf("%s is not ready: %w\n%s", p.name, ctx.Err(), te.logTail(p.name)), err)
		case <-time.After(250 * time.Millisecond):
		}
	}
}

func (te *Testbed) openLog(name string) (*os.File, error) {
	file, err := os.OpenFile(te.logFile(name), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return nil, fmt.Errorf("open the log of %s: %w", name, err)
	}
	return file, nil
}

func (te *Testbed) logFile(name string) string { return filepath.Join(te.path(logDir), name+".log") }

// logTail is the end of a log, for messages.
func (te *Testbed) logTail(name string) string {
	content, err := os.ReadFile(te.logFile(name))
	if err != nil {
		return ""
	}
	lines := strings.Split(strings.TrimSpace(string(content)), "\n")
	return strings.Join(lines[max(0, len(lines)-15):], "\n")
}
