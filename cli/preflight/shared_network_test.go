package preflight_test

import (
	"strings"
	"testing"

	"underlay/internal/testing/cloudtest"
	"underlay/pkg/config"
	simulator "underlay/sandbox/openstack"
)

// The project sees only a subnet with public addresses that another project shares, and no router.
func TestCheck_SharedPublicNetworkHidesNoFailure(t *testing.T) {
	type provider struct {
		*project
		shared string
	}
	external := func(p provider) {
		p.AddNetwork(simulator.NetworkSpec{Name: "public", External: true, Subnets: []string{"203.0.113.0/24"}})
	}
	noQuota := func(p provider) { p.SetQuota(p.ProjectID(), "floatingip", 0) }
	namesShared := func(p provider) { p.Config.LoadBalancer.FloatingNetworkID = p.shared }
	namesOther := func(p provider) { p.Config.LoadBalancer.FloatingNetworkID = theirRouter }
	inClass := func(name func(provider)) func(provider) {
		return func(p provider) {
			name(p)
			p.Config.LoadBalancerClasses = map[string]*config.LoadBalancerClass{"direct": {FloatingNetworkID: p.Config.LoadBalancer.FloatingNetworkID}}
			p.Config.LoadBalancer.FloatingNetworkID = ""
		}
	}
	for name, c := range map[string]struct {
		changes []func(provider)
		failure string
	}{
		"no settings":                   {changes: []func(provider){external}},
		"full quota":                    {[]func(provider){external, noQuota}, "floating IPs"},
		"full quota, nothing external":  {changes: []func(provider){noQuota}},
		"full quota, network is named":  {changes: []func(provider){external, noQuota, namesShared}},
		"wrong floating-network-id":     {[]func(provider){external, namesOther}, "is no external network"},
		"a class names the network":     {changes: []func(provider){external, inClass(namesShared)}},
		"a class names a wrong network": {[]func(provider){external, inClass(namesOther)}, "is no external network"},
	} {
		t.Run(name, func(t *testing.T) {
			got := check(t, func(p *project) {
				p.Cloud = &cloudtest.Cloud{Cloud: simulator.New(simulator.Options{})}
				p.Config, p.ClusterCIDRs = cloudtest.Config(t, p.Cloud), nil
				p.Config.Route.Present, p.Config.LoadBalancer.ManageSecurityGroups = false, true
				shared := p.AddNetwork(simulator.NetworkSpec{Name: "shared", Subnets: []string{"198.51.100.0/24"}, Shared: true, ProjectID: strings.Repeat("f", 32)})
				for _, change := range c.changes {
					change(provider{p, shared.ID})
				}
			})
			_, failure, _ := strings.Cut(got, " fails ")
			failure, _, _ = strings.Cut(failure, "\n")
			if (failure == "") != (c.failure == "") || !strings.Contains(failure, c.failure) || strings.Contains(got, "\nrouter warning") {
				t.Errorf("want the failure %q, got%s", c.failure, got)
			}
		})
	}
}
