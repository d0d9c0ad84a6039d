//go:build linux

package testbed

import (
	"context"
	"fmt"
	"os"
	"slices"
)

// withCeph is the name in Options.With that keeps Cinder's volumes and backups in Ceph, with the stock drivers.
// The file backend and the posix backup driver stay available: see filesType and config/cinder/posix.conf.
const withCeph = "ceph"

const (
	cephDir     = stateDir + "/ceph"
	cephMonitor = "ceph-mon"
	cephOSD     = "ceph-osd"
	// cephID is the fsid of config/ceph/ceph.conf, and cephOSDID the UUID of its only OSD.
	cephID    = "0c3b1f5e-7a42-4d6b-9e18-5f2a8c4d7b01"
	cephOSDID = "0c3b1f5e-7a42-4d6b-9e18-5f2a8c4d7b02"
)

func (te *Testbed) hasCeph() bool { return slices.Contains(te.opts.With, withCeph) }

// storage is the name of Cinder's default backend; "" without Cinder.
func (te *Testbed) storage() string {
	switch {
	case te.hasCeph():
		return cephBackend
	case slices.Contains(te.opts.With, "cinder"):
		return filesBackend
	default:
		return ""
	}
}

// moveOntoCeph changes Cinder and Nova to what they are with Ceph.
func moveOntoCeph(all []service) {
	for i := range all {
		switch s := &all[i]; s.name {
		case "cinder":
			s.packages = append(s.packages, "ceph-mon", "ceph-osd", "ceph-common", "python3-rbd", "qemu-utils")
			s.workers = append(s.workers, console("cinder-backup-posix", "cinder.cmd.backup",
				"--config-file", "/etc/cinder/cinder.conf", "--config-file", "/etc/cinder/backup.conf", "--config-file", "/etc/cinder/posix.conf"))
			s.furnish = furnishCinder(cephBackend, filesBackend)
		case "nova":
			// Each attached RBD image is a FUSE mount, which ends with the mount namespace of nova-compute.
			s.packages = append(s.packages, "qemu-utils", "qemu-block-extra")
			s.workers[slices.IndexFunc(s.workers, func(p process) bool { return p.name == "nova-compute" })].ownMounts = true
		}
	}
}

// startCeph starts one monitor and one OSD, and creates Cinder's pools.
// https://docs.ceph.com/en/reef/install/manual-deployment/
func (te *Testbed) startCeph(ctx context.Context) error {
	if err := te.configureService(service{name: withCeph}); err != nil {
		return fmt.Errorf("configure Ceph: %w", err)
	}
	if err := os.MkdirAll(te.path(cephDir+"/osd"), 0o755); err != nil {
		return fmt.Errorf("make the folder of the OSD: %w", err)
	}
	const monitorMap = cephDir + "/monmap"
	if err := te.setUpCeph(ctx,
		[]string{"/usr/bin/monmaptool", "--create", "--fsid", cephID, "--addv", "a", "[v2:" + te.address(withCeph) + "]", monitorMap},
		[]string{"/usr/bin/ceph-mon", "--id", "a", "--mkfs", "--monmap", monitorMap},
	); err != nil {
		return err
	}
	if err := te.startAll(ctx, []process{{name: cephMonitor, port: withCeph, command: []string{"/usr/bin/ceph-mon", "-d", "--id", "a"}}}); err != nil {
		return err
	}
	if err := te.setUpCeph(ctx,
		[]string{"/usr/bin/ceph", "osd", "new", cephOSDID},
		[]string{"/usr/bin/ceph-osd", "--id", "0", "--mkfs", "--osd-uuid", cephOSDID},
	); err != nil {
		return err
	}
	if err := te.startAll(ctx, []process{{name: cephOSD, command: []string{"/usr/bin/ceph-osd", "-d", "--id", "0"}}}); err != nil {
		return err
	}
	return te.setUpCeph(ctx,
		[]string{"/usr/bin/ceph", "osd", "pool", "create", "volumes", "8"},
		[]string{"/usr/bin/ceph", "osd", "pool", "create", "backups", "8"},
		// These return when the OSD serves the pool.
		[]string{"/usr/bin/rbd", "pool", "init", "volumes"},
		[]string{"/usr/bin/rbd", "pool", "init", "backups"},
	)
}

// setUpCeph runs commands in order.
func (te *Testbed) setUpCeph(ctx context.Context, commands ...[]string) error {
	for _, command := range commands {
		if err := te.run(ctx, "ceph-setup", command...); err != nil {
			return err
		}
	}
	return nil
}
