//go:build linux

package testbed

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"underlay/test/internal/api"
)

// nova runs with its own fake hypervisor: servers boot at once, and are records
// only. Everything above it is as in production: API, conductor, scheduler,
// cells, the claim in Placement, the ports in Neutron.
// https://docs.openstack.org/nova/2025.1/install/
func nova() service {
	const manage = "/usr/bin/nova-manage"
	return service{
		name: "nova", kind: "compute", path: "/v2.1",
		packages:  []string{"python3-nova", "nova-common"},
		databases: []string{"nova_api", "nova_cell0", "nova"},
		setup: [][]string{
			{manage, "api_db", "sync"},
			{manage, "cell_v2", "map_cell0", "--database_connection", `{{.Database "nova_cell0"}}`},
			{manage, "db", "sync"},
			{manage, "cell_v2", "create_cell", "--name", "cell1"},
		},
		apis: []process{uwsgi("nova", 2, "nova.wsgi.osapi_compute:application")},
		workers: []process{
			console("nova-conductor", "nova.cmd.conductor"),
			console("nova-scheduler", "nova.cmd.scheduler"),
			// It refuses to run where it could read the database's address.
			console("nova-compute", "nova.cmd.compute", "--config-file", "/etc/nova/nova-compute.conf"),
		},
		furnish: func(ctx context.Context, admin *api.Client) error {
			if err := addFlavor(ctx, admin); err != nil {
				return err
			}
			return awaitHypervisors(ctx, admin, 1)
		},
	}
}

func addFlavor(ctx context.Context, admin *api.Client) error {
	return admin.Do(ctx, http.MethodPost, "compute", "/flavors", map[string]any{"flavor": map[string]any{
		"name": "m1.tiny", "ram": 512, "vcpus": 1, "disk": 1,
	}}, nil)
}

// awaitHypervisors waits until the scheduler can place servers on so many hosts: one is listed
// once it is mapped to its cell, which the scheduler does every few seconds.
func awaitHypervisors(ctx context.Context, admin *api.Client, hosts int) error {
	for {
		var seen struct {
			Hypervisors []struct{ State, Status string }
		}
		err := admin.Do(ctx, http.MethodGet, "compute", "/os-hypervisors", nil, &seen)
		if err == nil && len(seen.Hypervisors) >= hosts && seen.Hypervisors[0].State == "up" {
			return nil
		}
		select {
		case <-ctx.Done():
			return errors.Join(fmt.Errorf("not all of %d hypervisors are up: %w", hosts, ctx.Err()), err)
		case <-time.After(time.Second):
		}
	}
}

// Nova's drivers are below its own package. One of ours is a file there that names it.
const (
	novaDrivers = "/usr/lib/python3/dist-packages/nova/virt"
	ourDriver   = novaDrivers + "/underlay.py"
)

// novaDriver is what servers are made by: see nova.py and libvirt.py in drivers/underlay_testbed.
func (te *Testbed) novaDriver() string {
	switch {
	case te.hasLibvirt():
		return "underlay.LibvirtDriver"
	case te.opts.LoopDevices && te.movesPackets():
		return "underlay.NamespacesWithLoopDevices"
	case te.opts.LoopDevices:
		return "underlay.LoopDevices"
	case te.movesPackets():
		return "underlay.Namespaces"
	default: // Nova's own: nothing boots, and all that is above the hypervisor is real
		return "fake.FakeDriver"
	}
}

// placeNovaDriver puts the driver where Nova looks for one, if it is ours.
func (te *Testbed) placeNovaDriver() error {
	class, ours := strings.CutPrefix(te.novaDriver(), "underlay.")
	if !ours {
		return nil
	}
	module := "nova"
	if te.hasLibvirt() {
		module = "libvirt"
	}
	return te.write(ourDriver, "from underlay_testbed."+module+" import "+class+"  # noqa: F401\n", 0o644)
}
