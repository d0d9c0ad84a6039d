//go:build linux

package kubernetes

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	kube "underlay/sandbox/kubernetes"
	"underlay/sandbox/pace"
	"underlay/test/internal/lab"
)

// storageLanes is how many cases run at a time: they mostly wait.
const storageLanes = 12

var storageLeftOut = []omission{
	{`any volume data source`, "needs the images of a volume populator"},
	{`(ext4|xfs|filesystem volmode)\).* single volume from pods on different node`, "the driver refuses ReadWriteMany for filesystems"},
	{`remount stale subpath`, "needs crictl on the nodes"},
	{`different SELinux context`, "needs SELinux on the nodes"},
	{`within performance constraints`, "would measure the simulator"},
	{`block volmode.*(read-only|mount options|correct filesystem size|multiple PV pointing)`, "the suite skips it for raw volumes"},
	{`filesystem volmode.*(with different volume mode|and restored snapshot)`, "the suite skips it; it runs with ext4 and xfs"},
	{`immediate-binding.* multiple inline`, "the suite skips it with immediate binding"},
	{`Ephemeral Snapshot.*\(persistent\)|(Dynamic|Pre-provisioned) Snapshot.*\(ephemeral\)`, "the suite skips it for this kind of volume"},
}

// TestStorage runs the suite for external storage drivers on the simulator, with loop devices.
func TestStorage(t *testing.T) {
	enclose(t, func(t *testing.T, options *lab.Options) {
		options.Disks, options.Zones = true, []string{"nova", secondZone}
		must(t, lab.BuildDriver(t.Context(), options, func(what string) { t.Log(what) }))
	}, func(t *testing.T, b built) {
		c := startCluster(t, b)
		c.deployDriver(b)
		all, err := c.suite.List(t.Context(), "External Storage", driverArgs(t, "", 0)...)
		must(t, err)
		disruptive, others := split(all, stopsKubelet)
		stress, others := split(others, `-stress`) // small enough in testdata/driver.yaml to run beside others
		serial, others := split(others, `\[Serial]`)
		zonal, others := split(others, `conflict with AllowedTopologies`)
		r := &runner{cluster: c, leftOut: storageLeftOut, args: driverArgs}
		r.run(slices.Concat(stress, others), storageLanes)
		r.run(disruptive, len(nodes))
		r.run(serial, 1)
		c.addZone(b) // last: with two zones, immediate binding could part the volumes of a pod
		r.run(zonal, storageLanes)
		r.finish()
		c.awaitNoVolumes()
	})
}

// deployDriver boots the nodes with the driver of manifests/csi, and adds what testdata has.
func (c *cluster) deployDriver(b built) {
	c.t.Helper()
	must(c.t, c.DeployDriver(c.t.Context()))
	c.kubectl("-n", "kube-system", "patch", "deployment/csi-cinder-controllerplugin", "--type=json", "--patch-file=testdata/capacity-patch.yaml")
	// Without a limit, a node may count more free slots than it has loop devices.
	c.kubectl("-n", "kube-system", "create", "configmap", "limit", "--from-literal=cloud.conf=[BlockStorage]\nnode-volume-attach-limit=12\n")
	c.kubectl("-n", "kube-system", "patch", "daemonset/csi-cinder-nodeplugin", "--patch",
		"spec: {template: {spec: {volumes: [{name: config, configMap: {name: limit}}]}}}")
	c.kubectl(kube.AwaitDefinitions...)
	c.kubectl("apply", "-f", "testdata/capacity-role.yaml", "-f", "testdata/claim-size.yaml", "-f", "testdata/claims-first.yaml", "-f", "testdata/classes.yaml")
	c.addNodes(slices.Concat(b.Images, b.Options.SidecarImages(), []string{b.Options.DriverImage}), c.sshFiles())
	c.startSSH()
	for _, name := range []string{"deployment/csi-cinder-controllerplugin", "daemonset/csi-cinder-nodeplugin", "deployment/snapshot-controller"} {
		c.kubectl("-n", "kube-system", "rollout", "status", "--timeout=5m", name)
	}
}

const secondZone = "second"

// addZone boots a node in secondZone, and waits until the driver has registered there.
func (c *cluster) addZone(b built) {
	c.t.Helper()
	m, err := c.Add(c.t.Context(), lab.MachineSpec{Name: "node-4", Zone: secondZone, Images: slices.Concat(b.Images, []string{b.Options.DriverImage})})
	must(c.t, err)
	c.awaitReady(m.Name)
	c.kubectl("wait", "--for=jsonpath={.spec.drivers[0].name}", "--timeout=5m", "csinode/"+m.Name)
}

// stopsKubelet matches the cases that need a node to themselves.
const stopsKubelet = `\[Disruptive]`

// driverArgs writes the definition of the driver for a case, and returns the flag that names it.
func driverArgs(t *testing.T, name string, lane int) []string {
	t.Helper()
	values := map[string]string{"CLASS": classFor(name)}
	if matches(stopsKubelet, name) {
		values["NODE"] = nodes[lane]
	}
	template, err := os.ReadFile("testdata/driver.yaml")
	must(t, err)
	if matches(`immediate-binding`, name) { // these skip themselves for a driver with topology, even in one zone
		template = bytes.ReplaceAll(template, []byte("TopologyKeys:"), []byte("# TopologyKeys:"))
	}
	file := filepath.Join(t.TempDir(), "driver.yaml")
	must(t, os.WriteFile(file, []byte(os.Expand(string(template), func(key string) string { return values[key] })), 0o600))
	return []string{"-storage.testdriver=" + file}
}

// classFor returns the StorageClass of a case: the shipped one, wherever that can pass.
func classFor(name string) string {
	switch {
	case matches(`ROX mode|single volume from pods on different node`, name):
		return "multiattach"
	case matches(`volume-expand|expansion of pvcs|larger size pvc`, name) && !growsExt4():
		return "xfs"
	case matches(`volume-modify-stress.*should modify`, name): // it changes claims before they have pods
		return "immediate"
	default:
		return "cinder"
	}
}

// growsExt4 reports whether root has the capability that Linux demands for growing a mounted ext4.
func growsExt4() bool {
	has, err := unix.PrctlRetInt(unix.PR_CAPBSET_READ, unix.CAP_SYS_RESOURCE, 0, 0, 0)
	return err == nil && has == 1
}

// awaitNoVolumes fails if the cases have left volumes in the cloud, which the suite cannot see.
func (c *cluster) awaitNoVolumes() {
	c.t.Helper()
	for range pace.For(2 * time.Minute) {
		if left, err := c.Volumes(c.t.Context()); err == nil && len(left) == 0 {
			return
		}
	}
	left, err := c.Volumes(c.t.Context())
	c.t.Errorf("got the volumes %+v (%v), want none", left, err)
}
