//go:build linux

package testbed

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

// keyring verifies the packages (Debian package debian-archive-keyring).
const keyring = "/usr/share/keyrings/debian-archive-keyring.gpg"

// Notes in the root of what it has already. Without the first it is recreated.
const (
	baseNote     = "/.underlay-base"
	packagesNote = "/.underlay-packages"
)

// basePackages serve all services.
var basePackages = []string{
	"ca-certificates", "iproute2", "procps", // to look around
	"mariadb-server", "rabbitmq-server", "memcached", "uwsgi-core", "uwsgi-plugin-python3", "python3-pymysql", "python3-memcache",
	"python3-mysqldb", "python3-sqlalchemy-ext", // in C, and so faster
}

// install makes the root with all packages. What is there from an earlier run stays.
func (te *Testbed) install(ctx context.Context) error {
	if err := te.checkPorts(ctx); err != nil {
		return err
	}
	if _, err := os.Stat(te.path(baseNote)); err != nil {
		if err := te.bootstrap(ctx); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(te.path(logDir), 0o755); err != nil {
		return fmt.Errorf("make the folder of logs: %w", err)
	}
	if err := te.mount(); err != nil {
		return err
	}
	return te.installPackages(ctx)
}

// bootstrap makes a minimal Debian.
func (te *Testbed) bootstrap(ctx context.Context) error {
	if err := te.removeRoot(); err != nil { // half of one, from a run that was interrupted
		return err
	}
	if err := te.hostTools(ctx); err != nil {
		return err
	}
	log := filepath.Join(te.opts.Dir, "bootstrap.log")
	te.progress.detail = func() string { return lastLine(log) }
	file, err := os.Create(log)
	if err != nil {
		return fmt.Errorf("open the log of the bootstrap: %w", err)
	}
	defer func() { _ = file.Close() }() // a log
	source := func(address, suite string) string { return "deb " + address + " " + suite + " main" }
	mirror, suite := strings.TrimRight(te.opts.Mirror, "/"), te.release.suite
	cmd := exec.CommandContext(ctx, "mmdebstrap", "--variant=minbase", "--keyring="+keyring, suite, te.root,
		source(mirror, suite), source(mirror, suite+"-updates"), source(mirror+"-security", suite+"-security"))
	cmd.Stdout, cmd.Stderr = file, file
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) } // it unmounts what it has mounted
	cmd.WaitDelay = time.Minute
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("bootstrap Debian: %w; see %s", err, log)
	}
	return errors.Join(
		te.write("/usr/sbin/policy-rc.d", "#!/bin/sh\n# Packages start no services here.\nexit 101\n", 0o755),
		te.write("/etc/dpkg/dpkg.cfg.d/underlay", "force-unsafe-io\npath-exclude=/usr/share/doc/*\npath-exclude=/usr/share/man/*\npath-exclude=/usr/share/locale/*\n", 0o644),
		te.write(baseNote, suite+"\n", 0o644),
	)
}

// hostTools installs on this machine what makes a Debian.
func (te *Testbed) hostTools(ctx context.Context) error {
	_, missing := exec.LookPath("mmdebstrap")
	_, keyless := os.Stat(keyring)
	if missing == nil && keyless == nil {
		return nil
	}
	te.progress.say("installing mmdebstrap and debian-archive-keyring on this machine")
	for _, args := range [][]string{{"update", "-q"}, {"install", "-q", "-y", "--no-install-recommends", "mmdebstrap", "debian-archive-keyring"}} {
		cmd := exec.CommandContext(ctx, "apt-get", args...)
		cmd.Env = append(os.Environ(), "DEBIAN_FRONTEND=noninteractive")
		// This is the machine itself: apt-get ends a step that it has begun when it is
		// interrupted, but not if dpkg is interrupted too, as by Ctrl-C.
		cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
		cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("apt-get %s: %w\n%s", args[0], err, out)
		}
	}
	return nil
}

// installPackages installs those that the root does not have.
func (te *Testbed) installPackages(ctx context.Context) error {
	wanted := slices.Concat(basePackages, te.release.packages)
	for _, s := range te.services {
		wanted = append(wanted, s.packages...)
	}
	note, err := os.ReadFile(te.path(packagesNote))
	if err != nil && !os.IsNotExist(err) {
		return fmt.Errorf("read the list of packages: %w", err)
	}
	had := strings.Fields(string(note))
	missing := slices.DeleteFunc(slices.Clone(wanted), func(name string) bool { return slices.Contains(had, name) })
	if len(missing) == 0 {
		return nil
	}
	resolver, err := os.ReadFile("/etc/resolv.conf")
	if err != nil {
		return fmt.Errorf("read this machine's resolver: %w", err)
	}
	if err := te.write("/etc/resolv.conf", string(resolver), 0o644); err != nil {
		return err
	}
	const log = "packages"
	te.progress.detail = func() string { return lastLine(te.logFile(log)) }
	aptGet := func(args ...string) error {
		return te.run(ctx, log, append([]string{"/usr/bin/apt-get", "-q", "-y"}, args...)...)
	}
	install := append([]string{"install", "--no-install-recommends"}, missing...)
	if err := aptGet("update"); err != nil {
		return err
	}
	if err := aptGet(append([]string{"--download-only"}, install...)...); err != nil {
		return err
	}
	return te.whole(func() error {
		if err := aptGet(install...); err != nil {
			return err
		}
		if err := aptGet("clean"); err != nil {
			return err
		}
		return te.write(packagesNote, strings.Join(append(had, missing...), "\n")+"\n", 0o644)
	})
}

// whole lets the root count only if the change of its packages succeeds: where dpkg
// was interrupted, no later installation does.
func (te *Testbed) whole(change func() error) error {
	if err := os.Remove(te.path(baseNote)); err != nil {
		return fmt.Errorf("begin to install packages: %w", err)
	}
	if err := change(); err != nil {
		return err
	}
	return te.write(baseNote, te.release.suite+"\n", 0o644)
}

// write makes a file in the root, with its folders, in place of one that is there.
func (te *Testbed) write(inside, content string, mode os.FileMode) error {
	path := te.path(inside)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return fmt.Errorf("write %s: %w", inside, err)
	}
	if err := os.RemoveAll(path); err != nil { // it may be a link to somewhere on this machine
		return fmt.Errorf("write %s: %w", inside, err)
	}
	if err := os.WriteFile(path, []byte(content), mode); err != nil {
		return fmt.Errorf("write %s: %w", inside, err)
	}
	return nil
}

// lastLine is the end of a log that is being written.
func lastLine(path string) string {
	content, err := os.ReadFile(path)
	if err != nil {
		return ""
	}
	lines := strings.Split(strings.TrimSpace(string(content)), "\n")
	last := strings.TrimSpace(lines[len(lines)-1])
	return last[:min(len(last), 100)]
}
