// Package demo is `underlay demo`: the controller manager at work on one machine, between a real Kubernetes and a
// simulated OpenStack, with every change shown as it happens.
package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"sync"
	"time"

	discovery "k8s.io/api/discovery/v1"

	"underlay/cli/report"
	sandbox "underlay/sandbox/cluster"
	kube "underlay/sandbox/kubernetes"
)

// Options are the flags of `underlay demo`, whose help describes them.
type Options struct {
	// Once stops after the last stage. BuildOnly stops before the first.
	Once, BuildOnly bool
	// Keep keeps the state folder with the logs.
	Keep, NoColor bool
	Nodes         int
	ClusterCIDR   string
	// Kubeconfig is a cluster to use instead of starting one. Listen is the address of the simulated OpenStack.
	Kubeconfig, Listen string
	StageTimeout       time.Duration
	// BuildTool is for a program that is not underlay itself: the demo builds that beside the program.
	BuildTool bool
}

// Defaults returns the options of a demo without flags.
func Defaults() Options {
	return Options{Nodes: 3, ClusterCIDR: "10.244.0.0/16", Listen: "127.0.0.1:0", StageTimeout: 2 * time.Minute}
}

// Run shows the stages and then, without Once, does what is typed until the context ends. It stops all that it has
// started. The error has the exit code, for report.ExitCode.
func Run(ctx context.Context, o Options, in io.Reader, out io.Writer) error {
	cidr, err := netip.ParsePrefix(o.ClusterCIDR)
	switch {
	case err != nil:
		return fmt.Errorf("--cluster-cidr: %q is not a CIDR such as 10.244.0.0/16", o.ClusterCIDR)
	case o.Nodes < 1 || o.Nodes > 25:
		return errors.New("--nodes: must be between 1 and 25, because a Neutron router allows 30 routes by default")
	}
	screen := newScreen(out, o.NoColor)
	defer screen.Close()
	d := &demo{options: o, screen: screen, in: in, clusterCIDR: cidr.Masked()}
	if o.BuildOnly {
		return d.end(d.build(ctx, kube.DefaultPrograms...))
	}
	dir, err := os.MkdirTemp("", "underlay-demo-")
	if err != nil {
		return fmt.Errorf("create the state directory: %w", err)
	}
	d.dir = dir
	err = d.run(ctx)
	if err != nil && ctx.Err() != nil {
		err = ctx.Err() // whatever failed, it was interrupted
	}
	if err = errors.Join(err, d.stop(ctx, err)); err == nil && o.Once {
		screen.Line("")
		screen.Done("The routes, address pairs, load balancer and volume were correct at every stage.")
	}
	return d.end(err)
}

// demo is one run.
type demo struct {
	options     Options
	screen      *screen
	in          io.Reader
	clusterCIDR netip.Prefix
	dir         string
	binaries    kube.Binaries
	background  sync.WaitGroup // ends with run
	cluster     *sandbox.Cluster
	controller  *sandbox.Controller
	// starting: the control plane has been started, and has written logs.
	starting bool
	// joined is the number of the newest node.
	joined int
	// earlierCalls is the number of OpenStack API calls before the current stage.
	earlierCalls int
	// serving is true after the Service was created. shownService is its state as last printed.
	serving      bool
	shownService serviceState
	// endpoints are those of the Service, as last written.
	endpoints []discovery.Endpoint
	// volume is nil until it was created.
	volume *volume
}

// end turns the outcome into the exit code; what went wrong has been shown.
func (d *demo) end(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, context.Canceled):
		return &report.ExitError{Code: 1, Err: errors.New("the demo was interrupted")}
	default:
		d.screen.Failure(err)
		return &report.ExitError{Code: 1}
	}
}

// run does everything up to the stop.
func (d *demo) run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer d.background.Wait()
	defer cancel()
	d.screen.title("Underlay", "pod routes without an overlay network, load balancers and volumes",
		"Kubernetes and the cloud controller manager, on a simulated OpenStack")
	if err := d.start(ctx); err != nil {
		return err
	}
	awaitTool := d.prepareTool(ctx)
	for _, stage := range d.stages() {
		if err := d.runStage(ctx, stage); err != nil {
			return err
		}
	}
	if d.options.Once {
		return nil
	}
	if err := d.showUsage(ctx, awaitTool); err != nil {
		return err
	}
	return d.watch(ctx)
}
