package preflight_test

import (
	"net/netip"
	"strings"
	"testing"

	"underlay/pkg/config"
	simulator "underlay/sandbox/openstack"
)

func TestCheck_AllowClusterCIDR(t *testing.T) {
	wide := func(p *project) { p.ClusterCIDRs[0] = netip.MustParsePrefix("10.0.0.0/8") }
	const overlap = "the cluster CIDR 10.0.0.0/8 overlaps the subnet 10.0.0.0/16"
	for want, change := range map[string]func(*project){
		"ok the network plugin routes, and each node's port will": func(*project) {},
		"warning the cluster CIDR is not allowed on 1 port":       func(p *project) { p.Boot("node") },
		"warning the range for allow-cluster-cidr is not":         func(p *project) { p.ClusterCIDRs = nil },
		"fails " + overlap: wide,
		"fails " + overlap + ", so no port": func(p *project) {
			wide(p)
			p.DetachSubnet(p.RouterID, p.Nodes.SubnetIDs[0])
		},
		"warning " + overlap + "; with a node there": func(p *project) {
			wide(p)
			p.secondRouter("")
			p.Subnet = ""
		},
		"warning " + overlap + ", so pods may": func(p *project) {
			wide(p)
			p.Config.Route.AllowClusterCIDR = false
		},
		"ok the network plugin routes, and the cluster CIDR is allowed on 1 port": func(p *project) {
			p.SetAddressPairs(p.Boot("node").PortIDs[0], simulator.AddressPairState{IPAddress: "10.244.0.0/16"})
			p.SetPortSecurity(p.Boot("without the group").PortIDs[0], false)
			p.Group = "default"
		},
	} {
		got := check(t, func(p *project) {
			p.Config.Route = config.Route{Present: true, AddressPairsOnly: true, AllowClusterCIDR: true}
			change(p)
		})
		if !strings.Contains(got, "\npod routes "+want) {
			t.Errorf("want %q in %s", want, got)
		}
	}
}
