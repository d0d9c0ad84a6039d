//go:build linux

// Command cmd starts and ends a real OpenStack for tests: make openstack-up and
// make openstack-down call it.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"underlay/test/internal/testbed"
)

const usage = `Usage: go run ./test/internal/cmd/testbed [flags] up|fetch|down|sweep|run COMMAND…

up     makes a fresh OpenStack, or leaves the one that is up alone
fetch  does of that what needs the network: the packages. It starts nothing
down   ends it and removes its state; the packages stay for the next time
sweep  removes the state of one whose processes have ended; fails if one is running
run    does up, runs a command with openstack.env in its environment, and then down,
       unless OpenStack was up before

Flags:
`

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	switch {
	case errors.Is(err, flag.ErrHelp):
	case err != nil:
		_, _ = fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string, out, messages io.Writer) error {
	opts := testbed.Options{Progress: out, Ports: map[string]int{}}
	purge := false
	flags := flag.NewFlagSet("cmd", flag.ContinueOnError)
	flags.SetOutput(messages)
	flags.Usage = func() {
		_, _ = fmt.Fprint(messages, usage)
		flags.PrintDefaults()
	}
	flags.StringVar(&opts.Release, "release", testbed.DefaultRelease, "of OpenStack: "+testbed.DefaultRelease+" or "+testbed.Zed)
	flags.StringVar(&opts.Dir, "dir", "", "the folder of packages and state (default $XDG_CACHE_HOME/underlay/openstack, for Zed openstack-zed)")
	flags.StringVar(&opts.Mirror, "mirror", testbed.DefaultMirror, "where Debian packages come from")
	flags.IntVar(&opts.PortOffset, "port-offset", 0, "is added to every port that -port does not name")
	flags.Func("port", "one port, as `name=number`; may be given again", func(text string) error {
		name, number, _ := strings.Cut(text, "=")
		port, err := strconv.ParseUint(number, 10, 16)
		opts.Ports[name] = int(port)
		return err
	})
	flags.Func("with", "services on request, as `names` with commas between: "+strings.Join(testbed.RequestNames(), ", "), func(text string) error {
		opts.With = append(opts.With, strings.Split(text, ",")...)
		return nil
	})
	flags.BoolVar(&opts.LoopDevices, "loop-devices", false, "with cinder: a volume that is attached becomes a loop device of this machine")
	flags.BoolVar(&purge, "purge", false, "with down: remove the packages as well")
	if err := flags.Parse(args); err != nil {
		return err
	}
	bed, err := testbed.New(opts)
	if err != nil {
		return err
	}
	switch verb := flags.Arg(0); {
	case flags.NArg() == 1 && verb == "up":
		if err := bed.Up(ctx); err != nil {
			return err
		}
		_, err := fmt.Fprintf(out, "\nTo use it, in this shell:\n\n  . %s\n", bed.EnvFile())
		return err
	case flags.NArg() == 1 && verb == "fetch":
		return bed.Fetch(ctx)
	case flags.NArg() == 1 && verb == "down":
		return errors.Join(bed.Down(ctx, purge), forget(out))
	case flags.NArg() == 1 && verb == "sweep":
		return bed.Sweep(ctx)
	case flags.NArg() > 1 && verb == "run":
		return runWith(ctx, bed, flags.Args()[1:], out, messages)
	}
	flags.Usage()
	return errors.New("say up, fetch, down, sweep or run")
}

// runWith runs a command on the cloud, and ends the cloud if it was not there before,
// however the command ends.
func runWith(ctx context.Context, bed *testbed.Testbed, command []string, out, messages io.Writer) (err error) {
	if !bed.IsUp() {
		defer func() { err = errors.Join(err, bed.Down(context.WithoutCancel(ctx), false)) }()
	}
	if err := bed.Up(ctx); err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, "/bin/sh", append([]string{"-c", `. "$0" && exec "$@"`, bed.EnvFile()}, command...)...)
	cmd.Stdout, cmd.Stderr = out, messages
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = commandGrace
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("run %s: %w", command[0], err)
	}
	return nil
}

// commandGrace is how long a command may clean up after it is interrupted.
const commandGrace = 2 * time.Minute

// forget says how the shell forgets the cloud, if it has read openstack.env.
func forget(out io.Writer) error {
	if os.Getenv("UNDERLAY_OPENSTACK") == "" {
		return nil
	}
	_, err := fmt.Fprint(out, "\nThis shell names it still, and tests would ask for it there:\n\n  unset UNDERLAY_OPENSTACK\n")
	return err
}
