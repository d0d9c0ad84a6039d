//go:build linux

package testbed

import (
	"context"
	"os"
	"slices"
	"strconv"
	"syscall"
)

// withLibvirt is the name in Options.With that makes servers virtual machines: Nova's stock
// libvirt driver boots them in QEMU, under software emulation. It needs OVN.
const withLibvirt = "libvirt"

const (
	libvirtProcess = "libvirtd"
	libvirtSocket  = runDir + "/libvirt/libvirt-sock"
)

// hasLibvirt reports whether servers are virtual machines.
func (te *Testbed) hasLibvirt() bool { return slices.Contains(te.opts.With, withLibvirt) }

// hypervisor is the socket of libvirtd on this machine; "" without virtual machines.
func (te *Testbed) hypervisor() string {
	if !te.hasLibvirt() {
		return ""
	}
	return te.path(libvirtSocket)
}

// switchSysfs mounts a /sys that shows the links of the switch, where Nova looks for a server's tap.
const switchSysfs = `nsenter --net="/proc/$(cat ` + switchPIDFile + `)/ns/net" mount -t sysfs -o ro sysfs /sys`

const switchPIDFile = "/run/openvswitch/ovs-vswitchd.pid"

// moveOntoLibvirt changes Nova to what it is with virtual machines.
func moveOntoLibvirt(all []service) {
	for i := range all {
		s := &all[i]
		if s.name != "nova" {
			continue
		}
		s.packages = append(s.packages, "libvirt-daemon", "libvirt-daemon-log", "libvirt-daemon-driver-qemu", "libvirt-daemon-driver-secret",
			"libvirt-daemon-driver-nodedev", "libvirt-clients", "python3-libvirt", "qemu-system-x86", "qemu-utils", "ipxe-qemu", "genisoimage")
		compute := &s.workers[slices.IndexFunc(s.workers, func(p process) bool { return p.name == "nova-compute" })]
		compute.ownMounts = true
		compute.command = append([]string{"/bin/sh", "-ec", switchSysfs + `; exec "$@"`, "sh"}, compute.command...)
	}
}

// runLibvirt is the first process of a PID namespace, so every QEMU ends with it. All that libvirt stores goes
// into the test bed's state. The host name must be that of the compute node.
const runLibvirt = `mount -t proc proc /proc
mount -t sysfs -o ro sysfs /sys
mount -t devpts -o newinstance,ptmxmode=666 devpts /dev/pts
hostname ` + novaHost + `
keep() { mkdir -p "$1" "$2"; mount --bind "$1" "$2"; }
keep ` + runDir + `/libvirt /run/libvirt
keep ` + logDir + `/libvirt /var/log/libvirt
for folder in /etc/libvirt /var/lib/libvirt /var/cache/libvirt; do keep ` + stateDir + `/libvirt$folder $folder; done
printf '%s\n' 'user="root"' 'group="root"' 'security_driver="none"' 'cgroup_controllers=[]' 'namespaces=[]' \
  'remember_owner=0' >/etc/libvirt/qemu.conf
echo 'auth_unix_rw="none"' >/etc/libvirt/libvirtd.conf
virtlogd &
libvirtd &
wait $!`

// startLibvirt starts libvirtd in the network namespace of the switch, where the taps of servers have to be.
func (te *Testbed) startLibvirt(ctx context.Context) error {
	network := "/proc/" + strconv.Itoa(te.recorded()[switchProcess]) + "/ns/net"
	return te.startAll(ctx, []process{{
		name:       libvirtProcess,
		command:    []string{"/usr/bin/nsenter", "--net=" + network, "/bin/sh", "-ec", runLibvirt},
		ownMounts:  true,
		namespaces: syscall.CLONE_NEWPID | syscall.CLONE_NEWUTS,
		ready: func(context.Context) error {
			_, err := os.Stat(te.hypervisor())
			return err
		},
	}})
}
