//go:build linux

package testbed

import (
	"context"
	"slices"

	"underlay/test/internal/api"
)

// withDHCP is the name in Options.With that adds Neutron's DHCP agent to the first host. Its dnsmasq is the name server
// of subnets that name none, and forwards to the computer outside.
const withDHCP = "dhcp"

// OutsideName is the one name that the computer outside resolves, to its own address.
const OutsideName = "keystone.example.org"

const (
	dhcpAgent         = "dhcp-agent"
	dhcpAgentLine     = "neutron-dhcp-agent --config-file /etc/neutron/agent.ini --config-file /etc/neutron/dhcp_agent.ini"
	nameServerProcess = "name-server"
)

func (te *Testbed) hasDHCP() bool { return slices.Contains(te.opts.With, withDHCP) }

func giveDHCP(all []service) {
	neutron := &all[slices.IndexFunc(all, func(s service) bool { return s.name == "neutron" })]
	neutron.packages = append(neutron.packages, "dnsmasq-base", "dnsmasq-utils")
	neutron.furnish = andThen(neutron.furnish, func(ctx context.Context, admin *api.Client) error {
		return awaitReports(ctx, admin, 2*len(hostNames)+1)
	})
}

// startNameServer starts that of the computer outside, if the cloud has a DHCP agent.
func (te *Testbed) startNameServer(ctx context.Context, outsidePID int) error {
	if !te.hasDHCP() {
		return nil
	}
	return te.startAll(ctx, []process{{name: nameServerProcess, command: enter(outsidePID,
		"/usr/sbin/dnsmasq", "--keep-in-foreground", "--conf-file=/dev/null", "--pid-file=", "--log-facility=-", "--user=root",
		"--no-resolv", "--no-hosts", "--local=/#/", "--host-record="+OutsideName+","+OutsideAddress,
	)}})
}
