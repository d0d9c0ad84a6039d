package demo

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"underlay/cli/report"
	sandbox "underlay/sandbox/cluster"
	kube "underlay/sandbox/kubernetes"
)

// environment is what a shell needs to talk to the demo.
func (d *demo) environment() string {
	var b strings.Builder
	fmt.Fprintf(&b, "export KUBECONFIG=%s\n", d.cluster.Kubeconfig())
	fmt.Fprintf(&b, "export PATH=%s:$PATH\n", d.programFolder())
	fmt.Fprintf(&b, "export OS_CLIENT_CONFIG_FILE=%s OS_CLOUD=%s\n", d.cluster.CloudsYAMLPath(), d.cluster.CloudName())
	return b.String()
}

// programFolder is the user's way to underlay and kubectl.
func (d *demo) programFolder() string { return filepath.Join(d.dir, "bin") }

// offer links a program into the program folder.
func (d *demo) offer(name, path string) error {
	return errors.Join(os.MkdirAll(d.programFolder(), 0o700), os.Symlink(path, filepath.Join(d.programFolder(), name)))
}

// offerKubectl puts a kubectl of the cluster's version into the program folder. Where it has to
// be built first, that happens while the user looks around.
func (d *demo) offerKubectl(ctx context.Context) {
	building := false
	found, err := kube.BuildQuick(ctx, func(p kube.Progress) {
		if p.Phase != kube.Found && !building {
			building = true
			d.screen.Line("   Building kubectl, which takes a minute or two. You can also use your own.")
		}
	}, kube.Kubectl)
	if err == nil {
		err = d.offer(kube.Kubectl, found[kube.Kubectl])
	}
	switch {
	case ctx.Err() != nil:
	case err != nil:
		d.screen.Line("   Cannot build kubectl: " + err.Error())
	case building:
		d.screen.Line("   kubectl is ready.")
	}
}

// prepareTool begins to build underlay where that is needed. await returns the program's path.
func (d *demo) prepareTool(ctx context.Context) (await func() (string, error)) {
	if !d.options.BuildTool || d.options.Once {
		return os.Executable
	}
	build := sync.OnceValues(func() (string, error) {
		self, err := os.Executable()
		if err != nil {
			return "", err
		}
		return sandbox.BuildCommand(ctx, filepath.Dir(self), "underlay")
	})
	d.background.Go(func() { _, _ = build() })
	return func() (path string, err error) {
		d.screen.Line("")
		err = d.screen.Step("The underlay CLI", func(say func(string)) (string, error) {
			say("building it")
			path, err = build()
			return tilde(path), err
		})
		return path, err
	}
}

// showUsage prints how to use the running cluster.
func (d *demo) showUsage(ctx context.Context, awaitTool func() (string, error)) error {
	file := filepath.Join(d.dir, "env")
	if err := os.WriteFile(file, []byte(d.environment()), 0o600); err != nil {
		return fmt.Errorf("write the environment: %w", err)
	}
	tool, err := awaitTool()
	if err == nil {
		err = d.offer("underlay", tool)
	}
	if err != nil {
		return fmt.Errorf("link underlay: %w", err)
	}
	if d.options.Kubeconfig == "" {
		d.background.Go(func() { d.offerKubectl(ctx) })
	}
	d.screen.section("Try it yourself")
	d.screen.Line("   Run these commands in another terminal:")
	d.screen.Line("")
	d.screen.Line("     " + d.screen.Paint(strong, "source "+file))
	d.screen.Line("")
	route := "destination=10.244.0.0/24,gateway=192.168.11.10"
	if observation, err := d.cluster.Observe(ctx); err == nil && len(observation.Routes) > 0 {
		route = "destination=" + observation.Routes[0].Destination + ",gateway=" + observation.Routes[0].NextHop
	}
	for _, try := range [][2]string{
		{"kubectl get nodes -o wide", "List the nodes, with their addresses from Nova."},
		{"underlay explain " + serviceName, "Check each hop from the Service's address to its backends."},
		{"openstack router show " + sandbox.RouterName + " -c routes", "Show the routes."},
		{"openstack router unset --route " + route + " " + sandbox.RouterName, "Remove a route. Underlay restores it within a minute."},
		{"kubectl get service " + serviceName, "Show the Service's external IP address."},
		{"openstack loadbalancer delete --cascade " + d.shownService.balancer, "Delete the load balancer. Underlay recreates it with the same address within 90 seconds."},
		{"openstack volume list", "Show the volume and the node that it is attached to."},
		{"kubectl delete node " + nodeName(1), "Delete a node. Underlay removes its route."},
	} {
		d.screen.Line("     " + try[0])
		d.screen.Prose("       ", report.InkFaint, try[1])
	}
	d.screen.Line("")
	d.screen.Line("   Service    " + d.screen.Paint(link, d.shownService.url) + "  forwards to " + d.shownService.addresses + ":80")
	d.screen.Line("   Live page  " + d.screen.Paint(link, d.cluster.URL+"/"))
	d.screen.Line("   Logs       " + d.cluster.LogDir())
	d.screen.Line("")
	d.screen.Prose("   ", nil, "Changes appear below. Enter + to add a node, or - to remove the newest one.")
	d.screen.Line("   " + d.screen.Paint(strong, "Ctrl-C stops everything."))
	d.screen.Line("")
	return nil
}
