//go:build linux

package kubernetes

import (
	"os"
	"testing"

	"underlay/internal/testing/skip"
	"underlay/test/internal/lab"
	"underlay/test/internal/project"
)

// balancerLanes is how many cases with TCP run at a time.
const balancerLanes = 5

var balancersLeftOut = []omission{
	{`should work for type=LoadBalancer`, "an amphora is a proxy, and hides the client's address"},
}

// TestLoadBalancers_TCP runs the cases with TCP through real amphorae, on Neutron with OVN.
func TestLoadBalancers_TCP(t *testing.T) {
	if os.Getenv("UNDERLAY_OPENSTACK_AMPHORAE") == "" || skip.Meant("amphora") || skip.Meant("openstack") {
		skip.Missing(t, "amphora", "no real amphorae; `make test-services` starts an OpenStack with them")
	}
	enclose(t, func(t *testing.T, options *lab.Options) {
		must(t, options.OpenRealCloud(t.Context()))
		name, release, err := project.Take(t.Context())
		must(t, err)
		t.Cleanup(release)
		options.Account.Project, options.RealAmphorae = name, true
	}, func(t *testing.T, b built) {
		r, all := startBalancers(t, b)
		_, tcp := split(all, "UDP")
		counting, others := split(tcp, "rolling update") // they count slow requests as lost
		r.run(others, balancerLanes)
		r.run(counting, len(counting))
		r.finish()
	})
}

// TestLoadBalancers_UDP runs the cases with UDP on the simulator: the test bed's amphorae serve none.
func TestLoadBalancers_UDP(t *testing.T) {
	enclose(t, func(*testing.T, *lab.Options) {}, func(t *testing.T, b built) {
		r, all := startBalancers(t, b)
		udp, _ := split(all, "UDP")
		r.run(udp, len(udp))
		r.finish()
	})
}

// startBalancers starts a cluster with load balancers, and lists their cases.
func startBalancers(t *testing.T, b built) (*runner, []string) {
	t.Helper()
	b.Options.Balancers, b.Options.ClusterDNS = true, true
	c := startCluster(t, b)
	must(t, c.RouteToFloatingIPs(t.Context()))
	c.serveDNS()
	c.addNodes(b.Images, nil)
	all, err := c.suite.List(t.Context(), `\[Feature:LoadBalancer]`)
	must(t, err)
	return &runner{cluster: c, leftOut: balancersLeftOut}, all
}
