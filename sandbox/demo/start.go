package demo

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"time"

	sandbox "underlay/sandbox/cluster"
	kube "underlay/sandbox/kubernetes"
)

// controllerLabel is how the product's own binary is called on the screen.
const controllerLabel = "Cloud controller manager"

// programs are what the demo needs of Kubernetes. kube-controller-manager is used where it is
// there already; else the one controller that matters here is built, which takes minutes less.
func programs() []string {
	if kube.Available(kube.ControllerManager) {
		return []string{kube.Etcd, kube.APIServer, kube.ControllerManager}
	}
	return kube.DemoPrograms
}

// build builds the upstream programs that are missing.
func (d *demo) build(ctx context.Context, names ...string) error {
	return d.screen.Step("Kubernetes and etcd", func(say func(string)) (string, error) {
		built := false
		hint := func(p kube.Progress) {
			if p.Phase == kube.Found {
				return
			}
			if !built {
				built = true
				d.screen.Note(kube.BuildHint)
			}
			say(bar(p) + p.Describe())
		}
		build := kube.BuildQuick
		if d.options.BuildOnly { // labs and benchmarks use these binaries too
			build = kube.Build
		}
		var err error
		if d.binaries, err = build(ctx, hint, names...); err != nil {
			return "", err
		}
		where := tilde(filepath.Dir(d.binaries[kube.APIServer]))
		if built {
			return "built into " + where, nil
		}
		return "ready in " + where, nil
	})
}

// bar draws how far the compilation of one program is.
func bar(p kube.Progress) string {
	const width = 20
	if p.Phase != kube.Compiling || p.Total == 0 {
		return ""
	}
	full := min(p.Done, p.Total) * width / p.Total
	return strings.Repeat("█", full) + strings.Repeat("░", width-full) + " "
}

// start brings the world up, one line a part: the cloud with its live page first, since
// Kubernetes may take minutes to build.
func (d *demo) start(ctx context.Context) error {
	err := d.screen.Step("OpenStack, simulated", func(func(string)) (string, error) {
		var err error
		d.cluster, err = sandbox.OpenCloud(ctx, sandbox.Options{
			Dir: d.dir, Listen: d.options.Listen, Kubeconfig: d.options.Kubeconfig, ClusterCIDRs: []netip.Prefix{d.clusterCIDR},
		})
		if err != nil {
			return "", err
		}
		d.openSecurityGroup()
		d.addFlavors()
		return d.screen.Paint(link, d.cluster.URL+"/") + "  live page", nil
	})
	if err != nil {
		return err
	}
	var controller string
	err = d.screen.Step(controllerLabel, func(say func(string)) (string, error) {
		say("finding or building the binary")
		var err error
		controller, err = sandbox.FindController(ctx)
		return tilde(controller), err
	})
	if err != nil {
		return err
	}
	if d.options.Kubeconfig == "" {
		if err := d.build(ctx, programs()...); err != nil {
			return err
		}
	}
	d.cluster.Use(controller, d.binaries)
	if err := d.startCluster(ctx); err != nil {
		return err
	}
	return d.startController(ctx)
}

func (d *demo) startCluster(ctx context.Context) error {
	d.starting = true
	label, parts := "Control plane", strings.Join(programs(), ", ")
	if d.options.Kubeconfig != "" {
		label, parts = "Your cluster", tilde(d.options.Kubeconfig)
	}
	return d.screen.Step(label, func(say func(string)) (string, error) {
		say("starting " + parts)
		if err := d.cluster.StartCluster(ctx); err != nil {
			return "", err
		}
		// The API server is asked because KUBEBUILDER_ASSETS or the user's cluster can have any version.
		version, err := d.cluster.Client.Discovery().ServerVersionWithContext(ctx)
		if err != nil {
			return "", fmt.Errorf("read the version of Kubernetes: %w", err)
		}
		running := "Kubernetes " + version.GitVersion + ": " + parts
		if d.options.Kubeconfig != "" {
			return running, nil // a cluster of the user's may have objects of these names
		}
		return running, d.describeController(ctx)
	})
}

func (d *demo) startController(ctx context.Context) error {
	return d.screen.Step(controllerLabel, func(say func(string)) (string, error) {
		say("starting, and waiting for the leader lease")
		var err error
		if d.controller, err = d.cluster.StartController(ctx, sandbox.ControllerSpec{Name: sandbox.ControllerName}); err != nil {
			return "", err
		}
		ctx, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		if _, err := d.cluster.AwaitLeader(ctx, d.controller, ""); err != nil {
			return "", err
		}
		return fmt.Sprintf("running as the leader, PID %d", d.controller.PID()), nil
	})
}

// stop stops everything in order, and removes the state directory unless something failed: it has
// the logs then.
func (d *demo) stop(ctx context.Context, failed error) error {
	var err error
	if d.cluster != nil {
		d.screen.section("Stop the demo")
		err = d.stopSandbox(ctx)
	}
	telling := d.starting && (err != nil || failed != nil && !errors.Is(failed, context.Canceled))
	if d.options.Keep || telling {
		d.screen.Note("Logs are in " + filepath.Join(d.dir, "log"))
		return err
	}
	return d.screen.Step("State directory", func(func(string)) (string, error) {
		return "removed", os.RemoveAll(d.dir)
	})
}

// stopSandbox works after Ctrl-C too, when the context has ended.
func (d *demo) stopSandbox(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*sandbox.StopGrace)
	defer cancel()
	defer func() { err = errors.Join(err, d.cluster.Close(ctx)) }()
	if d.serving && d.controller != nil && d.controller.Running() {
		if err := d.stopService(ctx); err != nil {
			return err
		}
	}
	d.cluster.StopNodes()
	if d.controller != nil {
		if err := d.stopController(ctx); err != nil {
			return err
		}
	}
	label, done := "Control plane", "stopped"
	if d.options.Kubeconfig != "" {
		label, done = "Your cluster", "removed the demo's nodes"
	}
	if d.cluster.Client == nil {
		return nil
	}
	return d.screen.Step(label, func(say func(string)) (string, error) {
		say("stopping")
		return done, d.cluster.StopCluster(ctx)
	})
}

func (d *demo) stopController(ctx context.Context) error {
	return d.screen.Step(controllerLabel, func(say func(string)) (string, error) {
		if !d.controller.Running() {
			return "", d.controller.Err()
		}
		say("stopping")
		if err := d.controller.Stop(sandbox.StopGrace); err != nil {
			return "", err
		}
		leader, err := d.cluster.Leader(ctx)
		if err == nil && leader != "" {
			err = fmt.Errorf("the leader lease is still held by %s", leader)
		}
		return "stopped, leader lease released", err
	})
}

// tilde shortens the home folder.
func tilde(path string) string {
	home, err := os.UserHomeDir()
	if err != nil || home == "/" {
		return path
	}
	if rest, ok := strings.CutPrefix(path, home+string(filepath.Separator)); ok {
		return filepath.Join("~", rest)
	}
	return path
}
