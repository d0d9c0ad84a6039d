//go:build linux

package testbed

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// withOVN is the name in Options.With that gives the cloud a data plane: OVN forwards
// real packets between the servers, which are network namespaces then. Open vSwitch
// forwards in user space, so the kernel needs no module for it.
const withOVN = "ovn"

// The links of the switch are in a network namespace of its own, which is that of
// ovs-vswitchd and ends with it. So nothing of them is to be seen on this machine.
const (
	switchProcess  = "ovs-vswitchd"
	outsideProcess = "outside"
	novaHost       = "compute-1" // in nova.conf; Neutron binds a port only where OVN knows the host
)

// OutsideAddress is that of a computer on the external network, which is the gateway
// of all routers as well.
const OutsideAddress = "203.0.113.1"

// namespacesDir has a file for each server, with the id of a process in its network
// namespace, and one for the computer outside.
const namespacesDir = stateDir + "/namespaces"

// namespaces is where they are on this machine, "" when there are none.
func (te *Testbed) namespaces() string {
	if !te.movesPackets() {
		return ""
	}
	return te.path(namespacesDir)
}

// movesPackets reports whether the cloud has a data plane.
func (te *Testbed) movesPackets() bool { return te.hasOVN() || te.hasAgents() }

// hasOVN reports whether its data plane is OVN.
func (te *Testbed) hasOVN() bool { return slices.Contains(te.opts.With, withOVN) }

// moveOntoOVN changes services to what they are with OVN.
// https://docs.openstack.org/neutron/2025.1/install/ovn/manual_install.html
func moveOntoOVN(all []service) {
	for i := range all {
		switch s := &all[i]; s.name {
		case "neutron":
			s.packages = append(s.packages, "openvswitch-switch", "ovn-central", "ovn-host")
			// OVN's driver tells its workers from those before a restart by the time of the start.
			s.apis[0].command = append(s.apis[0].command, "--set", "start-time="+strconv.FormatInt(time.Now().Unix(), 10))
			s.workers = append(s.workers, process{name: "neutron-ovn-maintenance", command: []string{
				"/usr/bin/neutron-ovn-maintenance-worker", "--config-file", "/etc/neutron/neutron.conf",
				"--config-file", "/etc/neutron/plugins/ml2/ml2_conf.ini",
			}})
		case "octavia":
			s.packages = append(s.packages, "python3-ovn-octavia-provider")
			// The API does not start without it.
			s.apis = append(s.apis, process{name: "octavia-driver-agent", command: []string{"/usr/bin/octavia-driver-agent"}})
		}
	}
}

// ovnFolders are where the programs look for each other's sockets, whatever their
// configuration says; links there lead to the state, which goes with Down.
var ovnFolders = []string{"openvswitch", "ovn", "octavia"}

// startOVN starts the switch, OVN's databases and its controller, and puts a
// computer onto the external network.
func (te *Testbed) startOVN(ctx context.Context) error {
	if !te.hasOVN() {
		return nil
	}
	if err := te.makeOVNFolders(); err != nil {
		return err
	}
	databases := []process{
		te.ovsdb("ovs-db", "/run/openvswitch/db.sock", "/usr/share/openvswitch/vswitch.ovsschema"),
		// Two servers: locks are a server's, and Octavia's agent takes one of the same name on both.
		te.ovsdb("ovn-nb", "/run/ovn/ovnnb_db.sock", "/usr/share/ovn/ovn-nb.ovsschema"),
		te.ovsdb("ovn-sb", "/run/ovn/ovnsb_db.sock", "/usr/share/ovn/ovn-sb.ovsschema"),
	}
	if err := te.startAll(ctx, databases); err != nil {
		return err
	}
	if err := errors.Join(te.ovs(ctx, "ovs-vsctl", "--no-wait", "init"), te.ovs(ctx, "ovs-vsctl", append([]string{"--no-wait", "set", "open", "."}, chassis...)...)); err != nil {
		return err
	}
	if err := te.startAll(ctx, []process{
		{name: switchProcess, ready: te.addBridges, command: inNamespace("exec /usr/sbin/ovs-vswitchd --pidfile")},
		{name: outsideProcess, ready: te.cableOutside, command: inNamespace("exec sleep infinity")},
		{name: "ovn-northd", command: []string{"/usr/bin/ovn-northd", "--pidfile"}},
	}); err != nil {
		return err
	}
	// The kernel's datapath, which most clouds have, accepts TCP segments outside of the window
	// that it has tracked (net/openvswitch/conntrack.c, __ovs_ct_lookup).
	if err := te.ovs(ctx, "ovs-appctl", "dpctl/ct-disable-tcp-seq-chk"); err != nil {
		return err
	}
	return te.startAll(ctx, []process{{name: "ovn-controller", ready: te.chassisIsThere, command: []string{"/usr/bin/ovn-controller", "--pidfile"}}})
}

// chassis is what ovn-controller reads of its host.
var chassis = []string{
	"external-ids:system-id=" + novaHost, "external-ids:hostname=" + novaHost,
	"external-ids:ovn-remote=unix:/run/ovn/ovnsb_db.sock", "external-ids:ovn-encap-type=geneve", "external-ids:ovn-encap-ip=127.0.0.1",
	"external-ids:ovn-bridge-datapath-type=netdev", "external-ids:ovn-bridge-mappings=public:br-ex",
	"external-ids:ovn-cms-options=enable-chassis-as-gw",
	// Without it TCP between namespaces hangs: the switch would pass on checksums that
	// the kernel has left to hardware.
	"other_config:userspace-tso-enable=true",
}

// inNamespace runs a line of the shell in a network namespace of its own.
func inNamespace(line string) []string {
	return []string{"/usr/bin/unshare", "--net", "/bin/sh", "-ec", "ip link set lo up; " + line}
}

func (te *Testbed) makeOVNFolders() error {
	for _, name := range ovnFolders {
		link, state := te.path("/run/"+name), runDir+"/"+name
		if err := errors.Join(os.MkdirAll(te.path(state), 0o755), os.RemoveAll(link), os.Symlink(state, link)); err != nil {
			return fmt.Errorf("make %s: %w", state, err)
		}
	}
	return te.makeTun()
}

// makeTun gives the root the device by which the switch has links of its own.
func (te *Testbed) makeTun() error {
	const tun, major, minor = "/dev/net/tun", 10, 200
	if _, err := os.Stat(te.path(tun)); err == nil {
		return nil
	}
	err := errors.Join(os.MkdirAll(te.path("/dev/net"), 0o755), unix.Mknod(te.path(tun), unix.S_IFCHR|0o600, int(unix.Mkdev(major, minor))))
	if err != nil {
		return fmt.Errorf("make %s: %w", tun, err)
	}
	return nil
}

// ovsdb is a database server; its database is made when it starts.
func (te *Testbed) ovsdb(name, socket, schema string) process {
	file := stateDir + "/" + name + ".db"
	line := "ovsdb-tool create " + file + " " + schema + "; exec ovsdb-server " + file + " --remote=punix:" + socket +
		" --unixctl=" + runDir + "/" + name + ".ctl"
	return process{name: name, command: []string{"/bin/sh", "-ec", line}, ready: func(context.Context) error {
		_, err := os.Stat(filepath.Join(te.root, stateDir, "run", filepath.Base(filepath.Dir(socket)), filepath.Base(socket)))
		return err
	}}
}

// ovs runs one of the tools of Open vSwitch and OVN.
func (te *Testbed) ovs(ctx context.Context, tool string, args ...string) error {
	return te.run(ctx, "ovs", append([]string{"/usr/bin/" + tool, "--timeout=20"}, args...)...)
}

func (te *Testbed) addBridges(ctx context.Context) error {
	return te.ovs(ctx, "ovs-vsctl",
		"--may-exist", "add-br", "br-int", "--", "set", "bridge", "br-int", "datapath_type=netdev", "fail-mode=secure",
		"--", "--may-exist", "add-br", "br-ex", "--", "set", "bridge", "br-ex", "datapath_type=netdev")
}

// cableOutside plugs the computer outside into the external network.
func (te *Testbed) cableOutside(ctx context.Context) error {
	pids := te.recorded()
	inside, outside := pids[switchProcess], pids[outsideProcess]
	own, errOwn := os.Readlink("/proc/self/ns/net")
	for _, pid := range []int{inside, outside} {
		its, err := os.Readlink(fmt.Sprintf("/proc/%d/ns/net", pid))
		if err := errors.Join(errOwn, err); err != nil || its == own {
			return errors.Join(fmt.Errorf("process %d has no network of its own yet", pid), err)
		}
	}
	line := fmt.Sprintf("ip link show outside 2>/dev/null || ip link add outside type veth peer name eth0 netns %d; ip link set outside up", outside)
	if err := te.run(ctx, "ovs", enter(inside, "/bin/sh", "-ec", line)...); err != nil {
		return err
	}
	if err := te.write(namespacesDir+"/"+outsideProcess, strconv.Itoa(outside), 0o644); err != nil {
		return err
	}
	if err := te.run(ctx, "ovs", enter(outside, "/bin/sh", "-ec", "ip addr replace "+OutsideAddress+"/24 dev eth0; ip link set eth0 up")...); err != nil {
		return err
	}
	return te.ovs(ctx, "ovs-vsctl", "--may-exist", "add-port", "br-ex", "outside")
}

// enter is a command in the network namespace of a process.
func enter(pid int, argv ...string) []string {
	return append([]string{"/usr/bin/nsenter", "--net=/proc/" + strconv.Itoa(pid) + "/ns/net", "--"}, argv...)
}

func (te *Testbed) chassisIsThere(ctx context.Context) error {
	return te.ovs(ctx, "ovn-sbctl", "get", "chassis", novaHost, "hostname")
}
