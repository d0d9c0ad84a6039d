//go:build linux

package lab

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"underlay/test/internal/machine"
)

// A cloud with OVN moves packets itself. Its router, port security, security groups,
// floating IPs and load balancers are the real ones, and nothing here imitates Neutron's
// agents or Octavia's amphorae. A server there is a network namespace with an interface
// that is plugged into its port; a machine takes that interface over. So does the control
// plane, which is a server of the tenant network as well. The same holds for a cloud with
// Neutron's own agents, but for load balancers: see agents.go.

// The variables by which make openstack-up tells of such a cloud; see Options.Servers
// and Options.CloudRoot.
const (
	RealServers = "UNDERLAY_OPENSTACK_NAMESPACES"
	realRoot    = "UNDERLAY_OPENSTACK_ROOT"
)

// controlPlane is the name of the server that stands for this process.
const controlPlane = "control-plane"

// outsideOfCloud is the computer on the external network, and the gateway of all routers.
var outsideOfCloud = netip.MustParsePrefix("203.0.113.1/24")

// MovesPackets reports whether the cloud does so itself.
func (o Options) MovesPackets() bool { return o.Servers != "" }

// OnOVN reports whether it moves them with OVN.
func (o Options) OnOVN() bool { return o.MovesPackets() && o.Hosts == "" }

// WithAmphorae returns the options for a lab that moves the packets itself, whatever the cloud can:
// the stand-ins for Octavia's amphorae are plugged into the lab's own router.
func (o Options) WithAmphorae() Options {
	o.Servers = ""
	return o
}

// processes is where the enclosed process finds those of the cloud, which are outside.
func (o Options) processes() string { return filepath.Join(o.Dir, "proc") }

// keepProcesses makes that folder, before the enclosed process has a /proc of its own.
func (o Options) keepProcesses() error {
	if !o.MovesPackets() {
		return nil
	}
	if err := os.MkdirAll(o.processes(), 0o755); err != nil {
		return fmt.Errorf("keep the cloud's processes in sight: %w", err)
	}
	if err := unix.Mount("/proc", o.processes(), "", unix.MS_BIND, ""); err != nil {
		return fmt.Errorf("keep the cloud's processes in sight: %w", err)
	}
	return nil
}

// namespaceOf is the network namespace of a server, or of the computer outside.
func (o Options) namespaceOf(server string) (string, error) {
	pid, err := os.ReadFile(filepath.Join(o.Servers, server))
	if err != nil {
		return "", fmt.Errorf("find the network of a server: %w", err)
	}
	return filepath.Join(o.processes(), strings.TrimSpace(string(pid)), "ns/net"), nil
}

// takeInterface gives a process here the interface of a server.
func (l *Lab) takeInterface(ctx context.Context, server string, pid int) error {
	namespace, err := l.opts.namespaceOf(server)
	if err != nil {
		return err
	}
	return batchIn(ctx, namespace, "link set "+machine.Interface+" netns "+strconv.Itoa(pid))
}

// disableOffloads makes a server's kernel compute checksums and split segments itself. Open vSwitch
// in user space does neither for packets inside a tunnel, and TCP over VXLAN would hang.
func (l *Lab) disableOffloads(ctx context.Context, server string) error {
	namespace, err := l.opts.namespaceOf(server)
	if err != nil {
		return err
	}
	out, err := exec.CommandContext(ctx, "nsenter", "--net="+namespace, "ethtool", "--offload", machine.Interface, "tx", "off").CombinedOutput()
	if err != nil {
		return fmt.Errorf("disable the offloads of a server: %w: %s", err, out)
	}
	return nil
}

// joinTenant makes this process a server of the tenant network.
func (l *Lab) joinTenant(ctx context.Context) error {
	server, err := l.Cloud.Boot(ctx, controlPlane, l.Network.ID)
	if err != nil {
		return err
	}
	l.ownServer = server.ID
	if l.address, err = netip.ParseAddr(server.Address); err != nil {
		return fmt.Errorf("join the tenant network: %w", err)
	}
	if err := errors.Join(l.joinGroup(ctx, server), l.takeInterface(ctx, server.ID, os.Getpid())); err != nil {
		return err
	}
	return batch(ctx, 0,
		"addr add "+netip.PrefixFrom(l.address, nodeSubnet.Bits()).String()+" dev "+machine.Interface,
		"link set "+machine.Interface+" up",
		"route add default via "+l.Network.Gateway.String(),
	)
}

// leaveTenant deletes the server, and the interface with it.
func (l *Lab) leaveTenant(ctx context.Context) error {
	if l.ownServer == "" {
		return nil
	}
	err := l.Cloud.DeleteServer(ctx, l.ownServer)
	l.ownServer = ""
	return err
}

// podRoutesOfOVN reads them from OVN's own table, which Neutron's driver writes.
func (l *Lab) podRoutesOfOVN(ctx context.Context) ([]string, error) {
	out, err := l.northbound(ctx, "lr-route-list", "neutron-"+l.Network.RouterID)
	if err != nil {
		return nil, err
	}
	return podRoutesIn(out), nil
}

// TranslateOnlySubnet gives the router the SNAT rule that Neutron writes by default: one for the nodes' subnet. The
// test bed has ovn_router_indirect_snat, whose rule is for every source.
func (l *Lab) TranslateOnlySubnet(ctx context.Context) error {
	router := "neutron-" + l.Network.RouterID
	rules, err := l.northbound(ctx, "lr-nat-list", router)
	if err != nil {
		return err
	}
	const everySource = "0.0.0.0/0"
	words := strings.Fields(rules) // the external address stands before the source
	at := slices.Index(words, everySource)
	if at < 1 {
		return fmt.Errorf("the router has no rule for %s: %s", everySource, rules)
	}
	_, err = l.northbound(ctx, "--wait=hv", "lr-nat-del", router, "snat", everySource, "--", "lr-nat-add", router, "snat", words[at-1], nodeSubnet.String())
	return err
}

// northbound runs ovn-nbctl.
func (l *Lab) northbound(ctx context.Context, args ...string) (string, error) {
	out, err := exec.CommandContext(ctx, "chroot", append([]string{l.opts.CloudRoot, "/usr/bin/ovn-nbctl", "--timeout=60"}, args...)...).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("ovn-nbctl %s: %w: %s", strings.Join(args, " "), err, out)
	}
	return string(out), nil
}

// podRoutesIn finds the ways to pods in what ovn-nbctl lr-route-list prints: a line for
// each route, which begins with its destination and the next hop.
func podRoutesIn(text string) []string {
	var found []string
	for line := range strings.Lines(text) {
		words := strings.Fields(line)
		if len(words) < 2 {
			continue
		}
		to, err := netip.ParsePrefix(words[0])
		if err == nil && ClusterCIDR.Contains(to.Addr()) {
			found = append(found, words[0]+" via "+words[1])
		}
	}
	slices.Sort(found)
	return found
}
