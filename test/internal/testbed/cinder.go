//go:build linux

package testbed

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"underlay/test/internal/api"
)

// cinder keeps volumes as sparse files: a driver of ours is below it, see
// drivers/underlay_testbed/cinder.py. API, scheduler, states, quotas and
// backups are real. On request.
// https://docs.openstack.org/cinder/2025.1/install/
func cinder() service {
	return service{
		name: "cinder", kind: "block-storage", path: "/v3",
		aliases:   map[string]string{"volumev3": "/v3/$(project_id)s"},
		packages:  []string{"python3-cinder", "cinder-common"},
		databases: []string{"cinder"},
		setup:     [][]string{{"/usr/bin/cinder-manage", "db", "sync"}},
		apis:      []process{uwsgi("cinder", 2, "cinder.wsgi.api:application")},
		workers: []process{
			console("cinder-scheduler", "cinder.cmd.scheduler"),
			console("cinder-volume", "cinder.cmd.volume"),
			console("cinder-backup", "cinder.cmd.backup", "--config-file", "/etc/cinder/cinder.conf", "--config-file", "/etc/cinder/backup.conf"),
		},
		furnish: furnishCinder(filesBackend),
	}
}

// The backends of config/cinder/cinder.conf.
const (
	filesBackend = "files"
	cephBackend  = "ceph"
)

// filesType is the volume type of the file backend, whichever backend is the default.
const filesType = "files"

// backendSpec is the extra spec by which a volume type chooses its backend.
const backendSpec = "volume_backend_name"

// furnishCinder adds the types, and waits for the backends. The first backend is the default.
func furnishCinder(backends ...string) func(context.Context, *api.Client) error {
	return func(ctx context.Context, admin *api.Client) error {
		if err := errors.Join(addVolumeTypes(ctx, admin, backends[0]), addEncryptedType(ctx, admin, backends[0])); err != nil {
			return err
		}
		return awaitStorage(ctx, admin, len(backends))
	}
}

// volumeTypes are by name what a scheduler and a driver read of them. A volume of
// the type "nowhere" finds no backend. "other" differs from "plain", so that a retype reaches the driver.
func volumeTypes(backend string) map[string]map[string]string {
	return map[string]map[string]string{
		"plain":       {backendSpec: backend},
		"other":       {backendSpec: backend, "thin_provisioning_support": "<is> True"},
		"multiattach": {backendSpec: backend, "multiattach": "<is> True"},
		filesType:     {backendSpec: filesBackend},
		"nowhere":     {backendSpec: "nowhere"},
	}
}

// addEncryptedType adds one whose volumes have a key each in Barbican, where there is one.
func addEncryptedType(ctx context.Context, admin *api.Client, backend string) error {
	if admin.Endpoint("key-manager") == "" {
		return nil
	}
	var created struct {
		Type struct{ ID string } `json:"volume_type"`
	}
	wanted := object{"name": "encrypted", "extra_specs": object{backendSpec: backend}}
	err := admin.Do(ctx, http.MethodPost, "block-storage", "/types", object{"volume_type": wanted}, &created)
	if err != nil {
		return fmt.Errorf("add volume type encrypted: %w", err)
	}
	luks := object{"provider": "luks", "control_location": "front-end", "cipher": "aes-xts-plain64", "key_size": 256}
	if err := admin.Do(ctx, http.MethodPost, "block-storage", "/types/"+created.Type.ID+"/encryption", object{"encryption": luks}, nil); err != nil {
		return fmt.Errorf("encrypt volume type: %w", err)
	}
	return nil
}

func addVolumeTypes(ctx context.Context, admin *api.Client, backend string) error {
	for name, specs := range volumeTypes(backend) {
		err := admin.Do(ctx, http.MethodPost, "block-storage", "/types", object{"volume_type": object{"name": name, "extra_specs": specs}}, nil)
		if err != nil {
			return fmt.Errorf("add volume type %s: %w", name, err)
		}
	}
	for name, specs := range map[string]map[string]string{"plain": {}, "consistent": {"consistent_group_snapshot_enabled": "<is> True"}} {
		body := object{"group_type": object{"name": name, "group_specs": specs}}
		err := admin.Do(ctx, http.MethodPost, "block-storage", "/group_types", body, nil, "OpenStack-API-Version: volume 3.11")
		if err != nil {
			return fmt.Errorf("add group type %s: %w", name, err)
		}
	}
	return nil
}

// awaitStorage waits until the scheduler knows of so many backends, and as many backup services are up.
func awaitStorage(ctx context.Context, admin *api.Client, backends int) error {
	for {
		var seen struct {
			Services []struct{ Binary, State string }
		}
		var pools struct{ Pools []struct{ Name string } }
		err := admin.Do(ctx, http.MethodGet, "block-storage", "/os-services", nil, &seen)
		if err == nil {
			err = admin.Do(ctx, http.MethodGet, "block-storage", "/scheduler-stats/get_pools", nil, &pools)
		}
		if err == nil && len(seen.Services) == 1+2*backends && len(pools.Pools) == backends {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("no storage is up, but %v: %w", seen.Services, ctx.Err())
		case <-time.After(time.Second):
		}
	}
}
