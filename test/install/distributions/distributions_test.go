//go:build linux

// Package distributions replaces the image of what distributions deploy, and nothing else: the arguments, the
// environment, the user, the rights and the cloud.conf are theirs. Between a real Kubernetes and the simulated OpenStack, each has
// to initialize a node, leave or route its pods' network, serve a load balancer, and keep a volume.
//
//	go test ./test/install/distributions -update    writes docs/reference/distributions.md
package distributions

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	sandbox "underlay/sandbox/cluster"
)

// cells are what a row of the table has, in its order.
type cells struct{ nodes, routes, balancer, volume error }

func TestDistributions(t *testing.T) {
	all, err := readDistributions()
	if err != nil {
		t.Fatal(err)
	}
	w := open(t)
	for i := range all {
		d := &all[i]
		t.Run(d.Name, func(t *testing.T) {
			seen, err := w.try(t.Context(), t, d, fmt.Sprintf("d%d", i+1))
			for name, problem := range map[string]error{"nodes": seen.nodes, "routes": seen.routes, "load balancer": seen.balancer, "volume": seen.volume, "the end": err} {
				if problem != nil {
					t.Errorf("%s: %v", name, problem)
				}
			}
		})
	}
}

// try is one distribution, from its installation to an empty project.
func (te *testbed) try(ctx context.Context, t *testing.T, d *distribution, name string) (seen cells, err error) {
	remove, err := te.apply(ctx, d)
	if err != nil {
		return seen, err
	}
	defer func() { err = errors.Join(err, remove(context.WithoutCancel(ctx))) }()
	manager, port, err := te.startManager(ctx, d)
	if err != nil {
		return seen, err
	}
	defer func() {
		failed := errors.Join(err, seen.nodes, seen.routes, seen.balancer)
		err = errors.Join(err, manager.end(failed))
	}()
	member, err := te.Join(ctx, name)
	if err != nil {
		return seen, err
	}
	stored := make(chan error, 1)
	go func() { stored <- te.stored(ctx, d, member) }()
	if seen.nodes = te.initialized(ctx, manager, member); seen.nodes == nil {
		seen.routes = te.routed(ctx, d, manager, member)
	}
	seen.balancer = te.served(ctx, manager, name)
	if seen.routes == nil && !d.Router {
		seen.routes = te.routed(ctx, d, manager, member) // still
	}
	seen.volume = <-stored
	if !strings.Contains(strings.Join(manager.command, " "), "--secure-port=0") {
		err = alive(ctx, port)
	}
	if left := te.emptied(ctx, manager, name, member); left != nil {
		err = errors.Join(err, left, te.forget(ctx, name))
	}
	return seen, err
}

// end stops the program, removes its files, and says how it went if it went badly.
func (c *container) end(failed error) error {
	err := errors.Join(c.Stop(sandbox.StopGrace), c.remove())
	if failed != nil {
		return errors.Join(err, fmt.Errorf("%s: %s\n%s", c.Spec.Name, strings.Join(c.command, " "), c.LogTail(30)))
	}
	return err
}

// build makes both programs of the images, static as there.
func build(t *testing.T, folder string) {
	t.Helper()
	for _, name := range []string{sandbox.ControllerName, "cinder-csi-plugin"} {
		if _, err := sandbox.BuildCommand(t.Context(), folder, name); err != nil {
			t.Fatal(err)
		}
	}
}
