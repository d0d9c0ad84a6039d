//go:build linux

package testbed

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"underlay/test/internal/api"
)

// withAgents is the name in Options.With that gives the cloud the data plane of ML2/OVS:
// two hosts, each with Open vSwitch, Neutron's agent for it, and the L3 agent. Tenant
// networks are VLANs, which spares tunnels in user space.
const withAgents = "l3agent"

// hostNames are what Nova and Neutron call the hosts.
var hostNames = []string{novaHost, "compute-2"}

// hostsDir has a folder for each host: the file pid with its first process, its /run, and
// a folder for each of hostPrograms.
const hostsDir = stateDir + "/hosts"

// queueSocket leads from the hosts, which have no link to this machine, to RabbitMQ.
const queueSocket = runDir + "/rabbitmq.sock"

// hosts is where their folders are on this machine; "" when there are none.
func (te *Testbed) hosts() string {
	if !te.hasAgents() {
		return ""
	}
	return te.path(hostsDir)
}

// hasAgents reports whether Neutron's agents move packets.
func (te *Testbed) hasAgents() bool { return slices.Contains(te.opts.With, withAgents) }

// moveOntoAgents changes services to what they are with Neutron's agents.
// https://docs.openstack.org/neutron/2025.1/admin/deploy-ovs-ha-dvr.html
func moveOntoAgents(all []service) {
	for i := range all {
		switch s := &all[i]; s.name {
		case "neutron":
			s.packages = append(s.packages, "openvswitch-switch", "keepalived", "iptables", "iputils-arping", "conntrack", "radvd",
				"ethtool", "socat", "daemontools")
			// uWSGI serves no RPC. An agent that asks before this listens waits for a minute.
			s.apis = append(s.apis, process{name: "neutron-rpc", command: []string{
				"/usr/bin/neutron-rpc-server", "--config-file", "/etc/neutron/neutron.conf",
				"--config-file", "/etc/neutron/plugins/ml2/ml2_conf.ini",
			}})
			s.furnish = andThen(s.furnish, awaitAgents)
		case "nova":
			last := len(s.workers) - 1
			compute := s.workers[last]
			s.workers = s.workers[:last]
			for _, host := range hostNames {
				s.workers = append(s.workers, computeOn(host, compute))
			}
			s.furnish = andThen(s.furnish, func(ctx context.Context, admin *api.Client) error {
				return awaitHypervisors(ctx, admin, len(hostNames))
			})
		}
	}
}

// computeOn is nova-compute for a host. It stays on this machine's loopback, where the APIs
// are, and plugs servers into the host's switch: see drivers/underlay_testbed/nova.py.
func computeOn(host string, compute process) process {
	dir := hostsDir + "/" + host
	compute.name = "nova-" + host
	compute.env = []string{
		"OS_DEFAULT__HOST=" + host, "OS_DEFAULT__STATE_PATH=" + dir,
		"OVS_RUNDIR=" + dir + "/run/openvswitch", "UNDERLAY_HOST=" + dir,
	}
	return compute
}

func andThen(first, second func(context.Context, *api.Client) error) func(context.Context, *api.Client) error {
	return func(ctx context.Context, admin *api.Client) error {
		if err := first(ctx, admin); err != nil {
			return err
		}
		return second(ctx, admin)
	}
}

// hostPrograms are lines of the shell, by name. Each runs under supervise of daemontools, which
// starts it again as systemd would, and lets a test stop it from any namespace.
var hostPrograms = map[string]string{
	"queue":        `socat TCP-LISTEN:{{.Port "rabbitmq"}},bind=127.0.0.1,fork,reuseaddr,nodelay UNIX-CONNECT:` + queueSocket,
	"ovs-db":       "ovsdb-server /run/openvswitch/conf.db --remote=punix:/run/openvswitch/db.sock",
	"ovs-vswitchd": "ovs-vswitchd --pidfile",
	"ovs-agent":    "neutron-openvswitch-agent --config-file /etc/neutron/agent.ini",
	"l3-agent":     "neutron-l3-agent --config-file /etc/neutron/agent.ini --config-file /etc/neutron/l3_agent.ini",
}

// hostInit is the first process of a host; all others end with it. ip netns wants / to be a
// mount, and a /sys. The mount is moved onto / so that the host's root has the testbed's path.
const hostInit = `
hostname "$1"
ip link set lo up
mkdir -p "$2/run/openvswitch" "$2/run/neutron" "$2/run/lock"
ovsdb-tool create "$2/run/openvswitch/conf.db" /usr/share/openvswitch/vswitch.ovsschema
mount --bind / /mnt
mount -t proc proc /mnt/proc
mount -t sysfs sysfs /mnt/sys
mount --bind "$2/run" /mnt/run
cd /mnt
mount --move . /
exec chroot . sh -c 'trap exit TERM; for run in "$0"/*/run; do supervise "${run%/run}" & done; wait' "$2"
`

// hostNamespaces are what a host has of its own, beside its mounts.
const hostNamespaces = syscall.CLONE_NEWNET | syscall.CLONE_NEWPID | syscall.CLONE_NEWUTS

// startHosts starts the hosts and the computer outside, cables them, and then starts the agents.
func (te *Testbed) startHosts(ctx context.Context) error {
	all := []process{
		{name: "queue", command: []string{"/usr/bin/socat", "UNIX-LISTEN:" + queueSocket + ",fork", "TCP:" + addressOf("rabbitmq") + ",nodelay"}},
		{name: outsideProcess, namespaces: syscall.CLONE_NEWNET, command: []string{"/usr/bin/sleep", "infinity"}},
	}
	for _, host := range hostNames {
		dir := hostsDir + "/" + host
		if err := te.writeHostPrograms(host); err != nil {
			return err
		}
		all = append(all, process{
			name: host, command: []string{"/bin/sh", "-ec", hostInit, "sh", host, dir}, ownMounts: true, namespaces: hostNamespaces,
			ready: func(context.Context) error {
				_, err := os.Stat(te.path(dir + "/run/openvswitch/db.sock"))
				return err
			},
		})
	}
	if err := te.makeTun(); err != nil {
		return err
	}
	if err := te.startAll(ctx, all); err != nil {
		return err
	}
	pids := te.recorded()
	if err := te.cableHosts(ctx, pids); err != nil {
		return err
	}
	for _, host := range hostNames {
		if err := te.startAgents(ctx, host, pids[host]); err != nil {
			return err
		}
	}
	if err := te.startNameServer(ctx, pids[outsideProcess]); err != nil {
		return err
	}
	return te.write(namespacesDir+"/"+outsideProcess, strconv.Itoa(pids[outsideProcess]), 0o644)
}

// writeHostPrograms makes the folders that supervise wants. The agents wait for their bridges.
func (te *Testbed) writeHostPrograms(host string) error {
	dir := hostsDir + "/" + host
	programs := maps.Clone(hostPrograms)
	if te.hasDHCP() && host == novaHost {
		programs[dhcpAgent] = dhcpAgentLine
	}
	for name, source := range programs {
		line, err := te.render(service{}, "run", source)
		if err != nil {
			return err
		}
		script := fmt.Sprintf("#!/bin/sh\nexec %s >>%s/%s-%s.log 2>&1\n", line, logDir, host, name)
		err = te.write(dir+"/"+name+"/run", script, 0o755)
		if strings.HasSuffix(name, "-agent") {
			err = errors.Join(err, te.write(dir+"/"+name+"/down", "", 0o644))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// cableHosts gives each host a link "public" to the computer outside, which is the switch of the
// external network, and a link "tenant" to the other host. Open vSwitch in user space would pass
// on checksums that the kernel has left to hardware, so no link leaves any.
func (te *Testbed) cableHosts(ctx context.Context, pids map[string]int) error {
	const script = `
		ip link set lo up
		ip link add eth0 address 02:00:cb:00:71:01 type bridge
		ip addr add ` + OutsideAddress + `/24 dev eth0
		ip link set eth0 up
		ip link add tenant netns "$1" mtu 1504 type veth peer name tenant netns "$2" mtu 1504
		for pid; do
			ip link add "host$pid" type veth peer name public netns "$pid"
			ethtool --offload "host$pid" tx off
			ip link set "host$pid" master eth0 up
		done`
	first, second := strconv.Itoa(pids[hostNames[0]]), strconv.Itoa(pids[hostNames[1]])
	return te.run(ctx, "ovs", enter(pids[outsideProcess], "/bin/sh", "-ec", script, "sh", first, second)...)
}

// startAgents gives a host's switch a bridge for each link, and starts its agents. TCP sequence
// numbers are not checked: see startOVN.
func (te *Testbed) startAgents(ctx context.Context, host string, pid int) error {
	const script = `
		ovs-vsctl --retry --timeout=60 --no-wait init
		for link in public tenant; do
			ethtool --offload $link tx off
			ip link set $link up
			ovs-vsctl --timeout=60 add-br br-$link -- set bridge br-$link datapath_type=netdev fail-mode=secure -- add-port br-$link $link
		done
		ovs-appctl dpctl/ct-disable-tcp-seq-chk
		svc -u "$1"/*-agent`
	dir := hostsDir + "/" + host
	if err := te.write(dir+"/pid", strconv.Itoa(pid), 0o644); err != nil {
		return err
	}
	return te.run(ctx, "ovs", "/usr/bin/nsenter", "--target", strconv.Itoa(pid), "--net", "--mount", "--pid", "--root", "--wd", "--",
		"/bin/sh", "-ec", script, "sh", dir)
}

// awaitAgents waits until both agents of each host have reported: Neutron binds no port before.
func awaitAgents(ctx context.Context, admin *api.Client) error {
	return awaitReports(ctx, admin, 2*len(hostNames))
}

func awaitReports(ctx context.Context, admin *api.Client, want int) error {
	for {
		var seen struct{ Agents []struct{ Host string } }
		err := admin.Do(ctx, http.MethodGet, "network", "/v2.0/agents", nil, &seen)
		if err == nil && len(seen.Agents) >= want {
			return nil
		}
		select {
		case <-ctx.Done():
			return errors.Join(fmt.Errorf("only the agents %v have reported: %w", seen.Agents, ctx.Err()), err)
		case <-time.After(time.Second):
		}
	}
}
